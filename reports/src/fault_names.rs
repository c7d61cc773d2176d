//! Names the aimed faults whose action does not show their purpose.

use zabsim_types::internal::RANDOM_PREFIX;

/// The kinds of aimed faults that cut a link only to lose one message, each with its name.
const LOST_MESSAGES: [(&str, &str); 2] = [
    ("lose-reply-", "lost reply"),
    ("lose-request-", "lost request"),
];

/// Returns the `description` of the fault with this label, after the fault's name if it has one.
pub(crate) fn named(label: &str, description: &str) -> String {
    let name = LOST_MESSAGES.iter().find(|(kind, _)| {
        let number = label
            .strip_prefix(RANDOM_PREFIX)
            .and_then(|it| it.strip_prefix(kind));
        number.is_some_and(|it| it.parse::<u32>().is_ok())
    });
    match name {
        Some((_, name)) => format!("{name} ({description})"),
        None => description.into(),
    }
}
