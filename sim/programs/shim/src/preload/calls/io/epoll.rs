//! Emulates `epoll`, including edge-triggered and one-shot modes. Readiness is computed from the
//! watched files on each query, so there is no ready list.

use crate::preload::kernel::Kernel;
use crate::preload::kernel::io::epoll::{Epoll, Interest};
use crate::preload::kernel::readiness::events_if;
use crate::preload::prelude::*;
use crate::preload::sys::plain::plain;

plain! {
    /// `struct epoll_event`, which is packed on x86-64.
    #[repr(C, packed)]
    #[derive(Clone, Copy)]
    struct EpollEvent {
        events: u32,
        data: u64,
    }
}

impl Kernel {
    /// Returns the interest list of the `epoll` instance `id`, or `EINVAL` for another kind of
    /// file.
    fn interests(&mut self, id: FileId) -> SysResult<&mut Vec<Interest>> {
        match &mut self.file(id)?.kind {
            Kind::Epoll(epoll) => Ok(&mut epoll.interests),
            _ => Err(EINVAL),
        }
    }

    /// Whether `outer` is an `epoll` instance that watches `inner`, directly or indirectly.
    fn watches(&self, outer: FileId, inner: FileId) -> bool {
        let Kind::Epoll(epoll) = &self.files[&outer].kind else {
            return false;
        };
        epoll
            .files()
            .any(|file| file == inner || self.watches(file, inner))
    }
}

impl Task {
    /// Returns the events to report to `thread` for `interest`. An edge-triggered interest has none
    /// unless the file has had a wakeup since the last report.
    fn pending_events(&self, interest: &Interest, thread: Pid) -> u32 {
        let ready = self.readiness(interest.file, thread) & interest.events;
        let (Some(reported_edges), 1..) = (interest.reported_edges, ready) else {
            return ready;
        };
        let edges = self.edges(interest.file);
        events_if(
            (edges.read != reported_edges.read && ready & !WRITABLE != 0)
                || (edges.write != reported_edges.write && ready & WRITABLE != 0),
            ready,
        )
    }

    /// Whether `epoll` has any event to report to `thread`.
    pub fn epoll_is_ready(&self, epoll: &Epoll, thread: Pid) -> bool {
        epoll
            .interests
            .iter()
            .any(|interest| self.pending_events(interest, thread) != 0)
    }

    pub fn epoll_ctl(
        &mut self,
        epoll: FileId,
        operation: usize,
        fd: i32,
        event: usize,
    ) -> SysResult {
        let event: Option<EpollEvent> = if operation == EPOLL_CTL_DEL {
            None
        } else {
            Some(user::read(event)?)
        };
        let file = self.file_id(fd)?;
        match self.file(file)?.kind {
            Kind::Native(_) | Kind::Random => return Err(EPERM),
            _ if file == epoll => return Err(EINVAL),
            _ => {}
        }
        if self.watches(file, epoll) {
            return Err(ELOOP);
        }
        let new = event.map(|event| Interest {
            fd,
            file,
            events: event.events | EPOLLERR | EPOLLHUP,
            data: event.data,
            reported_edges: None,
        });
        let interests = self.interests(epoll)?;
        let index = interests
            .iter()
            .position(|interest| interest.fd == fd && interest.file == file);
        match (operation, index, new) {
            (EPOLL_CTL_ADD, None, Some(new)) => interests.push(new),
            (EPOLL_CTL_MOD, Some(index), Some(new)) => interests[index] = new,
            (EPOLL_CTL_DEL, Some(index), _) => drop(interests.remove(index)),
            (EPOLL_CTL_ADD, ..) => return Err(EEXIST),
            (EPOLL_CTL_MOD | EPOLL_CTL_DEL, ..) => return Err(ENOENT),
            _ => return Err(EINVAL),
        }
        let mut watchers = std::mem::take(&mut self.file(file)?.watchers);
        watchers.retain(|watcher| *watcher != epoll && self.files.contains_key(watcher));
        watchers.push(epoll);
        self.file(file)?.watchers = watchers;
        Ok(0)
    }

    /// Returns at most `limit` pending events and marks them as reported.
    fn collect_events(&mut self, epoll: FileId, limit: usize) -> SysResult<Vec<EpollEvent>> {
        let mut interests = std::mem::take(self.interests(epoll)?);
        let (mut ready, mut reported) = (Vec::new(), Vec::new());
        interests.retain(|interest| {
            let events = if ready.len() < limit {
                self.pending_events(interest, self.tid)
            } else {
                0
            };
            if events != 0 {
                self.observe_ready_file(self.readiness(interest.file, self.tid));
                ready.push(EpollEvent {
                    events,
                    data: interest.data,
                });
                reported.push(Interest {
                    events: events_if(interest.events & EPOLLONESHOT == 0, interest.events),
                    reported_edges: (interest.events & EPOLLET != 0)
                        .then(|| self.edges(interest.file)),
                    ..*interest
                });
            }
            events == 0
        });
        interests.append(&mut reported);
        *self.interests(epoll)? = interests;
        Ok(ready)
    }

    pub fn epoll_wait(
        &mut self,
        epoll: FileId,
        to: usize,
        limit: i32,
        deadline: Option<Deadline>,
    ) -> SysResult {
        if limit <= 0 {
            return Err(EINVAL);
        }
        loop {
            let ready = self.collect_events(epoll, limit as usize)?;
            if !ready.is_empty() || self.has_passed(deadline) {
                return user::write_slice(to, &ready);
            }
            if self.block(Wait::Files(vec![(epoll, READABLE)]), deadline) == Woken::Signal {
                return Err(EINTR);
            }
        }
    }
}
