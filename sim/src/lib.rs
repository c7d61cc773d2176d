//! A simulated ZooKeeper ensemble for `cargo test`: begin with [`check`] and the [`testing`] module.
//!
//! The simulator itself is the crate `zabsim-simulator`. What a test needs of it is exported here: plans, and the functions that run them.

pub mod testing;

#[doc(hidden)]
pub use RawConnection as Wire;
pub use testing::served::{Served, serve, serve_with};
pub use testing::{Programs, Setup, Sim, check, ensemble, programs, unjudged_lock};
pub use zabsim_simulator::{
    BoxFuture, COPIES_MAX, ClaimSpec, ConnId, ConnectionId, DISK_OPS, ExternalInput,
    ExternalOutput, ExternalSettings, FAULT_KINDS, HeldInCalm, Invalid, LAST_READS, Lapse, Live,
    MESSAGES, Monitor, NOTES, PROFILES, Part, PlanEntry, Program, ProgramContext, ProgramEnd,
    ProgramEvent, ProgramOrder, ProgramSpec, RANDOM_PREFIX, RawConnection, RecordedInputs, Rules,
    RunOptions, RunOutcome, Runtime, SERVERS_MAX, ScriptedOpWatch, ServerView, Stopping, Stream,
    Trace, TraceLine, Unclaimed, WHAT, checks, draw_faults, draw_program_faults, find_servers,
    hold_to_claims, marks, parse_seed, parse_seeds, picture_of_saved, plan, put_in_order, run,
    run_live, run_recorded, run_with_programs, seed_text, validate, validate_entries,
};

pub use zabsim_client as client;
pub use zabsim_client::recipes;
pub use zabsim_types as types;
