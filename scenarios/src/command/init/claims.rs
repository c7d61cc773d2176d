//! Guesses from a program's output which lines start and end a claim.

use std::collections::BTreeSet;

/// Word prefixes in a line that announces a lock or leadership.
const CLAIM_WORDS: [&str; 6] = ["acquired", "elected", "lead", "lock", "master", "primary"];

/// Word prefixes in a line that announces the release of a lock or leadership.
const RELEASE_WORDS: [&str; 12] = [
    "demot",
    "drop",
    "gave",
    "giv",
    "longer",
    "lost",
    "releas",
    "relinquish",
    "resign",
    "revok",
    "step",
    "unlock",
];

/// Words that show that a line about a lock or leadership comes from its holder. A line without one
/// may announce a release in words that `RELEASE_WORDS` lacks.
const HOLDING_WORDS: [&str; 17] = [
    "acquired", "am", "became", "elected", "got", "has", "have", "holding", "holds", "leading",
    "leads", "locked", "now", "obtained", "promoted", "took", "won",
];

/// The maximum number of words in a suggested pattern.
const PATTERN_WORDS_MAX: usize = 8;

/// The maximum number of lines with a keyword from which the phrases of several locks are taken.
const EXAMINED_LINES_MAX: usize = 16;

/// Suggests a `claims` key, which checks mutual exclusion, if the output mentions a lock or
/// leadership.
pub(super) fn suggest_claim(name: &str, lines: &[&str]) -> String {
    match several_locks(name, lines) {
        Some([from, until]) => format!(
            "# Its output suggests several locks. Fail if two copies hold the same one.\n\
             # claims = {{ from = '{from} (?<what>\\S+)', until = '{until} (?<what>\\S+)' }}\n"
        ),
        None => suggest_role(name, lines),
    }
}

/// Returns the phrases that precede the name of a lock when it is acquired and released. Returns
/// `None` unless two names were held concurrently, because a name could also be that of the holder
/// or a fencing token.
fn several_locks(name: &str, lines: &[&str]) -> Option<[String; 2]> {
    let prefixes = |keywords: &[&str]| {
        let phrases = lines.iter();
        let phrases = phrases.filter_map(|line| phrase_around_keyword(name, line, keywords));
        let mut prefixes = BTreeSet::new();
        for phrase in phrases.take(EXAMINED_LINES_MAX) {
            let ends = phrase.match_indices(' ').map(|it| it.0);
            prefixes.extend(ends.map(|end| phrase[..end].to_string()));
            prefixes.insert(phrase);
        }
        prefixes
    };
    let untils = prefixes(&RELEASE_WORDS);
    let pairs = prefixes(&CLAIM_WORDS).into_iter();
    let mut pairs = pairs.flat_map(|from| untils.iter().map(move |it| [from.clone(), it.clone()]));
    pairs.find(|[from, until]| names_locks(lines, from, until))
}

/// Whether the word after `from` names a lock that `until` releases, and two were held concurrently.
fn names_locks(lines: &[&str], from: &str, until: &str) -> bool {
    let [from, until] = [from, until].map(|it| format!("{it} "));
    let (mut held, mut overlaps) = (BTreeSet::new(), false);
    for line in lines {
        let after = |phrase: &str| line.split_once(phrase)?.1.split_whitespace().next();
        if let Some(lock) = after(&until) {
            overlaps |= held.len() > 1;
            if !held.remove(lock) {
                return false;
            }
        } else if after(&from).is_some_and(|lock| !held.insert(lock)) {
            return false;
        }
    }
    overlaps
}

/// Suggests a claim of a single role.
fn suggest_role(name: &str, lines: &[&str]) -> String {
    let release = |line: &&str| phrase_around_keyword(name, line, &RELEASE_WORDS);
    let mention = |line: &&str| phrase_around_keyword(name, line, &CLAIM_WORDS);
    let start = |line: &&str| {
        mention(line).filter(|phrase| shows_holding(phrase) && release(line).is_none())
    };
    // Every copy may print "now waiting for the lock", but only the holder prints that it has the
    // lock. A tie goes to the later phrase, because waiting comes first.
    let mut counts: Vec<(String, usize)> = Vec::new();
    let mut rest = lines.iter().skip_while(|line| start(line).is_none());
    for phrase in rest
        .clone()
        .take_while(|line| release(line).is_none())
        .filter_map(start)
    {
        match counts.iter_mut().find(|(known, _)| *known == phrase) {
            Some((_, count)) => *count += 1,
            None => counts.push((phrase, 1)),
        }
    }
    let Some((from, _)) = counts.iter().rev().min_by_key(|(_, count)| *count) else {
        return String::new();
    };
    // A program may keep its role throughout a run without faults.
    let until = rest.find_map(release);
    let until = until.as_deref().unwrap_or("THE LINE THAT ENDS THE ROLE");
    format!(
        "# Its output suggests an exclusive role. Fail if two copies hold it concurrently.\n\
         # For several locks, replace `what` with a (?<what>...) group in both patterns.\n\
         # claims = {{ what = \"role\", from = '{from}', until = '{until}' }}\n"
    )
}

