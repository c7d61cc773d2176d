//! Runs a range of seeds on several threads, and delivers the runs in the order of their seeds.

use std::ops::RangeInclusive;
use std::sync::mpsc::sync_channel;
use std::thread;
use zabsim_runner::internal::run::Finished;
use zabsim_simulator::internal::{Checkpoints, RunContext};

/// The number of finished runs that a thread may keep while an earlier seed is still running.
const BUFFERED_RUNS: usize = 1;

/// The stack size of each thread. It is the main thread's usual size, on which a single seed runs.
const STACK_BYTES: usize = 8 << 20;

/// Passes the runs of `seeds` to `consume`, which may stop early. Returns its result, and the reason
/// if a checkpoint was refused.
pub(super) fn in_order<T>(
    seeds: RangeInclusive<u64>,
    threads: usize,
    run: &(dyn Fn(u64, RunContext) -> Finished + Sync),
    consume: impl FnOnce(&mut dyn Iterator<Item = Finished>) -> T,
) -> Result<(T, Option<String>), String> {
    thread::scope(|scope| {
        let (mut workers, mut queues) = (Vec::new(), Vec::new());
        for first in seeds.clone().take(threads) {
            let share = (first..=*seeds.end()).step_by(threads);
            let (sender, receiver) = sync_channel(BUFFERED_RUNS);
            let work = move || {
                let checkpoints = Checkpoints::new(1);
                for seed in share {
                    let finished = RunContext::with_checkpoints(Some(&checkpoints), |context| {
                        run(seed, context)
                    });
                    if sender.send(finished).is_err() {
                        break;
                    }
                }
                checkpoints.take_refusal()
            };
            let worker = thread::Builder::new()
                .stack_size(STACK_BYTES)
                .spawn_scoped(scope, work);
            workers.push(
                worker.map_err(|it| format!("cannot start a thread: {it}\nhint: lower --jobs"))?,
            );
            queues.push(receiver);
        }
        let result = consume(&mut queues.iter().cycle().map_while(|queue| queue.recv().ok()));
        drop(queues);
        let refusal = workers.into_iter().find_map(|worker| {
            worker
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        Ok((result, refusal))
    })
}
