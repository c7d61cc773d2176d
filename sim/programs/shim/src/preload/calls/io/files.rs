//! Counts the references to open files, closes them, and computes their poll events.

use crate::preload::kernel::file::File;
use crate::preload::kernel::readiness::{Edges, events_if};
use crate::preload::prelude::*;

impl Task {
    /// Creates a file with one reference, which the caller owns.
    pub fn create_file(&mut self, kind: Kind, flags: usize) -> FileId {
        let id = self.next_serial();
        let flags = flags & !(O_CLOEXEC | O_CREAT | O_EXCL | O_TRUNC | O_NOCTTY);
        self.files.insert(
            id,
            File {
                kind,
                flags,
                references: 1,
                watchers: Vec::new(),
            },
        );
        id
    }

    /// Adds a reference to a file and returns its ID.
    pub fn retain(&mut self, id: FileId) -> FileId {
        if let Ok(file) = self.file(id) {
            file.references += 1;
        }
        id
    }

    /// Drops a reference, and closes the file if it was the last one.
    pub fn release(&mut self, id: FileId) {
        if let Ok(file) = self.file(id)
            && file.references > 1
        {
            file.references -= 1;
            return;
        }
        let Some(file) = self.files.remove(&id) else {
            return;
        };
        for watcher in file.watchers {
            if let Ok(File {
                kind: Kind::Epoll(epoll),
                ..
            }) = self.file(watcher)
            {
                epoll.forget(id);
            }
        }
        match file.kind {
            Kind::Socket(socket) => self.close_socket(*socket),
            Kind::Terminal(end) => self.close_terminal(&end),
            Kind::Inotify(_) => self.fs.inotify.retain(|other| *other != id),
            Kind::Native(native) if file.flags & O_ACCMODE == O_RDONLY => {
                self.notify(&native.identity, IN_CLOSE_NOWRITE)
            }
            Kind::Native(native) => self.close_written(&native.identity),
            _ => {}
        }
    }

    /// Returns the poll events of a file. For a `signalfd`, they depend on the polling `thread`.
    pub fn readiness(&self, id: FileId, thread: Pid) -> u32 {
        let Some(file) = self.files.get(&id) else {
            return 0;
        };
        match &file.kind {
            Kind::Native(_) | Kind::Random => READABLE | WRITABLE,
            Kind::Console(_) => WRITABLE,
            Kind::Pipe(end) => end.readiness(),
            Kind::Terminal(end) => end.readiness(),
            Kind::Socket(socket) => self.socket_readiness(socket),
            Kind::Event(event) => event.readiness(),
            Kind::Timer(file) => events_if(self.timerfd_is_ready(file), READABLE),
            Kind::Signals(set) => events_if(self.pending_signals(thread) & set != 0, READABLE),
            Kind::Process(id) => events_if(!self.is_alive(*id), READABLE),
            Kind::Inotify(inotify) => events_if(inotify.available() > 0, READABLE),
            Kind::Epoll(epoll) => events_if(self.epoll_is_ready(epoll, thread), READABLE),
        }
    }

    /// Returns a file's wakeup counters, which edge-triggered `epoll` compares.
    pub fn edges(&self, id: FileId) -> Edges {
        let read = match self.files.get(&id).map(|file| &file.kind) {
            Some(Kind::Pipe(end)) => return end.pipe.borrow().edges,
            Some(Kind::Terminal(end)) => return end.edges(),
            Some(Kind::Socket(socket)) => return socket.edges,
            Some(Kind::Event(event)) => return event.edges,
            Some(Kind::Timer(file)) => file.generation,
            Some(Kind::Signals(_)) => self.signals_sent,
            Some(Kind::Inotify(inotify)) => inotify.event_count,
            Some(Kind::Epoll(epoll)) => epoll
                .files()
                .map(|id| self.edges(id))
                .map(|edges| edges.read + edges.write + 1)
                .sum(),
            _ => 0,
        };
        Edges { read, write: 0 }
    }
}
