//! Escapes untrusted text for display. Characters that a terminal or browser would interpret, such
//! as control characters and bidirectional overrides, are replaced with visible symbols.

/// Replaces invisible and control characters with symbols. Line breaks are kept.
pub fn visible(text: &str) -> String {
    text.chars().map(visible_char).collect()
}

/// Replaces each tab with four spaces, so that [`visible`] does not show it as a symbol.
pub fn expand_tabs(text: &str) -> String {
    text.replace('\t', "    ")
}

/// Like [`visible`], and also neutralizes CI log commands.
///
/// GitHub's runner executes lines that start with `::`, and `##[…]` anywhere in a line. Azure
/// Pipelines executes `##vso[…]`, and TeamCity `##teamcity[…]`.
pub fn shown(text: &str) -> String {
    let text = visible(text).replace("##[", "⌗⌗[");
    let text = text.replace("##vso[", "⌗⌗vso[");
    let text = text.replace("##teamcity[", "⌗⌗teamcity[");
    let lines = text.split_inclusive('\n');
    let lines = lines.map(|line| match line.trim_start().starts_with("::") {
        true => line.replacen("::", "∷", 1),
        false => line.to_owned(),
    });
    lines.collect()
}

/// Escapes invisible characters and CI log commands in JSON, without changing its value.
pub fn visible_json(json: &str) -> String {
    let mut text = String::with_capacity(json.len() + 1);
    let mut rest = json;
    loop {
        // Copy printable ASCII in bulk, because it makes up nearly all of the input.
        let plain = rest.bytes().position(|byte| !matches!(byte, b' '..=b'~'));
        let (plain, others) = rest.split_at(plain.unwrap_or(rest.len()));
        text.push_str(plain);
        let Some(letter) = others.chars().next() else {
            // CI runners obey commands such as `##[error]` anywhere in a line.
            return text.replace("##", "#\\u0023");
        };
        // Keep literal tabs. In valid JSON they occur only as whitespace outside strings, where an
        // escape sequence would be invalid.
        match visible_char(letter) == letter || letter == '\t' {
            true => text.push(letter),
            false => text.push_str(&format!("\\u{:04x}", u32::from(letter))),
        }
        rest = &others[letter.len_utf8()..];
    }
}

/// The symbol that replaces `c`, or `c` itself if it is safe to display.
fn visible_char(c: char) -> char {
    match c {
        '\n' => c,
        // Unicode has a control picture for each C0 control, in the same order.
        '\0'..='\x1f' => {
            char::from_u32(0x2400 + u32::from(c)).unwrap_or(char::REPLACEMENT_CHARACTER)
        }
        '\x7f' => '␡',
        '\u{80}'..='\u{9f}'
        | '\u{200b}'
        // U+200C and U+200D are not replaced, because emoji and some scripts need these joiners.
        | '\u{200e}'..='\u{200f}'
        | '\u{2028}'..='\u{202e}'
        | '\u{2060}'..='\u{206f}'
        | '\u{feff}'
        // XML forbids these two noncharacters.
        | '\u{fffe}'..='\u{ffff}' => char::REPLACEMENT_CHARACTER,
        c => c,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_and_ci_commands_are_escaped() {
        assert_eq!(visible("a\0\x1b[31m\tb\nc"), "a␀␛[31m␉b\nc");
        assert_eq!(visible("abc\u{202e}def\u{2066}"), "abc\u{fffd}def\u{fffd}");
        let command = "x\n::error::no\n  ::stop-commands::y\n##[error]z a::b";
        assert_eq!(
            shown(command),
            "x\n∷error::no\n  ∷stop-commands::y\n⌗⌗[error]z a::b"
        );
        assert_eq!(shown("##vso[a]##teamcity[b]"), "⌗⌗vso[a]⌗⌗teamcity[b]");
        assert_eq!(visible("\u{fffe}\u{ffff}"), "\u{fffd}\u{fffd}");
        let harmless = "שלום – é 漢字 می‌خواهم 👩‍💻 </script>";
        assert_eq!(visible(harmless), harmless);
    }
}
