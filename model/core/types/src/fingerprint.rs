//! Identifies a failure independently of the seed that found it: by the check, the code and fields
//! of the violation ([`Cause`]), and, for ZooKeeper's own checks, the phase of the ensemble.
//!
//! A campaign counts runs with the same fingerprint as one failure, and a shrunk scenario must keep
//! the fingerprint. A fingerprint depends only on the run's report, is the same on every machine,
//! and does not depend on the wording of any message.

use crate::cause::Cause;
pub use crate::cause::EnsemblePhase;
use crate::redaction::is_same_text;
use crate::run::timeline::TimelineEvent;
use crate::run::{CheckId, CheckKind, RunReport, TimelineEntry, Topic, Verdict};
use crate::text_shape;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The identity of a failure, independent of the seed that found it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Fingerprint {
    /// The name of the failed check. It is `liveness` for a stuck run and `panic` for a crashed
    /// one.
    pub check: String,
    /// The code and fields of the violation: see [`Cause::shape`].
    pub shape: String,
    /// The ensemble's phase at the time of the violation.
    pub phase: EnsemblePhase,
}

impl RunReport {
    /// The fingerprint of a failed run, or `None` if it passed or has no violation.
    ///
    /// A report that was stored before violations had codes keeps its original fingerprint, which
    /// is made from its message.
    pub fn fingerprint(&self) -> Option<Fingerprint> {
        let violation = match self.verdict {
            Verdict::Pass => return None,
            _ => self.violation.as_ref()?,
        };
        let Some(cause) = self.cause() else {
            return Some(Fingerprint {
                check: violation.check.to_string(),
                shape: text_shape::shape(&violation.check, &violation.message),
                phase: phase_at(&self.timeline, violation.at_ms),
            });
        };
        let phase = cause.phase.unwrap_or(EnsemblePhase::Unknown);
        Some(Fingerprint::of_cause(&violation.check, &cause, phase))
    }
}

impl Fingerprint {
    /// The fingerprint of a violation of `check` with this cause.
    pub fn of_cause(check: &str, cause: &Cause, phase: EnsemblePhase) -> Fingerprint {
        Fingerprint {
            check: check.to_string(),
            shape: cause.shape(),
            phase: if cause.is_applications(&check.into()) {
                EnsemblePhase::Unknown
            } else {
                phase
            },
        }
    }

    /// The fingerprint of a failure detected outside the run's checks, or of a run without a
    /// report.
    pub fn from_outside(check: &str, shape: &str) -> Fingerprint {
        Fingerprint {
            check: check.to_string(),
            shape: shape.to_string(),
            phase: EnsemblePhase::Unknown,
        }
    }

    /// An ID for file names and keys: the FNV-1a hash of all fields, in 16 hexadecimal digits.
    pub fn id(&self) -> String {
        // Earlier releases recorded the phase for all checks. Most of their IDs stay valid this way.
        let phase = if self.ignores_phase() {
            EnsemblePhase::Broadcast
        } else {
            self.phase
        };
        crate::cause::digest([&self.check, &self.shape, phase.word()])
    }

    /// Whether two fingerprints are equal, apart from the secrets that only one of them masks.
    #[doc(hidden)]
    pub fn is_same(&self, other: &Fingerprint) -> bool {
        (&self.check, self.phase) == (&other.check, other.phase)
            && is_same_text(&self.shape, &other.shape)
    }

    /// The kind of the failed check.
    #[doc(hidden)]
    pub fn kind(&self) -> CheckKind {
        CheckId::from(&*self.check).kind
    }

    /// Whether the failure is an application's, and is the same in each phase of the ensemble.
    #[doc(hidden)]
    pub fn ignores_phase(&self) -> bool {
        self.phase == EnsemblePhase::Unknown
            && Cause::parse(&self.shape)
                .is_some_and(|cause| cause.is_applications(&self.check.clone().into()))
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.ignores_phase() {
            true => write!(f, "{}: {}", self.check, self.shape),
            false => write!(f, "{} ({}): {}", self.check, self.phase.word(), self.shape),
        }
    }
}

/// The ensemble's phase at `at_ms`, according to the timeline.
pub(crate) fn phase_at(timeline: &[TimelineEntry], at_ms: u64) -> EnsemblePhase {
    let mut leading: BTreeMap<&str, EnsemblePhase> = BTreeMap::new();
    for line in timeline.iter().take_while(|line| line.at.as_ms() <= at_ms) {
        let who = line.who.as_str();
        match line.topic {
            Topic::Leader => {
                leading.insert(who, EnsemblePhase::Broadcast);
            }
            Topic::Role if line.event() == TimelineEvent::Elected => {
                leading.insert(who, EnsemblePhase::Synchronization);
            }
            // Any other role, or a crash, ends the server's leadership.
            Topic::Role | Topic::Death => {
                leading.remove(who);
            }
            _ => {}
        }
    }
    let most_advanced = leading.values().max().copied();
    most_advanced.unwrap_or(EnsemblePhase::Election)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_servers_failures_depend_on_the_phase() {
        for (check, code, is_same) in [
            ("lost-ephemeral", "misuse", true),
            ("stalled-requests", "not-recovered", true),
            ("agreement", "differs", false),
        ] {
            let of = |phase| Fingerprint::of_cause(check, &Cause::new(code.into()), phase).id();
            let ids = [EnsemblePhase::Election, EnsemblePhase::Broadcast].map(of);
            assert_eq!(ids[0] == ids[1], is_same, "{check}");
        }
    }

    #[test]
    fn the_id_depends_on_every_field() {
        let one = Fingerprint {
            check: "agreement".into(),
            shape: "SERVER".into(),
            phase: EnsemblePhase::Broadcast,
        };
        assert_eq!(one.id(), one.clone().id());
        assert_eq!(one.id().len(), 16);
        for other in [
            Fingerprint {
                check: "integrity".into(),
                ..one.clone()
            },
            Fingerprint {
                shape: "CLIENT".into(),
                ..one.clone()
            },
            Fingerprint {
                phase: EnsemblePhase::Election,
                ..one.clone()
            },
        ] {
            assert_ne!(one.id(), other.id());
        }
    }
}
