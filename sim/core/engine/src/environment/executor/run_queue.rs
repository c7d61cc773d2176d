//! The FIFO run queue that all executors use. Tasks run in wake-up order, so programs that share
//! memory interleave identically on every executor.

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Wake, Waker};

/// The queue of runnable tasks, by index.
#[derive(Clone)]
pub(super) struct RunQueue(Arc<Shared>);

#[derive(Default)]
struct Shared {
    tasks: Mutex<VecDeque<usize>>,
    was_woken_from_outside: AtomicBool,
}

thread_local! {
    /// Whether this thread has created a run queue.
    static RUNS_TASKS: Cell<bool> = const { Cell::new(false) };
}

impl Default for RunQueue {
    fn default() -> RunQueue {
        RUNS_TASKS.set(true);
        RunQueue(Arc::default())
    }
}

/// A task's waker. It appends the task to the run queue unless the task is already queued.
pub(super) struct TaskWaker {
    task: usize,
    queued: AtomicBool,
    run_queue: RunQueue,
}

impl RunQueue {
    /// Creates the waker of a new task and queues the task.
    pub(super) fn add_task(&self, task: usize) -> Arc<TaskWaker> {
        let task_waker = Arc::new(TaskWaker {
            task,
            queued: AtomicBool::new(false),
            run_queue: self.clone(),
        });
        task_waker.wake_by_ref();
        task_waker
    }

    /// Returns the number of runnable tasks.
    #[cfg(feature = "madsim")]
    pub(super) fn len(&self) -> usize {
        self.0.tasks.lock().map_or(0, |run_queue| run_queue.len())
    }

    /// Whether a thread that runs no simulation has woken a task.
    pub(super) fn was_woken_from_outside(&self) -> bool {
        self.0.was_woken_from_outside.load(Ordering::Relaxed)
    }

    /// Removes and returns the task that was woken first, if any.
    pub(super) fn take(&self) -> Option<usize> {
        self.0.tasks.lock().ok()?.pop_front()
    }
}

/// The paused processes, each with its tasks that were woken during the pause, in order.
#[derive(Default)]
pub(super) struct Pauses(Vec<(u32, Vec<usize>)>);

impl Pauses {
    /// Starts or ends the pause of `process`. At the end, queues its woken tasks again.
    pub(super) fn set(&mut self, process: u32, is_paused: bool, run_queue: &RunQueue) {
        let position = self.0.iter().position(|(paused, _)| *paused == process);
        match (position, run_queue.0.tasks.lock()) {
            (None, _) if is_paused => self.0.push((process, Vec::new())),
            (Some(position), Ok(mut queue)) if !is_paused => {
                queue.extend(self.0.remove(position).1);
            }
            _ => {}
        }
    }

    #[cfg(feature = "madsim")]
    pub(super) fn contains(&self, process: u32) -> bool {
        self.0.iter().any(|(paused, _)| *paused == process)
    }

    /// Returns whether `process` is paused, and then keeps `task` until the end of the pause.
    pub(super) fn holds(&mut self, process: u32, task: usize) -> bool {
        let pause = self.0.iter_mut().find(|(paused, _)| *paused == process);
        pause.map(|(_, woken)| woken.push(task)).is_some()
    }
}

impl TaskWaker {
    /// Marks the task as about to run, so that the next wake-up queues it again.
    pub(super) fn mark_dequeued(&self) {
        self.queued.store(false, Ordering::Relaxed);
    }

    pub(super) fn waker(self: &Arc<Self>) -> Waker {
        Waker::from(self.clone())
    }
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !RUNS_TASKS.get() {
            return self
                .run_queue
                .0
                .was_woken_from_outside
                .store(true, Ordering::Relaxed);
        }
        if !self.queued.swap(true, Ordering::Relaxed)
            && let Ok(mut run_queue) = self.run_queue.0.tasks.lock()
        {
            run_queue.push_back(self.task);
        }
    }
}
