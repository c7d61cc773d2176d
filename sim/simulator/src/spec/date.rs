//! The date at which the wall clocks of a run start (`start_date`).

use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, NaiveTime};
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

/// The years in which a run can start. The clocks count nanoseconds in 64 bits, and faults move
/// them in both directions.
const YEARS: RangeInclusive<i32> = 1980..=2099;

/// A time on the wall clock, in microseconds since the Unix epoch. It displays in RFC 3339 format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Date(pub u64);

impl Date {
    /// January 1, 2026, the starting date of a scenario that specifies none.
    pub const DEFAULT: Date = Date(1_767_225_600_000_000);
}

impl FromStr for Date {
    type Err = String;

    /// Parses a date with an optional time and offset, as TOML writes them. The default is UTC.
    fn from_str(text: &str) -> Result<Date, String> {
        let normal = text.to_ascii_uppercase().replacen(' ', "T", 1);
        let with_time = |format: &str| {
            DateTime::parse_from_str(&normal, &format!("{format}%#z"))
                .map(|date| date.naive_utc())
                .or_else(|_| NaiveDateTime::parse_from_str(&normal, format))
        };
        let date = NaiveDate::from_str(&normal)
            .map(|day| day.and_time(NaiveTime::MIN))
            .or_else(|_| with_time("%FT%T%.f"))
            .or_else(|_| with_time("%FT%R"));
        match date {
            Ok(date) if YEARS.contains(&date.year()) => {
                Ok(Date(date.and_utc().timestamp_micros() as u64))
            }
            _ => Err(format!(
                "invalid date {text:?}\nhint: use a fixed date in the years {} to {}, such as \
                 2027-03-01 or 2027-03-01T12:00:00Z",
                YEARS.start(),
                YEARS.end()
            )),
        }
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let date = DateTime::from_timestamp_micros(self.0 as i64);
        write!(f, "{:?}", date.unwrap_or_default())
    }
}
