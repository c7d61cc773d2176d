//! Describes how the processes of a program or real server ended, and distinguishes their own
//! failures from limitations of zabsim.

use super::text_volume::FLOOD_MESSAGE;
use zabsim_engine::environment::end_reason::{Hang, encode_spin};
use zabsim_engine::environment::external::ProgramEnd;
use zabsim_programs::{End, Event, MEMORY_LIMIT};
use zabsim_types::stack_traces::native_functions;
use zabsim_types::{Error, error};

/// A failure within this many nanoseconds of a refused allocation is attributed to it. Many
/// runtimes probe for memory at startup and continue without it, so a later failure is the
/// program's own.
const ATTRIBUTION_WINDOW_NS: u64 = 1_000_000_000;

/// The limitations of zabsim that may explain a program's failure.
#[derive(Default)]
pub(super) struct Limitations {
    /// The fixed limit that most recently made a system call fail, if any.
    reached_limit: Option<String>,
    /// The time in nanoseconds until which an unsupported call would explain a failure, and its
    /// name. `None` if the program has continued without all such calls.
    unsupported_call: Option<(u64, String)>,
    /// Whether the scenario sets the memory size. Exceeding it is then the program's own failure.
    has_chosen_memory: bool,
    /// The time in nanoseconds of the most recent allocation beyond the default size, if any.
    refused_allocation_ns: Option<u64>,
    /// The failing call on which a thread has reached the limit for spinning, if any.
    repeated_call: Option<String>,
}

impl Limitations {
    pub(super) fn new(has_chosen_memory: bool) -> Limitations {
        Limitations {
            has_chosen_memory,
            ..Limitations::default()
        }
    }

    /// Records `event` if it reports a limitation.
    pub(super) fn observe(&mut self, at_ns: u64, event: &Event) {
        match event {
            Event::LimitReached { limit } if limit == MEMORY_LIMIT => {
                self.refused_allocation_ns = (!self.has_chosen_memory).then_some(at_ns);
            }
            Event::LimitReached { limit } => self.reached_limit = Some(limit.clone()),
            Event::Suspected { call } => {
                self.unsupported_call = call.clone().map(|(name, for_ns)| (at_ns + for_ns, name));
            }
            Event::Spins { call } => self.repeated_call = Some(call.clone()),
            _ => {}
        }
    }
}

/// Converts the end of a process at `at_ns` to a [`ProgramEnd`]. Returns an error with the reason
/// if a limitation of zabsim may have ended the process.
pub(super) fn program_end(
    end: End,
    at_ns: u64,
    limitations: &Limitations,
) -> Result<ProgramEnd, Error> {
    if let Some(limit) = &limitations.reached_limit
        && !matches!(end, End::Exited(0) | End::Unknown(_))
    {
        return Err(error!("it failed after it reached {limit}"));
    }
    let has_failed_before =
        |until_ns: u64| at_ns < until_ns && matches!(end, End::Exited(1..) | End::Killed(_));
    if (limitations.refused_allocation_ns)
        .is_some_and(|ns| has_failed_before(ns + ATTRIBUTION_WINDOW_NS))
    {
        return Err(error!("it failed after it reached {MEMORY_LIMIT}"));
    }
    if let Some((until_ns, call)) = &limitations.unsupported_call
        && has_failed_before(*until_ns)
    {
        return Err(error!(
            "it failed immediately after it used {call}, which is not simulated"
        ));
    }
    Ok(match end {
        End::Exited(code) => ProgramEnd::Exited(code),
        End::Killed(signal) => ProgramEnd::Killed(signal),
        End::Unknown(reason) => return Err(reason.into()),
        End::Flooded => return Err(FLOOD_MESSAGE.into()),
        End::Blocked(call) => {
            return Err(error!("{call} blocked outside the simulation"));
        }
        End::Hung { thread, stack } => {
            ProgramEnd::Hung(Hang::Computing.encode(&thread, &format_stack(&stack)))
        }
        End::Busy { thread, stack } => {
            let stack = format_stack(&stack);
            ProgramEnd::Hung(match &limitations.repeated_call {
                Some(call) => encode_spin(&thread, call, &stack),
                None => Hang::BusyLoop.encode(&thread, &stack),
            })
        }
    })
}

/// Formats the function names of a stack trace on one line, without source locations. Returns an
/// empty string if no name is known.
fn format_stack(stack: &str) -> String {
    let names = Vec::from_iter(native_functions(stack));
    match names.is_empty() {
        true => String::new(),
        false => format!(", in {}", names.join(" < ")),
    }
}
