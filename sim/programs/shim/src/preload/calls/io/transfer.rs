//! Implements the `read` and `write` families, and the calls that copy between descriptors. Each
//! kind of emulated file provides a non-blocking operation, and this module adds blocking and
//! retries.

use crate::preload::calls::system::MAX_RANDOM_BYTES;
use crate::preload::prelude::*;
use crate::preload::sys::user::Buffers;
use crate::protocol::WINDOW;

/// A descriptor and the address of an offset. With a null address, the file position is used.
type Endpoint = (i32, usize);

impl Task {
    /// Repeats `attempt` while it fails with `EAGAIN`, waiting for `events` in between. Respects
    /// `O_NONBLOCK`, `MSG_DONTWAIT` in `flags`, and socket timeouts.
    pub fn retry_until_ready<T>(
        &mut self,
        id: FileId,
        events: u32,
        flags: usize,
        mut attempt: impl FnMut(&mut Self) -> SysResult<T>,
    ) -> SysResult<T> {
        let mut deadline = None;
        loop {
            match attempt(self) {
                Err(EAGAIN)
                    if flags & MSG_DONTWAIT == 0 && self.file(id)?.flags & O_NONBLOCK == 0 => {}
                result => return result,
            }
            if let Some(timeout) = self
                .socket(id)
                .ok()
                .and_then(|socket| socket.timeout(events))
            {
                deadline.get_or_insert(self.after(timeout));
            }
            match self.block(
                Wait::Files(vec![(id, events | EPOLLERR | EPOLLHUP)]),
                deadline,
            ) {
                Woken::Event => {}
                Woken::Timeout => return Err(EAGAIN),
                Woken::Signal => return Err(if deadline.is_some() { EINTR } else { RESTART }),
            }
        }
    }

    /// Calls `attempt` repeatedly until `length` bytes are written, and passes it the number
    /// written so far. An error after a partial write returns the partial length. Otherwise,
    /// `EPIPE` also raises `SIGPIPE`.
    pub fn write_all(
        &mut self,
        id: FileId,
        length: usize,
        flags: usize,
        mut attempt: impl FnMut(&mut Self, usize) -> SysResult,
    ) -> SysResult {
        let mut done = 0;
        loop {
            match self.retry_until_ready(id, WRITABLE, flags, |task| attempt(task, done)) {
                Ok(count) if done + count < length => done += count,
                Ok(_) => return Ok(length),
                Err(_) if done > 0 => return Ok(done),
                Err(error) => {
                    if error == EPIPE && flags & MSG_NOSIGNAL == 0 {
                        self.raise(SIGPIPE);
                    }
                    return Err(error);
                }
            }
        }
    }

    /// Reads at `offset`, or at the file position if `offset` is `None`.
    pub fn read(&mut self, fd: i32, buffers: &Buffers, offset: Option<usize>) -> SysResult {
        let id = self.file_id(fd)?;
        let file = self.file(id)?;
        match (&file.kind, offset) {
            (Kind::Native(_), _) => self.read_native(fd, buffers, offset),
            (_, Some(_)) => Err(ESPIPE),
            _ if file.flags & O_ACCMODE == O_WRONLY => Err(EBADF),
            _ if buffers.length == 0 => Ok(0),
            (Kind::Socket(_), _) => self.recvfrom(id, buffers, 0, 0, 0),
            _ => buffers.scatter(
                0,
                &self
                    .retry_until_ready(id, READABLE, 0, |task| task.try_read(id, buffers.length))?,
            ),
        }
    }

    /// Reads at most `capacity` bytes from an emulated file, without blocking.
    fn try_read(&mut self, id: FileId, capacity: usize) -> SysResult<Vec<u8>> {
        match &mut self.file(id)?.kind {
            Kind::Pipe(end) => end.pipe.borrow_mut().read(capacity),
            Kind::Terminal(end) => end.read(capacity),
            Kind::Inotify(inotify) => inotify.read(capacity),
            Kind::Random => Ok(self.entropy.bytes(capacity.min(MAX_RANDOM_BYTES))),
            Kind::Event(event) if capacity >= 8 => event.read(),
            Kind::Timer(_) if capacity >= 8 => self.read_timerfd(id),
            &mut Kind::Signals(set) => self.read_signalfd(set, capacity),
            _ => Err(EINVAL),
        }
    }

    /// Writes at `offset`, or at the file position if `offset` is `None`. `flags` are the flags of
    /// `pwritev2`.
    pub fn write(
        &mut self,
        fd: i32,
        buffers: &Buffers,
        offset: Option<usize>,
        flags: usize,
    ) -> SysResult {
        let id = self.file_id(fd)?;
        let file = self.file(id)?;
        let wait = if flags & RWF_NOWAIT != 0 {
            MSG_DONTWAIT
        } else {
            0
        };
        match (&file.kind, offset) {
            (Kind::Native(_), _) => self.write_native(fd, buffers, offset, flags),
            (_, Some(_)) => Err(ESPIPE),
            _ if file.flags & O_ACCMODE == O_RDONLY => Err(EBADF),
            (Kind::Socket(_), _) => self.sendto(id, buffers, wait, 0, 0),
            (Kind::Event(_), _) => {
                self.retry_until_ready(id, WRITABLE, wait, |task| task.try_write(id, buffers, 0))
            }
            _ if buffers.length == 0 => Ok(0),
            _ => self.write_all(id, buffers.length, wait, |task, done| {
                task.try_write(id, buffers, done)
            }),
        }
    }

