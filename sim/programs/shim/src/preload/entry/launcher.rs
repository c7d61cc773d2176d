//! Starts a host that has standbys. Its first process forks them one at a time, pauses, and only
//! then executes the host's command.

use super::standbys::start_standby;
use super::{kubelet, probes};
use crate::preload::kernel::exec::StringArray;
use crate::preload::prelude::*;
use std::mem::{ManuallyDrop, take};

/// Runs in the first process, once its system calls are intercepted. Returns on failure.
pub fn run(task: &mut Task) -> Errno {
    let command = take(&mut task.setup.command);
    task.process().image.environment = StringArray::new(&task.setup.environment).bytes;
    // The first executable would otherwise start the probes, and that is a standby.
    let deferred = (take(&mut task.setup.probes), task.setup.kubelet.take());
    // The heap is shared with the forks.
    for wanted in ManuallyDrop::new(take(&mut task.setup.standbys)).iter_mut() {
        if let Err(error) = start_standby(task, wanted, &command) {
            return error;
        }
    }
    task.scheduler.restart_busy_period();
    task.pause_for_image();
    (task.setup.probes, task.setup.kubelet) = deferred;
    probes::start(task);
    kubelet::start(task);
    task.execute_command(command)
}
