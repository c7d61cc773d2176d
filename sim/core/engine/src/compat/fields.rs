//! Released access to the fields of an action or a plan.

use super::target::Target;
use crate::spec::Unsynced;
use crate::spec::action_table::Presence;
use crate::spec::fields::{Integer, Unnamed};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// A field of a fault, with its key in a scenario.
pub struct KeyedField<'a> {
    /// The field's key in a scenario.
    pub key: &'static str,
    /// The field's documentation.
    pub about: &'static str,
    /// Whether a scenario must specify the field.
    pub presence: Presence,
    /// A mutable reference to the field's value.
    pub field: Field<'a>,
}

/// A typed mutable reference to a field of a fault or setting.
pub enum Field<'a> {
    /// A server target.
    Servers(&'a mut Target),
    /// The second end of a link, where `rest` means all servers except those at the first end.
    OtherEnd(&'a mut Target),
    /// An optional server target.
    MaybeServers(&'a mut Option<Target>),
    /// The groups of a partition.
    Groups(&'a mut Vec<Vec<Target>>),
    /// One-based client numbers, and the meaning of an empty list.
    Clients(&'a mut Vec<u32>, Unnamed),
    /// The names of unmodified programs.
    Programs(&'a mut Vec<String>),
    /// A duration in microseconds.
    Micros(&'a mut u64),
    /// A duration in whole milliseconds, up to an hour.
    Millis(&'a mut u32),
    /// The minimum and maximum of a random duration, in microseconds.
    Range(&'a mut (u64, u64)),
    /// An integer and its allowed range.
    Number(&'a mut dyn Integer, RangeInclusive<i64>),
    /// A Boolean flag.
    Flag(&'a mut bool),
    /// The effect of a crash on unsynced writes.
    Unsynced(&'a mut Unsynced),
    /// A keyword and its allowed values.
    Word(&'a mut String, &'static [&'static str]),
    /// A file name prefix, or `None` for any file.
    File(&'a mut Option<String>),
    /// Optional free text.
    Text(&'a mut Option<Arc<str>>),
}

impl Field<'_> {
    /// Copies the value of `other` and returns whether the field changed.
    ///
    /// # Panics
    /// Panics if the fields have different types.
    pub fn assign(&mut self, other: &Field<'_>) -> bool {
        fn set<T: Clone + PartialEq>(to: &mut T, from: &T) -> bool {
            std::mem::replace(to, from.clone()) != *from
        }
        match (self, other) {
            (Field::Servers(to), Field::Servers(from))
            | (Field::OtherEnd(to), Field::OtherEnd(from)) => set(*to, from),
            (Field::MaybeServers(to), Field::MaybeServers(from)) => set(*to, from),
            (Field::Groups(to), Field::Groups(from)) => set(*to, from),
            (Field::Clients(to, _), Field::Clients(from, _)) => set(*to, from),
            (Field::Programs(to), Field::Programs(from)) => set(*to, from),
            (Field::Micros(to), Field::Micros(from)) => set(*to, from),
            (Field::Millis(to), Field::Millis(from)) => set(*to, from),
            (Field::Range(to), Field::Range(from)) => set(*to, from),
            (Field::Flag(to), Field::Flag(from)) => set(*to, from),
            (Field::Unsynced(to), Field::Unsynced(from)) => set(*to, from),
            (Field::Word(to, _), Field::Word(from, _)) => set(*to, from),
            (Field::File(to), Field::File(from)) => set(*to, from),
            (Field::Text(to), Field::Text(from)) => set(*to, from),
            (Field::Number(to, _), Field::Number(from, _)) => {
                let differs = to.get() != from.get();
                to.set(from.get());
                differs
            }
            _ => panic!("the fields have different types"),
        }
    }
}
