//! Starts a debugger's command inside the host, as a fork of the first process. The command has no
//! parent, so the program receives no `SIGCHLD` for it and cannot wait for it.

use crate::preload::prelude::*;
use crate::preload::sys::arch;
use crate::preload::sys::context::Action;

impl Task {
    /// Creates the process for `command`, which starts in the next step. Its descriptors 0 to 3 are
    /// pipes, and the result is the debugger's end of each. The command reads from the first pipe
    /// and writes to the others. Must run as a remote call (see `remote_call.rs`).
    pub(super) fn spawn(&mut self, command: &[Vec<u8>]) -> SysResult<Vec<FileId>> {
        let pipes = [O_RDONLY, O_WRONLY, O_WRONLY, O_WRONLY].map(|mode| self.pipe_channel(mode));
        let command = command.to_vec();
        let pid = match arch::decode(self.reentry().syscall(nr::fork, 0, 0, 0))? {
            0 => {
                /// The wait status of a shell that cannot execute a command.
                const CANNOT_EXECUTE: i32 = 126 << 8;
                let _ = self.become_command(command, pipes.map(|(_, end)| end));
                self.exit_process(CANNOT_EXECUTE)
            }
            pid => pid as Pid,
        };
        // The heap is shared, and the child owns this copy of the command.
        std::mem::forget(command);
        // Detach the child: give it no parent, its own process group and session, and the default
        // signal actions.
        let child = self.target(pid)?;
        (
            child.parent,
            child.attributes.group,
            child.attributes.session,
        ) = (0, pid, pid);
        child.actions.fill(Action::default());
        Ok(pipes.map(|(channel, _)| channel).to_vec())
    }

    /// Replaces the running process's descriptors with `files`, and executes `command` in the
    /// host's directory. Returns only on failure.
    fn become_command(&mut self, command: Vec<Vec<u8>>, files: [FileId; 4]) -> SysResult<()> {
        self.thread().mask = 0;
        self.close_range(0, u32::MAX, 0)?;
        for file in files {
            self.install_emulated(file, 0)?;
        }
        let home = self.fs.home.clone();
        let home = self.resolve(AT_FDCWD, &home)?;
        self.chdir(&home)?;
        Err(self.execute_command(command))
    }
}
