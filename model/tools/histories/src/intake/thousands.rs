//! Detects a table whose verdict depends on what a period in a number means.
//!
//! Spreadsheets that separate cells with semicolons often write 1500 as `1.500`. Other programs mean
//! 1.5 by that. Either reading gives the same verdict, unless the file also contains `1500`.

use super::error::InputError;
use std::collections::BTreeMap;
use zabsim_types::error;

/// Whether each number with four to six digits was first written with a period.
#[derive(Debug, Default)]
pub(super) struct Spellings(BTreeMap<i32, bool>);

impl Spellings {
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
            Some(number) if *self.0.entry(number).or_insert(has_period) != has_period => {
                let (high, low) = digits.split_at(digits.len() - 3);
                let what = error!(
                    "the file has both {high}.{low} and {digits}, which may be the same number"
                )
                .hint("export it without thousands separators, or with commas between the cells");
                Err(InputError::new(line, what))
            }
            _ => Ok(()),
        }
    }
}
