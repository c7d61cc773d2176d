//! Implements the `send` and `recv` families of system calls for all kinds of socket, including
//! blocking and flow control.

use super::address::write_address;
use crate::preload::kernel::net::socket::{Address, Packet, Peer, Socket, State};
use crate::preload::prelude::*;
use crate::preload::sys::user::{Buffers, MessageHeader};
use crate::protocol::WINDOW;
use std::mem::take;

/// The number of bytes that the program must read from a connection to another host before the shim
/// reports the reads. Each report reopens the peer's send window.
const READ_REPORT_BYTES: usize = WINDOW / 8;
/// The size of `struct mmsghdr`, which is a header followed by a length.
const BATCH_ENTRY: usize = size_of::<MessageHeader>() + 8;
/// The maximum number of messages in one `sendmmsg` or `recvmmsg` call.
const MAX_BATCH: u32 = 1024;
/// `MSG_WAITFORONE`, which `linux-raw-sys` does not define.
const WAIT_FOR_ONE: usize = 0x10000;

impl Socket {
    /// Copies queued data to `buffers` at `offset`, and its metadata to `details`. Consumes the
    /// data unless `peek` is set. Returns the length, which for a datagram may exceed the size of
    /// the buffers.
    fn dequeue(
        &mut self,
        buffers: &Buffers,
        offset: usize,
        peek: bool,
        details: &mut Packet,
    ) -> SysResult {
        let (mut done, mut finished) = (0, 0);
        for packet in &mut self.queue {
            let rest = &packet.bytes[packet.consumed..];
            let copied = buffers.scatter(offset + done, rest)?;
            let count = if self.kind == SOCK_STREAM {
                copied
            } else {
                rest.len()
            };
            let is_boundary = self.kind != SOCK_STREAM || !packet.files.is_empty();
            done += count;
            (details.from, details.to, details.sender) =
                (packet.from.clone(), packet.to.clone(), packet.sender);
            if !peek {
                finished += usize::from(count == rest.len());
                packet.consumed += count;
                self.queued_bytes -= count;
                details.files.append(&mut packet.files);
            }
            if is_boundary || offset + done == buffers.length {
                break;
            }
        }
        self.queue.drain(..finished);
        Ok(done)
    }

    /// Encodes the sender's address of a received packet. The result is empty for an unnamed
    /// sender.
    fn encode_source(&self, details: &Packet) -> Vec<u8> {
        if details.from == Address::Unnamed {
            Vec::new()
        } else {
            details.from.encode(self.domain)
        }
    }
}

impl Task {
    /// Sends without blocking, skipping the first `done` bytes. `packet` supplies the metadata.
    fn try_send(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        done: usize,
        packet: &mut Packet,
    ) -> SysResult {
        self.inject_send_error(id)?;
        let (used, total) = self.send_window(self.socket_ref(id)?);
        let socket = self.socket(id)?;
        // Do not consume a pending error after a partial write, so that the next call reports it.
        if done == 0 && (socket.domain != AF_UNIX || !socket.write_closed) {
            socket.take_error()?;
        }
        match socket.state {
            _ if socket.write_closed => return Err(EPIPE),
            _ if socket.kind != SOCK_STREAM => return self.send_datagram(id, buffers, packet),
            State::Connected if buffers.length == 0 => return Ok(0),
            State::Connected if used < total => {}
            State::Connected | State::Connecting => return Err(EAGAIN),
            _ => return Err(if socket.is_tcp() { EPIPE } else { ENOTCONN }),
        }
        let bytes = buffers.gather(done, total - used)?;
        let length = bytes.len();
        match socket.peer {
            Peer::Remote(connection) => {
                socket.in_flight += length;
                self.queue_output(Output::Send { connection, bytes });
            }
            Peer::Local(peer) => match self.socket(peer) {
                Ok(peer) => peer.enqueue(Packet {
                    bytes,
                    sender: packet.sender,
                    from: packet.from.clone(),
                    files: take(&mut packet.files),
                    ..Packet::default()
                }),
                // The closed peer responds with a reset.
                Err(_) => self.socket(id)?.fail(EPIPE),
            },
            Peer::None => return Err(EPIPE),
        }
        Ok(length)
    }

    /// Sends all of `buffers`, blocking if necessary. `header` supplies the destination and the
    /// control messages.
    fn send(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        flags: usize,
        header: &MessageHeader,
    ) -> SysResult {
        let (socket, mut packet) = (self.socket_ref(id)?, Packet::default());
        if flags & MSG_OOB != 0 {
            return self.unsupported("out-of-band data", EOPNOTSUPP);
        }
        if header.name != 0 && header.name_length != 0 && socket.kind == SOCK_DGRAM {
            packet.to = Address::read(socket.domain, header.name, header.name_length as usize)?;
        }
        let mut result = Ok(0);
        if socket.domain == AF_UNIX {
            (packet.from, packet.sender) = (socket.local.clone(), self.identity());
            result = self.read_ancillary(header, &mut packet);
        }
        result = result.and_then(|_| {
            self.write_all(id, buffers.length, flags, |task, done| {
                task.try_send(id, buffers, done, &mut packet)
            })
        });
        self.discard_files(packet.files);
        result
    }

