//! Phrases that reports search for in the messages of checks. The code that writes a message and
//! the code that parses it both use these definitions, so they stay in agreement.

/// Separates the clauses of a stuck run's message. Reports show one clause per line.
pub const CLAUSE_SEPARATOR: &str = "; ";

/// Precedes the call's ID in a [`call`] reference.
pub const CALL: &str = "call ";

/// Precedes the client's number in a [`call`] reference.
pub const OF_CLIENT: &str = " of client ";

/// Follows the number of processed queue elements in the detail text of the check `at-least-once`.
pub const PROCESSED: &str = " were processed";

/// Formats a reference to a call in a history, as in `call 7 of client 2`.
pub fn call(id: u64, client: u32) -> String {
    format!("{CALL}{id}{OF_CLIENT}{client}")
}

/// Formats a reference to a line of a history file, as in `on line 7`.
pub fn line(number: u64) -> String {
    format!("on line {number}")
}
