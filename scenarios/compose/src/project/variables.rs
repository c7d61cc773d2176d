//! Interpolates `$NAME` and `${NAME}`, with the operators `-`, `+` and `?`.

use super::inputs::Inputs;
use crate::Result;
use crate::node::{Node, Value};
use zabsim_types::error;

pub type Lookup<'a> = &'a dyn Fn(&str) -> Option<Node>;

/// Interpolates all values in `node`, but not their keys.
pub fn interpolate(node: &mut Node, lookup: Lookup, inputs: &Inputs) -> Result<()> {
    let at = &node.with(Value::Null);
    if let Value::Plain(text) | Value::Text(text) = &mut node.value {
        let expanded = Expander { at, lookup, inputs }.expand(text, 0)?;
        *text = expanded.str()?.into();
        node.pieces = expanded.pieces;
    }
    let mut children = node.children_mut().into_iter();
    children.try_for_each(|(_, child)| interpolate(child, lookup, inputs))
}

struct Expander<'a> {
    at: &'a Node,
    lookup: Lookup<'a>,
    inputs: &'a Inputs<'a>,
}

impl Expander<'_> {
    fn expand(&self, mut text: &str, depth: usize) -> Result<Node> {
        self.inputs.admit(self.at, 0, depth)?;
        let mut out = self.at.new_text("");
        while let Some((before, after)) = text.split_once('$') {
            let (value, rest) = match (after.strip_prefix('{'), split_name(after)) {
                (Some(inner), _) => {
                    let end = closing_brace(inner).ok_or_else(|| self.invalid())?;
                    (self.evaluate(&inner[..end], depth)?, &inner[end + 1..])
                }
                (None, Some((name, rest))) => (self.evaluate(name, depth)?, rest),
                (None, None) => (
                    self.at.new_text("$"),
                    after.strip_prefix('$').unwrap_or(after),
                ),
            };
            out.push(&self.at.new_text(before));
            out.push(&value);
            text = rest;
        }
        out.push(&self.at.new_text(text));
        Ok(out)
    }

    /// Evaluates the text between `${` and `}`.
    fn evaluate(&self, expression: &str, depth: usize) -> Result<Node> {
        let (name, rest) = split_name(expression).ok_or_else(|| self.invalid())?;
        let value =
            (self.lookup)(name).filter(|it| !(it.as_str() == Some("") && rest.starts_with(':')));
        self.inputs.admit(
            self.at,
            value.as_ref().and_then(Node::as_str).map_or(0, str::len),
            depth,
        )?;
        match (
            rest.strip_prefix(':').unwrap_or(rest).split_at_checked(1),
            value,
        ) {
            (_, Some(value)) if rest.is_empty() => Ok(value),
            (_, None) if rest.is_empty() => {
                let file = Node {
                    line: 0,
                    ..self.at.clone()
                };
                self.inputs.warn(
                    &file,
                    format!("the variable {name} is not set, so it is empty"),
                );
                Ok(self.at.new_text(""))
            }
            (Some(("-" | "?", _)), Some(value)) => Ok(value),
            (Some(("-", text)), None) | (Some(("+", text)), Some(_)) => {
                self.expand(text, depth + 1)
            }
            (Some(("+", _)), None) => Ok(self.at.new_text("")),
            (Some(("?", text)), None) => {
                let problem = format!(
                    "`{}` requires the variable {name}: {}",
                    self.at.key,
                    self.expand(text, depth + 1)?.str()?
                );
                let problem = problem.trim_end_matches(": ");
                Err(self
                    .at
                    .error(error!("{problem}").hint("export it, or set it in .env")))
            }
            _ => Err(self.invalid()),
        }
    }

    fn invalid(&self) -> crate::Error {
        self.at
            .expected("a variable as ${NAME} or ${NAME:-default}, and a literal $ as $$")
    }
}

/// Splits `text` after its leading variable name. Returns `None` if it has none.
fn split_name(text: &str) -> Option<(&str, &str)> {
    let rest = text.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || it == '_');
    let name = &text[..text.len() - rest.len()];
    name.starts_with(|it: char| !it.is_ascii_digit())
        .then_some((name, rest))
}

fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1;
    let balanced = text.find(|letter| {
        open += i32::from(letter == '{') - i32::from(letter == '}');
        open == 0
    });
    balanced.or_else(|| text.rfind('}'))
}
