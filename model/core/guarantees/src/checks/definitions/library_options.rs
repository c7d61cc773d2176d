//! Converts [`Options`] to and from `zabsim_model::Options`.
//!
//! Cargo compiles this crate once for its unit tests and once as a dependency of `zabsim-model`.
//! The compiler treats the two copies of `Options` as different types.

use crate::checks::Options;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Converts a field to the other copy of its type.
fn through_json<T: DeserializeOwned>(field: &impl Serialize) -> T {
    let json = serde_json::to_value(field).expect("the field is serializable");
    serde_json::from_value(json).expect("both copies have the same fields")
}

macro_rules! convert {
    ($from:ty, $to:ty) => {
        impl From<&$from> for $to {
            fn from(options: &$from) -> Self {
                Self {
                    quiet_end: options.quiet_end,
                    watches_survive_reconnect: options.watches_survive_reconnect,
                    events_name_changes: options.events_name_changes,
                    staleness: through_json(&options.staleness),
                    settings: through_json(&options.settings),
                    identities: options.identities.clone(),
                    leader_may_lag: options.leader_may_lag,
                    own_writes_first: options.own_writes_first,
                    unaware: options.unaware.clone(),
                    applications: &[],
                }
            }
        }
    };
}

convert!(Options, zabsim_model::Options);
convert!(zabsim_model::Options, Options);
