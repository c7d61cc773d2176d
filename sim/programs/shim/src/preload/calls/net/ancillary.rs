//! Reads and writes the control messages of `sendmsg` and `recvmsg`: passed descriptors,
//! credentials and packet information.

use crate::preload::kernel::net::socket::{Packet, PassedFile};
use crate::preload::prelude::*;
use crate::preload::sys::stash;
use crate::preload::sys::user::{ControlHeader, MessageHeader};
use std::net::IpAddr;

/// The size of a control message's header, in bytes.
const HEADER_BYTES: usize = size_of::<ControlHeader>();
/// The maximum number of descriptors in one message (`SCM_MAX_FD`).
const MAX_FILES: usize = 253;

/// Fills the control buffer of `recvmsg`.
struct ControlWriter<'a> {
    message: &'a mut MessageHeader,
    /// The unused space in the buffer, in bytes.
    free_bytes: usize,
}

impl ControlWriter<'_> {
    /// Appends a control message. If it does not fit, truncates it and sets `MSG_CTRUNC`.
    fn push<T>(&mut self, level: usize, kind: usize, values: &[T]) -> SysResult<()> {
        let length = self.free_bytes.min(HEADER_BYTES + size_of_val(values));
        if length < HEADER_BYTES + size_of_val(values) {
            self.message.flags |= MSG_CTRUNC;
        }
        if length >= HEADER_BYTES {
            let at = self.message.control + self.message.control_length;
            user::write(
                at,
                ControlHeader {
                    length,
                    level: level as u32,
                    kind: kind as u32,
                },
            )?;
            user::copy(
                at + HEADER_BYTES,
                values.as_ptr() as usize,
                length - HEADER_BYTES,
            )?;
            let used = length.next_multiple_of(8).min(self.free_bytes);
            self.message.control_length += used;
            self.free_bytes -= used;
        }
        Ok(())
    }
}

impl Task {
    /// Adds the control messages of `sendmsg` on a Unix socket to `packet`.
    pub(super) fn read_ancillary(
        &mut self,
        message: &MessageHeader,
        packet: &mut Packet,
    ) -> SysResult {
        let mut offset = 0;
        while offset + HEADER_BYTES <= message.control_length {
            let header: ControlHeader = user::read(message.control + offset)?;
            if !(HEADER_BYTES..=message.control_length - offset).contains(&header.length) {
                return Err(EINVAL);
            }
            let (data, count) = (
                message.control + offset + HEADER_BYTES,
                (header.length - HEADER_BYTES) / 4,
            );
            match (header.level as usize, header.kind as usize) {
                (SOL_SOCKET, SCM_RIGHTS) if packet.files.len() + count <= MAX_FILES => {
                    for fd in user::read_slice(data, count)? {
                        packet.files.push(self.export_file(fd)?);
                    }
                }
                (SOL_SOCKET, SCM_CREDENTIALS) if count == 3 => packet.sender = user::read(data)?,
                (SOL_SOCKET, _) => return Err(EINVAL),
                _ => {}
            }
            offset += header.length.next_multiple_of(8);
        }
        Ok(0)
    }

    /// Takes a reference to the file `fd` so that it can be sent to another process.
    fn export_file(&mut self, fd: i32) -> SysResult<PassedFile> {
        let ticket =
            matches!(self.descriptor(fd)?.kind, Kind::Native(_)).then(|| self.next_serial());
        if let Some(ticket) = ticket {
            stash::put(ticket, fd)?;
        }
        Ok(PassedFile {
            file: self.retain(self.file_id(fd)?),
            ticket,
        })
    }

    /// Creates a descriptor in the running process for a received file.
    fn import_file(&mut self, passed: PassedFile, close_on_exec: bool) -> SysResult<i32> {
        let fd = match passed.ticket {
            Some(ticket) => self.install(stash::take(ticket), passed.file)?,
            None => self.install_emulated(passed.file, 0)?,
        };
        native!(fcntl, fd, F_SETFD, close_on_exec)?;
        Ok(fd as i32)
    }

    /// Releases passed files that no process will receive.
    pub(super) fn discard_files(&mut self, files: Vec<PassedFile>) {
        for passed in files {
            drop(passed.ticket.map(stash::take));
            self.release(passed.file);
        }
    }

    /// Writes the control messages for a received packet, and installs its passed descriptors.
    pub(super) fn write_ancillary(
        &mut self,
        id: FileId,
        message: &mut MessageHeader,
        mut packet: Packet,
    ) -> SysResult<()> {
        let close_on_exec = message.flags & MSG_CMSG_CLOEXEC != 0;
        let free_bytes = std::mem::take(&mut message.control_length);
        let mut writer = ControlWriter {
            free_bytes: if message.control == 0 { 0 } else { free_bytes },
            message,
        };
        let socket = self.socket_ref(id)?;
        if socket.domain == AF_UNIX && socket.integer_option(SOL_SOCKET, SO_PASSCRED) != 0 {
            writer.push(SOL_SOCKET, SCM_CREDENTIALS, &packet.sender)?;
        }
        if let Some(to) = packet.to.inet() {
            // The interface index: 1 for `lo`, 2 for `eth0`.
            let interface = if to.ip().is_loopback() { 1u32 } else { 2 }.to_ne_bytes();
            match to.ip() {
                IpAddr::V4(ip) if socket.integer_option(IPPROTO_IP, IP_PKTINFO) != 0 => writer
                    .push(
                        IPPROTO_IP,
                        IP_PKTINFO,
                        &[interface, ip.octets(), ip.octets()],
                    )?,
                IpAddr::V6(ip) if socket.integer_option(IPPROTO_IPV6, IPV6_RECVPKTINFO) != 0 => {
                    writer.push(
                        IPPROTO_IPV6,
                        IPV6_PKTINFO,
                        &[&ip.octets()[..], &interface].concat(),
                    )?
                }
                _ => {}
            }
            // Packets always have the default hop limit and traffic class.
            for (option, kind, value) in [
                (IPV6_RECVHOPLIMIT, IPV6_HOPLIMIT, 64),
                (IPV6_RECVTCLASS, IPV6_TCLASS, 0),
            ] {
                if to.is_ipv6() && socket.integer_option(IPPROTO_IPV6, option) != 0 {
                    writer.push::<i32>(IPPROTO_IPV6, kind, &[value])?;
                }
            }
        }
        // Discard the files whose 4-byte descriptors do not fit in the control buffer.
        let count = packet.files.len();
        self.discard_files(
            packet
                .files
                .split_off(count.min(writer.free_bytes.saturating_sub(HEADER_BYTES) / 4)),
        );
        let fds: Vec<i32> = packet
            .files
            .into_iter()
            .flat_map(|file| self.import_file(file, close_on_exec))
            .collect();
        if fds.len() < count {
            writer.message.flags |= MSG_CTRUNC;
        }
        if fds.is_empty() {
            Ok(())
        } else {
            writer.push(SOL_SOCKET, SCM_RIGHTS, &fds)
        }
    }
}
