//! The date at which the wall clocks of a run start (`start_date`).

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;
use zabsim_types::{Error, error};

/// The years in which a run can start. The clocks count nanoseconds in 64 bits, and faults move
/// them in both directions.
const YEARS: RangeInclusive<u64> = 1980..=2099;
const EPOCH_YEAR: u64 = 1970;
const SECOND_US: u64 = 1_000_000;
const MINUTE_US: u64 = 60 * SECOND_US;
const HOUR_US: u64 = 60 * MINUTE_US;
const DAY_US: u64 = 24 * HOUR_US;

/// A time on the wall clock, in microseconds since the Unix epoch. It displays in RFC 3339 format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Date(pub u64);

impl Date {
    /// January 1, 2026, the starting date of a scenario that specifies none.
    pub const DEFAULT: Date = Date(1_767_225_600_000_000);

    /// Returns the year, the month and the day in UTC.
    fn calendar_day(self) -> (u64, u64, u64) {
        let (mut year, mut month, mut days) = (EPOCH_YEAR, 1, self.0 / DAY_US);
        while days >= days_in(year, month) {
            days -= days_in(year, month);
            (year, month) = (year + month / 12, month % 12 + 1);
        }
        (year, month, days + 1)
    }
}

fn days_in(year: u64, month: u64) -> u64 {
    let is_leap = year.is_multiple_of(4) && !year.is_multiple_of(100) || year.is_multiple_of(400);
    match month {
        2 => 28 + u64::from(is_leap),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

impl FromStr for Date {
    type Err = Error;

    /// Parses a date with an optional time and offset, as TOML writes them. The default is UTC.
    fn from_str(text: &str) -> Result<Date, Error> {
        let normal = text.to_ascii_uppercase().replacen(' ', "T", 1);
        let date = Scanner(&normal).date();
        date.filter(|date| YEARS.contains(&date.calendar_day().0))
            .ok_or_else(|| {
                error!("invalid date {text:?}").hint(format!(
                    "use a fixed date in the years {} to {}, such as \
                 2027-03-01 or 2027-03-01T12:00:00Z",
                    YEARS.start(),
                    YEARS.end()
                ))
            })
    }
}

/// The unread rest of a date. A method returns `None` if the text is invalid.
struct Scanner<'a>(&'a str);

impl<'a> Scanner<'a> {
    fn date(mut self) -> Option<Date> {
        let year = self.number(1..=4, EPOCH_YEAR..=9_999)?;
        let month = self.after('-')?.number(1..=2, 1..=12)?;
        let day = self.after('-')?.number(1..=2, 1..=days_in(year, month))?;
        let months = (EPOCH_YEAR * 12..year * 12 + month - 1)
            .map(|index| days_in(index / 12, index % 12 + 1));
        let mut us = (months.sum::<u64>() + day - 1) * DAY_US;
        if self.after('T').is_some() {
            us = (us + self.time_us()?).checked_add_signed(-self.offset_us()?)?;
        }
        self.0.is_empty().then_some(Date(us))
    }

    /// Reads a time of day, whose seconds and their fraction are optional.
    fn time_us(&mut self) -> Option<u64> {
        let mut us = self.number(1..=2, 0..=23)? * HOUR_US;
        us += self.after(':')?.number(1..=2, 0..=59)? * MINUTE_US;
        if self.after(':').is_some() {
            // 60 is a leap second.
            us += self.number(1..=2, 0..=60)? * SECOND_US;
            if self.after('.').is_some() {
                let fraction = self.digits(1..=usize::MAX)?;
                us += format!("{fraction:0<6.6}").parse::<u64>().ok()?;
            }
        }
        Some(us)
    }

    /// Reads an optional offset from UTC, such as `Z`, `+05`, `+0530` or `-05:30`.
    fn offset_us(&mut self) -> Option<i64> {
        self.0 = self.0.trim_start();
        if self.0.is_empty() || self.after('Z').is_some() {
            return Some(0);
        }
        let sign = self
            .after('+')
            .map(|_| 1)
            .or_else(|| self.after('-').map(|_| -1))?;
        let mut us = self.number(2..=2, 0..=23)? * HOUR_US;
        self.0 = self.0.trim_start_matches([':', ' ']);
        if !self.0.is_empty() {
            us += self.number(2..=2, 0..=59)? * MINUTE_US;
        }
        Some(sign * us as i64)
    }

    fn after(&mut self, separator: char) -> Option<&mut Self> {
        self.0 = self.0.strip_prefix(separator)?;
        Some(self)
    }

    fn number(
        &mut self,
        length: RangeInclusive<usize>,
        allowed: RangeInclusive<u64>,
    ) -> Option<u64> {
        self.0 = self.0.trim_start();
        self.digits(length)?
            .parse()
            .ok()
            .filter(|number| allowed.contains(number))
    }

    fn digits(&mut self, length: RangeInclusive<usize>) -> Option<&'a str> {
        let count = self
            .0
            .bytes()
            .take(*length.end())
            .take_while(u8::is_ascii_digit)
            .count();
        let (digits, rest) = self.0.split_at(count);
        self.0 = rest;
        length.contains(&count).then_some(digits)
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (year, month, day) = self.calendar_day();
        let (hour, minute) = (self.0 % DAY_US / HOUR_US, self.0 % HOUR_US / MINUTE_US);
        let second = self.0 % MINUTE_US / SECOND_US;
        write!(
            f,
            "{year}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}"
        )?;
        match self.0 % SECOND_US {
            0 => write!(f, "Z"),
            us if us.is_multiple_of(1_000) => write!(f, ".{:03}Z", us / 1_000),
            us => write!(f, ".{us:06}Z"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, NaiveTime};
    use proptest::prelude::*;

    fn parse_with_chrono(text: &str) -> Option<Date> {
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
        let date = date
            .ok()
            .filter(|date| YEARS.contains(&(date.year() as u64)))?;
        Some(Date(date.and_utc().timestamp_micros() as u64))
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(5_000))]

        #[test]
        fn a_date_is_parsed_like_chrono(
            day in "(1979|1980|2000|2024|2027|2099|2100)-(0?[0-2]|1[0-3])-([0-2]?[0-9]|3[0-2])",
            time in r"([Tt ][0-2]?[0-4]:[0-6]?[09](:[056][019](\.[0-9]{0,11})?)?)?",
            offset in "( ?([Zz]|[+-][0-2][0-4](:?[036]0)?))?",
        ) {
            let text = format!("{day}{time}{offset}");
            prop_assert_eq!(text.parse().ok(), parse_with_chrono(&text), "{}", text);
        }

        #[test]
        fn a_date_is_displayed_like_chrono(
            seconds in 0..4_102_444_800_u64,
            us in prop_oneof![Just(0), Just(7_000), 0..SECOND_US],
        ) {
            let date = Date(seconds * SECOND_US + us);
            let expected = DateTime::from_timestamp_micros(date.0 as i64).expect("it is in range");
            prop_assert_eq!(date.to_string(), format!("{expected:?}"));
        }
    }
}
