//! Why zabsim ended a program, and the two stored forms of each reason.
//!
//! A saved run has the reason only as the text of a `ProgramEnd`, and a fingerprint has another
//! text. Both are data formats, so neither may be reworded.

/// The end of the reason why the watchdog ended a program.
const WATCHDOG_HINT: &str = "; if it needs more time, raise `watchdog`";

/// The way in which a thread keeps virtual time from advancing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Hang {
    /// The thread makes no system calls.
    Computing,
    /// The thread makes system calls, but none of them blocks.
    BusyLoop,
}

impl Hang {
    /// Returns the text before and after the thread's name in a saved run.
    fn recorded(self) -> [&'static str; 2] {
        match self {
            Hang::Computing => [
                "exceeded the CPU watchdog: its thread ",
                " makes no system calls",
            ],
            Hang::BusyLoop => ["never blocks: its thread ", " is in a busy loop"],
        }
    }

    /// Returns the text before and after the thread's name in a fingerprint.
    fn fingerprinted(self) -> [&'static str; 2] {
        match self {
            Hang::Computing => [
                "computes without end: its thread ",
                " asks for nothing any more",
            ],
            Hang::BusyLoop => ["never waits: its thread ", " goes on without end"],
        }
    }

    /// Returns the reason as a saved run stores it.
    pub fn encode(self, thread: &str, stack: &str) -> String {
        let [before, after] = self.recorded();
        format!("{before}{thread}{after}{stack}{WATCHDOG_HINT}")
    }
}

/// Returns the stored reason for a thread that repeats the failing `call`.
pub fn encode_spin(thread: &str, call: &str, stack: &str) -> String {
    format!("spins: its thread {thread} repeats {call}{stack}{WATCHDOG_HINT}")
}

/// Reads the stored reason in a `ProgramEnd::Hung`. Returns what the program does, as a predicate,
/// and the functions of its stack, innermost first.
pub fn decode_hang(reason: &str) -> Option<(String, Vec<&str>)> {
    let reason = reason.strip_suffix(WATCHDOG_HINT)?;
    let (start, stack) = reason.split_once(", in ").unwrap_or((reason, ""));
    let is = |hang: Hang| start.starts_with(hang.recorded()[0]);
    let predicate = match () {
        () if is(Hang::Computing) => "computes without end".into(),
        () if is(Hang::BusyLoop) => "is in a busy loop".into(),
        () => format!("keeps repeating {},", start.split_once(" repeats ")?.1),
    };
    Some((predicate, stack.split_terminator(" < ").collect()))
}

/// Converts the stored reason in a `ProgramEnd::Failed` or `ProgramEnd::Hung` to the text from
/// which the failure's fingerprint is computed.
pub(crate) fn fingerprint_text(reason: &str) -> String {
    let reason = reason.strip_suffix(WATCHDOG_HINT).unwrap_or(reason);
    let convert = |hang: Hang| {
        let [before, after] = hang.recorded();
        let (thread, stack) = reason.strip_prefix(before)?.split_once(after)?;
        let [before, after] = hang.fingerprinted();
        Some(format!("{before}{thread}{after}{stack}"))
    };
    let hung = convert(Hang::Computing).or_else(|| convert(Hang::BusyLoop));
    hung.unwrap_or_else(|| match reason {
        // Only earlier releases have recorded this reason.
        "was killed: it exceeded the output limit" => "was ended: it prints without end".into(),
        _ => reason.into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reasons_of_all_releases_keep_their_fingerprints() {
        let computing = "computes without end: its thread 2 asks for nothing any more, in f < g";
        let busy = "never waits: its thread main goes on without end";
        for (recorded, expected) in [
            (&*Hang::Computing.encode("2", ", in f < g"), computing),
            (
                "exceeded the CPU watchdog: its thread 2 makes no system calls, in f < g",
                computing,
            ),
            (&*Hang::BusyLoop.encode("main", ""), busy),
            ("never blocks: its thread main is in a busy loop", busy),
            (
                "exceeded the CPU watchdog: its thread 2 makes no system calls, in f < g; if it \
                 needs more time, raise `watchdog`",
                computing,
            ),
            (busy, busy),
            (
                "was killed: it exceeded the output limit",
                "was ended: it prints without end",
            ),
        ] {
            assert_eq!(fingerprint_text(recorded), expected);
        }
    }
}
