//! Formats counts for display.

pub(crate) use zabsim_types::internal::grouped;

/// Formats a count and pluralizes the first word of `what`, as in `3 changes of role`.
pub(crate) fn counted(number: u64, what: &str) -> String {
    let (noun, rest) = match what.find(' ') {
        Some(at) => what.split_at(at),
        None => (what, ""),
    };
    let s = if number == 1 { "" } else { "s" };
    format!("{} {noun}{s}{rest}", grouped(number))
}
