//! Names the statement at which a program failed, in a form that survives edits of other code.

use crate::spec::programs::regex;
use regex::Regex;
use std::sync::{Arc, LazyLock};
use zabsim_types::cause::digest;
use zabsim_types::stack::Frame;

/// Returns the masked source line of a frame of the named host, if its file is available. Only
/// Python prints that line itself.
pub type SourceLines = Arc<dyn Fn(&str, &Frame) -> Option<String> + Send + Sync>;

/// The maximum number of characters of a statement, apart from the digest of a longer one.
const STATEMENT_CHARS_MAX: usize = 100;

/// A string or any other word, after its spaces.
static TOKEN: LazyLock<Regex> =
    LazyLock::new(|| regex(r#"(\s*)("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[^\s"']+|\S)"#));

/// Returns the `lines` of a statement as one, without comments and indentation. `is_python`
/// specifies that `//` divides. A long statement ends in a digest, so that it stays distinct.
pub(super) fn stable_statement(lines: &str, is_python: bool) -> Option<String> {
    let comment = if is_python { "#" } else { "//" };
    let tokens = lines.lines().flat_map(|line| {
        let indented = format!(" {line}");
        let all = TOKEN.captures_iter(&indented);
        let code = all.take_while(|token| !token[2].starts_with(comment));
        Vec::from_iter(code.map(|token| format!("{:.1}{}", token[1].replace('\t', " "), &token[2])))
    });
    let (mut kept, mut omitted) = (String::new(), String::new());
    // A token stays whole, because masking would not recognize a part of a secret.
    for token in tokens {
        let fits = kept.chars().count() + token.chars().count() <= STATEMENT_CHARS_MAX;
        match fits && omitted.is_empty() {
            true => kept += &token,
            false => omitted += &token,
        }
    }
    kept.extend((!omitted.is_empty()).then(|| format!(" …{:.4}", digest([&*omitted]))));
    // Backticks enclose the statement in a behavior.
    Some(kept.trim().replace('`', "'")).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_layout_are_no_part_of_a_statement() {
        for (lines, is_python, expected) in [
            ("  n = a // b  # Rounds down.", true, "n = a // b"),
            ("\tget(\"a // b\") // Twice.", false, "get(\"a // b\")"),
            ("f(a,  # First.\n    b)", true, "f(a, b)"),
            ("throw `no ${x}`", false, "throw 'no ${x}'"),
        ] {
            assert_eq!(
                stable_statement(lines, is_python).as_deref(),
                Some(expected)
            );
        }
    }

    #[test]
    fn long_statements_stay_distinct_and_cut_no_string() {
        let of = |end: &str| stable_statement(&format!("f('{}{end}')", "a ".repeat(60)), true);
        assert_ne!(of("x"), of("y"));
        assert!(of("x").is_some_and(|text| text.starts_with("f( …")));
    }
}
