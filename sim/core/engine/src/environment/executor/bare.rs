//! A minimal executor that needs no async runtime.

use super::run_queue::{Pauses, RunQueue, TaskWaker};
use super::{BoxFuture, CurrentProcess, Executor};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Waker};

/// An executor that polls tasks directly, in wake-up order.
#[derive(Default)]
pub(crate) struct Bare {
    tasks: Vec<Task>,
    /// The futures of crashed processes.
    frozen: Vec<BoxFuture>,
    run_queue: RunQueue,
    pauses: Pauses,
    /// The process of the task that was polled last.
    current: Arc<AtomicU32>,
}

/// A spawned future and the process that owns it.
struct Task {
    process: u32,
    /// `None` once the task has finished or was killed.
    future: Option<BoxFuture>,
    task_waker: Arc<TaskWaker>,
    /// `task_waker` as a standard waker, created once instead of for each poll.
    waker: Waker,
}

impl Executor for Bare {
    fn spawn(&mut self, process: u32, future: BoxFuture) {
        let task_waker = self.run_queue.add_task(self.tasks.len());
        self.tasks.push(Task {
            process,
            future: Some(future),
            waker: task_waker.waker(),
            task_waker,
        });
    }

    fn run_until_idle(&mut self) {
        while let Some(index) = self.run_queue.take() {
            let task = &mut self.tasks[index];
            if self.pauses.holds(task.process, index) {
                continue;
            }
            self.current.store(task.process, Ordering::Relaxed);
            task.task_waker.mark_dequeued();
            let Some(future) = task.future.as_mut() else {
                continue;
            };
            let mut context = Context::from_waker(&task.waker);
            if future.as_mut().poll(&mut context).is_ready() {
                task.future = None;
            }
        }
    }

    fn set_paused(&mut self, process: u32, is_paused: bool) {
        self.pauses.set(process, is_paused, &self.run_queue);
    }

    fn current_process(&self) -> CurrentProcess {
        let current = self.current.clone();
        Arc::new(move || current.load(Ordering::Relaxed))
    }

    fn freeze(&mut self, process: u32, _closes_connections: bool) {
        self.set_paused(process, false);
        let own = self.tasks.iter_mut().filter(|task| task.process == process);
        self.frozen
            .extend(own.filter_map(|task| task.future.take()));
    }

    fn was_woken_from_outside(&self) -> bool {
        self.run_queue.was_woken_from_outside()
    }

    fn kill(&mut self, process: u32) {
        self.set_paused(process, false);
        for task in &mut self.tasks {
            if task.process == process {
                task.future = None;
            }
        }
    }
}
