//! Decides from the registers of a single-stepped thread whether it is in a loop that waits.
//!
//! A *spin loop* passes through the same register states in every iteration. Suspending it is
//! deterministic, because the number of iterations leaves no trace.
//!
//! A *counting loop* returns to one register state, but its iterations differ in between. It keeps
//! a counter in memory, which shows only in the flags or in a register that briefly holds it. Such
//! a loop may be a computation that ends by itself. It may also be waiting: Java's interpreter
//! counts the iterations of every loop.
//!
//! Memory is not compared, so a counter that never enters a register shows only in the flags. An
//! increment of 1 always changes them within a few iterations, but other increments may be missed.

use super::random::Random;
use crate::preload::sys::context::{Context, Registers};

/// The longest iteration that is recognized, in instructions.
pub const MAX_LOOP_LENGTH: u32 = 4000;

/// The number of complete iterations that identify a loop.
const ITERATIONS: u32 = 4;

/// The general and vector registers of a thread.
#[derive(Clone, Copy, PartialEq)]
pub struct State {
    general: Registers,
    vector: [u64; 48],
}

impl State {
    pub fn of(context: &Context) -> Self {
        Self {
            general: context.registers,
            vector: context.vector_registers(),
        }
    }
}

/// The result of a search after one more instruction.
pub enum Finding {
    /// More instructions are needed.
    Undecided,
    /// The registers did not repeat within the limit.
    NoLoop,
    /// The thread is in a counting loop that returns to its current state.
    CountingLoop,
    /// The thread is in the kind of loop that was sought, and should be suspended now.
    SuspendHere,
}

/// A search for a loop in the states of a single-stepped thread.
pub struct LoopSearch {
    /// The state at which iterations begin. If it is `None`, the next state is used.
    start: Option<State>,
    /// Whether iterations may differ, as those of a counting loop do.
    allows_counting: bool,
    /// The number of times that the thread has been in the `start` state.
    visits: u32,
    /// The number of instructions in the current iteration.
    steps: u32,
    /// The search fails if an iteration has more instructions than this.
    max_steps: u32,
    /// A hash of the states of the current iteration.
    digest: u64,
    /// The `digest` of the first complete iteration.
    first_digest: Option<u64>,
    /// The lowest general registers so far. A spin loop is suspended where it has these, because
    /// that instruction does not depend on where the search began.
    lowest: Option<Registers>,
}

impl LoopSearch {
    /// Searches for a spin loop of at most `max_steps` instructions.
    pub fn for_spin_loop(max_steps: u32) -> Self {
        Self {
            start: None,
            allows_counting: false,
            visits: 0,
            steps: 0,
            max_steps,
            digest: 0,
            first_digest: None,
            lowest: None,
        }
    }

    /// Searches for a counting loop that returns to `start`.
    pub fn for_counting_loop(start: State) -> Self {
        Self {
            start: Some(start),
            allows_counting: true,
            ..Self::for_spin_loop(MAX_LOOP_LENGTH)
        }
    }

    /// Returns a new search that checks whether the thread is still in the loop that was found.
    pub fn repeat(&self) -> Self {
        match self.start {
            Some(start) if self.allows_counting => Self::for_counting_loop(start),
            _ => Self::for_spin_loop(MAX_LOOP_LENGTH),
        }
    }

    /// Records the state after one instruction.
    pub fn record(&mut self, state: &State) -> Finding {
        self.steps += 1;
        self.lowest = Some(self.lowest.unwrap_or(state.general).min(state.general));
        let words = state.general.words().chain(state.vector);
        self.digest = words.fold(self.digest, Random::mix);
        let start = self.start.get_or_insert(*state);
        let is_at_start = if self.allows_counting {
            // The flags may have changed for good, for example if the counter has become negative.
            start.general.without_flags() == state.general.without_flags()
                && start.vector == state.vector
        } else {
            start == state
        };
        if is_at_start {
            let digest = std::mem::take(&mut self.digest);
            (self.steps, self.visits) = (0, self.visits + 1);
            // The first visit does not complete an iteration.
            let differs = self.visits > 1 && *self.first_digest.get_or_insert(digest) != digest;
            if differs && !self.allows_counting {
                return Finding::CountingLoop;
            }
        }
        let is_at_suspension_point = if self.allows_counting {
            is_at_start
        } else {
            self.lowest == Some(state.general)
        };
        if self.steps > self.max_steps {
            Finding::NoLoop
        } else if self.visits > ITERATIONS && is_at_suspension_point {
            Finding::SuspendHere
        } else {
            Finding::Undecided
        }
    }
}

/// The state of the shim while it single-steps a thread.
pub struct Probe {
    pub search: LoopSearch,
    /// The system call counter when the probe started. If the counter changes, the thread has read
    /// a clock through the vDSO, so the probe is canceled.
    pub calls: i32,
    /// The virtual time that the thread has already spent in this loop, in nanoseconds.
    pub waited_ns: u64,
    /// Whether the instruction that is being stepped is `pushf`.
    pub pushes_flags: bool,
}

/// A counting loop that a probe has found.
pub struct CountingLoop {
    /// The state to which every iteration returns.
    pub start: State,
    /// The system call counter at the time, which identifies the stall.
    pub calls: i32,
}
