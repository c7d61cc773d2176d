//! Reads the entries of a service's `ports`, such as `127.0.0.1:8080:80/tcp`. An entry of another
//! protocol, or an invalid one, has no ports.

use crate::node::Node;
use std::num::NonZeroU16;
use std::ops::RangeInclusive;

/// The number of ports of one range that are published. Some files publish thousands.
const RANGE_PORTS_MAX: usize = 16;

/// Returns the texts of the ports outside and inside the container.
fn sides(entry: &Node) -> Option<(Option<&str>, &str)> {
    let text = entry.text("target").or(entry.as_str())?;
    let default = entry.text("protocol").unwrap_or("tcp");
    let (mapping, protocol) = text.split_once('/').unwrap_or((text, default));
    let mut parts = mapping.rsplit(':');
    let inner = parts
        .next()
        .filter(|_| protocol.eq_ignore_ascii_case("tcp"))?;
    Some((parts.next().or(entry.text("published")), inner))
}

fn range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let [first, last] = [first, last].map(|it| it.parse::<NonZeroU16>().ok());
    Some(first?.get()..=last?.get())
}

/// Returns the container's ports.
pub fn inner(entry: &Node) -> impl Iterator<Item = u16> {
    let ports = sides(entry).and_then(|(_, inner)| range(inner));
    ports.into_iter().flatten().take(RANGE_PORTS_MAX)
}

/// Returns each port outside the container with the port inside. Docker chooses the outer port at
/// random if the entry has none.
pub fn mappings(entry: &Node) -> Vec<(u16, u16)> {
    let ranges = sides(entry).and_then(|(outer, inner)| range(outer?).zip(range(inner)));
    let pairs = ranges
        .into_iter()
        .flat_map(|(outer, inner)| outer.zip(inner));
    pairs.take(RANGE_PORTS_MAX).collect()
}
