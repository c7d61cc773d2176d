//! "Did you mean" suggestions for unknown names.

/// Minimum length of a substring match. Shorter substrings match too many names to be useful.
const SUBSTRING_CHARS_MIN: usize = 3;
/// Maximum number of suggestions.
const SUGGESTIONS_MAX: usize = 4;

/// Returns the known names closest to `found`, best first. A name matches if the edit distance is
/// small or one name contains the other, ignoring case, `_`, `-` and spaces.
fn nearest<'a>(found: &str, known: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let found = normalize(found);
    let mut near: Vec<(usize, &str)> = known
        .into_iter()
        .filter_map(|name| rank(&found, &normalize(name)).map(|rank| (rank, name)))
        .collect();
    near.sort_unstable();
    near.dedup();
    near.into_iter()
        .map(|(_, name)| name)
        .take(SUGGESTIONS_MAX)
        .collect()
}

/// Returns `; did you mean a or b?`, or an empty string if no known name is close.
pub fn did_you_mean<'a>(found: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    match nearest(found, known).as_slice() {
        [] => String::new(),
        near => format!("; did you mean {}?", near.join(" or ")),
    }
}

fn normalize(name: &str) -> String {
    let letters = name.chars().filter(|c| !matches!(c, '_' | '-' | ' '));
    letters.flat_map(char::to_lowercase).collect()
}

/// Scores a match, where lower is closer. `None` if the names are too different.
fn rank(found: &str, name: &str) -> Option<usize> {
    let length = found.chars().count().min(name.chars().count());
    let distance = strsim::osa_distance(found, name);
    // Allow one edit per three characters, but at least one and at most three. Reject a match that
    // changes every character of the shorter name.
    let allowed = (length / 3).clamp(1, 3);
    if distance <= allowed && distance < length {
        return Some(distance);
    }
    // Rank substring matches by the difference in length. The offsets 10 and 100 put prefixes after
    // the typos above, and other substrings after prefixes.
    let is_long_enough = |part: &str| part.chars().count() >= SUBSTRING_CHARS_MIN;
    let extra = found.chars().count().abs_diff(name.chars().count());
    let is_in = |part: &str, whole: &str, of: fn(&str, &str) -> bool| {
        is_long_enough(part) && of(whole, part)
    };
    let begins = |whole: &str, part: &str| whole.starts_with(part);
    let contains = |whole: &str, part: &str| whole.contains(part);
    if is_in(found, name, begins) || is_in(name, found, begins) {
        Some(10 + extra)
    } else if is_in(found, name, contains) || is_in(name, found, contains) {
        Some(100 + extra)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: [&str; 6] = [
        "leader",
        "leader-crash",
        "leader-pause",
        "all",
        "s1",
        "zookeeper-2832",
    ];

    #[test]
    fn case_differences_typos_and_substrings_get_a_suggestion() {
        for (found, first) in [
            ("LEADER", "leader"),
            ("leadr", "leader"),
            ("Leader_Crash", "leader-crash"),
            ("leader-crahs", "leader-crash"),
            ("2832", "zookeeper-2832"),
            ("ZOOKEEPER-2832", "zookeeper-2832"),
            ("leader-crash.toml", "leader-crash"),
            ("S1", "s1"),
        ] {
            assert_eq!(nearest(found, KNOWN).first(), Some(&first), "{found}");
        }
    }

    #[test]
    fn an_unrelated_name_gets_no_suggestion() {
        for found in ["", "xyzzy", "q", "boss"] {
            assert_eq!(nearest(found, KNOWN), Vec::<&str>::new(), "{found}");
        }
        assert_eq!(did_you_mean("xyzzy", KNOWN), "");
        assert_eq!(did_you_mean("al", KNOWN), "; did you mean all?");
    }
}
