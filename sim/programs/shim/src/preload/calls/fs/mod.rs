//! The file system of a simulated host.
//!
//! Linux stores the contents of files. The shim translates paths, replaces the metadata that would
//! differ between runs, generates the files that describe the host, and reports changes to the
//! simulator.

mod bytecode;
mod cgroup;
pub mod container;
mod cross_device;
mod directory;
mod disk;
mod entries;
mod inodes;
mod inotify;
mod links;
mod machine;
pub mod metadata;
pub mod open;
pub mod path;
mod procfs;
mod relocation;
mod root;
mod sync;
mod taps;
