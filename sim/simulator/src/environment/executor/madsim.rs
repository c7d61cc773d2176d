//! Programs on madsim: one node for each client process, so that a crash of the process is a kill of the node.
//!
//! madsim's executor runs everything that is ready before it lets its clock go on, and `block_on` returns once the future
//! given to it is done and nothing is ready any more. So `block_on` of a future that is done at once *is* "run until
//! idle": no sleep, no guess, and madsim's clock stands still but for the nanoseconds that it adds for each poll.
//!
//! Of several tasks that are ready madsim would draw one. We give each its turn ourselves, in the order in which they were
//! woken, so that programs which share memory do the same here and on the plain executor.

use super::awake::{Awake, Bell};
use super::{BoxFuture, Executor};
use madsim::runtime::{NodeHandle, Runtime};
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

/// The executor on madsim.
pub(crate) struct Madsim {
    runtime: Runtime,
    nodes: BTreeMap<u32, NodeHandle>,
    tasks: Vec<Task>,
    awake: Awake,
}

struct Task {
    bell: Arc<Bell>,
    turn: Arc<Mutex<Turn>>,
}

/// Whether a task may run, and how madsim is told that it can.
#[derive(Default)]
struct Turn {
    has_it: bool,
    waker: Option<Waker>,
}

/// A program that goes on only when it is its turn, whatever madsim thinks.
struct InTurn {
    program: BoxFuture,
    /// Rings the task's bell.
    waker: Waker,
    turn: Arc<Mutex<Turn>>,
}

impl Future for InTurn {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let this = &mut *self;
        {
            let mut turn = this.turn.lock().expect("nobody panics with it");
            match &mut turn.waker {
                Some(waker) => waker.clone_from(context.waker()),
                none => *none = Some(context.waker().clone()),
            }
            if !std::mem::take(&mut turn.has_it) {
                return Poll::Pending;
            }
        }
        let mut context = Context::from_waker(&this.waker);
        this.program.as_mut().poll(&mut context)
    }
}

impl Madsim {
    pub(crate) fn new() -> Madsim {
        Madsim {
            // The seed is the same in every run: what madsim draws decides nothing that the world can see.
            runtime: Runtime::with_seed_and_config(0, madsim::Config::default()),
            nodes: BTreeMap::new(),
            tasks: Vec::new(),
            awake: Awake::default(),
        }
    }

    fn run_all_ready(&self) {
        self.runtime.block_on(async {});
    }
}

impl Executor for Madsim {
    fn spawn(&mut self, process: u32, future: BoxFuture) {
        let runtime = &self.runtime;
        let node = self.nodes.entry(process).or_insert_with(|| {
            runtime
                .create_node()
                .name(format!("c{process}"))
                // Only to be restartable: tasks come by `spawn`.
                .init(|| async { std::future::pending::<()>().await })
                .build()
        });
        let bell = self.awake.bell(self.tasks.len());
        let turn = Arc::<Mutex<Turn>>::default();
        node.spawn(InTurn {
            program: future,
            waker: bell.waker(),
            turn: turn.clone(),
        });
        self.tasks.push(Task { bell, turn });
    }

    fn run_until_idle(&mut self) {
        while let Some(index) = self.awake.take() {
            let task = &self.tasks[index];
            task.bell.taken();
            let waker = {
                let mut turn = task.turn.lock().expect("nobody panics with it");
                turn.has_it = true;
                turn.waker.clone()
            };
            // A new task has none yet, and is ready.
            if let Some(waker) = waker {
                waker.wake();
            }
            self.run_all_ready();
        }
    }

    fn kill(&mut self, process: u32) {
        if let Some(node) = self.nodes.remove(&process) {
            self.runtime.handle().kill(node.id());
            // The runtime drops a killed task when it comes to run it.
            self.run_all_ready();
        }
    }
}

impl Drop for Madsim {
    /// Unfinished tasks hold the runtime and it holds them: without this, every run would leave some 19 KiB behind.
    fn drop(&mut self) {
        if std::thread::panicking() {
            return;
        }
        for node in std::mem::take(&mut self.nodes).into_values() {
            self.runtime.handle().kill(node.id());
        }
        self.runtime.block_on(async {});
    }
}
