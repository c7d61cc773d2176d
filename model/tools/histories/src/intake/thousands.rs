//! Detects a table whose verdict depends on what a period in a number means.
//!
//! Spreadsheets that separate cells with semicolons often write 1500 as `1.500`. Other programs mean
//! 1.5 by that. The readings can differ if the values include both `1.500` and `1500`, or both
//! `1.000` and `1`, and if the times include both `1.500` and `900`.

use super::error::InputError;
use std::collections::BTreeMap;
use zabsim_types::Error;
use zabsim_types::error;

/// The spellings of a table's numbers so far.
#[derive(Debug, Default)]
pub(super) struct Spellings {
    /// Whether each value with four to six digits was first written with a period.
    values: BTreeMap<i32, bool>,
    round_values: Scale,
    times: Scale,
}

/// Examples of the numbers that a period which separates thousands would put in another order.
#[derive(Debug, Default)]
struct Scale {
    /// A number such as `1.500`.
    grouped: Option<String>,
    /// A number such as `900`.
    whole: Option<String>,
    /// Whether a number such as `1.5` or `1500` shows that a period separates no thousands.
    is_decimal: bool,
}

impl Scale {
    fn add(&mut self, text: &str, line: u64) -> Result<(), InputError> {
        let is_small = |digits: &str| matches!(digits.parse::<i16>(), Ok(-999..=-1 | 1..=999));
        match text.split_once('.') {
            _ if self.is_decimal || text == "0" || text.parse::<f64>().is_err() => return Ok(()),
            Some((high, low)) if is_small(high) && low.len() == 3 => {
                _ = self.grouped.get_or_insert_with(|| text.into())
            }
            None if is_small(text) => _ = self.whole.get_or_insert_with(|| text.into()),
            _ => self.is_decimal = true,
        }
        match (&self.grouped, &self.whole) {
            (Some(grouped), Some(whole)) => Err(ambiguous(
                error!(
                    "the file has both {grouped} and {whole}, so the period may separate thousands"
                ),
                line,
            )),
            _ => Ok(()),
        }
    }
}

fn ambiguous(problem: Error, line: u64) -> InputError {
    let hint = "export it without thousands separators, or with commas between the cells";
    InputError::new(line, problem.hint(hint))
}

impl Spellings {
    /// Records the start or end time `text` on `line`. Fails if the order of the times is ambiguous.
    pub fn add_time(&mut self, text: &str, line: u64) -> Result<(), InputError> {
        self.times.add(text, line)
    }

    /// Records the value `text` on `line`. Fails if an earlier one differs from it only by a period.
    pub fn add(&mut self, text: &str, line: u64) -> Result<(), InputError> {
        let (digits, has_period) = match text.split_once('.') {
            Some((high, low)) if low.len() == 3 => (format!("{high}{low}"), true),
            _ => (text.into(), false),
        };
        let number = digits.parse::<i32>().ok().filter(|number| {
            (1_000..1_000_000).contains(&number.unsigned_abs()) && number.to_string() == digits
        });
        match number {
            Some(number) if *self.values.entry(number).or_insert(has_period) != has_period => {
                let (high, low) = digits.split_at(digits.len() - 3);
                Err(ambiguous(
                    error!(
                        "the file has both {high}.{low} and {digits}, which may be the same number"
                    ),
                    line,
                ))
            }
            Some(number) if has_period && number % 1_000 != 0 => Ok(()),
            _ => self.round_values.add(text, line),
        }
    }
}
