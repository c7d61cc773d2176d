//! The `table!` macro, which turns the rows of the fault table in `actions.rs` into an enum, a list
//! of [`Row`]s and typed field accessors. Each row describes one fault and its scenario syntax.

use super::fields::Field;
use super::{Target, Unsynced};

/// A row of the fault table.
pub struct Row<T> {
    /// The number that identifies the fault in a run's trace. It must never change, because the
    /// trace hash covers it.
    pub number: u8,
    /// The keys that name the fault in a scenario.
    pub keys: &'static [&'static str],
    /// The lines of the fault's documentation.
    pub about: &'static [&'static str],
    /// Whether the fault can have a duration, and which servers support it.
    pub properties: Properties,
    /// The categories under which reports count the fault, each with an example `[[fault]]` body.
    pub kinds: &'static [(&'static str, &'static str)],
    /// Creates the fault with each field at its default, or at zero if it has none.
    pub blank: fn() -> T,
}

/// Constraints on how a fault can be used.
#[derive(Clone, Copy)]
pub struct Properties {
    /// Whether the fault can have a duration, after which it is undone.
    pub lasts: bool,
    /// Whether the fault applies only to built-in servers.
    pub is_simulated_only: bool,
}

/// The properties of a fault that can have a duration.
pub(super) const HAS_DURATION: Properties = Properties {
    lasts: true,
    is_simulated_only: false,
};

/// The properties of an instantaneous fault.
pub(super) const ONCE: Properties = Properties {
    lasts: false,
    ..HAS_DURATION
};

impl Properties {
    /// Restricts the fault to built-in servers.
    pub(super) const fn simulated_only(self) -> Properties {
        Properties {
            is_simulated_only: true,
            ..self
        }
    }
}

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

/// Whether a scenario must specify a field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Presence {
    /// The field has no default.
    Required,
    /// The field has a default.
    Optional,
    /// The field has a default. A generated scenario includes the field only if its value differs
    /// from the default.
    Rare,
}

/// A field type with a placeholder value, with which a fault is created before its fields are
/// parsed.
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

/// Defines a fault enum with its rows and field accessors. `actions.rs` describes the row syntax.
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

        impl $name {
            /// All rows of the table.
            #[doc(hidden)]
            pub const ROWS: &[Row<$name>] = &[$(Row {
                number: $number,
                keys: &[$($key),+],
                about: &[$($about),+],
                properties: $properties,
                kinds: &[$(($kind, $example)),*],
                blank: || $name::$variant $({ $($field: Blank::blank()),+ })?,
            }),+];

            /// The scenario keys of all rows.
            pub const KEYS: &[&str] = &[$($($key),+),+];

            /// All fault kinds, each with a one-sentence description.
            pub const KINDS: &[(&str, &str)] = &[$($(($kind, $sentence),)*)+];

            /// All fault kinds, each with an example.
            pub const EXAMPLES: &[(&str, &str)] = &[$($(($kind, $example),)*)+];

            /// Returns this fault's row.
            #[doc(hidden)]
            pub fn row(&self) -> &'static Row<$name> {
                let number = match self {
                    $($name::$variant { .. } => $number,)+
                };
                let row = $name::ROWS.iter().find(|row| row.number == number);
                row.expect("every action has a row")
            }

            /// Returns the fields that have a scenario key.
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
