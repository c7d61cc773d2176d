//! Builds the responses of an authoritative DNS server (RFC 1035, and RFC 3596 for IPv6) from a
//! table of names. The shim and the simulator each run such a server.

use super::host::IpFamily;
use std::net::{IpAddr, Ipv4Addr};

/// The size of a message's header, in bytes.
const HEADER_BYTES: usize = 12;
/// The maximum size of a response. The server omits the addresses that do not fit, because it does
/// not serve TCP.
const RESPONSE_BYTES_MAX: usize = 512;
/// The maximum size of a question: a name of 255 bytes, a type and a class.
const QUESTION_BYTES_MAX: usize = 255 + 4;
/// The header flags of an authoritative response, with recursion desired and available.
const RESPONSE_FLAGS: u16 = 0x8580;
/// The response code `NXDOMAIN`.
const NO_SUCH_NAME: u16 = 3;

// Record types.
const A: u16 = 1;
const PTR: u16 = 12;
const AAAA: u16 = 28;
const SRV: u16 = 33;

/// An SRV record (RFC 2782): its name in lowercase, a port, and the name of the host.
pub type ServiceRecord = (String, u16, String);

/// Returns the response to `query`, or `None` if the query is malformed.
///
/// `names` has one entry for each name and host. The response lists addresses in that order, and a
/// reverse lookup returns the first name of a host.
pub fn respond(query: &[u8], names: &[(String, Ipv4Addr)], family: IpFamily) -> Option<Vec<u8>> {
    respond_with_services(query, (names, &[]), family)
}

/// Like [`respond`], with SRV records.
pub fn respond_with_services(
    query: &[u8],
    (names, services): (&[(String, Ipv4Addr)], &[ServiceRecord]),
    family: IpFamily,
) -> Option<Vec<u8>> {
    let (name, kind, question) = parse_question(query)?;
    let mut records = records_of(&name, names, family);
    for (_, port, target) in services.iter().filter(|it| it.0 == name) {
        // The priority and the weight precede the port.
        let fields = [0, 1, *port].map(u16::to_be_bytes);
        records.push((SRV, [fields.as_flattened(), &encode_name(target)].concat()));
    }
    let (mut answers, mut count) = (Vec::new(), 0);
    for (_, data) in records.iter().filter(|record| record.0 == kind) {
        // The fields are a pointer to the name in the question, the type, the class `IN`, the two
        // halves of the TTL, and the length. The TTL is 0 because addresses can change.
        let pointer = 0xc000 | HEADER_BYTES as u16;
        let fields = [pointer, kind, 1, 0, 0, data.len() as u16].map(u16::to_be_bytes);
        let record = [fields.as_flattened(), data].concat();
        if HEADER_BYTES + question.len() + answers.len() + record.len() <= RESPONSE_BYTES_MAX {
            answers.extend(record);
            count += 1;
        }
    }
    let flags = RESPONSE_FLAGS | if records.is_empty() { NO_SUCH_NAME } else { 0 };
    // The header after the query's ID: the flags, then the numbers of questions, answers, authority
    // records and additional records.
    let header = [flags, 1, count, 0, 0].map(u16::to_be_bytes);
    Some([&query[..2], header.as_flattened(), question, &answers].concat())
}

/// Returns the name whose address was requested, if `response` reports that it does not exist.
#[doc(hidden)]
pub fn unknown_name(response: &[u8]) -> Option<String> {
    let (name, kind, _) = parse_question(response)?;
    let is_unknown = response[2..4] == (RESPONSE_FLAGS | NO_SUCH_NAME).to_be_bytes();
    (is_unknown && matches!(kind, A | AAAA)).then_some(name)
}

/// Returns the name in lowercase, the record type and the bytes of a message's question.
fn parse_question(message: &[u8]) -> Option<(String, u16, &[u8])> {
    let (mut rest, mut labels) = (message.get(HEADER_BYTES..)?, Vec::new());
    while let length @ 1.. = *rest.split_off_first()? {
        labels.push(rest.split_off(..usize::from(length))?);
    }
    let name = String::from_utf8_lossy(&labels.join(&b'.')).to_ascii_lowercase();
    let kind = u16::from_be_bytes(*rest.split_off(..4)?.first_chunk()?);
    let question = &message[HEADER_BYTES..message.len() - rest.len()];
    (question.len() <= QUESTION_BYTES_MAX).then_some((name, kind, question))
}

/// Returns the type and data of each record of `name`, which must be in lowercase.
fn records_of(name: &str, names: &[(String, Ipv4Addr)], family: IpFamily) -> Vec<(u16, Vec<u8>)> {
    if let Some(address) = reversed_address(name) {
        let mut hosts = names.iter();
        let host = hosts.find(|(_, host)| family.addresses(*host).any(|it| it == address));
        return Vec::from_iter(host.map(|(name, _)| (PTR, encode_name(name))));
    }
    let hosts = names.iter().filter(|it| it.0.eq_ignore_ascii_case(name));
    let addresses = hosts.flat_map(|(_, host)| family.addresses(*host));
    let records = addresses.map(|address| match address {
        IpAddr::V4(address) => (A, address.octets().to_vec()),
        IpAddr::V6(address) => (AAAA, address.octets().to_vec()),
    });
    records.collect()
}

/// Returns the address that the name in a reverse lookup stands for, or `None` for other names.
fn reversed_address(name: &str) -> Option<IpAddr> {
    let parts = |suffix| Some(Vec::from_iter(name.strip_suffix(suffix)?.rsplit('.')));
    if let Some(octets) = parts(".in-addr.arpa") {
        return octets.join(".").parse().ok().map(IpAddr::V4);
    }
    let nibbles = parts(".ip6.arpa").filter(|nibbles| nibbles.len() == 32)?;
    let bits = u128::from_str_radix(&nibbles.concat(), 16).ok()?;
    Some(IpAddr::V6(bits.into()))
}

/// Encodes a name as labels with length prefixes, followed by the empty label.
fn encode_name(name: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for label in name.split('.').chain([""]) {
        bytes.push(label.len() as u8);
        bytes.extend(label.bytes());
    }
    bytes
}
