//! Forks standbys (`images/standby.rs`), for a host's command or for a probe's.

use super::calls::call;
use crate::preload::kernel::startup::Standby;
use crate::preload::prelude::*;
use crate::protocol::{self, AGENT_CLASS, Invocation};
use std::mem::{ManuallyDrop, take};

/// Gives the JVMs of a repeated command standbys, once it has succeeded and so has loaded all its
/// classes.
#[derive(Default)]
pub(super) struct Repetition {
    has_standbys: bool,
}

impl Repetition {
    /// Calls `execute`, which runs the command as a child of the running probe.
    pub(super) fn run<E>(
        &mut self,
        task: &mut Task,
        execute: impl FnOnce(&mut Task) -> Result<(), E>,
    ) -> Result<(), E> {
        let probe = task.pid;
        if !self.has_standbys {
            task.startup.probe_jvms.insert(probe, Vec::new());
        }
        let result = execute(task);
        let jvms = task.startup.probe_jvms.remove(&probe);
        if let Some(jvms) = jvms.filter(|_| result.is_ok() && task.startup.loading.is_none()) {
            self.has_standbys = true;
            for wanted in ManuallyDrop::new(jvms).iter_mut() {
                wanted.classes.sort();
                wanted.classes.dedup();
                if wanted.classes.iter().all(|it| it.0 != AGENT_CLASS) {
                    _ = start_standby(task, wanted, &[]);
                }
            }
        }
        result
    }
}

/// Forks a standby, and waits until it has loaded its classes or exited. A default invocation
/// stands for the host's `command`.
pub(super) fn start_standby(
    task: &mut Task,
    wanted: &mut protocol::Standby,
    command: &[Vec<u8>],
) -> SysResult<()> {
    task.startup.taken_classes = 0;
    task.startup.loading = Some(Standby {
        is_late: task.pid != INIT,
        classes: take(&mut wanted.classes),
        ..Standby::default()
    });
    let pid = call(task, nr::fork, [0; 3]).inspect_err(|_| task.startup.loading = None)? as Pid;
    if pid == 0 {
        become_standby(task, wanted.invocation.clone(), command.to_vec());
    }
    while task.processes.get(&pid).is_some_and(|it| !it.stopped) {
        task.block(Wait::Child, None);
    }
    if let Some(loaded) = task.startup.loading.take().filter(|it| it.loader.is_some()) {
        task.startup.standbys.push(Standby {
            invocation: take(&mut wanted.invocation),
            classes: Vec::new(),
            ..loaded
        });
        task.hide_standbys();
    }
    Ok(())
}

fn become_standby(task: &mut Task, invocation: Invocation, command: Vec<Vec<u8>>) -> ! {
    let pid = task.pid;
    (task.startup.loading.iter_mut()).for_each(|it| it.pid = pid);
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
