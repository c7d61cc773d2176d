//! Lenient JSON parsing for files that passed through other tools. For example, pandas and
//! spreadsheets write 3 as 3.0 in a column with missing values.

use super::json_lines::blank_out_comments;
use super::typography::to_ascii_punctuation;
use serde::de::Error;
use serde_json::{Number, Value};

/// 2^53. Beyond this, an `f64` cannot represent every integer.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

/// Converts a float to the integer that it represents exactly. `None` if there is none.
pub(super) fn whole_number(number: f64) -> Option<i64> {
    (number.fract() == 0.0 && number.abs() < EXACT_MAX).then_some(number as i64)
}

/// The integer in a number or numeric string.
#[doc(hidden)]
pub fn integer(value: &Value) -> Option<i64> {
    value
        .as_i64()
        .or_else(|| value.as_str()?.trim().parse().ok())
}

/// Parses JSON, converting whole floats to integers and accepting typographic quotes and spaces
/// between values.
pub fn parse(text: &[u8]) -> serde_json::Result<Value> {
    let text =
        std::str::from_utf8(text).map_err(|_| serde_json::Error::custom(super::text::NO_TEXT))?;
    let read = serde_json::from_str(text);
    let mut value = read.or_else(|error| match to_ascii_punctuation(text) {
        Some(ascii) => serde_json::from_str(&ascii),
        None => Err(error),
    })?;
    convert_whole_floats(&mut value);
    Ok(value)
}

/// Like [`parse`], and also ignores comment lines and Markdown code fences.
pub fn document(text: &str) -> serde_json::Result<Value> {
    parse(blank_out_comments(text).as_bytes())
}

fn convert_whole_floats(value: &mut Value) {
    match value {
        Value::Number(number) if number.is_f64() => {
            if let Some(exact) = number.as_f64().and_then(whole_number) {
                *number = Number::from(exact);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(convert_whole_floats),
        Value::Object(map) => map.values_mut().for_each(convert_whole_floats),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn whole_floats_become_integers() {
        let value = parse(br#"{"version":-1.0,"all":[2.0,2.5,3e2],"id":1e300}"#)
            .expect("the text is valid JSON");
        assert_eq!(value, json!({"version":-1,"all":[2,2.5,300],"id":1e300}));
    }

    #[test]
    fn comments_and_code_fences_are_ignored() {
        let value = json!({"a": ["# no comment", 1]});
        for text in [
            format!("{value:#}"),
            format!("```json\n{value:#}\n```\n"),
            format!("// of Monday\n\n{value}\r\n"),
        ] {
            assert_eq!(document(&text).expect("the text is valid JSON"), value);
        }
        let error = document("# a\n{\n\"a\": x}").expect_err("an invalid value is rejected");
        assert_eq!(error.line(), 3);
    }
}
