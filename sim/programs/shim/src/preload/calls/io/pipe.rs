//! Emulates anonymous and named pipes. The data is stored in the shim's heap, which all processes
//! of a host share.

use super::descriptors::check_flags;
use crate::preload::kernel::io::pipe::{PipeEnd, READERS, WRITERS, new_pipe};
use crate::preload::prelude::*;
use crate::preload::sys::fs::InodeKey;

impl Task {
    pub fn pipe(&mut self, to: usize, flags: usize) -> SysResult {
        check_flags(flags)?;
        let pipe = new_pipe(self.next_serial(), None);
        let ends = [O_RDONLY, O_WRONLY]
            .map(|mode| self.create_file(Kind::Pipe(PipeEnd::new(&pipe, mode)), flags | mode));
        self.install_pair(ends, flags, to)
    }

    /// Opens a named pipe. Blocks until the other end is opened, unless `flags` contain
    /// `O_NONBLOCK` or `O_RDWR`.
    pub fn open_fifo(&mut self, node: InodeKey, inode: u64, flags: usize) -> SysResult {
        let existing = self.files.values().find_map(|file| match &file.kind {
            Kind::Pipe(end) if end.pipe.borrow().node == Some(node) => Some(end.pipe.clone()),
            _ => None,
        });
        let pipe = existing.unwrap_or_else(|| new_pipe(inode, Some(node)));
        let partner = if flags & O_ACCMODE == O_WRONLY {
            READERS
        } else {
            WRITERS
        };
        let (has_no_partner, opened_before) = (
            pipe.borrow().open[partner] == 0,
            pipe.borrow().opened[partner],
        );
        if has_no_partner && partner == READERS && flags & O_NONBLOCK != 0 {
            return Err(ENXIO);
        }
        let file = self.create_file(Kind::Pipe(PipeEnd::new(&pipe, flags)), flags);
        self.thread().held_files.push(file);
        self.wake_all(Wait::Ipc);
        while has_no_partner
            && flags & O_NONBLOCK == 0
            && pipe.borrow().opened[partner] == opened_before
        {
            if self.block(Wait::Ipc, None) == Woken::Signal {
                return Err(RESTART);
            }
        }
        self.retain(file);
        self.install_emulated(file, flags)
    }
}
