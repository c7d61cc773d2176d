//! Identifies the beginnings that runs may share. The hosts' tapes decide whether they really do.

use zabsim_engine::simulator::Position;
use zabsim_engine::spec::{Branching, WarmUp};

/// The name of a plan and the seeds of a run, or of its beginning.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Key {
    name: String,
    warm_up: Option<WarmUp>,
    /// Each seed after the warm-up, with the position from which it applies.
    seeds: Vec<(Position, u64)>,
}

impl Key {
    pub(super) fn new(name: &str, branching: &Branching, run_seed: u64) -> Key {
        let points = &branching.points;
        let starts = [Position::WarmUpEnd]
            .into_iter()
            .chain(points.iter().map(|it| Position::At(it.at_us)));
        let mut seeds =
            Vec::from_iter(starts.zip(points.iter().map(|it| it.parent_seed).chain([run_seed])));
        seeds.dedup_by_key(|(_, seed)| *seed);
        Key {
            name: name.into(),
            warm_up: branching.warm_up,
            seeds,
        }
    }

    /// Returns the key of the beginning that ends at `position`.
    pub(super) fn up_to(&self, position: Position) -> Key {
        let mut key = self.clone();
        key.seeds.retain(|(start, _)| *start < position);
        key
    }
}
