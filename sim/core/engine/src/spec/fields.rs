//! Typed access to the fields of faults and settings. The parser, writer, validator and shrinker
//! iterate over these fields, so they need no code for individual faults or settings.

use super::{Date, Target, Unsynced};
use std::ops::RangeInclusive;
use std::sync::Arc;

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
    /// Like `Millis`, but it can be zero, and `None` selects a default.
    MaybeMillis(&'a mut Option<u32>),
    /// The minimum and maximum of a random duration, in microseconds.
    Range(&'a mut (u64, u64)),
    /// An integer and its allowed range.
    Number(&'a mut dyn Integer, RangeInclusive<i64>),
    /// A Boolean flag.
    Flag(&'a mut bool),
    /// The effect of a crash on unsynced writes.
    Unsynced(&'a mut Unsynced),
    /// A keyword and its allowed values.
    Word(&'a mut dyn Keyword, &'static [&'static str]),
    /// A file name prefix, or `None` for any file.
    File(&'a mut Option<String>),
    /// Optional free text.
    Text(&'a mut Option<Arc<str>>),
    /// An optional date and time.
    Date(&'a mut Option<Date>),
}

/// The clients that a fault affects if it names none.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unnamed {
    /// One random client.
    One,
    /// All clients.
    All,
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
            (Field::MaybeMillis(to), Field::MaybeMillis(from)) => set(*to, from),
            (Field::Range(to), Field::Range(from)) => set(*to, from),
            (Field::Flag(to), Field::Flag(from)) => set(*to, from),
            (Field::Unsynced(to), Field::Unsynced(from)) => set(*to, from),
            (Field::Word(to, _), Field::Word(from, _)) => {
                let differs = to.word() != from.word();
                to.set(from.word());
                differs
            }
            (Field::File(to), Field::File(from)) => set(*to, from),
            (Field::Text(to), Field::Text(from)) => set(*to, from),
            (Field::Date(to), Field::Date(from)) => set(*to, from),
            (Field::Number(to, _), Field::Number(from, _)) => {
                let differs = to.get() != from.get();
                to.set(from.get());
                differs
            }
            _ => panic!("the fields have different types"),
        }
    }
}

/// A field whose value is one of a list of words.
pub trait Keyword {
    /// Returns the word that a scenario uses for the value.
    fn word(&self) -> &str;

    /// Sets the value.
    ///
    /// # Panics
    /// May panic if `word` is not among the field's allowed values.
    fn set(&mut self, word: &str);
}

impl Keyword for String {
    fn word(&self) -> &str {
        self
    }

    fn set(&mut self, word: &str) {
        word.clone_into(self);
    }
}

/// An integer field of any width.
pub trait Integer {
    /// Returns the value, saturating at `i64::MAX`.
    fn get(&self) -> i64;

    /// Sets the value.
    ///
    /// # Panics
    /// Panics if the value does not fit the type. Every value within a field's bounds must fit.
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
