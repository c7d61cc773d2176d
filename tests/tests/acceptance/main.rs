//! Acceptance tests that span crates. They share one binary, because each additional test binary is
//! linked separately and runs sequentially.

mod access_control;
mod bad_input;
mod bug_catalog;
mod check;
mod check_without_log;
mod check_znodes;
mod client_targets;
mod conformance;
mod data_directories;
mod determinism;
mod diagrams;
mod fault_origin;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod host_view;
mod layout;
mod lease;
mod library;
mod limits;
mod lost_messages;
mod mix;
mod outputs;
mod pages;
mod production_settings;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod programs;
mod readers;
mod recipes;
mod reconfiguration;
mod released;
mod releases;
mod replay;
mod report;
mod report_layout;
mod run_page;
mod runs;
mod shipped_client;
mod shrink;
mod starting_tree;
