//! The buffer and the ends of a pipe. No operation blocks.

use crate::abi::{errno::*, *};
use crate::preload::kernel::readiness::{Edges, READABLE, WRITABLE, events_if};
use crate::preload::sys::SysResult;
use crate::preload::sys::fs::InodeKey;
use crate::preload::sys::user::Buffers;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

/// The capacity of a new pipe, in bytes.
pub const DEFAULT_CAPACITY: usize = 64 << 10;

/// The largest capacity that `F_SETPIPE_SZ` accepts, in bytes.
const MAX_CAPACITY: usize = 1 << 20;

/// The index of the reading role in `Pipe::open`, `Pipe::opened` and `PipeEnd::roles`.
pub const READERS: usize = 0;

/// The index of the writing role in the same arrays.
pub const WRITERS: usize = 1;

/// The state that all ends of a pipe share.
#[derive(Default)]
pub struct Pipe {
    /// The data that has been written but not read.
    pub bytes: VecDeque<u8>,
    pub capacity: usize,
    pub inode: u64,
    /// The wakeup counters for edge-triggered `epoll`.
    pub edges: Edges,
    /// The file system entry of a named pipe, or `None` for an anonymous pipe.
    pub node: Option<InodeKey>,
    /// The numbers of readers and writers that are open now.
    pub open: [u32; 2],
    /// The numbers of readers and writers that were ever opened.
    pub opened: [u64; 2],
}

impl Pipe {
    /// Returns at most `capacity` bytes without consuming them. An empty result means end of file.
    pub fn peek(&self, capacity: usize) -> SysResult<Vec<u8>> {
        if self.bytes.is_empty() && self.open[WRITERS] > 0 {
            return Err(EAGAIN);
        }
        let (front, back) = self.bytes.as_slices();
        let mut bytes = front[..capacity.min(front.len())].to_vec();
        bytes.extend_from_slice(&back[..back.len().min(capacity - bytes.len())]);
        Ok(bytes)
    }

    pub fn read(&mut self, capacity: usize) -> SysResult<Vec<u8>> {
        let bytes = self.peek(capacity)?;
        self.bytes.drain(..bytes.len());
        self.edges.write += 1;
        Ok(bytes)
    }

    /// Writes as much as fits, skipping the first `done` bytes of `buffers`. Returns the number of
    /// bytes written.
    pub fn write(&mut self, buffers: &Buffers, done: usize) -> SysResult {
        let free_bytes = self.capacity - self.bytes.len();
        if self.open[READERS] == 0 {
            return Err(EPIPE);
        }
        // Small writes are atomic.
        if free_bytes == 0 || (buffers.length <= PIPE_BUF && buffers.length > free_bytes) {
            return Err(EAGAIN);
        }
        let bytes = buffers.gather(done, free_bytes)?;
        self.bytes.extend(&bytes);
        self.edges.read += 1;
        Ok(bytes.len())
    }

    /// Sets the capacity to at least `size` bytes, and returns the new capacity.
    pub fn resize(&mut self, size: usize) -> SysResult {
        if size > MAX_CAPACITY {
            return Err(EPERM);
        }
        let capacity = size.max(PIPE_BUF).next_power_of_two();
        if capacity < self.bytes.len() {
            return Err(EBUSY);
        }
        self.capacity = capacity;
        Ok(capacity)
    }
}

/// An open end of a pipe. Dropping it closes the end.
pub struct PipeEnd {
    pub pipe: Rc<RefCell<Pipe>>,
    /// Whether this end reads, and whether it writes.
    roles: [bool; 2],
    /// The number of writers that were closed before this end was opened. A named pipe reports a
    /// hangup only after a later writer has closed.
    past_writers: u64,
}

impl PipeEnd {
    pub fn new(pipe: &Rc<RefCell<Pipe>>, flags: usize) -> Self {
        let roles = [flags & O_ACCMODE != O_WRONLY, flags & O_ACCMODE != O_RDONLY];
        let mut state = pipe.borrow_mut();
        for role in [READERS, WRITERS] {
            state.open[role] += u32::from(roles[role]);
            state.opened[role] += u64::from(roles[role]);
        }
        let past_writers = state.opened[WRITERS] - u64::from(state.open[WRITERS]);
        Self {
            pipe: pipe.clone(),
            roles,
            past_writers,
        }
    }

    /// Returns the poll events that are ready.
    pub fn readiness(&self) -> u32 {
        let pipe = self.pipe.borrow();
        let hung_up = pipe.open[WRITERS] == 0
            && (pipe.node.is_none() || pipe.opened[WRITERS] > self.past_writers);
        let read = events_if(!pipe.bytes.is_empty(), READABLE) | events_if(hung_up, EPOLLHUP);
        let write = events_if(pipe.bytes.len() + PIPE_BUF <= pipe.capacity, WRITABLE)
            | events_if(pipe.open[READERS] == 0, EPOLLERR);
        events_if(self.roles[READERS], read) | events_if(self.roles[WRITERS], write)
    }
}

impl Drop for PipeEnd {
    fn drop(&mut self) {
        let mut pipe = self.pipe.borrow_mut();
        for role in [READERS, WRITERS] {
            pipe.open[role] -= u32::from(self.roles[role]);
        }
        pipe.edges.wake_both();
    }
}

/// Creates an empty pipe. `node` is the file system entry of a named pipe.
pub fn new_pipe(inode: u64, node: Option<InodeKey>) -> Rc<RefCell<Pipe>> {
    Rc::new(RefCell::new(Pipe {
        capacity: DEFAULT_CAPACITY,
        inode,
        node,
        ..Pipe::default()
    }))
}
