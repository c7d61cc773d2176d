//! The time in which parts of a system were unavailable during one run.

use crate::Time;
use crate::text::quoted;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The maximum number of claims, and of services, whose downtime is reported. The names of claims
/// can be generated.
pub const SUBJECTS_MAX: usize = 20;

/// The downtime of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Downtime {
    /// The periods without a leader, or `None` if no leader was ever observed.
    #[serde(skip_serializing_if = "is_default")]
    pub ensemble: Option<Gaps>,
    /// The periods without a holder, by the name of the claim.
    #[serde(skip_serializing_if = "is_default")]
    pub claims: BTreeMap<String, Gaps>,
    /// The periods without a ready copy, by the name of the program.
    #[serde(skip_serializing_if = "is_default")]
    pub services: BTreeMap<String, Gaps>,
    /// The number of clients' sessions that expired.
    #[serde(skip_serializing_if = "is_default")]
    pub expired_sessions: u64,
}

impl Downtime {
    /// Whether nothing was measured.
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }

    /// Iterates over everything that was measured.
    pub fn subjects(&self) -> impl Iterator<Item = (Subject<'_>, &Gaps)> {
        let ensemble = self.ensemble.iter().map(|it| (Subject::Ensemble, it));
        let claims = (self.claims.iter()).map(|(name, it)| (Subject::Claim(name), it));
        let services = (self.services.iter()).map(|(name, it)| (Subject::Service(name), it));
        ensemble.chain(claims).chain(services)
    }
}

/// A part of a system that can be unavailable. `Display` describes that state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Subject<'a> {
    /// The servers.
    Ensemble,
    /// The claim with this name.
    Claim(&'a str),
    /// The program with this name.
    Service(&'a str),
}

impl Subject<'_> {
    /// Returns the subject's key in the `downtime` table of a scenario.
    pub fn name(&self) -> &str {
        match self {
            Subject::Ensemble => "ensemble",
            Subject::Claim(name) | Subject::Service(name) => name,
        }
    }
}

impl fmt::Display for Subject<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Ensemble => write!(f, "the ensemble had no leader"),
            Subject::Claim(name) => write!(f, "{} had no holder", quoted(name)),
            Subject::Service(name) => write!(f, "{name} had no ready copy"),
        }
    }
}

/// The periods in which one subject was unavailable.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Gaps {
    /// The length of the longest period, in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub longest_ms: u64,
    /// The start of the longest period, in milliseconds of virtual time.
    #[serde(skip_serializing_if = "is_default")]
    pub since_ms: u64,
    /// Whether the longest period lasted until the end of the run.
    #[serde(skip_serializing_if = "is_default")]
    pub lasts_to_end: bool,
    /// The length of all periods, in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub total_ms: u64,
}

impl Gaps {
    /// Measures a subject that starts as unavailable. Each of `changes` specifies whether it is
    /// available from then on, and they must be in time order. The startup counts only from the
    /// `first_fault`. A period that no change ends counts until `end`.
    pub fn measure(
        changes: impl IntoIterator<Item = (Time, bool)>,
        first_fault: Option<Time>,
        end: Time,
    ) -> Gaps {
        let (mut gaps, mut is_available, mut since) = (Gaps::default(), false, first_fault);
        for (at, becomes_available) in changes {
            match (is_available, becomes_available) {
                (true, false) => since = Some(at),
                (false, true) => gaps.add(since.take(), at, false),
                _ => {}
            }
            is_available = becomes_available;
        }
        gaps.add(since, end, true);
        gaps
    }

    fn add(&mut self, since: Option<Time>, until: Time, lasts_to_end: bool) {
        let Some(since) = since.filter(|since| *since < until) else {
            return;
        };
        let length_ms = until.since(since) / 1_000;
        self.total_ms += length_ms;
        if length_ms > self.longest_ms {
            (self.longest_ms, self.since_ms) = (length_ms, since.as_ms());
            self.lasts_to_end = lasts_to_end;
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
