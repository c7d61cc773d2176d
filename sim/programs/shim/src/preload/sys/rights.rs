//! Passes open files over Unix sockets with `SCM_RIGHTS`. Each file travels with a 64-bit *tag*.
//! Nothing here allocates.

use super::fs::OwnedFd;
use super::user::{ControlHeader, MessageHeader};
use super::{SysResult, arch};
use crate::abi::{errno::*, *};

/// An `SCM_RIGHTS` control message with one descriptor.
#[repr(C)]
struct Rights {
    header: ControlHeader,
    fd: i32,
}

/// Sends or receives one message. `call` is `sendmsg` or `recvmsg`. Returns the message's tag and
/// descriptor.
fn transfer(
    call: usize,
    socket: i32,
    mut tag: u64,
    fd: i32,
    flags: usize,
) -> SysResult<(u64, i32)> {
    let length = size_of::<ControlHeader>() + size_of::<i32>();
    let header = ControlHeader {
        length,
        level: SOL_SOCKET as u32,
        kind: SCM_RIGHTS as u32,
    };
    let mut rights = Rights { header, fd };
    let part = [&raw mut tag as usize, size_of::<u64>()];
    let mut message = MessageHeader {
        parts: &raw const part as usize,
        part_count: 1,
        control: &raw mut rights as usize,
        control_length: size_of::<Rights>(),
        ..MessageHeader::default()
    };
    let message = &raw mut message as usize;
    arch::syscall(call, [socket as usize, message, flags, 0, 0, 0])?;
    Ok((tag, rights.fd))
}

/// Sends a duplicate of `fd`. `flags` are those of `sendmsg`.
pub fn send(socket: i32, tag: u64, fd: i32, flags: usize) -> SysResult<()> {
    transfer(nr::sendmsg, socket, tag, fd, flags | MSG_NOSIGNAL).map(drop)
}

/// Receives a tag, and a file as the lowest free descriptor. `flags` are those of `recvmsg`. Fails
/// with `EBADF` if no file arrives, because the peer has closed the socket or no descriptor is
/// free.
pub fn receive(socket: i32, flags: usize) -> SysResult<(u64, OwnedFd)> {
    match transfer(nr::recvmsg, socket, 0, -1, flags)? {
        (tag, fd @ 0..) => Ok((tag, OwnedFd(fd))),
        _ => Err(EBADF),
    }
}
