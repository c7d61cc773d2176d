//! Reads history files that other tools wrote, such as Jepsen and Porcupine.
//!
//! Reading has four stages. They stream their input, so memory use is bounded by the longest entry
//! plus the resulting calls.
//!
//! 1. [`source`] decompresses and decodes bytes, and counts lines.
//! 2. [`entries`] parses EDN, JSON, CSV and Jepsen's logs into [`Entry`](entries::Entry) values.
//! 3. [`calls`] pairs invocations with completions.
//! 4. [`bind`] and [`locks`] split the calls by key and translate them for a model.
//!
//! [`decision`] then runs the search, and [`leftovers`] reports queue elements that were never
//! dequeued.

mod bank;
pub mod bind;
pub mod calls;
mod cell_values;
pub mod compression;
mod csv;
mod csv_rows;
pub mod decision;
mod drain;
pub mod edn;
pub mod entries;
mod entry;
mod error;
mod etcd;
mod fast_entries;
mod fast_values;
mod fields;
mod inference;
mod interner;
mod jepsen_lines;
pub mod json;
pub mod json_lines;
mod keys;
pub mod leftovers;
pub mod locks;
mod maps;
mod object;
mod pairs;
mod parts;
mod queues;
mod required_fields;
pub mod source;
mod status;
pub mod text;
mod thousands;
mod transactions;
mod typography;

pub use error::{InputError, json_error_message};
pub use keys::part_keys;
pub use pairs::Pairs;
pub use transactions::{doubtful_initial_values, inferred_initial_values};
// Internals that `verdict` uses to explain violations.
#[doc(hidden)]
pub use {
    entry::{brief, name},
    keys::{CallInput, Group, by_key},
    transactions::{aborted_steps, done, first_values},
};
