//! An execution that violates a check: how it is shrunk, saved and replayed.
//!
//! Shrinking and replay use a model without caches, so they run every step on the real state
//! machine and rely on no hash.

use crate::bounds::Bounds;
use crate::describe::describe;
use crate::model::Model;
use crate::monitor::Violation;
use crate::step::{STEPS, Step};
use serde::{Deserialize, Serialize};
use std::fmt;
use zab::InjectedBugs;
use zabsim_bugs::Bug;
use zabsim_types::run::Verdict;
use zabsim_types::{Error, error};

/// The version of the file format.
const SCHEMA: u64 = 1;

/// A step with its description, which is only for display.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct DescribedStep {
    #[serde(flatten)]
    step: Step,
    #[serde(default)]
    what: String,
}

/// The content of a counterexample file.
#[derive(Serialize, Deserialize)]
struct File {
    schema: u64,
    bounds: Bounds,
    /// The IDs of the injected bugs.
    bugs: Vec<String>,
    violation: Violation,
    steps: Vec<DescribedStep>,
}

/// A sequence of steps from the initial state to a violation. `Display` lists the steps.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Counterexample {
    bounds: Bounds,
    bugs: InjectedBugs,
    violation: Violation,
    steps: Vec<DescribedStep>,
}

impl Counterexample {
    /// Shrinks `path`, whose last step violates a check. Tries removing one step at a time, skips
    /// the later steps that become impossible, and keeps the shorter path if it still breaks the
    /// same rule. Stops when no step can be removed.
    pub(crate) fn new(bounds: Bounds, bugs: InjectedBugs, path: &[Step]) -> Counterexample {
        let run = |steps: &[Step]| Execution::of(bounds, bugs, steps, OnImpossible::Skip);
        let Execution {
            mut steps,
            violation,
        } = run(path);
        let mut violation = violation.expect("the path reproduces its violation without caches");
        let mut remaining = steps.len();
        while remaining > 0 {
            remaining -= 1;
            let mut candidate: Vec<Step> = steps.iter().map(|it| it.step).collect();
            candidate.remove(remaining);
            let shorter = run(&candidate);
            if let Some(same) = shorter.violation.filter(|it| it.is_same_kind(&violation)) {
                (steps, violation) = (shorter.steps, same);
                remaining = steps.len();
            }
        }
        Counterexample {
            bounds,
            bugs,
            violation,
            steps,
        }
    }

    /// Returns the violation in the last step.
    pub fn violation(&self) -> &Violation {
        &self.violation
    }

    /// Returns the content of a counterexample file.
    pub fn to_json(&self) -> String {
        let file = File {
            schema: SCHEMA,
            bounds: self.bounds,
            bugs: self.bugs.members().map(|bug| bug.to_string()).collect(),
            violation: self.violation.clone(),
            steps: self.steps.clone(),
        };
        serde_json::to_string_pretty(&file).expect("all keys are strings") + "\n"
    }

    /// Parses and validates the content of a counterexample file. The error ends with a hint.
    pub fn from_json(text: &str) -> Result<Counterexample, Error> {
        #[derive(Deserialize)]
        struct Version {
            schema: u64,
        }
        let invalid = |problem: &dyn fmt::Display| {
            format!("{problem}\nhint: pass a file that `zabsim explore --out` has written")
        };
        let Version { schema } = serde_json::from_str(text).map_err(|error| invalid(&error))?;
        if schema != SCHEMA {
            return Err(error!(
                "the file has schema {schema}, but this version reads only schema {SCHEMA}"
            )
            .hint("use the version of zabsim that wrote the file"));
        }
        let file: File = serde_json::from_str(text).map_err(|error| invalid(&error))?;
        file.bounds.validate()?;
        if let Some(at) = file.steps.iter().position(|it| !STEPS.contains(&it.step)) {
            return Err(Error::from(invalid(&format!(
                "step {} names invalid servers",
                at + 1
            ))));
        }
        let mut bugs = InjectedBugs::NONE;
        for id in &file.bugs {
            let unknown = || format!("unknown bug {id:?}\nhint: run `zabsim list bugs`");
            bugs = bugs.with(Bug::by_name(id).ok_or_else(unknown)?);
        }
        Ok(Counterexample {
            bounds: file.bounds,
            bugs,
            violation: file.violation,
            steps: file.steps,
        })
    }

