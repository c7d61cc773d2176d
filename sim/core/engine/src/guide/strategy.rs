//! The ways in which a guided campaign obtains its runs.

use serde::{Deserialize, Serialize};

/// A way to obtain the scenario of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Strategy {
    /// Generate it from the seed, independently of earlier runs.
    Generate,
    /// Start from one of the hand-written scenarios in `scenarios/situations`.
    Situation,
    /// Generate a short run of one workload with many client faults.
    Focus,
    /// Continue from a rare state with a new seed and new random faults.
    Branch,
    /// Inject faults exactly at a rare state.
    Interrupt,
    /// Inject a crash, an error or a delay at a disk step. Each step gets each fault in turn.
    Crash,
    /// Change the faults or settings of a scenario that reached a rare state.
    Mutate,
    /// Combine one such scenario's settings with another's faults. No search chooses it, because it
    /// finds too little.
    Cross,
    /// Inject a fault that has not been tried at one of a program's sites.
    Enumerate,
    /// Generate a short run with bursts of requests to an irregular tree, and idle periods.
    Burst,
}

impl Strategy {
    /// The strategies for a scenario whose faults are aimed at programs. `Enumerate` has two shares.
    #[doc(hidden)]
    pub const AIMING: [Strategy; 4] = [
        Self::Generate,
        Self::Branch,
        Self::Enumerate,
        Self::Enumerate,
    ];

    /// The strategies for a fully generated scenario. Its seeds already vary everything, and find the
    /// catalog's hardest bugs sooner than derived runs do, so `Generate` has three shares.
    #[doc(hidden)]
    pub const CHANGING_SETTINGS: [Strategy; 9] = [
        Self::Generate,
        Self::Generate,
        Self::Generate,
        Self::Situation,
        Self::Focus,
        Self::Burst,
        Self::Interrupt,
        Self::Crash,
        Self::Mutate,
    ];

    /// The strategies that leave a scenario's settings unchanged.
    #[doc(hidden)]
    pub const KEEPING_SETTINGS: [Strategy; 4] =
        [Self::Generate, Self::Branch, Self::Interrupt, Self::Crash];

    /// Returns the name in summaries, as text and as JSON.
    #[doc(hidden)]
    pub fn name(self) -> &'static str {
        match self {
            Self::Generate => "generate",
            Self::Situation => "situation",
            Self::Focus => "focus",
            Self::Branch => "branch",
            Self::Interrupt => "interrupt",
            Self::Crash => "crash",
            Self::Mutate => "mutate",
            Self::Cross => "cross",
            Self::Enumerate => "enumerate",
            Self::Burst => "burst",
        }
    }
}

impl From<Strategy> for &'static str {
    fn from(strategy: Strategy) -> &'static str {
        strategy.name()
    }
}
