//! The form of the table of faults: `table!` turns its rows into an enum, a list of [`Row`]s, and typed access to the fields.

use super::fields::Field;
use super::{Target, Unsynced};

/// A row of the table of faults.
pub struct Row<T> {
    /// Its number in the trace hash.
    pub number: u8,
    /// The keys that name it in a scenario.
    pub keys: &'static [&'static str],
    /// Its documentation, line by line.
    pub about: &'static [&'static str],
    /// How it behaves.
    pub properties: Properties,
    /// The kinds that reports count it as, each with the lines of a `[[fault]]` that is one.
    pub kinds: &'static [(&'static str, &'static str)],
    /// Makes one whose fields are at their defaults or, without one, at zero.
    pub blank: fn() -> T,
}

/// How a fault behaves.
#[derive(Clone, Copy)]
pub struct Properties {
    /// Whether it can be undone after a time.
    pub lasts: bool,
    /// Whether real servers, which are programs of their own, are beyond its reach.
    pub is_simulated_only: bool,
}

/// Of a fault that can be undone after a time.
pub(super) const LASTS: Properties = Properties {
    lasts: true,
    is_simulated_only: false,
};

/// Of a fault that happens at one moment.
pub(super) const ONCE: Properties = Properties {
    lasts: false,
    ..LASTS
};

impl Properties {
    pub(super) const fn simulated_only(self) -> Properties {
        Properties {
            is_simulated_only: true,
            ..self
        }
    }
}

/// A field of a fault, with its key in a scenario.
pub struct KeyedField<'a> {
    /// Its key.
    pub key: &'static str,
    /// Its documentation.
    pub about: &'static str,
    /// Whether a scenario must have it.
    pub presence: Presence,
    /// Its value.
    pub field: Field<'a>,
}

/// Whether a scenario must have a field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Presence {
    /// It must.
    Required,
    /// The field has a default.
    Optional,
    /// The field has a default, and is written only where it differs from that.
    Rare,
}

/// The type of a field, with its default.
pub(super) trait Blank {
    fn blank() -> Self;
}

impl Blank for Target {
    fn blank() -> Target {
        Target::All
    }
}

impl<T> Blank for Vec<T> {
    fn blank() -> Vec<T> {
        Vec::new()
    }
}

impl<T> Blank for Option<T> {
    fn blank() -> Option<T> {
        None
    }
}

macro_rules! blank_by_default {
    ($($plain:ty),+) => {
        $(impl Blank for $plain {
            fn blank() -> Self {
                Self::default()
            }
        })+
    };
}
blank_by_default!(bool, u32, i32, u64, (u64, u64), String, Unsynced);

macro_rules! table {
    (
        $(#[doc = $doc:literal])+
        $name:ident:
        $(
            $(#[doc = $about:literal])+
            $number:literal $variant:ident $($key:literal)+ ($properties:expr)
            $({$(
                #[doc = $field_about:literal]
                $field:ident: $type:ty $(= $presence:ident $field_key:literal $typed:ident $(($bounds:expr))?)?,
            )+})?
            [$($kind:literal: $sentence:literal $example:literal;)*]
        )+
    ) => {
        $(#[doc = $doc])+
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum $name {
            $($(#[doc = $about])+ $variant $({ $(#[doc = $field_about] $field: $type),+ })?,)+
        }

        #[doc(hidden)]
        impl $name {
            /// The table.
            pub const ROWS: &[Row<$name>] = &[$(Row {
                number: $number,
                keys: &[$($key),+],
                about: &[$($about),+],
                properties: $properties,
                kinds: &[$(($kind, $example)),*],
                blank: || $name::$variant $({ $($field: Blank::blank()),+ })?,
            }),+];

            /// The keys of all rows.
            pub const KEYS: &[&str] = &[$($($key),+),+];

            /// The kinds of all rows, each with a sentence.
            pub const KINDS: &[(&str, &str)] = &[$($(($kind, $sentence),)*)+];

            /// The kinds of all rows, each with its example.
            pub const EXAMPLES: &[(&str, &str)] = &[$($(($kind, $example),)*)+];

            /// Its row.
            pub fn row(&self) -> &'static Row<$name> {
                let number = match self {
                    $($name::$variant { .. } => $number,)+
                };
                let row = $name::ROWS.iter().find(|row| row.number == number);
                row.expect("the same rows")
            }

            /// Those of its fields that have a key.
            fn own_fields(&mut self) -> Vec<KeyedField<'_>> {
                match self {
                    $($name::$variant $({ $($field),+ })? => {
                        $($(_ = &$field;)+)?
                        vec![$($($(KeyedField {
                            key: $field_key,
                            about: $field_about,
                            presence: Presence::$presence,
                            field: Field::$typed($field $(, $bounds)?),
                        },)?)+)?]
                    })+
                }
            }
        }
    };
}
pub(super) use table;
