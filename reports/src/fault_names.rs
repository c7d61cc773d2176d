//! Names the aimed faults whose action does not show their purpose.

use zabsim_types::{first_part, kind_in_label};

/// Returns the `description` of the fault with this label, after the fault's name if it has one.
pub(crate) fn named(label: &str, description: &str) -> String {
    match kind_in_label(label).filter(|_| first_part(label) == label) {
        Some("lose-reply") => format!("lost reply ({description})"),
        Some("lose-request") => format!("lost request ({description})"),
        _ => description.into(),
    }
}
