//! The TOML scenario format. A scenario defines the ensemble, the workloads, the faults and the
//! expectations. Faults fire at a time or on a protocol event, and use symbolic targets such as
//! `leader`.
//!
//! [`Scenario::parse`] reads a file. Each error gives the file, the line, the value found and the
//! values allowed. [`Scenario::to_toml`] writes a scenario so that it parses to an equal one.
//! [`Scenario::draw`] resolves the random parts for one seed into a concrete scenario, which can be
//! written out too.

pub use super::expect::Expect;
pub use super::scenario::Scenario;
pub use crate::engine::format::{
    ACTIONS, Allowed, BYTES_MAX, CLIENTS_MAX, ExpectedNode, FaultOutcome, FormatError, HoldOutcome,
    LoadedTree, OPS, OUTCOMES, RequiredHolder, SERVERS_MAX, TARGETS, duration_text, is_expressible,
    not_toml, parse_time_us, spelling, time_span_us,
};

use crate::engine::format as engine;
use zabsim_simulator::internal::spec;
use zabsim_simulator::plan::{Action, Ensemble, Plan};
use zabsim_types::HistoryEvent;
use zabsim_types::cause::Diagnosis;
use zabsim_types::internal::released::{Released, exactly};

/// Looks up a bug by its ID or alias. The error suggests similar names.
pub fn bug_named(name: &str) -> Result<zab::Bug, String> {
    let id = engine::bug_named(name)?.entry().id;
    zab::Bug::by_name(id).ok_or_else(|| {
        format!("the type `Bug` has no variant for `{id}`\nhint: list it in a scenario's `bugs`")
    })
}

/// Parses a control command, such as `crash = "leader"` with an optional line `for = "5s"`.
pub fn read_command(text: &str) -> Result<(Action, Option<u64>), FormatError> {
    engine::read_command(text).and_then(released_command)
}

/// Parses the output of [`write_fault`].
pub fn read_fault(text: &str) -> Result<(Action, Option<u64>), FormatError> {
    engine::read_fault(text).and_then(released_command)
}

fn released_command(
    (action, lasts_us): (spec::Action, Option<u64>),
) -> Result<(Action, Option<u64>), FormatError> {
    let action = exactly(&action).map_err(|error| FormatError {
        file: "the command".into(),
        line: 0,
        message: error.to_string(),
    })?;
    Ok((action, lasts_us))
}

/// Formats the `do` and `for` lines of a `[[fault]]`.
pub fn write_fault(action: &Action, lasts_us: Option<u64>) -> String {
    engine::write_fault(&action.to_engine(), lasts_us)
}

/// Describes each operation whose outcome is not allowed. `expected` is parallel to `plan.ops`, and
/// an empty list allows any outcome.
pub fn unmet_outcomes(
    plan: &Plan,
    expected: &[Vec<Allowed>],
    history: &[HistoryEvent],
) -> Vec<String> {
    engine::unmet_outcomes(&plan.to_engine(), expected, history)
}

/// Returns a diagnosis for each scripted operation whose outcome is not among the `expected` ones.
pub fn wrong_outcomes(
    plan: &Plan,
    expected: &[Vec<Allowed>],
    history: &[HistoryEvent],
) -> Vec<Diagnosis> {
    engine::wrong_outcomes(&plan.to_engine(), expected, history)
}

/// Parses the text of a `zoo.cfg` that lists the servers directly, without a dynamic configuration
/// file. Keys without a field in [`Ensemble`] are ignored.
pub fn parse_zoo_cfg(text: &str) -> Result<Ensemble, String> {
    engine::parse_zoo_cfg(text).map(|ensemble| Ensemble::from_engine(&ensemble))
}

// Former names, kept for compatibility.
#[doc(hidden)]
pub use self::{ExpectedNode as NodeInTheEnd, RequiredHolder as HeldInCalm};
