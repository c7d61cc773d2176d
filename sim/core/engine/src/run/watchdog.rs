//! Ends a test in which a poll never returns.
//!
//! The thread that waits for a run looks at it once per second. It counts looks instead of time,
//! because a debugger stops all threads. On Linux, a look counts only if the run's thread was blocked
//! or has used a second of CPU time, so a busy machine has no effect.
//!
//! A thread cannot be stopped from outside, and this one borrows from the test, so the only way to
//! end the test is to exit.

use crate::environment::executor::StepCounter;
use crate::simulator::test_requests::TestChannel;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// How long one poll may block or compute, in seconds.
const POLL_SECONDS_MAX: u64 = 30;

/// The unit of CPU time in `/proc`.
const TICKS_PER_SECOND: u64 = 100;

/// The exit code of a failed Rust test.
const TEST_FAILED: i32 = 101;

/// Watches one execution of a test.
#[derive(Clone)]
pub struct Watchdog {
    /// The names of the test and the seed.
    heading: String,
    /// The command that reproduces the run.
    command: String,
    run: Arc<OnceLock<Watched>>,
}

struct Watched {
    steps: StepCounter,
    channel: TestChannel,
    /// The file with the state of the run's thread, or `None` without `/proc`.
    stat: Option<PathBuf>,
}

impl Watchdog {
    /// Returns a watchdog whose message starts with `heading`, and ends with `command`.
    pub fn new(heading: String, command: String) -> Watchdog {
        Watchdog {
            heading,
            command,
            run: Arc::default(),
        }
    }

    /// Returns a watchdog for the control run of the same seed.
    pub(crate) fn for_control_run(&self) -> Watchdog {
        Watchdog::new(
            format!("{}, without its faults", self.heading),
            self.command.clone(),
        )
    }

    /// Starts to watch the calling thread.
    pub(crate) fn attach(&self, steps: StepCounter, channel: TestChannel) {
        let stat = std::fs::read_link("/proc/thread-self").ok();
        let stat = stat.map(|thread| Path::new("/proc").join(thread).join("stat"));
        self.run.get_or_init(|| Watched {
            steps,
            channel,
            stat,
        });
    }

    /// Returns when the sender of `end` is dropped, or exits.
    pub(super) fn watch(&self, end: &Receiver<()>) {
        let (mut poll, mut blocked_s, mut first_ticks) = (None, 0, None);
        while end.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
            let Some(run) = self.run.get() else { continue };
            let running = run.steps.running();
            if std::mem::replace(&mut poll, running) != running {
                (blocked_s, first_ticks) = (0, None);
            }
            let Some((_, process)) = running else {
                continue;
            };
            let (is_blocked, ticks) = run
                .stat
                .as_deref()
                .and_then(thread_state)
                .unwrap_or((true, 0));
            blocked_s += u64::from(is_blocked);
            let busy_s = (ticks - *first_ticks.get_or_insert(ticks)) / TICKS_PER_SECOND;
            if blocked_s + busy_s >= POLL_SECONDS_MAX {
                self.fail(run, process, busy_s > blocked_s);
            }
        }
    }

    fn fail(&self, run: &Watched, process: u32, is_busy: bool) -> ! {
        let who = run
            .channel
            .name_of(process)
            .unwrap_or("a task of the test".into());
        let (what, hint) = match is_busy {
            true => (
                "computed",
                "look for a loop whose `await` is always ready, such as a receive from a closed channel",
            ),
            false => (
                "blocked its thread",
                "look for a blocking call, or a `std::sync::Mutex` that is held across an `await`; a \
                 crashed process never releases its guards",
            ),
        };
        let _ = writeln!(
            std::io::stderr(),
            "\nzabsim: {}: stuck\nvirtual time cannot advance at {}: {who} has {what} for \
             {POLL_SECONDS_MAX} s without waiting\nhint: {hint}\nreproduce with: {}",
            self.heading,
            run.channel.now(),
            self.command
        );
        std::process::exit(TEST_FAILED)
    }
}

/// Returns whether a thread sleeps, and its CPU time in ticks. See `proc_pid_stat(5)`.
fn thread_state(stat: &Path) -> Option<(bool, u64)> {
    let text = std::fs::read_to_string(stat).ok()?;
    let fields = Vec::from_iter(text.rsplit_once(") ")?.1.split(' '));
    let ticks = |index: usize| fields.get(index)?.parse::<u64>().ok();
    Some((fields[0] == "S", ticks(11)? + ticks(12)?))
}
