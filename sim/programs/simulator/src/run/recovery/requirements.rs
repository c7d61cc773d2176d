//! Decides which inferred properties apply to a run, and at which level.

use super::execution::Executor;
use super::subjects::{Subjects, directory};
use crate::evaluation::checks::recovery::{ANY_REQUEST, CLAIM, EACH_NODE, READ};
use crate::spec::levels::{is_required, level_named, levels};
use crate::spec::programs::ProgramSpec;
use crate::spec::{Expectation, ProgramKind};
use std::collections::BTreeMap;
use zabsim_engine::environment::external::ProgramEvent;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::{HintLevel, InferredProperty, RequiredHolder, Signal};

/// Whether the run had faults, and all of them have healed.
pub(super) fn requires_recovery(executor: &Executor<'_>, outcome: &RunOutcome) -> bool {
    let mut upgrades = BTreeMap::new();
    for recorded in outcome.inputs.iter().flat_map(|inputs| inputs.events()) {
        if let ProgramEvent::Host(HostEvent::Upgraded(is_new)) = recorded.event {
            upgrades.insert(recorded.copy, *is_new);
        }
    }
    !outcome.report.faults.is_empty()
        && executor.plan.heals_completely()
        // Another version or number of pods has another steady state.
        && !upgrades.values().any(|is_new| *is_new)
        && !(executor.programs.iter()).any(|it| it.host.layers.common.is_scaled())
}

/// Returns a program that an accepted failure has ended for good. Others may depend on it, so it is
/// like a fault that never heals.
pub(super) fn lost_program<'a>(
    executor: &'a Executor<'_>,
    outcome: &RunOutcome,
) -> Option<&'a str> {
    let lost = executor.programs.iter().find(|program| {
        let mut accepted = outcome.report.accepted.iter();
        program.host.kind != Some(ProgramKind::Check)
            && accepted.any(|it| it.ended.contains(&program.name))
    });
    lost.map(|it| &*it.name)
}

/// Applies the levels that `programs` set. Removes the properties that are off.
pub(super) fn apply_settings(
    properties: &mut Vec<InferredProperty>,
    programs: &[ProgramSpec],
    is_strict: bool,
) {
    properties.retain_mut(|property| {
        let owners = programs
            .iter()
            .filter(|it| property.programs.contains(&it.name));
        if property.is_by_copy() && owners.clone().any(allows_idle_copies) {
            (property.count, property.shares) = (1, Vec::new());
        }
        if property.subject.starts_with(EACH_NODE) && owners.clone().any(allows_idle_copies) {
            return false;
        }
        let read = property.subject.strip_prefix(READ).unwrap_or_default();
        property.needs_node &= !programs.iter().any(|program| allows_loss(program, read));
        let may_finish = |program: &ProgramSpec| {
            program
                .host
                .kind
                .is_some_and(|kind| kind != ProgramKind::Service)
        };
        match property.signal {
            Signal::Process if owners.clone().any(may_finish) => property.level = HintLevel::Off,
            Signal::Process | Signal::Output if !is_strict => property.level = HintLevel::Warn,
            _ => {}
        }
        let levels = owners.filter_map(|it| configured_level(property, it));
        // If programs share a property and disagree, the lowest level applies.
        let lowest = levels.min_by_key(|it| (*it != HintLevel::Off, *it == HintLevel::Error));
        property.level = lowest.unwrap_or(property.level);
        property.level != HintLevel::Off
    });
}

/// Whether `program` allows the loss of the ephemeral nodes that a read of `path` finds.
fn allows_loss(program: &ProgramSpec, path: &str) -> bool {
    levels(program).any(|(name, level)| {
        let (signal, nodes) = name.split_once(':').unwrap_or((name, path));
        level != HintLevel::Error && signal == Signal::Ephemeral.name() && directory(nodes) == path
    })
}

/// Whether `program` does not require requests from each of its copies.
fn allows_idle_copies(program: &ProgramSpec) -> bool {
    let name = format!("{}:{ANY_REQUEST}{}", Signal::Requests.name(), program.name);
    !is_required(&name, program)
}

/// Returns the level that `program` sets for the property, or else for its signal.
fn configured_level(property: &InferredProperty, program: &ProgramSpec) -> Option<HintLevel> {
    let find = |name: &str| level_named(name, program);
    // The starts of a claim are only further evidence that it finds holders.
    let claim = property
        .subject
        .strip_prefix(CLAIM)
        .filter(|_| property.signal == Signal::Requests);
    let holder = Signal::Holder.name();
    let of_holder =
        || claim.and_then(|it| find(&format!("{holder}:{it}")).or_else(|| find(holder)));
    // The updates of each node refine those of any node.
    let nodes = property.subject.strip_prefix(EACH_NODE);
    let of_updates = || find(&format!("{}:setData {}", property.signal.name(), nodes?));
    (find(&property.name())
        .or_else(of_holder)
        .or_else(of_updates))
    .or_else(|| find(property.signal.name()))
}

/// Whether a declared property sets its own deadline for the same subject.
pub(super) fn is_declared(
    property: &InferredProperty,
    programs: &[ProgramSpec],
    held: &[RequiredHolder],
) -> bool {
    let subject = &*property.subject;
    let subjects = Subjects::new(ProgramSpec::all_names(programs));
    let claim = match property.signal {
        Signal::Holder => Some(subject),
        Signal::Requests => subject.strip_prefix(CLAIM),
        _ => None,
    };
    let within = programs.iter().flat_map(ProgramSpec::held);
    let mut held = held.iter().cloned().chain(within);
    let declares = |program: &ProgramSpec| {
        let is_owner = property.programs.contains(&program.name);
        let shape = |path: &str| {
            let path = path.replace("{name}", &program.names()[0]);
            subjects.of_path(&path.replace("{host.index}", "1"))
        };
        // A job must finish anyway, and the author of any other test function has waived that.
        let is_test = program.host.claims.iter().any(|it| it.framework);
        property.signal == Signal::Completion
            && is_owner
            && (is_test || program.host.kind.is_some())
            || (program.host.expectations.iter()).any(|it| match (property.signal, it) {
                (Signal::Ephemeral, Expectation::Znode { path, children, .. }) => {
                    let parent = subject.rsplit_once('/').map(|it| it.0);
                    shape(path) == subject || children.is_some() && Some(&*shape(path)) == parent
                }
                (Signal::Watch, Expectation::View { path, .. }) => {
                    is_owner && shape(path) == subject
                }
                (Signal::Output, Expectation::Prints { every_us, .. }) => {
                    is_owner && every_us.is_some()
                }
                _ => false,
            })
    };
    held.any(|it| Some(&*subjects.of_claim(&it.what)) == claim) || programs.iter().any(declares)
}