    /// Receives without blocking into `buffers`, skipping their first `done` bytes. Stores the
    /// metadata in `details`.
    fn try_receive(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        done: usize,
        flags: usize,
        details: &mut Packet,
    ) -> SysResult {
        let socket = self.socket(id)?;
        if socket.queue.is_empty() {
            if done == 0 && socket.error != Some(EPIPE) {
                socket.take_error()?;
            }
            return match socket.state {
                _ if socket.read_closed => Ok(0),
                State::Idle | State::Listening if socket.kind != SOCK_DGRAM => Err(ENOTCONN),
                _ => Err(EAGAIN),
            };
        }
        let peek = flags & MSG_PEEK != 0;
        let count = socket.dequeue(buffers, done, peek, details)?;
        match socket.peer {
            _ if peek => {}
            Peer::Remote(connection) => {
                socket.unreported += count;
                if socket.unreported >= READ_REPORT_BYTES {
                    let bytes = take(&mut socket.unreported) as u32;
                    self.queue_output(Output::Taken { connection, bytes });
                }
                self.report_if_drained(id);
            }
            Peer::Local(peer) => self.notify_writer(peer),
            Peer::None if socket.domain == AF_UNIX => {
                let senders: Vec<_> = self
                    .sockets()
                    .filter(|(_, other)| other.peer == Peer::Local(id))
                    .map(|(id, _)| id)
                    .collect();
                senders
                    .into_iter()
                    .for_each(|sender| self.notify_writer(sender));
            }
            Peer::None => {}
        }
        Ok(count)
    }

    /// Signals to edge-triggered `epoll` that socket `id` has more room to send.
    fn notify_writer(&mut self, id: FileId) {
        if let Ok(socket) = self.socket(id) {
            socket.edges.write += 1;
        }
    }

    /// Receives into `buffers`, blocking if necessary. Returns the untruncated length and the
    /// metadata of the received data.
    fn receive(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        flags: usize,
    ) -> SysResult<(usize, Packet)> {
        let waits_for_all = self.socket_ref(id)?.kind == SOCK_STREAM
            && flags & (MSG_WAITALL | MSG_PEEK) == MSG_WAITALL;
        if flags & (MSG_OOB | MSG_ERRQUEUE) != 0 {
            return Err(if flags & MSG_OOB != 0 { EINVAL } else { EAGAIN });
        }
        let (mut done, mut details) = (0, Packet::default());
        loop {
            match self.retry_until_ready(id, READABLE, flags, |task| {
                task.try_receive(id, buffers, done, flags, &mut details)
            }) {
                Ok(count @ 1..) if waits_for_all && done + count < buffers.length => done += count,
                Err(error) if done == 0 => return Err(error),
                last => return Ok((done + last.unwrap_or(0), details)),
            }
        }
    }

    pub fn sendto(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        flags: usize,
        name: usize,
        length: usize,
    ) -> SysResult {
        self.send(
            id,
            buffers,
            flags,
            &MessageHeader {
                name,
                name_length: length as u32,
                ..MessageHeader::default()
            },
        )
    }

    pub fn sendmsg(&mut self, id: FileId, at: usize, flags: usize) -> SysResult {
        let header: MessageHeader = user::read(at)?;
        self.send(
            id,
            &Buffers::vector(header.parts, header.part_count)?,
            flags,
            &header,
        )
    }

    pub fn recvfrom(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        flags: usize,
        name: usize,
        name_length: usize,
    ) -> SysResult {
        let (length, mut details) = self.receive(id, buffers, flags)?;
        self.discard_files(take(&mut details.files));
        if name != 0 {
            write_address(
                &self.socket_ref(id)?.encode_source(&details),
                name,
                name_length,
            )?;
        }
        Ok(if flags & MSG_TRUNC != 0 {
            length
        } else {
            length.min(buffers.length)
        })
    }

    pub fn recvmsg(&mut self, id: FileId, at: usize, flags: usize) -> SysResult {
        let mut header: MessageHeader = user::read(at)?;
        let buffers = Buffers::vector(header.parts, header.part_count)?;
        let (length, details) = self.receive(id, &buffers, flags)?;
        let source = self.socket_ref(id)?.encode_source(&details);
        header.flags = flags & MSG_CMSG_CLOEXEC
            | if length > buffers.length {
                MSG_TRUNC
            } else {
                0
            };
        self.write_ancillary(id, &mut header, details)?;
        write_address(&source, header.name, &raw mut header.name_length as usize)?;
        user::write(at, header)?;
        Ok(if flags & MSG_TRUNC != 0 {
            length
        } else {
            length.min(buffers.length)
        })
    }

    /// Calls `transfer` with the address of each `struct mmsghdr` in the array at `at`, until one
    /// call fails. Returns the number of messages transferred, or the error if the first one fails.
    fn transfer_batch(
        &mut self,
        id: FileId,
        at: usize,
        count: u32,
        transfer: impl Fn(&mut Self, usize) -> SysResult,
    ) -> SysResult {
        self.socket_ref(id)?;
        let count = count.min(MAX_BATCH) as usize;
        for index in 0..count {
            let entry = at + index * BATCH_ENTRY;
            match transfer(self, entry) {
                Ok(length) => user::write(entry + size_of::<MessageHeader>(), length as u32)?,
                Err(error) if index == 0 => return Err(error),
                Err(_) => return Ok(index),
            };
        }
        Ok(count)
    }

    pub fn sendmmsg(&mut self, id: FileId, at: usize, count: u32, flags: usize) -> SysResult {
        self.transfer_batch(id, at, count, |task, entry| task.sendmsg(id, entry, flags))
    }

    pub fn recvmmsg(
        &mut self,
        id: FileId,
        at: usize,
        count: u32,
        flags: usize,
        timeout: usize,
    ) -> SysResult {
        // As on Linux, the timeout is checked only between messages.
        let deadline = self.timeout(timeout)?;
        self.transfer_batch(id, at, count, |task, entry| match entry == at {
            false if task.has_passed(deadline) => Err(EAGAIN),
            false if flags & WAIT_FOR_ONE != 0 => task.recvmsg(id, entry, flags | MSG_DONTWAIT),
            _ => task.recvmsg(id, entry, flags),
        })
    }
}