    /// Runs the steps again on the current implementation.
    pub fn replay(&self) -> Replay {
        let steps: Vec<Step> = self.steps.iter().map(|it| it.step).collect();
        Replay {
            execution: Execution::of(self.bounds, self.bugs, &steps, OnImpossible::Stop),
            recorded: self.clone(),
        }
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_steps(f, &self.steps, Some(&self.violation))
    }
}

fn write_steps(
    f: &mut fmt::Formatter<'_>,
    steps: &[DescribedStep],
    violation: Option<&Violation>,
) -> fmt::Result {
    for (number, step) in (1..).zip(steps) {
        writeln!(f, "{number:>4}. {}", step.what)?;
    }
    match violation {
        Some(Violation { check, message, .. }) => writeln!(f, "violated: {check}: {message}"),
        None => Ok(()),
    }
}

/// Writes the opening lines of a printed result: the bounds and the injected bugs.
pub(crate) fn write_setup(
    f: &mut fmt::Formatter<'_>,
    bounds: &Bounds,
    bugs: InjectedBugs,
) -> fmt::Result {
    writeln!(f, "bounds: {bounds}")?;
    if !bugs.is_empty() {
        writeln!(f, "injected: {bugs}")?;
    }
    Ok(())
}

/// The result of [`Counterexample::replay`]. `Display` lists the steps that ran, and the outcome.
#[derive(Debug)]
pub struct Replay {
    recorded: Counterexample,
    execution: Execution,
}

impl Replay {
    /// Returns the exit code of `zabsim explore --replay`: the violation's exit code if the
    /// violation was reproduced, and 4 otherwise.
    pub fn exit_code(&self) -> u8 {
        (self.reproduced()).map_or(Verdict::Diverged.exit_code(), Violation::exit_code)
    }

    /// Returns the violation if the last step, and no earlier one, broke the recorded rule. Returns
    /// `None` if the execution diverged from the counterexample.
    pub fn reproduced(&self) -> Option<&Violation> {
        let Execution { steps, violation } = &self.execution;
        let is_whole = steps.len() == self.recorded.steps.len();
        (violation.as_ref()).filter(|it| is_whole && it.is_same_kind(&self.recorded.violation))
    }
}

impl fmt::Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Replay {
            recorded,
            execution,
        } = self;
        write_setup(f, &recorded.bounds, recorded.bugs)?;
        write_steps(f, &execution.steps, execution.violation.as_ref())?;
        let (ran, total) = (execution.steps.len(), recorded.steps.len());
        let Violation { check, code, .. } = &recorded.violation;
        if self.reproduced().is_some() {
            writeln!(f, "reproduced: the file records the same violation")
        } else if execution.violation.is_none() && ran < total {
            writeln!(f, "diverged: step {} of {total} is not possible", ran + 1)
        } else {
            writeln!(
                f,
                "diverged: the file records a violation of {check} ({code}) in step {total}"
            )
        }
    }
}

/// The handling of a step that is not possible in the current state.
#[derive(Clone, Copy, PartialEq)]
enum OnImpossible {
    Skip,
    Stop,
}

/// The steps that ran, and the violation that ended them, if any.
#[derive(Debug)]
struct Execution {
    steps: Vec<DescribedStep>,
    violation: Option<Violation>,
}

impl Execution {
    /// Runs `path` from the initial state until its end or the first violation.
    fn of(
        bounds: Bounds,
        bugs: InjectedBugs,
        path: &[Step],
        on_impossible: OnImpossible,
    ) -> Execution {
        let mut model = Model::new(bounds, bugs, 0);
        let (mut current, mut steps) = (model.initial(), Vec::new());
        for &step in path {
            let Ok(state) = &current else { break };
            match model.step(state, step) {
                Some(transition) => {
                    let what = describe(state, step, &transition);
                    steps.push(DescribedStep { step, what });
                    current = transition.next;
                }
                None if on_impossible == OnImpossible::Skip => {}
                None => break,
            }
        }
        Execution {
            steps,
            violation: current.err(),
        }
    }
}
