//! Lets the tests of request preparation inspect the overlay's private state.

use super::Overlay;

impl Overlay {
    /// Whether nothing is outstanding.
    pub(in crate::prepare) fn is_empty(&self) -> bool {
        self.latest.is_empty() && self.order.is_empty()
    }
}
