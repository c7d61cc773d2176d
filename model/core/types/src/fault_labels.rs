//! Builds and reads the labels of generated faults. Labels are a data format: scenario files and
//! recordings store a fault's aim only in its label, and earlier releases its origin too.

/// The prefix of the labels that zabsim gives to generated faults.
pub const RANDOM_PREFIX: &str = "random-";

/// The generated labels that contain no number, without their prefix. They come from the files in
/// `scenarios/situations`.
const UNNUMBERED: &str = "active alone alone-again away away-again away-at-last away-once-more \
    back chosen cut cut-again cut-once-more down election epoch lost \
    others-down others-down-again others-up over over-again over-once-more \
    pending promise rename renamed sent sent-again sent-once-more silence \
    silence-again snapshot stays stays-again stays-once-more stops \
    synchronized tail tail-again taken truncation up votes";

/// Whether a generator can produce `label`.
pub fn implies_generated(label: &str) -> bool {
    label.strip_prefix(RANDOM_PREFIX).is_some_and(|name| {
        name.contains(|c: char| c.is_ascii_digit()) || UNNUMBERED.split(' ').any(|it| it == name)
    })
}

/// The suffix that each further part of an aimed fault adds to its label.
const NEXT_PART: &str = "-then";

/// Returns the label of an aimed fault's `part`, counting from 0.
pub fn aim_label(kind: &str, number: u32, part: usize) -> String {
    format!("{RANDOM_PREFIX}{kind}-{number}{}", NEXT_PART.repeat(part))
}

/// Returns the kind in a generated label, such as `lose-reply` for `random-lose-reply-7`.
pub fn kind_in_label(label: &str) -> Option<&str> {
    let name = label.strip_prefix(RANDOM_PREFIX)?;
    name[..name.find(|c: char| c.is_ascii_digit())?].strip_suffix('-')
}

/// Returns the label of the first part of the fault that `label` belongs to.
pub fn first_part(label: &str) -> &str {
    label.trim_end_matches(NEXT_PART)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_label_of_an_aim_names_its_kind_and_first_part() {
        let label = aim_label("lose-reply", 7, 2);
        assert_eq!(label, "random-lose-reply-7-then-then");
        assert_eq!(kind_in_label(&label), Some("lose-reply"));
        assert_eq!(first_part(&label), "random-lose-reply-7");
        for other in ["lose-reply-7", "random-cut-again", "random-17"] {
            assert_eq!(kind_in_label(other), None);
        }
    }
}
