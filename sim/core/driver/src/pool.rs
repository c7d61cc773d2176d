//! The thread pool. It delivers results in the order of their jobs, so the number of threads never
//! changes what a caller decides.
//!
//! The calling thread creates the jobs and consumes the results. Neither step has to be `Sync`,
//! so both can use a Cargo test's closure.

use std::any::Any;
use std::cell::{Cell, OnceCell};
use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc::channel;
use std::thread;

/// The number of results per thread that may wait for a slow earlier job. It bounds the memory.
const BACKLOG_PER_THREAD: usize = 8;

/// The stack size of a thread that executes jobs. It is the usual size of a main thread.
pub const STACK_BYTES: usize = 8 << 20;

/// Prepared work that any thread can execute.
pub type Job<'a, R> = Box<dyn FnOnce(&Worker) -> R + Send + 'a>;

/// How much the runs of one worker reuse from each other.
#[derive(Clone, Copy, Default)]
pub enum Reuse {
    /// Each run starts cold.
    #[default]
    Nothing,
    /// A run can continue from the latest checkpoint.
    LatestCheckpoint,
    /// A run can continue from any checkpoint that fits in memory.
    CheckpointTree,
}

/// The state that the jobs of one thread share. The default uses no checkpoints.
#[derive(Default)]
pub struct Worker {
    index: usize,
    reuse: Reuse,
    /// The checkpoints. Only the jobs that run real processes know their type.
    cache: OnceCell<Box<dyn Any + Send>>,
    has_used_checkpoint: Cell<bool>,
    refusal: Cell<Option<String>>,
}

impl Worker {
    pub(crate) fn new(reuse: Reuse) -> Worker {
        Worker {
            reuse,
            ..Worker::default()
        }
    }

    /// Returns the number of this worker's thread in its pool, from 0.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Returns the worker's cache, which the first call creates.
    ///
    /// # Panics
    /// Panics if an earlier call created a cache of another type.
    pub fn cache<T: Any + Send>(&self, create: fn(Reuse) -> T) -> &T {
        let cache = self.cache.get_or_init(|| Box::new(create(self.reuse)));
        cache
            .downcast_ref()
            .expect("all jobs use one kind of cache")
    }

    /// Records whether a simulation continued from a checkpoint, and why it could take none.
    pub fn record_checkpoint_use(&self, was_used: bool, refusal: Option<String>) {
        self.has_used_checkpoint.set(was_used);
        self.refusal.set(refusal.or(self.refusal.take()));
    }

    /// Whether the latest simulation continued from a checkpoint.
    pub fn has_used_checkpoint(&self) -> bool {
        self.has_used_checkpoint.get()
    }

    /// Returns why a checkpoint could not be taken, if that has happened since the last call.
    pub fn take_refusal(&self) -> Option<String> {
        self.refusal.take()
    }
}

/// Returns the default number of concurrent runs: one per core.
pub fn cores() -> usize {
    thread::available_parallelism().map_or(1, |it| it.get())
}

/// Executes `jobs` on up to `threads` threads, and passes their results to `consume` in order.
///
/// A job is taken from the iterator only when it can start. If `consume` breaks, the jobs in flight
/// finish and their results are dropped. A job's panic resumes on the calling thread.
pub fn in_order<'a, R: Send + 'a>(
    threads: usize,
    jobs: &mut dyn Iterator<Item = Job<'a, R>>,
    consume: &mut dyn FnMut(R) -> ControlFlow<()>,
) {
    let new_worker = |index| Worker {
        index,
        ..Worker::new(Reuse::LatestCheckpoint)
    };
    let mut jobs = jobs.fuse();
    let threads = threads.min(jobs.size_hint().1.unwrap_or(usize::MAX));
    thread::scope(|scope| {
        let (report, reports) = channel();
        let spawn = |id| {
            let ((sender, queue), report) = (channel::<(usize, Job<'a, R>)>(), report.clone());
            let work = move || {
                let worker = new_worker(id);
                for (index, job) in queue {
                    let result = catch_unwind(AssertUnwindSafe(|| job(&worker)));
                    let _ = report.send((id, index, result));
                }
            };
            let builder = thread::Builder::new().stack_size(STACK_BYTES);
            builder.spawn_scoped(scope, work).ok().map(|_| sender)
        };
        // If the machine refuses a thread, the others do its work.
        let queues = Vec::from_iter((0..threads).filter(|_| threads > 1).map_while(spawn));
        if queues.is_empty() {
            let worker = new_worker(0);
            let _ = jobs.try_for_each(|job| consume(job(&worker)));
            return;
        }
        let mut idle = Vec::from_iter(0..queues.len());
        // A slot for each started job whose result has not been consumed.
        let (mut slots, mut consumed) = (VecDeque::new(), 0);
        loop {
            while slots.len() < BACKLOG_PER_THREAD * queues.len()
                && let Some(&id) = idle.last()
                && let Some(job) = jobs.next()
            {
                let sent = queues[id].send((consumed + slots.len(), job));
                sent.expect("a thread ends only when its queue is dropped");
                slots.push_back(None);
                idle.pop();
            }
            if slots.is_empty() {
                return;
            }
            let (id, index, result) = reports.recv().expect("this thread has a sender");
            idle.push(id);
            slots[index - consumed] = Some(result);
            while let Some(result) = slots.front_mut().and_then(Option::take) {
                slots.pop_front();
                consumed += 1;
                if consume(result.unwrap_or_else(|panic| resume_unwind(panic))).is_break() {
                    return;
                }
            }
        }
    });
}

/// Calls `work` for each item on up to `threads` threads, and returns the results in order.
pub fn map<T: Sync, R: Send>(items: &[T], threads: usize, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let (work, mut results) = (&work, Vec::new());
    let mut jobs = items
        .iter()
        .map(|item| -> Job<'_, R> { Box::new(move |_| work(item)) });
    in_order(threads, &mut jobs, &mut |result| {
        results.push(result);
        ControlFlow::Continue(())
    });
    results
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;

    /// Job 0 waits for job 5, so the jobs between them finish first.
    #[test]
    fn a_slow_job_delays_no_other_and_keeps_its_place() {
        let (barrier, items) = (Barrier::new(2), Vec::from_iter(0..100));
        let results = map(&items, 2, |item| {
            if [0, 5].contains(item) {
                barrier.wait();
            }
            *item
        });
        assert_eq!(results, items);
    }

    #[test]
    fn a_break_cancels_the_remaining_jobs() {
        for (threads, started_max) in [(1, 4), (3, 3 + 3 * BACKLOG_PER_THREAD)] {
            let (mut started, mut seen) = (0, Vec::new());
            let mut jobs = (0..).map(|item| -> Job<'_, u32> {
                started += 1;
                Box::new(move |_| item)
            });
            in_order(threads, &mut jobs, &mut |item| {
                seen.push(item);
                match item {
                    3 => ControlFlow::Break(()),
                    _ => ControlFlow::Continue(()),
                }
            });
            assert_eq!(seen, [0, 1, 2, 3]);
            assert!(started <= started_max, "{started}");
        }
    }

    #[test]
    #[should_panic(expected = "job 2")]
    fn the_first_panic_reaches_the_caller() {
        map(&[1, 2, 3, 4], 2, |item| assert!(*item < 2, "job {item}"));
    }
}
