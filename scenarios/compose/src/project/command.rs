//! Splits a command string into arguments.
//!
//! Compose differs from a POSIX shell: `#` starts no comment, a backslash in double quotes escapes
//! any character, and an unquoted operator such as `&&` ends the command.

use super::inputs::Inputs;
use crate::Result;
use crate::node::Node;

pub fn split(command: &Node, inputs: &Inputs) -> Result<Node> {
    let invalid = || command.expected("a command with balanced quotes");
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    let mut letters = command.str()?.chars();
    while let Some(letter) = letters.next() {
        match (quote, letter) {
            (None | Some('"'), '\\') => {
                let escaped = match letters.next().ok_or_else(invalid)? {
                    'n' => '\n',
                    't' => '\t',
                    other => other,
                };
                word.get_or_insert_default().push(escaped);
            }
            // A command substitution stays in one argument, but does not run.
            (None, '(' | '`') | (Some('('), ')') | (Some('`'), '`') => {
                quote = quote.xor(Some(letter));
                word.get_or_insert_default().push(letter);
            }
            (None, '"' | '\'') => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            (Some('"'), '"') | (Some('\''), '\'') => quote = None,
            (None, ' ' | '\t' | '\r' | '\n') => words.extend(word.take()),
            (None, ';' | '&' | '|' | '<' | '>') => {
                // The number in `2>` belongs to the operator.
                word.take_if(|it| letter == '>' && it.parse::<u32>().is_ok());
                let hint = "pass the command to `sh -c` in quotes";
                inputs.warn(
                    command,
                    format!(
                        "Compose ends `{}` at the unquoted `{letter}`\nhint: {hint}",
                        command.key
                    ),
                );
                break;
            }
            _ => word.get_or_insert_default().push(letter),
        }
    }
    match quote {
        Some(_) => Err(invalid()),
        None => Ok(command.new_list(words.into_iter().chain(word).map(|it| command.new_text(it)))),
    }
}
