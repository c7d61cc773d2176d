//! Formats counts for display.

/// Formats a count and pluralizes the first word of `what`, as in `3 changes of role`.
pub(crate) fn counted(number: u64, what: &str) -> String {
    let (noun, rest) = match what.find(' ') {
        Some(at) => what.split_at(at),
        None => (what, ""),
    };
    let s = if number == 1 { "" } else { "s" };
    format!("{} {noun}{s}{rest}", grouped(number))
}

/// Adds thousands separators, as in `1,234,567`.
pub(crate) fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}
