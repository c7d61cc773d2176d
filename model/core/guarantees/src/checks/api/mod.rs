//! Checks of the results that the built-in client and its recipes return to their callers. They
//! compare the [API log](zabsim_types::api_log) with the history, so they examine nothing
//! in a history that is checked alone.

pub(crate) mod abandoned_nodes;
pub(crate) mod client_session;
pub(crate) mod fairness;
pub(crate) mod hold_status;
pub(crate) mod missed_turn;
pub(crate) mod needless_wait;
pub(crate) mod recipe_writes;