/// Whether `phrase` says that its author has a lock or leadership.
fn shows_holding(phrase: &str) -> bool {
    let phrase = phrase.to_ascii_lowercase();
    let has = |words: &[&str]| phrase.split(' ').any(|word| words.contains(&word));
    has(&HOLDING_WORDS) && !has(&["no", "not"])
}

/// Returns the alphabetic words around a keyword in `line`, or `None` if it has no keyword. The
/// result needs no escaping in a pattern, and excludes timestamps and a leading program `name`.
fn phrase_around_keyword(name: &str, line: &str, keywords: &[&str]) -> Option<String> {
    let is_keyword = |word: &&str| {
        keywords
            .iter()
            .any(|key| word.to_ascii_lowercase().starts_with(key))
    };
    let line = line
        .strip_prefix(name)
        .filter(|rest| rest.starts_with([' ', ':']))
        .unwrap_or(line);
    let words: Vec<&str> = line.trim_end_matches(['.', '!']).split(' ').collect();
    let mut runs =
        words.split(|word| word.is_empty() || !word.chars().all(|c| c.is_ascii_alphabetic()));
    runs.find_map(|run| {
        let start = run
            .iter()
            .position(is_keyword)?
            .saturating_sub(PATTERN_WORDS_MAX / 2);
        let phrase = &run[start..run.len().min(start + PATTERN_WORDS_MAX)];
        Some(phrase.join(" "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_is_suggested_without_the_varying_parts_of_its_lines() {
        let lines = [
            "clock set",
            "lost the lock",
            "12:00 [main] became leader.",
            "app steps down in 3's",
        ];
        let suggestion = suggest_claim("app", &lines);
        assert!(
            suggestion.ends_with("from = 'became leader', until = 'steps down in' }\n"),
            "{suggestion}"
        );
        assert_eq!(suggest_claim("app", &lines[..2]), "");
        let contended = [
            "wants the lock",
            "has the lock",
            "wants the lock",
            "lock is busy",
            "lock is busy",
        ];
        let unfinished = "from = 'has the lock', until = 'THE LINE THAT ENDS THE ROLE' }";
        assert!(suggest_claim("app", &contended).contains(unfinished));
    }

    #[test]
    fn a_release_never_starts_a_claim() {
        let lines = [
            "holding the compaction lock",
            "giving up the compaction lock",
        ];
        let pair = format!("from = '{}', until = '{}' }}", lines[0], lines[1]);
        assert!(suggest_claim("app", &lines.repeat(3)).contains(&pair));
        for unknown in [
            "done with the lock",
            "not holding the lock",
            "left leadership",
        ] {
            assert_eq!(suggest_claim("app", &[unknown]), "");
            let suggestion = suggest_claim("app", &[lines[0], unknown]);
            assert!(suggestion.contains("from = 'holding the"), "{suggestion}");
        }
    }

    #[test]
    fn only_names_that_are_held_concurrently_are_locks() {
        let suggestion = |events: &str| {
            let line = |it: &str| match it.split_at(1) {
                ("+", lock) => format!("12:00 acquired shard {lock} at last"),
                (_, lock) => format!("12:01 released shard {lock}"),
            };
            let lines = Vec::from_iter(events.split(' ').map(line));
            suggest_claim("app", &Vec::from_iter(lines.iter().map(String::as_str)))
        };
        let patterns = r"'acquired shard (?<what>\S+)', until = 'released shard (?<what>\S+)'";
        for events in ["+c +b -b -c +c", "+/locks/1 +/locks/2 -/locks/1"] {
            assert!(suggestion(events).contains(patterns), "{events}");
        }
        // Fencing tokens, and the times at which a single lock was taken.
        for events in ["+1 -1 +2 -2", "+1 -2 +3 -4"] {
            assert!(suggestion(events).contains("what = \"role\""), "{events}");
        }
    }
}
