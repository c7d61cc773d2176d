//! The interest list of an `epoll` instance.

use crate::preload::kernel::ids::FileId;
use crate::preload::kernel::readiness::Edges;

/// A descriptor that was registered with `epoll_ctl`.
#[derive(Clone, Copy)]
pub struct Interest {
    pub fd: i32,
    pub file: FileId,
    /// The poll events of interest, and flags such as `EPOLLET`. Set to 0 after a one-shot interest
    /// has fired.
    pub events: u32,
    /// The program's own value, which `epoll_wait` returns with each event.
    pub data: u64,
    /// The file's wakeup counters when this interest was last reported. `None` if the interest is
    /// level-triggered or has not been reported yet.
    pub reported_edges: Option<Edges>,
}

/// An `epoll` instance.
#[derive(Default)]
pub struct Epoll {
    /// The registered descriptors. An interest moves to the back when it is reported, so that no
    /// interest is starved.
    pub interests: Vec<Interest>,
}

impl Epoll {
    /// Returns the watched files.
    pub fn files(&self) -> impl Iterator<Item = FileId> {
        self.interests.iter().map(|interest| interest.file)
    }

    /// Removes every interest in `file`, which has been closed.
    pub fn forget(&mut self, file: FileId) {
        self.interests.retain(|interest| interest.file != file);
    }
}
