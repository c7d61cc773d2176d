//! The *stash* keeps native files open on behalf of the whole program, so that any of its processes
//! can fetch them. Each file is identified by a *ticket*, a unique number that the caller chooses.
//!
//! The files are queued as `SCM_RIGHTS` messages in a socket pair that every process inherits. This
//! needs no privileges, and Linux releases the files when the program ends.

use super::fs::OwnedFd;
use super::user::{ControlHeader, MessageHeader};
use super::{SysResult, arch, reserved};
use crate::abi::{errno::*, *};

/// An `SCM_RIGHTS` control message with one descriptor.
#[repr(C)]
struct Rights {
    header: ControlHeader,
    fd: i32,
}

/// Sends or receives one message. `call` is `sendmsg` or `recvmsg`. Returns the message's ticket
/// and descriptor.
fn transfer(
    call: usize,
    socket: i32,
    mut ticket: u64,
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
    let part = [&raw mut ticket as usize, size_of::<u64>()];
    let mut message = MessageHeader {
        parts: &raw const part as usize,
        part_count: 1,
        control: &raw mut rights as usize,
        control_length: size_of::<Rights>(),
        ..MessageHeader::default()
    };
    arch::syscall(
        call,
        [
            socket as usize,
            &raw mut message as usize,
            flags | MSG_DONTWAIT,
            0,
            0,
            0,
        ],
    )?;
    Ok((ticket, rights.fd))
}

/// Stores a duplicate of `fd` under a unique ticket.
pub fn put(ticket: u64, fd: i32) -> SysResult<()> {
    transfer(nr::sendmsg, reserved::STASH[0], ticket, fd, 0)
        .map(drop)
        .or(Err(ETOOMANYREFS))
}

/// Removes the file with `ticket` from the stash, and opens it in this process as the lowest free
/// descriptor.
pub fn take(ticket: u64) -> SysResult<OwnedFd> {
    // Check that a descriptor is free, because Linux would otherwise discard the received file.
    OwnedFd::new(super::native!(dup, reserved::PLACEHOLDER))?;
    // Receive the queued files one by one, and requeue each that does not match. If the first
    // ticket comes back, the whole queue has been searched.
    let mut first = None;
    loop {
        let (found, fd) = transfer(nr::recvmsg, reserved::STASH[1], 0, -1, 0)?;
        let file = OwnedFd(fd);
        if found == ticket {
            return Ok(file);
        }
        put(found, fd)?;
        if first == Some(found) {
            return Err(EBADF);
        }
        first.get_or_insert(found);
    }
}

/// Opens the file with `ticket` in this process, and leaves it in the stash.
pub fn get(ticket: u64) -> SysResult<OwnedFd> {
    let file = take(ticket)?;
    put(ticket, file.0)?;
    Ok(file)
}
