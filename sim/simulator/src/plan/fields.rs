//! Typed access to the fields of faults and settings. Reader, writer, validation and shrinker go through a list of these, and so need no
//! line for any single fault or setting.

use super::{Target, Unsynced};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// A field of a fault or a setting, by the type of its value.
pub enum Field<'a> {
    /// Servers.
    Servers(&'a mut Target),
    /// The servers at the second end of links, where `rest` means all but those at the first.
    OtherEnd(&'a mut Target),
    /// Servers, or no choice.
    MaybeServers(&'a mut Option<Target>),
    /// The groups of a partition.
    Groups(&'a mut Vec<Vec<Target>>),
    /// Clients by number, from 1, and the meaning of an empty list.
    Clients(&'a mut Vec<u32>, Unnamed),
    /// Users' programs by name.
    Programs(&'a mut Vec<String>),
    /// A duration in microseconds.
    Micros(&'a mut u64),
    /// A duration in whole milliseconds, up to an hour.
    Millis(&'a mut u32),
    /// The least and the most of a duration that is drawn, in microseconds.
    Range(&'a mut (u64, u64)),
    /// A whole number, and its bounds.
    Number(&'a mut dyn Integer, RangeInclusive<i64>),
    /// On or off.
    Flag(&'a mut bool),
    /// The fate of unsynced writes.
    Unsynced(&'a mut Unsynced),
    /// One of some words.
    Word(&'a mut String, &'static [&'static str]),
    /// The beginning of a file's name, or any file.
    File(&'a mut Option<String>),
    /// Any text, or none.
    Text(&'a mut Option<Arc<str>>),
}

/// The clients of a fault that names none.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unnamed {
    /// One, drawn.
    One,
    /// All.
    All,
}

impl Field<'_> {
    /// Takes the value of `other`, and says whether that changed it.
    ///
    /// # Panics
    /// Where the two are of different types.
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
            _ => panic!("fields of two types"),
        }
    }
}

/// A whole number of any width.
pub trait Integer {
    /// Its value; the greatest `i64` for all beyond that.
    fn get(&self) -> i64;

    /// Sets it.
    ///
    /// # Panics
    /// Where the value does not fit: a field's bounds must.
    fn set(&mut self, value: i64);
}

macro_rules! integers {
    ($($integer:ty),+) => {
        $(impl Integer for $integer {
            fn get(&self) -> i64 {
                i64::try_from(*self as i128).unwrap_or(i64::MAX)
            }

            fn set(&mut self, value: i64) {
                *self = value.try_into().expect("the bounds of a field fit its type");
            }
        })+
    };
}
integers!(u32, i32, u64, usize);
