//! Compares texts of which one may be masked. An `[[accept]]` entry or a baseline can have the
//! masked or the original text of a failure, depending on the release that wrote it.

/// Whether two texts are equal, or one could have resulted from masking the other.
pub fn is_same_text(one: &str, other: &str) -> bool {
    may_stand_for(one, other) || may_stand_for(other, one)
}

/// Whether `masked` equals `original`, or could have resulted from masking it.
pub fn may_stand_for(masked: &str, original: &str) -> bool {
    if !masked.contains("***") {
        return masked == original;
    }
    fn names(text: &str) -> impl Iterator<Item = &str> {
        text.split("***").skip(1).step_by(2)
    }
    let visible = Vec::from_iter(masked.split("***").step_by(2));
    // Text such as "*** fatal error ***" is not the name of a secret.
    let has_names = visible.len() > names(masked).count()
        && names(masked).all(|name| !name.is_empty() && !name.contains(' '));
    let keeps_names = names(original).all(|earlier| names(masked).any(|name| name == earlier));
    masked == original || has_names && keeps_names && match_with_gaps(original, &visible).is_some()
}

/// Succeeds if `text` consists of two or more `pieces`, with a value between each two. A value is
/// one word, or a quoted part of a line.
fn match_with_gaps(text: &str, pieces: &[&str]) -> Option<()> {
    let [first, middle @ .., last] = pieces else {
        return None;
    };
    let is_value = |gap: &str, before: &str| {
        let is_quoted = before.ends_with(['"', '\'']) || before.ends_with("%22");
        !gap.is_empty() && !gap.contains('\n') && (is_quoted || !gap.contains(' '))
    };
    let (mut rest, mut before) = (text.strip_prefix(first)?.strip_suffix(last)?, first);
    for piece in middle {
        let shortest = rest.chars().next()?.len_utf8();
        let (gap, after) = rest.split_at(shortest + rest[shortest..].find(piece)?);
        (rest, before) = (
            is_value(gap, before).then_some(&after[piece.len()..])?,
            piece,
        );
    }
    is_value(rest, before).then_some(())
}
