//! A decoded message survives another round trip, and a truncated one is rejected.

use crate::protocol::{self, Field, Report, Request, Setup, inspection};
use std::fmt::Debug;

/// The first byte of an input selects one of these.
const TYPES: [fn(&[u8]) -> bool; 15] = [
    round_trip::<Setup>,
    round_trip::<Request>,
    round_trip::<Report>,
    round_trip::<inspection::Request>,
    round_trip::<inspection::Reply>,
    round_trip::<protocol::Input>,
    round_trip::<protocol::Output>,
    round_trip::<protocol::Control>,
    round_trip::<protocol::Event>,
    round_trip::<protocol::FileEvent>,
    round_trip::<protocol::Query>,
    round_trip::<protocol::Analysis>,
    round_trip::<protocol::SiteName>,
    round_trip::<protocol::Freezing>,
    round_trip::<protocol::Restore>,
];

fn round_trip<T: Field + Debug>(mut bytes: &[u8]) -> bool {
    let Some(message) = T::take(&mut bytes) else {
        return false;
    };
    let mut encoded = Vec::new();
    message.put(&mut encoded);
    let mut rest = &encoded[..];
    let again = T::take(&mut rest).expect("an encoded message is valid");
    assert_eq!(format!("{again:?}"), format!("{message:?}"));
    assert!(rest.is_empty());
    for length in [encoded.len() / 2, encoded.len() - 1] {
        assert!(T::take(&mut &encoded[..length]).is_none());
    }
    true
}

/// Returns each variant of each type, with fields that are zero or empty.
pub fn samples() -> Vec<Vec<u8>> {
    let mut samples = Vec::new();
    for kind in 0..TYPES.len() as u8 {
        let before = samples.len();
        let variants = (0..=u8::MAX).filter_map(|tag| {
            let padded = [16, 64, 256].map(|zeros| [vec![kind, tag], vec![0; zeros]].concat());
            padded.into_iter().find(|it| check(it))
        });
        // A struct accepts any first byte, and no enum has more variants than this.
        samples.extend(variants.take(64));
        assert!(samples.len() > before, "type {kind} has no sample");
    }
    samples
}

pub fn check(bytes: &[u8]) -> bool {
    bytes
        .split_first()
        .is_some_and(|(kind, rest)| TYPES[usize::from(*kind) % TYPES.len()](rest))
}
