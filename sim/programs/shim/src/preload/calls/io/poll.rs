//! Implements `poll` and `select`. Both block the calling thread in the shim's scheduler, so their
//! timeouts elapse in virtual time.

use crate::preload::prelude::*;
use crate::preload::sys::plain::plain;

/// The events that make a descriptor ready in each of the three sets of `select`.
const SELECT_EVENTS: [u32; 3] = [
    READABLE | EPOLLHUP | EPOLLERR,
    WRITABLE | EPOLLERR,
    EPOLLPRI,
];

plain! {
    /// `struct pollfd`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    struct PollFd {
        fd: i32,
        events: u16,
        /// The events that occurred (`revents`).
        ready: u16,
    }
}

impl Task {
    /// Waits until an entry is ready, and returns the number of ready entries. The events in
    /// `always` count even if an entry did not request them.
    fn poll_entries(
        &mut self,
        entries: &mut [PollFd],
        always: u32,
        deadline: Option<Deadline>,
    ) -> SysResult {
        loop {
            let (mut count, mut files) = (0, Vec::new());
            for entry in entries.iter_mut() {
                let events = u32::from(entry.events) | always;
                let readiness = match self.file_id(entry.fd) {
                    Ok(id) => {
                        files.push((id, events));
                        self.readiness(id, self.tid)
                    }
                    Err(_) if entry.fd < 0 => 0,
                    Err(_) => POLLNVAL,
                };
                entry.ready = (readiness & (events | POLLNVAL)) as u16;
                if entry.ready != 0 {
                    count += 1;
                    self.observe_ready_file(readiness);
                }
            }
            if count > 0 || self.has_passed(deadline) {
                return Ok(count);
            }
            if self.block(Wait::Files(files), deadline) == Woken::Signal {
                return Err(EINTR);
            }
        }
    }

    pub fn poll(&mut self, at: usize, count: usize, deadline: Option<Deadline>) -> SysResult {
        if count as u64 > reserved::END {
            return Err(EINVAL);
        }
        let mut entries = user::read_slice(at, count)?;
        let result = self.poll_entries(&mut entries, EPOLLERR | EPOLLHUP, deadline);
        user::write_slice(at, &entries).and(result)
    }

    /// Implements `select`. `sets` holds the addresses of the read, write and exception sets.
    pub fn select(&mut self, count: i32, sets: &[usize], deadline: Option<Deadline>) -> SysResult {
        let count = u64::try_from(count).or(Err(EINVAL))?.min(reserved::END) as usize;
        let sets = || sets.iter().zip(SELECT_EVENTS).filter(|(at, _)| **at != 0);
        let mut entries = Vec::new();
        for (at, events) in sets() {
            let words: Vec<u64> = user::read_slice(*at, count.div_ceil(64))?;
            for fd in (0..count).filter(|fd| words[fd / 64] >> (fd % 64) & 1 != 0) {
                self.file_id(fd as i32)?;
                entries.push(PollFd {
                    fd: fd as i32,
                    events: events as u16,
                    ready: 0,
                });
            }
        }
        let ready = self.poll_entries(&mut entries, 0, deadline)?;
        for (at, events) in sets() {
            let mut words = vec![0u64; count.div_ceil(64)];
            for entry in entries
                .iter()
                .filter(|entry| entry.events == events as u16 && entry.ready != 0)
            {
                words[entry.fd as usize / 64] |= 1 << (entry.fd % 64);
            }
            user::write_slice(*at, &words)?;
        }
        Ok(ready)
    }
}
