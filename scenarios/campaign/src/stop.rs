//! Graceful shutdown on SIGINT, SIGTERM and SIGHUP.
//!
//! After the first signal, the process finishes its current work and prints its results. A later
//! signal makes the process exit immediately, which loses no more than SIGKILL would. Signals in
//! quick succession count as one, because `timeout` signals both the process and its group.

use signal_hook::consts::{SIGINT, SIGTERM};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The signals that request a shutdown.
#[cfg(unix)]
const SIGNALS: [i32; 3] = [SIGINT, SIGTERM, signal_hook::consts::SIGHUP];
#[cfg(not(unix))]
const SIGNALS: [i32; 2] = [SIGINT, SIGTERM];

/// A shared flag that requests a shutdown.
#[derive(Clone, Debug, Default)]
pub struct Stop(Arc<AtomicBool>);

impl Stop {
    /// Returns whether a stop was requested.
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Requests a stop.
    pub fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Installs signal handlers and returns the flag that they set.
    #[cfg(unix)]
    pub fn on_signals() -> Result<Stop, String> {
        use signal_hook::iterator::Signals;
        use std::time::{Duration, Instant};
        use zabsim_support::clock;

        /// Further signals within this time of the first count as the same request.
        const DEBOUNCE: Duration = Duration::from_secs(2);

        let stop = Stop::default();
        let flag = stop.clone();
        let mut signals = Signals::new(SIGNALS)
            .map_err(|error| format!("cannot install signal handlers: {error}"))?;
        std::thread::spawn(move || {
            let mut first: Option<Instant> = None;
            for signal in signals.forever() {
                match first {
                    None => {
                        first = Some(clock::now());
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
    pub(crate) fn on_signals() -> Result<Stop, String> {
        use signal_hook::flag;

        let stop = Stop::default();
        for signal in SIGNALS {
            flag::register_conditional_shutdown(signal, 128 + signal, stop.0.clone())
                .and_then(|_| flag::register(signal, stop.0.clone()))
                .map_err(|error| {
                    format!("cannot install a handler for signal {signal}: {error}")
                })?;
        }
        Ok(stop)
    }
}

/// Makes a worker ignore the shutdown signals. A signal to a whole group of processes is meant for
/// the supervisor, which lets its workers finish their runs.
pub(super) fn ignore_shutdown_signals() -> Result<(), String> {
    for signal in SIGNALS {
        signal_hook::flag::register(signal, Arc::default())
            .map_err(|error| format!("cannot install a handler for signal {signal}: {error}"))?;
    }
    Ok(())
}
