//! A DNS response repeats its query, counts its records correctly and fits in 512 bytes.

use crate::protocol::{IpFamily, dns};
use std::net::Ipv4Addr;

const HEADER: [u8; 12] = [0x12, 0x34, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];

fn query(name: &str, kind: u8) -> Vec<u8> {
    let mut bytes = HEADER.to_vec();
    for label in name.split('.') {
        bytes.push(label.len() as u8);
        bytes.extend(label.bytes());
    }
    bytes.extend([0, 0, kind, 0, 1]);
    bytes
}

pub fn samples() -> Vec<Vec<u8>> {
    let ipv6 = format!("1.0.0.0.0.0.a.0.{}d.f.ip6.arpa", "0.".repeat(22));
    vec![
        query("db.test", 1),
        query("DB.test", 28),
        query("1.0.0.10.in-addr.arpa", 12),
        query(&ipv6, 12),
        query(&["a"; 127].join("."), 1),
    ]
}

pub fn check(query: &[u8]) -> bool {
    // The name has more addresses than a response can hold.
    let names = Vec::from_iter((1..40).map(|it| ("db.test".into(), Ipv4Addr::new(10, 0, 0, it))));
    let Some(response) = dns::respond(query, &names, IpFamily::Dual) else {
        return false;
    };
    assert!(response.len() <= 512);
    assert_eq!(response[..2], query[..2]);
    let mut at = HEADER.len();
    while response[at] != 0 {
        at += 1 + usize::from(response[at]);
    }
    let kind = &query[at + 1..at + 3];
    at += 5;
    assert_eq!(response[HEADER.len()..at], query[HEADER.len()..at]);
    for _ in 0..response[7] {
        assert_eq!(&response[at + 2..at + 4], kind);
        at += 12 + usize::from(response[at + 11]);
    }
    assert_eq!(at, response.len());
    true
}

#[test]
fn a_name_over_255_bytes_is_malformed() {
    for labels in [300, 128] {
        assert!(!check(&query(&vec!["a"; labels].join("."), 1)));
    }
}
