//! The released method of [`Recording`] that searches a message for zxids.

use crate::engine::facts::{Facts, Untyped, writes_at};
use crate::recording::{Place, Recording};

impl Recording {
    /// The indexes of the client writes whose zxids appear in `text`, in order of appearance.
    pub fn writes_named(&self, text: &str) -> Vec<Place> {
        writes_at(self, &Facts::of(Untyped(text)).zxids)
    }
}
