//! Emulates `eventfd`, a counter that threads use to wake each other.

use crate::preload::kernel::io::eventfd::EventFd;
use crate::preload::kernel::readiness::Edges;
use crate::preload::prelude::*;

impl Task {
    pub fn eventfd(&mut self, count: u32, flags: usize) -> SysResult {
        let event = EventFd {
            count: count.into(),
            is_semaphore: flags & EFD_SEMAPHORE != 0,
            overflowed: false,
            edges: Edges::default(),
        };
        self.open_anonymous(Kind::Event(event), flags & !EFD_SEMAPHORE)
    }
}
