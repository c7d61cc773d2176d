//! The levels that a program sets for hints and inferred properties.

use super::programs::ProgramSpec;
use zabsim_engine::spec::HintLevel;
use zabsim_types::redaction::may_stand_for;

/// Iterates over the names of the properties and signals whose levels `program` sets.
pub(crate) fn levels(program: &ProgramSpec) -> impl DoubleEndedIterator<Item = (&str, HintLevel)> {
    let inferred = program.host.inferred_levels.iter();
    let hints = (program.host.hints.iter()).map(|(hint, level)| (hint.name(), *level));
    hints.chain(inferred.map(|(name, level)| (&**name, *level)))
}

/// The level that `program` sets for `name`. `None` if it keeps the default.
pub(crate) fn level_named(name: &str, program: &ProgramSpec) -> Option<HintLevel> {
    let setting = levels(program).rfind(|(known, _)| may_stand_for(known, name));
    setting.map(|(_, level)| level)
}

/// Whether `program` keeps the signal or hint `name` at the level of a failure.
pub(crate) fn is_required(name: &str, program: &ProgramSpec) -> bool {
    level_named(name, program).is_none_or(|level| level == HintLevel::Error)
}
