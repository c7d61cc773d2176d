//! The core of zabsim: a deterministic discrete-event simulator for a ZooKeeper ensemble.
//!
//! The engine owns the network, disks, clocks and processes, injects faults from a plan, and checks
//! the protocol's invariants after every step. A *plan* describes the ensemble, clients and faults
//! of a run. A run is a function of its plan, its seed and the recorded inputs of any external
//! clients.
//!
//! The engine starts no process and opens no socket. Unmodified programs, real servers and the wire
//! codec are in `zabsim-simulator`, and attach through the traits in `run/extension.rs`,
//! `simulator/host_interface.rs`, `simulator/servers/backend.rs` and `environment/protocol.rs`.
//!
//! This crate has no supported API. Write tests with `zabsim-core` or `zabsim`.
//!
//! Each module depends only on those listed below it:
//!
//! | file or directory | contents |
//! | --- | --- |
//! | `verification` | decides from variations of a failure whether it is fixed |
//! | `guide` | chooses the runs of a search from the results of earlier ones |
//! | `account` | what a set of runs exercised, and its warnings |
//! | `directed` | runs driven by an async test |
//! | `run` | one run from plan to verdict (start reading here) |
//! | `simulator` | the event loop and its subsystems, such as servers, clients and faults |
//! | `record` | the trace and its hash, the recording, the committed log and the timeline |
//! | `faults` | fault kinds, triggers, targets, random generation and the damage budget |
//! | `environment` | network, disks, clocks, and server and client processes |
//! | `spec.rs`, `spec` | the description of a run, with its random faults already generated |

pub mod account;
pub mod directed;
pub mod environment;
pub mod faults;
pub mod guide;
pub mod record;
pub mod run;
pub mod simulator;
pub mod spec;
pub mod verification;
