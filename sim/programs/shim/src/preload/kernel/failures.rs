//! Decides from the results of a thread's system calls whether it *spins*: repeats one failing
//! call without pausing, and does little else.
//!
//! Each failure raises a score. Useful work and sleeping lower it much faster, so neither a retry
//! loop with a pause nor a computation with incidental failures keeps it above zero.

use crate::preload::sys::Errno;

/// The score of a thread that spins. The cap lets a pause of 50 ms end any streak.
const SCORE_MAX: u64 = 10_000;

/// The number of failures that one useful call outweighs.
const WORK_WEIGHT: u64 = 10;

/// The time asleep that outweighs one failure, in nanoseconds.
const SLEEP_PER_FAILURE_NS: u64 = 5_000;

/// The maximum number of other calls in one iteration of a loop.
const ITERATION_CALLS_MAX: u32 = 1_000;

/// The factor by which the limit grows for [`Reason::Error`]. Another process can end such a loop,
/// for example by starting to listen.
const ERROR_LIMIT_FACTOR: u64 = 5;

/// Why a call had no useful result.
#[derive(Clone, Copy, PartialEq)]
pub enum Reason {
    /// An error that may not last, such as `ECONNREFUSED`.
    Error(Errno),
    /// A poll has reported a descriptor whose peer has closed it.
    HangUp,
    /// An error that lasts as long as the descriptor, such as `EPIPE`.
    Broken(Errno),
    /// A read from a socket or pipe has reached the end of the stream.
    EndOfStream,
}

impl Reason {
    /// A loop with several failing calls is reported by the one with the highest rank.
    fn rank(self) -> u8 {
        match self {
            Reason::Error(_) => 0,
            Reason::HangUp => 1,
            Reason::Broken(_) | Reason::EndOfStream => 2,
        }
    }
}

/// A failed system call.
#[derive(Clone, Copy, PartialEq)]
pub struct Failure {
    pub call: usize,
    /// The descriptor or the hash of the path. It distinguishes a retry from a search.
    pub subject: u64,
    pub reason: Reason,
}

/// The time of a failure on two clocks, in nanoseconds.
#[derive(Clone, Copy)]
pub struct Moment {
    pub virtual_ns: u64,
    /// The failing thread's modeled CPU time.
    pub cpu_ns: u64,
}

/// A period in which a thread's calls mostly fail.
#[derive(Clone, Copy)]
struct Streak {
    /// The call that the thread repeats.
    repeated: Failure,
    /// The modeled CPU time since the first failure, in nanoseconds.
    spent_ns: u64,
    /// The time of the latest failure.
    latest: Moment,
    /// The number of calls since `repeated` last failed.
    other_calls: u32,
    score: u64,
}

/// A thread's recent failures.
#[derive(Clone, Copy, Default)]
pub struct Failures {
    streak: Option<Streak>,
    /// Whether the poll in progress reports a descriptor whose peer has closed it.
    pub has_polled_hang_up: bool,
}

impl Failures {
    /// Whether the thread's next successful call could matter.
    pub fn has_streak(&self) -> bool {
        self.streak.is_some()
    }

    /// Records a call that did not fail, and the nanoseconds for which it slept.
    pub fn record_success(&mut self, is_work: bool, slept_ns: u64) {
        let relief = u64::from(is_work) * WORK_WEIGHT + slept_ns / SLEEP_PER_FAILURE_NS;
        if let Some(streak) = &mut self.streak {
            streak.score = streak.score.saturating_sub(relief);
            streak.other_calls += 1;
        }
        (self.streak)
            .take_if(|streak| streak.score == 0 || streak.other_calls > ITERATION_CALLS_MAX);
    }

    /// Takes the streak if the thread repeats `failure`, for another thread that has that failure
    /// `now`. Runtimes such as Go's move a loop between threads.
    pub fn hand_over(&mut self, failure: Failure, now: Moment) -> Option<Failures> {
        let streak = self.streak.take_if(|streak| streak.repeated == failure)?;
        let mut successor = Failures {
            streak: Some(Streak {
                latest: now,
                ..streak
            }),
            has_polled_hang_up: false,
        };
        let pause_ns = now.virtual_ns.saturating_sub(streak.latest.virtual_ns);
        successor.record_success(false, pause_ns);
        Some(successor)
    }

    /// Records a failure. Returns whether the thread has spun on that call for more than `limit_ns`
    /// of CPU time, and then starts over.
    pub fn record_failure(&mut self, failure: Failure, now: Moment, limit_ns: u64) -> bool {
        (self.streak).take_if(|streak| streak.repeated.reason.rank() < failure.reason.rank());
        let streak = self.streak.get_or_insert(Streak {
            repeated: failure,
            spent_ns: 0,
            latest: now,
            other_calls: 0,
            score: 0,
        });
        streak.score = SCORE_MAX.min(streak.score + 1);
        streak.spent_ns += now.cpu_ns.saturating_sub(streak.latest.cpu_ns);
        streak.latest = now;
        if streak.repeated != failure {
            self.record_success(false, 0);
            return false;
        }
        streak.other_calls = 0;
        let limit_ns = match failure.reason {
            Reason::Error(_) => limit_ns.saturating_mul(ERROR_LIMIT_FACTOR),
            _ => limit_ns,
        };
        let spins = |streak: &mut Streak| streak.score == SCORE_MAX && streak.spent_ns > limit_ns;
        self.streak.take_if(spins).is_some()
    }
}
