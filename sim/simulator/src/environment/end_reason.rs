//! Why zabsim ended a program, and the two stored forms of each reason.
//!
//! A saved run has the reason only as the text of a `ProgramEnd`, and a fingerprint has another
//! text. Both are data formats, so neither may be reworded.

/// The end of the reason why the watchdog ended a program.
const WATCHDOG_HINT: &str = "; if it needs more time, raise `watchdog`";

/// The way in which a thread keeps virtual time from advancing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Hang {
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
    pub(crate) fn encode(self, thread: &str, stack: &str) -> String {
        let [before, after] = self.recorded();
        format!("{before}{thread}{after}{stack}{WATCHDOG_HINT}")
    }
}

/// Returns the stored reason for a thread that repeats the failing `call`.
pub(crate) fn encode_spin(thread: &str, call: &str, stack: &str) -> String {
    format!("spins: its thread {thread} repeats {call}{stack}{WATCHDOG_HINT}")
}

/// The reason in a `ProgramEnd::Failed` or `ProgramEnd::Hung`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum EndReason<'a> {
    Hung {
        hang: Hang,
        thread: &'a str,
        stack: &'a str,
    },
    /// The program printed too much. Only earlier releases have recorded this reason.
    OutputLimit,
    /// A reason that has the same text in a saved run and in a fingerprint.
    Other(&'a str),
}

impl EndReason<'_> {
    /// Reads the form that a saved run stores.
    pub(crate) fn decode(text: &str) -> EndReason<'_> {
        let text = text.strip_suffix(WATCHDOG_HINT).unwrap_or(text);
        let hung = [Hang::Computing, Hang::BusyLoop]
            .into_iter()
            .find_map(|hang| {
                let [before, after] = hang.recorded();
                let (thread, stack) = text.strip_prefix(before)?.split_once(after)?;
                Some(EndReason::Hung {
                    hang,
                    thread,
                    stack,
                })
            });
        hung.unwrap_or(match text {
            "was killed: it exceeded the output limit" => EndReason::OutputLimit,
            _ => EndReason::Other(text),
        })
    }

    /// Returns the text from which the failure's fingerprint is computed.
    pub(crate) fn fingerprint_text(self) -> String {
        match self {
            EndReason::Hung {
                hang,
                thread,
                stack,
            } => {
                let [before, after] = hang.fingerprinted();
                format!("{before}{thread}{after}{stack}")
            }
            EndReason::OutputLimit => "was ended: it prints without end".into(),
            EndReason::Other(text) => text.into(),
        }
    }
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
            assert_eq!(EndReason::decode(recorded).fingerprint_text(), expected);
        }
    }
}
