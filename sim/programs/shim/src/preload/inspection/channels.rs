//! The debugger's *channels*: emulated pipe ends and sockets that belong to no process. Their other
//! ends are ordinary descriptors of the program. No operation on a channel blocks.

use crate::preload::kernel::io::pipe::{PipeEnd, new_pipe};
use crate::preload::kernel::net::socket::{Packet, Peer};
use crate::preload::prelude::*;
use crate::protocol::inspection::Reply;
use std::mem::take;
use std::rc::Rc;

impl Task {
    /// Creates a pipe, and returns the debugger's end and the program's end. `mode` is the access
    /// mode of the program's end.
    pub(super) fn pipe_channel(&mut self, mode: usize) -> (FileId, FileId) {
        let pipe = new_pipe(self.next_serial(), None);
        let mut end = |mode| self.create_file(Kind::Pipe(PipeEnd::new(&pipe, mode)), mode);
        (
            end(if mode == O_RDONLY { O_WRONLY } else { O_RDONLY }),
            end(mode),
        )
    }

    /// Connects to `address`, a `struct sockaddr` on this host, and returns the socket as a
    /// channel. A connection within a host is established or refused immediately.
    pub(super) fn connect_channel(&mut self, address: &[u8]) -> SysResult<FileId> {
        let family = u16::from_le_bytes(*address.first_chunk().ok_or(EINVAL)?);
        let fd = self.open_socket(family.into(), SOCK_STREAM, 0)? as i32;
        let id = self.file_id(fd)?;
        let connected = self.connect(id, address.as_ptr() as usize, address.len());
        let channel = connected.map(|_| self.retain(id));
        self.close(fd)?;
        channel
    }

    /// Takes all data that has arrived on `channel`. The reply also specifies whether the other end
    /// is closed.
    pub(super) fn read_channel(&mut self, channel: FileId) -> SysResult<Reply> {
        let (bytes, is_last) = match &mut self.file(channel)?.kind {
            Kind::Pipe(end) => {
                let mut pipe = end.pipe.borrow_mut();
                let bytes = pipe.read(usize::MAX).unwrap_or_default();
                // The pipe is now empty, so a peek succeeds only at the end of file.
                (bytes, pipe.peek(1).is_ok())
            }
            Kind::Socket(socket) => {
                socket.queued_bytes = 0;
                let packets = take(&mut socket.queue).into_iter();
                let bytes = packets.flat_map(|packet| packet.bytes).collect();
                (bytes, socket.read_closed)
            }
            _ => return Err(EBADF),
        };
        Ok(Reply::Data { bytes, is_last })
    }

    /// Queues all of `bytes` for the program, regardless of the buffer's capacity.
    pub(super) fn write_channel(&mut self, channel: FileId, bytes: &[u8]) -> SysResult<()> {
        let peer = match &self.file(channel)?.kind {
            Kind::Pipe(end) => {
                let mut pipe = end.pipe.borrow_mut();
                pipe.bytes.extend(bytes);
                pipe.capacity = pipe.capacity.max(pipe.bytes.len());
                pipe.edges.read += 1;
                return Ok(());
            }
            Kind::Socket(socket) => socket.peer,
            _ => return Err(EBADF),
        };
        let Peer::Local(peer) = peer else {
            return Err(EPIPE);
        };
        self.socket(peer).or(Err(EPIPE))?.enqueue(Packet {
            bytes: bytes.to_vec(),
            ..Packet::default()
        });
        Ok(())
    }

    /// Returns whether a thread waits for data from `channel`, which must be a pipe. The reply also
    /// specifies whether such a thread waits for no other file.
    pub(super) fn channel_demand(&self, channel: FileId) -> SysResult<Reply> {
        let pipe_of = |id: FileId| match &self.files.get(&id)?.kind {
            Kind::Pipe(end) => Some(end.pipe.clone()),
            _ => None,
        };
        let pipe = pipe_of(channel).ok_or(EBADF)?;
        let is_other_end =
            |(id, _): &(FileId, u32)| pipe_of(*id).is_some_and(|other| Rc::ptr_eq(&other, &pipe));
        let (mut is_polled, mut is_blocked) = (false, false);
        for thread in self.threads.values() {
            if let Wait::Files(files) = &thread.wait
                && pipe.borrow().bytes.is_empty()
                && files.iter().any(is_other_end)
            {
                is_polled = true;
                is_blocked |= files.len() == 1;
            }
        }
        Ok(Reply::Demand {
            is_polled,
            is_blocked,
        })
    }
}
