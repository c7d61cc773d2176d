//! Finds the requests and lines that mention the item that a run has lost.

use super::calls::{Call, Outcome};
use super::run::Run;
use zabsim_types::{OpKind, text};

/// Iterates over the updates that mention the lost item in their request or result.
pub(super) fn item_calls<'a>(run: &'a Run<'_>) -> impl DoubleEndedIterator<Item = &'a Call<'a>> {
    let calls = run.calls.iter().filter(|_| run.has_lost_item());
    calls.filter(|it| it.request.is_update()).filter(|call| {
        let created = match call.outcome {
            Outcome::Response(_, result) if call.request.kind() == OpKind::Create => {
                text::result(result)
            }
            _ => String::new(),
        };
        mentions_item(run, &text::op(call.request)) || mentions_item(run, &created)
    })
}

/// Whether `text` has the lost item as a whole word. A short item, such as `1`, occurs by chance, so
/// it must be the last part of a path.
pub(super) fn mentions_item(run: &Run<'_>, text: &str) -> bool {
    let item = run.cause.item.as_ref();
    item.is_some_and(|item| {
        text.match_indices(&**item).any(|(at, _)| {
            let (before, after) = (&text[..at], &text[at + item.len()..]);
            let is_start = match item.len() {
                ..4 => before.ends_with('/'),
                _ => !before.ends_with(char::is_alphanumeric),
            };
            is_start && !after.starts_with(char::is_alphanumeric)
        })
    })
}
