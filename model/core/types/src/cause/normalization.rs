//! Removes the parts of a program's error that vary between seeds.

/// The line without ANSI escape sequences, each of which ends at its first letter.
pub(super) fn without_colors(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let text = part.split_once(|c: char| c.is_ascii_alphabetic());
        plain.push_str(text.map_or("", |(_, text)| text));
    }
    plain
}

/// The text without directories, numbers, times, IDs and the contents of lists.
pub fn normalized(text: &str) -> String {
    let plain = without_list_items(text);
    let is_token = |c: char| c.is_alphanumeric() || "-_/".contains(c);
    let mut out = String::new();
    for piece in plain.split_inclusive(|c| !is_token(c)) {
        let (token, delimiter) = piece.split_at(piece.trim_end_matches(|c| !is_token(c)).len());
        // Keep only the last component of a path. A period ends a token, so `/home/a/.venv/b`
        // counts as two paths.
        let token = match token.starts_with('/') {
            true => token.rsplit('/').next().unwrap_or(token),
            false => token,
        };
        // Keep a name such as `Utf8Error`, although it contains a digit.
        let is_type_name = token.starts_with(char::is_uppercase)
            && token.chars().all(char::is_alphanumeric)
            && token.contains(char::is_lowercase);
        match token.contains(|c: char| c.is_ascii_digit()) && !is_type_name {
            true => push_number(&mut out),
            false => out.push_str(token),
        }
        match delimiter {
            "#" => push_number(&mut out),
            _ => out.push_str(delimiter),
        }
    }
    out.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Appends the placeholder `#`. Numbers with only punctuation between them share one, because the
/// length of a list is incidental.
fn push_number(out: &mut String) {
    let before = out.trim_end_matches(|c: char| !c.is_alphanumeric() && !"#@|".contains(c));
    match before.ends_with('#') {
        true => out.truncate(before.len()),
        false => out.push('#'),
    }
}

/// Replaces the contents of each list in square brackets that starts with a quote or has a comma.
/// An index, as in `table["key"]`, is not a list. Phrases are kept, because they may be reasons.
pub fn without_list_items(text: &str) -> String {
    let mut parts = text.split('[');
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (items, rest) = part.split_at(part.find(']').unwrap_or(part.len()));
        let is_list = !out.ends_with(|c: char| c.is_alphanumeric() || "_])".contains(c))
            && (items.starts_with(['\'', '"']) || items.contains(", "));
        let has_phrases = items.split(", ").any(|item| item.trim().contains(' '));
        out.extend(["[", if is_list && !has_phrases { "#" } else { items }, rest]);
    }
    out
}

/// Replaces each sequence of digits with one `placeholder`.
pub fn without_numbers(name: &str, placeholder: char) -> String {
    let replace = |c: char| if c.is_ascii_digit() { placeholder } else { c };
    let mut characters = Vec::from_iter(name.chars().map(replace));
    characters.dedup_by(|one, other| [*one, *other] == [placeholder; 2]);
    String::from_iter(characters)
}

/// The name of a program or client without its trailing number: `app` for `app-2`, `client` for
/// `client 3`.
pub fn without_copy_number(name: &str) -> &str {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    match stem.len() < name.len() {
        true => stem.strip_suffix(['-', ' ']).unwrap_or(stem),
        false => name,
    }
}
