//! The *stash* keeps native files open on behalf of the whole program, so that any of its processes
//! can fetch them. Each file is identified by a *ticket*, a unique number that the caller chooses.
//!
//! The files are queued as `SCM_RIGHTS` messages in a socket pair that every process inherits. This
//! needs no privileges, and Linux releases the files when the program ends.

use super::fs::OwnedFd;
use super::{SysResult, reserved, rights};
use crate::abi::{errno::*, *};

/// Stores a duplicate of `fd` under a unique ticket.
pub fn put(ticket: u64, fd: i32) -> SysResult<()> {
    rights::send(reserved::STASH[0], ticket, fd, MSG_DONTWAIT).or(Err(ETOOMANYREFS))
}

/// Removes the oldest file from the stash, and returns it with its ticket.
fn take_oldest() -> SysResult<(u64, OwnedFd)> {
    // Check that a descriptor is free, because Linux would otherwise discard the received file.
    OwnedFd::new(super::native!(dup, reserved::PLACEHOLDER))?;
    rights::receive(reserved::STASH[1], MSG_DONTWAIT)
}

/// Returns the number of files in the stash. It counts them by requeuing each file until a ticket
/// repeats.
pub fn count() -> SysResult {
    let mut tickets = Vec::new();
    loop {
        let (ticket, file) = match take_oldest() {
            Err(EAGAIN) => return Ok(0),
            result => result?,
        };
        put(ticket, file.0)?;
        if tickets.contains(&ticket) {
            return Ok(tickets.len());
        }
        tickets.push(ticket);
    }
}

/// Removes the file with `ticket` from the stash, and opens it in this process as the lowest free
/// descriptor.
pub fn take(ticket: u64) -> SysResult<OwnedFd> {
    // Receive the queued files one by one, and requeue each that does not match. If the first
    // ticket comes back, the whole queue has been searched.
    let mut first = None;
    loop {
        let (found, file) = take_oldest()?;
        if found == ticket {
            return Ok(file);
        }
        put(found, file.0)?;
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
