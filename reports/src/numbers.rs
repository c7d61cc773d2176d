//! Formats counts for display.

pub(crate) use zabsim_types::internal::grouped;

/// Formats a count with a singular or plural noun, as in `2 distinct failures`.
pub(crate) fn counted(number: u64, noun: &str) -> String {
    let s = if number == 1 { "" } else { "s" };
    format!("{} {noun}{s}", grouped(number))
}
