//! Avoids running the checks again on observations that they have already accepted.
//!
//! Many ensemble states share one [`Monitor`], the state of the checks, which is large and slow to
//! copy. A table therefore maps the hash of a monitor and one step's observations to the hash of
//! the next monitor. The next monitor itself is computed only if a later lookup misses.

use crate::hashing::{Shared, hash_of};
use crate::monitor::{Monitor, Observation, Violation};
use crate::step::index;
use std::cell::OnceCell;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

/// The input of the checks for one step.
#[derive(Hash)]
pub(crate) struct Observed {
    /// The observations in order, each batch with its server's ID.
    pub(crate) batches: Vec<(u8, Shared<Vec<Observation>>)>,
    /// For each server, whether it has an open link to each other server after the step.
    pub(crate) is_open: [[bool; 3]; 3],
}

impl Observed {
    fn check(&self, monitor: &Monitor) -> Result<Box<Monitor>, Violation> {
        let observations =
            (self.batches.iter()).flat_map(|(server, batch)| batch.iter().map(|it| (*server, it)));
        let is_open = |a, b| self.is_open[index(a)][index(b)];
        monitor
            .after(observations, |a, b| is_open(a, b) || is_open(b, a))
            .map(Box::new)
    }
}

/// A state of the checks whose hash is known, and which is computed on demand.
pub(crate) struct LazyMonitor {
    hash: u128,
    monitor: OnceCell<Box<Monitor>>,
    /// The previous state and what it observed. `None` if `monitor` was set from the start.
    origin: Option<(Rc<LazyMonitor>, Observed)>,
}

impl LazyMonitor {
    pub(crate) fn new(monitor: Box<Monitor>) -> Rc<LazyMonitor> {
        Rc::new(LazyMonitor {
            hash: hash_of(&monitor),
            monitor: monitor.into(),
            origin: None,
        })
    }

    /// Returns the state of the checks, and computes it from `origin` on first use.
    fn force(&self) -> &Monitor {
        self.monitor.get_or_init(|| {
            let (previous, observed) = self.origin.as_ref().expect("the state has an origin");
            let monitor = observed.check(previous.force());
            monitor.expect("checks with equal hashes reach equal verdicts")
        })
    }
}

impl Hash for LazyMonitor {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u128(self.hash);
    }
}

/// A direct-mapped table of the observations that the checks have accepted.
pub(crate) struct Accepted {
    /// Each slot has the hash of a state with its observations, and the hash of the next state.
    slots: Vec<(u128, u128)>,
}

impl Accepted {
    /// Returns a table with `capacity` slots of 32 bytes. Zero disables the table.
    pub(crate) fn new(capacity: usize) -> Accepted {
        Accepted {
            slots: vec![(0, 0); capacity],
        }
    }

    /// Returns the state of the checks after `observed`, or the first violation.
    pub(crate) fn check(
        &mut self,
        before: &Rc<LazyMonitor>,
        observed: Observed,
    ) -> Result<Rc<LazyMonitor>, Violation> {
        let key = hash_of(&(before, &observed));
        let at = (key as usize).checked_rem(self.slots.len());
        let slot = at.map(|at| &mut self.slots[at]);
        if let Some(&mut (stored, hash)) = slot
            && stored == key
        {
            let origin = Some((Rc::clone(before), observed));
            return Ok(Rc::new(LazyMonitor {
                hash,
                monitor: OnceCell::new(),
                origin,
            }));
        }
        let after = LazyMonitor::new(observed.check(before.force())?);
        if let Some(slot) = slot {
            *slot = (key, after.hash);
        }
        Ok(after)
    }
}
