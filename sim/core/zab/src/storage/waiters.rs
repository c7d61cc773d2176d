//! Maps the ticket of each in-flight disk operation to its *waiter*, which describes what to do
//! when the operation completes. There are rarely more than two entries, so the map is a vector. A
//! B-tree would add 1% to the run time.

use crate::Ticket;

/// The waiters of in-flight disk operations, by ticket.
#[derive(Clone, Hash, Debug)]
pub(super) struct Waiters<W>(Vec<(Ticket, W)>);

impl<W> Waiters<W> {
    pub(super) fn new() -> Waiters<W> {
        Waiters(Vec::new())
    }

    /// Sets the waiter for `ticket`, replacing any previous one.
    pub(super) fn insert(&mut self, ticket: Ticket, waiter: W) {
        match self.0.iter_mut().find(|(key, _)| *key == ticket) {
            Some((_, before)) => *before = waiter,
            None => self.0.push((ticket, waiter)),
        }
    }

    /// Removes and returns the waiter for a completed ticket.
    ///
    /// # Panics
    ///
    /// Panics if the ticket has no waiter.
    pub(super) fn done(&mut self, ticket: Ticket) -> W {
        let Some(index) = self.0.iter().position(|(key, _)| *key == ticket) else {
            panic!("{ticket:?} was never issued, or completed twice");
        };
        self.0.swap_remove(index).1
    }

    /// Whether any waiter satisfies the predicate.
    pub(super) fn any(&self, predicate: impl Fn(&W) -> bool) -> bool {
        self.0.iter().any(|(_, waiter)| predicate(waiter))
    }
}
