//! The nemesis decides when each fault fires and resolves its targets. *Nemesis* is Jepsen's term
//! for a fault injector. The simulator performs the faults.
//!
//! The nemesis observes protocol events ([`Nemesis::observe`]) and fired faults
//! ([`Nemesis::mark_fired`]). Its only randomness is one stream per fault, keyed by the fault's
//! label. Removing a fault from a plan therefore does not change the others, which allows a failing
//! plan to be shrunk. Random faults are generated before the run ([`generate_faults`]) or aimed
//! during it ([`aimed`]), and then treated like scripted faults.
//!
//! The simulator must:
//!
//! 1. Schedule [`Nemesis::timed_faults`] and [`Nemesis::timed_ops`] at the start.
//! 2. Call `observe` for each event while [`Nemesis::has_event_triggers`] is true, and fire the
//!    returned faults immediately.
//! 3. Resolve a fault's targets when it fires. If there are none (for example, no leader), retry
//!    after [`RETRY_US`]. Otherwise call `mark_fired` and schedule the faults that it returns.

pub mod aimed;
pub(crate) mod damage_budget;
mod generate;
mod kinds;
mod nemesis;
mod pattern;

mod target;
#[cfg(test)]
mod tests;
mod validate;

pub use generate::{
    PROFILES, fault_free_start_us, generate_faults, generate_host_faults, generate_program_faults,
};
pub use kinds::FAULT_KINDS;
pub use pattern::CONFIGURATION_ACTIVE;
pub use pattern::CONFIGURATION_PENDING;
pub use pattern::EventKind;
pub use pattern::{DISK_OPS, MESSAGES, NOTES};
pub(crate) use pattern::{
    Ends, ProtocolEvent, disk_event, file_prefix, note_name, note_peer, service_note_name,
    sync_marks,
};
pub use target::View;
pub use validate::validate_command;
pub use validate::{Invalid, Part, PlanEntry, SERVERS_MAX, validate, validate_entries};

pub(crate) use nemesis::{Nemesis, RETRY_US};
