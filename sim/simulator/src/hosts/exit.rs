//! Describes how a host's processes ended.

use crate::environment::external::ProgramEnd;
use zabsim_programs::End;

/// The reason for ending a program that prints too much.
pub(crate) const FLOODED: &str = "was killed: it exceeded the output limit";

/// Converts the end of a process to a [`ProgramEnd`]. Fails with the reason if a limitation of
/// zabsim may have ended it. `reached_limit` names a fixed limit that made a system call fail.
///
/// The messages enter fingerprints, so to reword one, also update `FINGERPRINT_TEXTS`.
pub(super) fn program_end(end: End, reached_limit: Option<String>) -> Result<ProgramEnd, String> {
    if let Some(limit) = reached_limit
        && !matches!(end, End::Exited(0) | End::Unknown(_))
    {
        return Err(format!("it failed after it reached {limit}"));
    }
    Ok(match end {
        End::Exited(code) => ProgramEnd::Exited(code),
        End::Killed(signal) => ProgramEnd::Killed(signal),
        End::Unknown(why) => return Err(why),
        End::Flooded => ProgramEnd::Failed(FLOODED.to_string()),
        End::Blocked(call) => {
            return Err(format!("{call} blocked outside the simulation"));
        }
        End::Hung { thread, stack } => ProgramEnd::Hung(format!(
            "exceeded the CPU watchdog: its thread {thread} makes no system calls{}",
            format_stack(&stack)
        )),
        End::Busy { thread, stack } => ProgramEnd::Hung(format!(
            "never blocks: its thread {thread} is in a busy loop{}",
            format_stack(&stack)
        )),
    })
}

/// Formats the function names of a stack trace on one line, without source locations. Returns an
/// empty string if no name is known.
fn format_stack(stack: &str) -> String {
    let lines = stack.lines().map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with("at "));
    let names = lines.map(|line| line.split_once(": ").map_or(line, |(_, name)| name));
    let names: Vec<&str> = names.filter(|name| *name != "<unknown>").collect();
    match names.is_empty() {
        true => String::new(),
        false => format!(", in {}", names.join(" < ")),
    }
}
