//! Reads the small values that several parts of a manifest have.

use crate::Result;
use crate::node::Node;

/// Whether `word` is one of the `words`, which whitespace separates.
pub fn is_in(words: &str, word: &str) -> bool {
    words.split_whitespace().any(|other| other == word)
}

/// Whether an init container keeps running alongside the others.
pub fn is_sidecar(container: &Node) -> bool {
    container.text("restartPolicy") == Some("Always")
}

/// Returns the port that `value` specifies by its number, or by its name in one of `containers`.
pub fn port_number<'a>(
    containers: impl IntoIterator<Item = &'a Node>,
    value: &Node,
) -> Option<u32> {
    let mut ports = containers
        .into_iter()
        .flat_map(|container| container.items_of("ports"));
    match ports.find(|port| port.text("name") == value.as_str()) {
        Some(named) => named.get("containerPort")?.number().ok(),
        None => value.number().ok(),
    }
}

/// Parses a quantity such as `500m`, `1.5` or `2Gi`.
pub fn quantity(node: &Node) -> Result<f64> {
    let text = node.str()?;
    let number = text.trim_end_matches(char::is_alphabetic);
    let power = |suffix: &str| {
        ["", "k", "M", "G", "T", "P", "E"]
            .iter()
            .position(|known| *known == suffix)
    };
    let scale = match (
        &text[number.len()..],
        text[number.len()..].strip_suffix('i'),
    ) {
        ("n", _) => Some(1e-9),
        ("u", _) => Some(1e-6),
        ("m", _) => Some(1e-3),
        (_, Some(prefix)) => {
            power(&prefix.replace('K', "k")).map(|power| 1_024_f64.powi(power as i32))
        }
        (suffix, None) => power(suffix).map(|power| 1e3_f64.powi(power as i32)),
    };
    let value = number
        .parse::<f64>()
        .ok()
        .zip(scale)
        // Rounding to Kubernetes' precision makes `700m` equal to `0.7`.
        .map(|(number, scale)| (number * scale * 1e9).round() / 1e9);
    value
        .filter(|value| *value >= 0.0)
        .ok_or_else(|| node.expected("a quantity such as 500m or 2Gi"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_have_decimal_and_binary_suffixes() {
        for (written, expected) in [("500m", 0.5), ("2k", 2e3), ("1.5Ki", 1_536.0), ("1e3", 1e3)] {
            assert_eq!(
                quantity(&Node::default().new_text(written)),
                Ok(expected),
                "{written}"
            );
        }
        for invalid in ["", "Mi", "1MB", "-1"] {
            quantity(&Node::default().new_text(invalid)).expect_err(invalid);
        }
    }
}
