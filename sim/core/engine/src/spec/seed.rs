//! Parsing and formatting of seeds.

use std::ops::RangeInclusive;
use zabsim_types::{Error, error};

/// Parses a seed: a decimal number, `0x` with up to 16 hexadecimal digits, or a 40-digit Git commit
/// hash. Hashes are accepted so that a nightly job can use the commit under test as its seed. Only
/// their first 16 digits count.
pub fn parse_seed(text: &str) -> Result<u64, Error> {
    let hex = |digits: &str| u64::from_str_radix(digits, 16).ok();
    let seed = if let Some(digits) = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        Some(digits)
            .filter(|d| d.bytes().all(|b| b.is_ascii_hexdigit()))
            .and_then(hex)
    } else if text.len() == 40 && text.bytes().all(|b| b.is_ascii_hexdigit()) {
        hex(&text[..16])
    } else {
        Some(text)
            .filter(|t| t.bytes().all(|b| b.is_ascii_digit()))
            .and_then(|t| t.parse().ok())
    };
    seed.ok_or_else(|| {
        error!("invalid seed \"{text}\"").hint(
            "use an integer below 2^64, 0x and up to 16 hexadecimal digits, or a Git commit \
             hash of 40 digits",
        )
    })
}

/// Parses an inclusive range of seeds, written as `1..50` or `1..=50`.
pub fn parse_seeds(text: &str) -> Result<RangeInclusive<u64>, Error> {
    let (first, last) = text.split_once("..").ok_or_else(|| {
        error!("invalid seed range \"{text}\"").hint("use an inclusive range, as in 1..50")
    })?;
    let (first, last) = (
        parse_seed(first)?,
        parse_seed(last.trim_start_matches('='))?,
    );
    if first > last {
        return Err(error!("the seed range {text} is empty").hint("put the smaller seed first"));
    }
    Ok(first..=last)
}

/// The largest seed that `short_seed` formats in decimal.
const DECIMAL_MAX: u64 = 999_999_999;

/// Formats a seed for display: decimal if it is small, otherwise as [`seed_text`] does.
pub fn short_seed(seed: u64) -> String {
    match seed {
        ..=DECIMAL_MAX => seed.to_string(),
        _ => seed_text(seed),
    }
}

/// Formats a seed as files store it: `0x` and 16 hexadecimal digits.
pub fn seed_text(seed: u64) -> String {
    format!("{seed:#018x}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_decimal_hexadecimal_or_a_commit() {
        assert_eq!(parse_seed("42"), Ok(42));
        assert_eq!(parse_seed("0x2a"), Ok(42));
        assert_eq!(parse_seed("0xffffffffffffffff"), Ok(u64::MAX));
        assert_eq!(
            parse_seed("00000000000000ff000000000000000000000000"),
            Ok(255)
        );
        assert_eq!(parse_seed(&seed_text(7)), Ok(7));
    }

    #[test]
    fn an_invalid_seed_error_lists_the_allowed_forms() {
        for bad in [
            "",
            "x",
            "-1",
            "+1",
            "1.5",
            "0x",
            "0xg",
            "0x10000000000000000",
            "18446744073709551616",
            "0x+1",
        ] {
            let message = parse_seed(bad).expect_err(bad);
            assert!(message.to_string().contains("40 digits"), "{message}");
        }
    }

    #[test]
    fn a_range_includes_both_ends() {
        assert_eq!(parse_seeds("1..3"), Ok(1..=3));
        assert_eq!(parse_seeds("7..=7"), Ok(7..=7));
        for bad in ["", "1", "3..1", "a..b", "1.."] {
            parse_seeds(bad).expect_err(bad);
        }
    }
}
