//! Collects warnings over many runs, so that each is reported only once. A warning comes from the
//! simulated host of a program, or from a hint. A *hint* detects a likely misuse of ZooKeeper.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use zabsim_simulator::internal::account;
use zabsim_simulator::plan::Hint;
use zabsim_simulator::{ExternalInput, HostEvent, RecordedInputs};
use zabsim_types::run::RunReport;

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
}

impl Warning {
    /// Returns the warning that runs are slower because no checkpoint could be taken, for `reason`.
    pub fn of_refused_checkpoint(reason: &str) -> Warning {
        let message = account::Warning::of_refused_checkpoint(reason).message;
        Warning {
            hint: None,
            message,
        }
    }

    /// Returns the warnings of a run. `inputs` is `None` if the run had no external clients.
    pub fn all(report: &RunReport, inputs: Option<&RecordedInputs>) -> Vec<Warning> {
        let mut warnings = Vec::new();
        for (_, input) in inputs.iter().flat_map(|recorded| &recorded.inputs) {
            if let ExternalInput::Program(_, event) = input
                && let Some(HostEvent::Warning(message)) = HostEvent::of(event)
            {
                warnings.push(Warning {
                    hint: None,
                    message,
                });
            }
        }
        warnings.extend(Hint::warnings(report).map(|(hint, message)| Warning {
            hint: Some(hint),
            message: message.to_string(),
        }));
        warnings
    }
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
                self.host_messages.len() < HOST_WARNINGS_MAX
                    && self.host_messages.insert(warning.message.clone())
            }
        }
    }
}
