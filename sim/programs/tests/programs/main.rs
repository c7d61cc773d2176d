//! Tests that run unmodified programs under the shim, the library that intercepts their system
//! calls. They need a C compiler and a static libc. `tests/clients/run` and `tests/suites/run`
//! cover third-party software.
#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

mod calls;
mod checkpoints;
mod clients;
mod controls;
mod debug;
mod determinism;
mod disk;
mod harness;
mod isolation;
mod limits;
mod network;
mod zookeeper;
