//! Limits on the steps and memory of a search. Both are counted instead of measured, so a verdict
//! is the same on every machine.

/// The maximum number of search steps. Adding one operation to the candidate order costs one step,
/// even if the search later backtracks. Other work, such as scanning long lists and building
/// smaller histories, is also charged in steps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Effort(pub u64);

impl Default for Effort {
    /// Enough steps for a few minutes of CPU time in the worst case. Typical histories need one
    /// step per operation.
    fn default() -> Effort {
        Effort(200_000_000)
    }
}

/// The limit that ended a search without a verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Limit {
    /// The search used all of its [`Effort`].
    Effort,
    /// The search needed more than [`MEMORY_MAX`] bytes.
    Memory,
}

/// The maximum memory in bytes for a search's model states and its cache of failed configurations.
/// The history and the candidate order are not counted, and take less than 100 bytes per operation.
pub const MEMORY_MAX: usize = 1 << 30;

/// The steps that remain for a series of searches, and the memory limit of each search.
#[derive(Clone, Debug)]
pub struct Budget {
    steps: u64,
    bytes_max: usize,
}

impl Budget {
    /// Creates a budget of `effort` with the default memory limit.
    pub fn new(effort: Effort) -> Budget {
        Budget::with_memory(effort, MEMORY_MAX)
    }

    /// Creates a budget with a memory limit of `bytes_max`.
    pub fn with_memory(effort: Effort, bytes_max: usize) -> Budget {
        Budget {
            steps: effort.0,
            bytes_max,
        }
    }

    /// The number of remaining steps.
    pub fn left(&self) -> u64 {
        self.steps
    }

    /// Deducts `steps`, stopping at zero.
    pub fn spend(&mut self, steps: u64) {
        self.steps = self.steps.saturating_sub(steps);
    }

    /// Calls `run` with a separate budget of at most `steps`, and deducts the steps that
    /// `run` used.
    pub fn with_sub_budget<R>(&mut self, steps: u64, run: impl FnOnce(&mut Budget) -> R) -> R {
        let mut part = Budget {
            steps: steps.min(self.steps),
            bytes_max: self.bytes_max,
        };
        let granted = part.steps;
        let result = run(&mut part);
        self.spend(granted - part.steps);
        result
    }

    /// The limit that a search exceeds after using `steps` steps and `bytes` of memory. `None` if
    /// the search may continue.
    pub(super) fn exceeded_limit(&self, steps: u64, bytes: usize) -> Option<Limit> {
        if bytes > self.bytes_max {
            Some(Limit::Memory)
        } else if steps > self.steps {
            Some(Limit::Effort)
        } else {
            None
        }
    }
}
