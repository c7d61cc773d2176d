//! Starts a host that has standbys (`images/standby.rs`). Its first process forks them one at a
//! time, pauses, and only then executes the host's command.

use super::kubelet;
use super::probes::{self, call};
use crate::preload::kernel::exec::StringArray;
use crate::preload::kernel::startup::Standby;
use crate::preload::prelude::*;
use crate::protocol::internal::Invocation;
use std::mem::{ManuallyDrop, take};

/// Runs in the first process, once its system calls are intercepted. Returns on failure.
pub fn run(task: &mut Task) -> Errno {
    let command = take(&mut task.setup.command);
    task.process().image.environment = StringArray::new(&task.setup.environment).bytes;
    // The first executable would otherwise start the probes, and that is a standby.
    let deferred = (take(&mut task.setup.probes), task.setup.kubelet.take());
    // The heap is shared with the forks.
    for wanted in ManuallyDrop::new(take(&mut task.setup.standbys)).iter_mut() {
        task.setup.preloaded_classes = take(&mut wanted.classes);
        task.startup.taken_classes = 0;
        task.startup.loading = Some(Standby::default());
        match call(task, nr::fork, [0; 3]) {
            Ok(0) => become_standby(task, wanted.invocation.clone(), command.clone()),
            Ok(pid) => await_standby(task, wanted.invocation.clone(), pid as Pid),
            Err(error) => return error,
        }
    }
    task.setup.preloaded_classes = Vec::new();
    task.scheduler.restart_busy_period();
    task.pause_for_image();
    (task.setup.probes, task.setup.kubelet) = deferred;
    probes::start(task);
    kubelet::start(task);
    task.execute_command(command)
}

fn become_standby(task: &mut Task, invocation: Invocation, command: Vec<Vec<u8>>) -> ! {
    task.process().parent = 0;
    let prepared = match invocation == Invocation::default() {
        true => {
            let environment = task.environment();
            task.prepare_command(command, environment)
        }
        false => task.prepare_invocation(invocation),
    };
    // Any other executable would run the program.
    if prepared.is_ok() && task.exec.iter().any(|it| it.image.invocation.is_some()) {
        task.commit_exec();
    }
    task.cancel_exec();
    task.abandon_standby()
}

/// Waits until the process `pid` has loaded its classes or exited.
fn await_standby(task: &mut Task, invocation: Invocation, pid: Pid) {
    while task.processes.get(&pid).is_some_and(|it| !it.stopped) {
        task.block(Wait::Child, None);
    }
    if let Some(loaded) = task.startup.loading.take().filter(|it| it.loader.is_some()) {
        task.startup.standbys.push(Standby {
            invocation,
            pid,
            ..loaded
        });
        task.hide_standbys();
    }
}
