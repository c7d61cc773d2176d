//! Recognizes the labels of generated faults. Earlier releases recorded a fault's origin only in
//! its label, so their files and types need this rule.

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
