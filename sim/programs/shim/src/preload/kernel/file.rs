//! Open file descriptions, which descriptors refer to.

use super::Kernel;
use super::fs::inotify::Inotify;
use super::fs::open::NativeFile;
use super::ids::{FileId, Pid};
use super::io::epoll::Epoll;
use super::io::eventfd::EventFd;
use super::io::pipe::PipeEnd;
use super::io::terminal::TerminalEnd;
use super::net::socket::Socket;
use super::timers::TimerFd;
use crate::abi::errno::*;
use crate::preload::sys::SysResult;

/// An open file description. Duplicated and inherited descriptors share it.
pub struct File {
    pub kind: Kind,
    /// The access mode and status flags.
    pub flags: usize,
    /// The number of descriptors, blocked calls and queues that refer to the file.
    pub references: u32,
    /// The `epoll` instances to which the file has been added.
    pub watchers: Vec<FileId>,
}

/// The type of an open file, with the state that is specific to that type.
pub enum Kind {
    /// A file that Linux implements. All other kinds are emulated.
    Native(NativeFile),
    /// The program's stdout (1) or stderr (2).
    Console(u32),
    /// `/dev/random` or `/dev/urandom`.
    Random,
    Pipe(PipeEnd),
    Terminal(TerminalEnd),
    Socket(Box<Socket>),
    /// An `eventfd`.
    Event(EventFd),
    /// A `timerfd`.
    Timer(TimerFd),
    /// A `signalfd` with its set of signals.
    Signals(u64),
    /// A `pidfd`.
    Process(Pid),
    Inotify(Inotify),
    Epoll(Epoll),
}

impl Kernel {
    pub fn file(&mut self, id: FileId) -> SysResult<&mut File> {
        self.files.get_mut(&id).ok_or(EBADF)
    }
}
