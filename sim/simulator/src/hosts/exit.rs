//! Describes how a host's processes ended.

use crate::environment::external::ProgramEnd;
use zabsim_programs::End;

/// The reason for ending a program that prints too much.
pub(crate) const FLOODED: &str = "was killed: it exceeded the output limit";

/// Converts an [`End`] to a [`ProgramEnd`]. Fails with the reason if a limitation of zabsim ended
/// the program.
///
/// The messages are part of fingerprints. If you reword a message, also update `FINGERPRINT_TEXTS`.
pub(super) fn program_end(end: End) -> Result<ProgramEnd, String> {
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
