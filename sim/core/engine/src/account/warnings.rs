//! Collects warnings over many runs, so that each is reported only once. A warning comes from the
//! simulated host of a program, or from a hint. A *hint* detects a likely misuse of ZooKeeper.

use crate::environment::external::RecordedInputs;
use crate::environment::host_event::HostEvent;
use crate::spec::{Hint, is_hint};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::timeline::TimelineEvent;

/// Maximum number of distinct host warnings to report. Such warnings can contain generated paths,
/// so without a limit every run could add a new one.
const HOST_WARNINGS_MAX: usize = 20;

/// A warning about one run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Warning {
    /// The hint that raised the warning, or `None` if a host raised it.
    hint: Option<Hint>,
    /// The text for the user.
    pub message: String,
    /// The key that the warning shares with similar ones. `None` means its message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<String>,
}

impl Warning {
    /// Returns the warning that runs are slower because no checkpoint could be taken, for `reason`.
    pub fn of_refused_checkpoint(reason: &str) -> Warning {
        Warning::of_host(format!(
            "cannot take a checkpoint: {reason}\n\
             hint: each run now starts its processes again; pass --cold to a campaign, so that \
             it also varies their startup"
        ))
    }

    /// Returns a warning that a set of runs reports only once for `hint`.
    pub fn of_hint(hint: Hint, message: String) -> Warning {
        Warning {
            hint: Some(hint),
            ..Warning::of_host(message)
        }
    }

    /// Returns a warning that a set of runs reports only once for all messages of `group`.
    pub fn of_group(group: String, message: String) -> Warning {
        Warning {
            group: Some(group),
            ..Warning::of_host(message)
        }
    }

    /// Returns a warning that a set of runs reports once for each distinct message.
    pub fn of_host(message: String) -> Warning {
        Warning {
            hint: None,
            message,
            group: None,
        }
    }
}

/// Returns the warnings of a run. `inputs` is `None` if the run had no external clients.
pub fn warnings_of(report: &RunReport, inputs: Option<&RecordedInputs>) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for (_, event) in inputs.into_iter().flat_map(RecordedInputs::host_events) {
        if let HostEvent::Warning(message) = event {
            warnings.push(Warning::of_host(message.clone()));
        }
    }
    warnings.extend(
        Hint::warnings(report).map(|(hint, message)| Warning::of_hint(hint, message.into())),
    );
    // The checks after a run of programs add their warnings only to the timeline.
    let entries = inputs.map_or(&[][..], |_| &report.timeline).iter();
    for entry in entries.filter(|entry| entry.topic == Topic::Process) {
        if let TimelineEvent::Warning { summary } = entry.event()
            && !is_hint(&summary)
            && !warnings.iter().any(|it| it.message.ends_with(&summary))
        {
            warnings.push(Warning::of_host(summary));
        }
    }
    warnings
}

/// The warnings that were already reported.
#[derive(Debug, Default)]
pub struct ReportedWarnings {
    hints: BTreeSet<Hint>,
    host_messages: BTreeSet<String>,
}

impl ReportedWarnings {
    /// Remembers `warning`, and returns whether the caller should report it.
    pub fn insert(&mut self, warning: &Warning) -> bool {
        match warning.hint {
            Some(hint) => self.hints.insert(hint),
            None => {
                let text = warning.group.as_ref().unwrap_or(&warning.message);
                self.host_messages.len() < HOST_WARNINGS_MAX
                    && self.host_messages.insert(text.clone())
            }
        }
    }
}
