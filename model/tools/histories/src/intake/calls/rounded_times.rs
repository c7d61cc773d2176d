//! Detects timestamps that a spreadsheet has rounded.
//!
//! A spreadsheet keeps 15 digits, and saves a long number as displayed, such as `1.79523E+18`.
//! Sequential operations then appear concurrent, and almost any history would be linearizable.

use crate::intake::error::InputError;
use zabsim_collections::Lookup;
use zabsim_types::error;

/// The start and end time of an operation, in billionths of the history's time unit. The end is
/// `None` if the operation never completed.
type Interval = (i128, Option<i128>);

const BILLIONTHS_PER_UNIT: i128 = 1_000_000_000;
/// The number of significant digits that a spreadsheet stores.
const STORED_DIGITS: u32 = 15;
/// The number of digits that a spreadsheet shows in scientific notation.
const DISPLAYED_DIGITS: u32 = 6;
/// The number of digits in a Unix time in milliseconds.
const UNIX_MS_DIGITS: u32 = 13;

/// Returns the number of digits of a time, with and without its trailing zeros. `None` if the time
/// is zero or not a whole number of units.
fn digits(time: i128) -> Option<(u32, u32)> {
    let mut time =
        (time % BILLIONTHS_PER_UNIT == 0).then_some((time / BILLIONTHS_PER_UNIT).unsigned_abs())?;
    let all = time.checked_ilog10()? + 1;
    while time % 10 == 0 {
        time /= 10;
    }
    Some((all, time.ilog10() + 1))
}

/// Fails if rounding has lost the order of operations. `calls` yields the process and line of
/// each element of `intervals`.
pub(super) fn check(
    calls: impl Iterator<Item = (i64, u64)>,
    intervals: &[Interval],
) -> Result<(), InputError> {
    let all = |is_rounded: fn((u32, u32)) -> bool| {
        let mut times = (intervals.iter()).flat_map(|(call, end)| [Some(*call), *end]);
        times.all(|time| time.is_none_or(|time| digits(time).is_some_and(is_rounded)))
    };
    let is_scientific =
        all(|(all, significant)| all >= UNIX_MS_DIGITS && significant <= DISPLAYED_DIGITS);
    if !is_scientific
        && !all(|(all, significant)| all > STORED_DIGITS && significant <= STORED_DIGITS)
    {
        return Ok(());
    }
    let mut line_by_start: Lookup<(i64, i128), u64> = Lookup::new();
    for ((process, call_line), (start, end)) in calls.zip(intervals) {
        let what = match line_by_start.insert((process, *start), call_line) {
            Some(line) => format!(
                "process {process} starts two operations at the same time, here and on line {line}"
            ),
            None if is_scientific && *end == Some(*start) => {
                "an operation has equal start and end times".to_owned()
            }
            None => continue,
        };
        let what = error!("{what}, and all times end in zeros, so a spreadsheet has rounded them and the order of operations is lost").hint("use the original file, or import the time columns as text");
        return Err(InputError::new(call_line, what));
    }
    Ok(())
}
