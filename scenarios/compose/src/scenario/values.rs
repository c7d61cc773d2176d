//! Converts text and durations from Compose's syntax to a scenario's.

use crate::Result;
use crate::node::Node;
use crate::reference::Piece;
use zabsim_types::text::parse_duration;

/// Escapes each `{` that could start a placeholder.
pub fn escape_braces(text: &str) -> String {
    let mut parts = text.split('{');
    let mut out = parts.next().unwrap_or_default().to_string();
    for part in parts {
        let is_ambiguous = part.trim_start().starts_with(char::is_alphabetic);
        out.extend([if is_ambiguous { "{lbrace}" } else { "{" }, part]);
    }
    out
}

/// Returns the text of `node` in a form that has no placeholders.
pub fn literal(node: &Node) -> Result<Node> {
    Ok(Node {
        pieces: literal_pieces(node),
        ..node.new_text(escape_braces(node.str()?))
    })
}

/// Applies [`literal`] to the `words` of the command `at`.
pub fn literals(words: &[Node], at: &Node) -> Result<Node> {
    let list = at.new_list(words.iter().map(literal).collect::<Result<Vec<_>>>()?);
    let pieces = if words.is_empty() {
        Vec::new()
    } else {
        literal_pieces(at)
    };
    Ok(Node { pieces, ..list })
}

fn literal_pieces(node: &Node) -> Vec<Piece> {
    Vec::from_iter(node.pieces.iter().map(|piece| match piece {
        // Any brace could start a placeholder together with the value that follows.
        Piece::Text(text) => Piece::Text(text.replace('{', "{lbrace}")),
        variable => variable.clone(),
    }))
}

/// Parses a duration such as `1m30s` or `0.5s`.
pub fn duration_us(node: &Node) -> Result<u64> {
    match node.str()? {
        "" | "0" => Ok(0),
        text => {
            parse_duration(text).ok_or_else(|| node.expected("a duration such as 10s or 1m30s"))
        }
    }
}

/// Formats a duration, clamped to the range of a scenario's timeouts: 1 ms to 1 h.
pub fn timeout(us: u64, at: &Node) -> Node {
    at.new_text(match (us / 1_000).clamp(1, 3_600_000) {
        ms if ms % 1_000 == 0 => format!("{}s", ms / 1_000),
        ms => format!("{ms}ms"),
    })
}
