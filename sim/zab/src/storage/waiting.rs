//! Who waits for which disk operation. Hardly ever more than two do, so this is a list: a B-tree costs a run 1 % more.

use crate::Ticket;

/// Waiters by their tickets.
#[derive(Debug)]
pub(super) struct Waiting<W>(Vec<(Ticket, W)>);

impl<W> Waiting<W> {
    pub(super) fn new() -> Waiting<W> {
        Waiting(Vec::new())
    }

    /// From now on this one waits for the ticket, in the place of whoever did.
    pub(super) fn insert(&mut self, ticket: Ticket, waiter: W) {
        match self.0.iter_mut().find(|(of, _)| *of == ticket) {
            Some((_, before)) => *before = waiter,
            None => self.0.push((ticket, waiter)),
        }
    }

    /// Who waited for a ticket that is done.
    ///
    /// # Panics
    /// Where nobody did.
    pub(super) fn done(&mut self, ticket: Ticket) -> W {
        let Some(place) = self.0.iter().position(|(of, _)| *of == ticket) else {
            panic!("{ticket:?} was never given out, or is done twice");
        };
        self.0.swap_remove(place).1
    }

    /// Whether such a one waits.
    pub(super) fn any(&self, is_such: impl Fn(&W) -> bool) -> bool {
        self.0.iter().any(|(_, waiter)| is_such(waiter))
    }
}