    /// Writes to an emulated file without blocking, skipping the first `done` bytes of `buffers`.
    fn try_write(&mut self, id: FileId, buffers: &Buffers, done: usize) -> SysResult {
        match &mut self.file(id)?.kind {
            Kind::Pipe(end) => end.pipe.borrow_mut().write(buffers, done),
            Kind::Event(event) => event.write(&buffers.gather(0, 8)?),
            Kind::Random => Ok(buffers.length),
            Kind::Terminal(end) => {
                let end = end.clone();
                self.write_terminal(&end, buffers, done)
            }
            &mut Kind::Console(stream) => {
                self.hand_over_text();
                let bytes = buffers.gather(done, WINDOW)?;
                let length = bytes.len();
                let is_held = self.completes_held_line(&bytes);
                self.queue_output(Output::Text { stream, bytes });
                if is_held {
                    self.hold_thread();
                }
                Ok(length)
            }
            _ => Err(EINVAL),
        }
    }

    /// Copies one chunk without blocking, and consumes only what the destination accepts.
    fn copy_chunk(&mut self, from: Endpoint, to: Endpoint, length: usize) -> SysResult {
        let (source, target) = (user::read_optional(from.1)?, user::read_optional(to.1)?);
        let mut chunk = vec![0u8; length.min(WINDOW)];
        let at = chunk.as_mut_ptr() as usize;
        let buffer = Buffers::single(at, chunk.len());
        let id = self.file_id(from.0)?;
        let available = match (&self.file(id)?.kind, source) {
            (Kind::Native(_), Some(_)) => self.read(from.0, &buffer, source)?,
            (Kind::Native(_), None) => {
                self.read(from.0, &buffer, Some(native!(lseek, from.0, 0, SEEK_CUR)?))?
            }
            (_, Some(_)) => return Err(ESPIPE),
            (Kind::Pipe(end), _) => buffer.scatter(0, &end.pipe.borrow().peek(buffer.length)?)?,
            (Kind::Socket(_), _) => self.recvfrom(id, &buffer, MSG_PEEK | MSG_DONTWAIT, 0, 0)?,
            _ => return Err(EINVAL),
        };
        if available == 0 {
            return Ok(0);
        }
        let count = self.write(to.0, &Buffers::single(at, available), target, RWF_NOWAIT)?;
        match source {
            Some(offset) => user::write(from.1, offset + count)?,
            None => self.read(from.0, &Buffers::single(at, count), None)?,
        };
        user::write_optional(to.1, target.unwrap_or(0) + count)?;
        Ok(count)
    }

    /// Copies `length` bytes from a native file, or fewer if the file ends first. Blocks while the
    /// destination is full.
    fn copy_file(&mut self, from: Endpoint, to: Endpoint, length: usize) -> SysResult {
        let (target, mut done) = (self.file_id(to.0)?, 0);
        loop {
            match self.retry_until_ready(target, WRITABLE, 0, |task| {
                task.copy_chunk(from, to, length - done)
            }) {
                Ok(count @ 1..) => done += count,
                Err(error) if done == 0 => return Err(error),
                _ => return Ok(done),
            }
        }
    }

    pub fn sendfile(&mut self, to: i32, from: i32, offset: usize, length: usize) -> SysResult {
        self.native_file(from, EINVAL)?;
        if self.descriptor(to)?.flags & O_APPEND != 0 {
            return Err(EINVAL);
        }
        self.copy_file((from, offset), (to, 0), length)
    }

    pub fn copy_file_range(
        &mut self,
        from: Endpoint,
        to: Endpoint,
        length: usize,
        flags: usize,
    ) -> SysResult {
        let (source, target) = (
            self.native_file(from.0, EINVAL)?,
            self.native_file(to.0, EINVAL)?,
        );
        if self.descriptor(to.0)?.flags & O_APPEND != 0 {
            return Err(EBADF);
        }
        if flags != 0
            || source.key == target.key
            || [source.file_type, target.file_type] != [S_IFREG; 2]
        {
            return Err(EINVAL);
        }
        self.copy_file(from, to, length)
    }

    pub fn splice(
        &mut self,
        from: Endpoint,
        to: Endpoint,
        length: usize,
        flags: usize,
    ) -> SysResult {
        let ids = [self.file_id(from.0)?, self.file_id(to.0)?];
        let is_pipe =
            ids.map(|id| matches!(self.files[&id].kind, Kind::Pipe(_) | Kind::Console(_)));
        if is_pipe == [false; 2] || self.files[&ids[1]].flags & O_APPEND != 0 {
            return Err(EINVAL);
        }
        let mut wait = |side: usize, events: u32| {
            let flags = if is_pipe[side] && flags & SPLICE_F_NONBLOCK != 0 {
                MSG_DONTWAIT
            } else {
                0
            };
            self.retry_until_ready(ids[side], events, flags, |task| {
                let ready = task.readiness(ids[side], task.tid) & (events | EPOLLERR | EPOLLHUP);
                (ready != 0).then_some(()).ok_or(EAGAIN)
            })
        };
        wait(0, READABLE)?;
        wait(1, WRITABLE)?;
        self.copy_chunk(from, to, length)
    }
}
