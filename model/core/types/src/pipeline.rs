//! The node formats of the data pipeline application, shared by its source, workers, sink and
//! check.
//!
//! | Node | Meaning | Data |
//! | --- | --- | --- |
//! | `…/source/e-0000000007` | Element number 7 | An [`Element`] |
//! | `…/window-3` | The result of the fourth window | An [`Aggregate`] |
//! | `…/checkpoint` | How many elements the results include | A [`Checkpoint`] |
//!
//! ```
//! use zabsim_types::pipeline::{Aggregate, Element};
//!
//! let element = Element::parse(b"5 at 4200 ms").expect("the text is valid");
//! assert_eq!(element.window(2_000), 2);
//! assert_eq!(Aggregate::default().with(&element).to_string(), "5 of 1");
//! ```

use std::fmt;

/// A timestamped input value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Element {
    /// The value to aggregate.
    pub value: u64,
    /// The time at which the source created the element, in milliseconds.
    pub at_ms: u64,
}

impl Element {
    /// Parses the [`Display`](fmt::Display) format. Returns `None` for other data.
    pub fn parse(data: &[u8]) -> Option<Element> {
        let text = std::str::from_utf8(data).ok()?.strip_suffix(" ms")?;
        let (value, at_ms) = text.split_once(" at ")?;
        Some(Element {
            value: value.parse().ok()?,
            at_ms: at_ms.parse().ok()?,
        })
    }

    /// The index of the element's window, for windows of `lasts_ms` milliseconds.
    pub fn window(&self, lasts_ms: u64) -> u64 {
        self.at_ms / lasts_ms
    }
}

impl fmt::Display for Element {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {} ms", self.value, self.at_ms)
    }
}

/// The result of a window.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Aggregate {
    /// The sum of the values.
    pub sum: u64,
    /// The number of elements.
    pub count: u64,
}

impl Aggregate {
    /// Parses the [`Display`](fmt::Display) format. Returns `None` for other data.
    pub fn parse(data: &[u8]) -> Option<Aggregate> {
        let (sum, count) = std::str::from_utf8(data).ok()?.split_once(" of ")?;
        Some(Aggregate {
            sum: sum.parse().ok()?,
            count: count.parse().ok()?,
        })
    }

    /// This result with `element` added.
    #[must_use]
    pub fn with(self, element: &Element) -> Aggregate {
        Aggregate {
            sum: self.sum + element.value,
            count: self.count + 1,
        }
    }
}

impl fmt::Display for Aggregate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.sum, self.count)
    }
}

/// A pipeline's progress.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Checkpoint {
    /// The number of the first element that no result includes yet.
    pub next: u64,
    /// The length of a window, in milliseconds. It is at least 1.
    pub window_ms: u64,
}

impl Checkpoint {
    /// Parses the [`Display`](fmt::Display) format. Returns `None` for other data.
    pub fn parse(data: &[u8]) -> Option<Checkpoint> {
        let text = std::str::from_utf8(data).ok()?.strip_prefix("up to ")?;
        let (next, window_ms) = text.strip_suffix(" ms")?.split_once(" in windows of ")?;
        Some(Checkpoint {
            next: next.parse().ok()?,
            window_ms: window_ms.parse().ok().filter(|ms| *ms > 0)?,
        })
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "up to {} in windows of {} ms", self.next, self.window_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_round_trips() {
        let checkpoint = Checkpoint {
            next: 12,
            window_ms: 500,
        };
        assert_eq!(
            Checkpoint::parse(checkpoint.to_string().as_bytes()),
            Some(checkpoint)
        );
        assert_eq!(Checkpoint::parse(b"up to 12 in windows of 0 ms"), None);
        let sum = Aggregate { sum: 9, count: 2 };
        assert_eq!(Aggregate::parse(sum.to_string().as_bytes()), Some(sum));
        for other in ["", "9", "9 at 1", "x at 1 ms"] {
            assert_eq!(Element::parse(other.as_bytes()), None, "{other}");
        }
    }
}
