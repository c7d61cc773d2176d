//! The results of a detector.

use zabsim_types::Time;

/// The result of one detector.
#[derive(Default)]
pub(super) struct Detected<'a> {
    /// The number of items that the detector examined. `Hint::unit` describes what an item is.
    pub(super) examined: u64,
    pub(super) misuses: Vec<Misuse<'a>>,
}

/// One occurrence of the misuse that a detector looks for.
pub(super) struct Misuse<'a> {
    /// An index into `Activity::hosts`.
    pub(super) host: usize,
    pub(super) at: Time,
    /// The path of the affected node.
    pub(super) path: &'a str,
    /// A description without its subject. The report prepends the host's name.
    pub(super) message: String,
}
