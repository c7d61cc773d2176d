//! The connection faults that `zabsim control` injects into the proxy.

use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};
use zabsim_format::format::time_span_us;
use zabsim_support::clock;
use zabsim_types::{Error, error};

/// The command syntax, for error messages.
pub(crate) const USAGE: &str = "use `cut`, `delay 100ms`, `reset` or `heal`, optionally followed \
    by server numbers in the order of --to; `cut` and `delay` also accept `for 5s`";

/// How often a blocked forwarding thread checks for shutdown.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The duration of a fault without `for`, which is longer than any recording.
const INDEFINITE: Duration = Duration::from_secs(365 * 24 * 3_600);

/// A parsed fault command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Command {
    pub(crate) what: FaultKind,
    /// The 0-based indices of the affected servers.
    pub(crate) servers: Vec<usize>,
    /// How long a `cut` or `delay` lasts.
    duration: Duration,
}

/// The effect of a command on the connections of the affected servers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FaultKind {
    /// Blocks all traffic.
    Cut,
    /// Delays traffic by this duration in each direction.
    Delay(Duration),
    /// Breaks the open connections.
    Reset,
    /// Ends any cut or delay.
    Heal,
}

impl Command {
    /// Parses a command such as `delay 100ms 2 3 for 5s`. `servers` is the number of servers.
    pub fn read(text: &str, servers: usize) -> Result<Command, Error> {
        // `zabsim control` joins the words with newlines if one contains `=`, so normalize the
        // whitespace.
        let words: Vec<&str> = text.split_whitespace().collect();
        let text = words.join(" ");
        let mut words = words.into_iter();
        let time = |word: Option<&str>| {
            let word = word.ok_or_else(|| error!("missing duration in `{text}`").hint(USAGE))?;
            let us = time_span_us(word).map_err(|reason| error!("`{word}`: {reason}"))?;
            Ok::<Duration, Error>(Duration::from_micros(us))
        };
        let what = match words.next() {
            Some("cut") => FaultKind::Cut,
            Some("delay") => FaultKind::Delay(time(words.next())?),
            Some("reset") => FaultKind::Reset,
            Some("heal") => FaultKind::Heal,
            _ => {
                return Err(error!(
                    "unknown command `{text}`: the proxy injects only connection faults"
                )
                .hint(USAGE));
            }
        };
        let mut command = Command {
            what,
            servers: Vec::new(),
            duration: INDEFINITE,
        };
        while let Some(word) = words.next() {
            match word.parse::<usize>() {
                Ok(number @ 1..) if number <= servers => command.servers.push(number - 1),
                Ok(number) => {
                    return Err(error!("there is no server {number}").hint(format!(
                        "use a number from 1 to {servers}, in the order of --to"
                    )));
                }
                Err(_) if word == "for" && matches!(what, FaultKind::Cut | FaultKind::Delay(_)) => {
                    command.duration = time(words.next())?;
                }
                Err(_) => {
                    return Err(error!("unexpected argument `{word}` in {text:?}").hint(USAGE));
                }
            }
        }
        if command.servers.is_empty() {
            command.servers = (0..servers).collect();
        }
        Ok(command)
    }
}

/// The faults on the connections to one server, each with its end time.
#[derive(Clone, Copy, Default)]
struct ServerFaults {
    cut_until: Option<Instant>,
    /// The added delay, and the time at which the fault ends.
    delay: Option<(Duration, Instant)>,
}

/// The active faults of all servers.
pub(crate) struct Faults {
    servers: Mutex<Vec<ServerFaults>>,
    /// Notified when a fault is injected or healed.
    changed: Condvar,
}

impl Faults {
    pub(crate) fn new(servers: usize) -> Faults {
        Faults {
            servers: Mutex::new(vec![ServerFaults::default(); servers]),
            changed: Condvar::new(),
        }
    }

    /// Applies a `cut`, `delay` or `heal`. The proxy handles `reset` itself.
    pub(crate) fn inject(&self, command: &Command) {
        let now = clock::now();
        let mut servers = self.servers.lock().unwrap_or_else(PoisonError::into_inner);
        for server in &command.servers {
            let active = &mut servers[*server];
            match command.what {
                FaultKind::Cut => active.cut_until = Some(now + command.duration),
                FaultKind::Delay(by) => active.delay = Some((by, now + command.duration)),
                FaultKind::Heal => *active = ServerFaults::default(),
                FaultKind::Reset => {}
            }
        }
        self.changed.notify_all();
    }

    /// Blocks a forwarding thread for as long as the faults on `server` require, or until `is_over`
    /// returns true.
    pub(crate) fn block(&self, server: usize, is_over: &dyn Fn() -> bool) {
        let arrived = clock::now();
        let mut servers = self.servers.lock().unwrap_or_else(PoisonError::into_inner);
        while !is_over() {
            let now = clock::now();
            let active = servers[server];
            let cut = active.cut_until.filter(|until| now < *until);
            let delay = active.delay.filter(|(_, until)| now < *until);
            let due = cut.or(delay.map(|(by, _)| arrived + by));
            let Some(left) = due.and_then(|due| due.checked_duration_since(now)) else {
                return;
            };
            let waited = self.changed.wait_timeout(servers, left.min(POLL_INTERVAL));
            servers = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_has_a_fault_servers_and_a_duration() {
        let read = |text| Command::read(text, 3);
        let all = |what, servers: &[usize], duration| Command {
            what,
            servers: servers.to_vec(),
            duration,
        };
        assert_eq!(read("cut"), Ok(all(FaultKind::Cut, &[0, 1, 2], INDEFINITE)));
        let delay = FaultKind::Delay(Duration::from_millis(100));
        assert_eq!(
            read("delay 100ms 2 3 for 5s"),
            Ok(all(delay, &[1, 2], Duration::from_secs(5)))
        );
        assert_eq!(read("reset 1"), Ok(all(FaultKind::Reset, &[0], INDEFINITE)));
        for (wrong, reason) in [
            ("", "unknown command"),
            ("crash\n=\n\"s1\"", "unknown command `crash = \"s1\"`"),
            ("delay", "missing duration"),
            ("delay soon", "use a number with a unit"),
            ("cut 4", "there is no server 4"),
            ("cut 0", "there is no server 0"),
            ("reset for 5s", "unexpected argument"),
            ("cut s1", "unexpected argument"),
        ] {
            let error = read(wrong).expect_err(wrong);
            assert!(error.to_string().contains(reason), "{wrong}: {error}");
        }
    }

    #[test]
    fn a_cut_blocks_traffic_until_it_is_healed() {
        let faults = Faults::new(1);
        let inject = |text| faults.inject(&Command::read(text, 1).expect("a command"));
        inject("cut");
        std::thread::scope(|scope| {
            let forwarding_thread = scope.spawn(|| faults.block(0, &|| false));
            std::thread::sleep(Duration::from_millis(20));
            assert!(!forwarding_thread.is_finished());
            inject("heal");
        });
        // Shutdown overrides a cut.
        inject("cut");
        faults.block(0, &|| true);
    }
}
