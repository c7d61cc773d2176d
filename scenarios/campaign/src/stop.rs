//! Graceful shutdown on SIGINT, SIGTERM and SIGHUP.
//!
//! After the first signal, the process finishes its current work and prints its results. A later
//! signal makes the process exit immediately, which loses no more than SIGKILL would. Signals in
//! quick succession count as one, because `timeout` signals both the process and its group. A
//! signal that the parent process ignores, as `nohup` does, stays ignored.

use signal_hook::consts::{SIGINT, SIGTERM};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use zabsim_types::{Error, error};

/// The signals that request a shutdown.
#[cfg(unix)]
const SIGNALS: [i32; 3] = [SIGINT, SIGTERM, signal_hook::consts::SIGHUP];
#[cfg(not(unix))]
const SIGNALS: [i32; 2] = [SIGINT, SIGTERM];

/// A shared flag that requests a shutdown.
#[derive(Clone, Debug, Default)]
pub struct Stop {
    flag: Arc<AtomicBool>,
    /// Whether the request came from SIGINT.
    is_interrupt: Arc<AtomicBool>,
}

impl Stop {
    /// Returns whether a stop was requested.
    pub fn is_set(&self) -> bool {
        self.flag.load(Ordering::Relaxed)
    }

    /// Whether SIGKILL may follow soon. After Ctrl-C, the user waits or sends a second signal.
    pub(super) fn is_urgent(&self) -> bool {
        self.is_set() && !self.is_interrupt.load(Ordering::Relaxed)
    }

    /// Requests a stop.
    pub fn set(&self) {
        self.flag.store(true, Ordering::Relaxed);
    }

    /// Installs signal handlers and returns the flag that they set.
    #[cfg(unix)]
    pub fn on_signals() -> Result<Stop, Error> {
        use signal_hook::iterator::Signals;
        use std::time::{Duration, Instant};
        use zabsim_support::clock;

        /// Further signals within this time of the first count as the same request.
        const DEBOUNCE: Duration = Duration::from_secs(2);

        let stop = Stop::default();
        let flag = stop.clone();
        let mut signals = Signals::new(SIGNALS.into_iter().filter(|signal| !is_ignored(*signal)))
            .map_err(|error| error!("cannot install signal handlers: {error}"))?;
        std::thread::spawn(move || {
            let mut first: Option<Instant> = None;
            for signal in signals.forever() {
                match first {
                    None => {
                        first = Some(clock::now());
                        flag.is_interrupt.store(signal == SIGINT, Ordering::Relaxed);
                        flag.set();
                    }
                    Some(first) if first.elapsed() < DEBOUNCE => {}
                    Some(_) => std::process::exit(128 + signal),
                }
            }
        });
        Ok(stop)
    }

    /// Installs signal handlers and returns the flag that they set. Windows cannot deliver signals
    /// to a thread, so a second signal always exits immediately.
    #[cfg(not(unix))]
    pub(crate) fn on_signals() -> Result<Stop, Error> {
        use signal_hook::flag;

        let stop = Stop::default();
        for signal in SIGNALS {
            flag::register_conditional_shutdown(signal, 128 + signal, stop.flag.clone())
                .and_then(|_| flag::register(signal, stop.flag.clone()))
                .map_err(|error| error!("cannot install a handler for signal {signal}: {error}"))?;
        }
        Ok(stop)
    }
}

/// Whether this process ignores `signal`. Asking `sigaction` would need unsafe code.
#[cfg(unix)]
fn is_ignored(signal: i32) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    match mask.and_then(|digits| u128::from_str_radix(digits.trim(), 16).ok()) {
        Some(mask) => mask >> (signal - 1) & 1 == 1,
        None => child_survives(signal),
    }
}

/// Whether a child process survives `signal`, which it does if it inherits that it is ignored.
#[cfg(unix)]
fn child_survives(signal: i32) -> bool {
    let mut shell = std::process::Command::new("sh");
    let status = shell.args(["-c", &format!("kill -{signal} $$")]).status();
    status.is_ok_and(|status| status.success())
}

/// Makes a worker ignore the shutdown signals. A signal to a whole group of processes is meant for
/// the supervisor, which lets its workers finish their runs.
pub(super) fn ignore_shutdown_signals() -> Result<(), Error> {
    for signal in SIGNALS {
        signal_hook::flag::register(signal, Arc::default())
            .map_err(|error| error!("cannot install a handler for signal {signal}: {error}"))?;
    }
    Ok(())
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_other_than_ctrl_c_is_urgent() {
        let stop = Stop::default();
        assert!(!stop.is_urgent());
        stop.set();
        assert!(stop.is_urgent());
        stop.is_interrupt.store(true, Ordering::Relaxed);
        assert!(stop.is_set() && !stop.is_urgent());
    }

    #[test]
    fn a_child_survives_only_a_signal_that_it_ignores() {
        assert!(child_survives(signal_hook::consts::SIGURG));
        assert!(!child_survives(signal_hook::consts::SIGKILL));
    }
}
