//! A passive decoder for the traffic between a leader and its learners (followers and observers).
//!
//! Packets have no length prefix, and a SNAP packet is followed by a raw snapshot.
//!
//! Source: `QuorumPacket`, `Leader` and `LearnerHandler` in ZooKeeper 3.9.

use crate::error::{Cause, DecodeError};
use crate::jute::Reader;
use zabsim_types::Zxid;

macro_rules! packets {
    ($($number:literal $name:ident $text:literal)*) => {
        /// The type of a packet between servers.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        #[allow(missing_docs, reason = "the variants are ZooKeeper's packet names")]
        pub enum QuorumPacketKind { $($name,)* }

        impl QuorumPacketKind {
            fn from_number(number: i32) -> Option<QuorumPacketKind> {
                match number { $($number => Some(QuorumPacketKind::$name),)* _ => None }
            }

            /// Returns ZooKeeper's name for this packet type.
            pub const fn name(self) -> &'static str {
                match self { $(QuorumPacketKind::$name => $text,)* }
            }
        }
    };
}
packets! {
    1 Request "REQUEST"
    2 Proposal "PROPOSAL"
    3 Ack "ACK"
    4 Commit "COMMIT"
    5 Ping "PING"
    6 Revalidate "REVALIDATE"
    7 Sync "SYNC"
    8 Inform "INFORM"
    9 CommitAndActivate "COMMITANDACTIVATE"
    10 NewLeader "NEWLEADER"
    11 FollowerInfo "FOLLOWERINFO"
    12 UpToDate "UPTODATE"
    13 Diff "DIFF"
    14 Trunc "TRUNC"
    15 Snap "SNAP"
    16 ObserverInfo "OBSERVERINFO"
    17 LeaderInfo "LEADERINFO"
    18 AckEpoch "ACKEPOCH"
    19 InformAndActivate "INFORMANDACTIVATE"
}

/// A packet between a leader and a learner.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumPacket {
    /// The packet's type.
    pub kind: QuorumPacketKind,
    /// A zxid, whose meaning depends on the type.
    pub zxid: Zxid,
    /// The packet's payload. Empty if it was null.
    pub data: Vec<u8>,
}

/// Decodes one direction of a connection between a learner and its leader.
#[derive(Debug, Default)]
pub struct QuorumStream {
    /// The received bytes that are not decoded yet.
    bytes: Vec<u8>,
    /// Whether the stream is inside a snapshot, which is skipped.
    is_in_snapshot: bool,
}

/// The length-prefixed signature that ends a snapshot.
const SNAPSHOT_END: &[u8] = b"\0\0\0\x0aBenWasHere";

/// The maximum payload size in bytes, far above the default `jute.maxbuffer`.
const DATA_BYTES_MAX: usize = 64 << 20;

impl QuorumStream {
    /// Buffers bytes from the stream.
    pub fn receive(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Decodes the next packet, or returns `None` if it has not fully arrived. The stream is
    /// unusable after an error.
    pub fn poll_packet(&mut self) -> Result<Option<QuorumPacket>, DecodeError> {
        Ok(self.poll_with_offset()?.map(|(packet, _)| packet))
    }

    /// Like [`Self::poll_packet`], and also returns the number of bytes from the packet's start to
    /// the end of all received bytes.
    pub fn poll_with_offset(&mut self) -> Result<Option<(QuorumPacket, usize)>, DecodeError> {
        if self.is_in_snapshot && !self.skip_snapshot() {
            return Ok(None);
        }
        let Some((packet, length)) = read_packet(&self.bytes)? else {
            return Ok(None);
        };
        let from_end = self.bytes.len();
        self.bytes.drain(..length);
        self.is_in_snapshot = packet.kind == QuorumPacketKind::Snap;
        Ok(Some((packet, from_end)))
    }

    /// Skips the buffered part of a snapshot. Returns whether the snapshot has ended.
    fn skip_snapshot(&mut self) -> bool {
        let mut windows = self.bytes.windows(SNAPSHOT_END.len());
        let end = windows.position(|window| window == SNAPSHOT_END);
        let skipped = match end {
            Some(at) => at + SNAPSHOT_END.len(),
            // Keep the last bytes, which may be the start of the signature.
            None => self.bytes.len().saturating_sub(SNAPSHOT_END.len() - 1),
        };
        self.bytes.drain(..skipped);
        self.is_in_snapshot = end.is_none();
        end.is_some()
    }
}

/// Decodes the packet at the start of `bytes` and returns it with its size, or `None` if it is
/// incomplete.
fn read_packet(bytes: &[u8]) -> Result<Option<(QuorumPacket, usize)>, DecodeError> {
    const RECORD: &str = "packet between servers";
    // The size of the type, the zxid and the payload's length prefix.
    const HEADER_BYTES: usize = 16;
    // The smallest packet is a header and the four-byte count of `authinfo`.
    if bytes.len() < HEADER_BYTES + 4 {
        return Ok(None);
    }
    let mut reader = Reader::new(bytes, RECORD);
    let number = reader.int("type")?;
    let kind = QuorumPacketKind::from_number(number)
        .ok_or_else(|| reader.unknown_value_error("type", number, "1 to 19"))?;
    let zxid = reader.zxid("zxid")?;
    let length = reader.int("data")?;
    let length_error = |found| DecodeError {
        record: RECORD,
        field: "data",
        at: HEADER_BYTES - 4,
        cause: Cause::Length {
            found,
            most: DATA_BYTES_MAX,
        },
    };
    let length = match usize::try_from(length) {
        Ok(length) if length <= DATA_BYTES_MAX => length,
        _ if length == -1 => 0,
        _ => return Err(length_error(length)),
    };
    let Some(rest) = bytes
        .get(HEADER_BYTES + length..)
        .filter(|rest| rest.len() >= 4)
    else {
        return Ok(None);
    };
    let mut auth_reader = Reader::new(rest, RECORD);
    // Skip `authinfo`, the client's identities in a forwarded request. Each identity is two
    // length-prefixed strings: a scheme and an ID.
    let count = auth_reader.int("authinfo")?;
    let mut auth_bytes = 4;
    for _ in 0..i64::from(count) * 2 {
        let Some(length) = rest.get(auth_bytes..auth_bytes + 4) else {
            return Ok(None);
        };
        let length = Reader::new(length, RECORD).int("authinfo")?.max(0) as usize;
        auth_bytes += 4 + length;
    }
    if rest.len() < auth_bytes {
        return Ok(None);
    }
    let data = bytes[HEADER_BYTES..HEADER_BYTES + length].to_vec();
    Ok(Some((
        QuorumPacket { kind, zxid, data },
        HEADER_BYTES + length + auth_bytes,
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Encodes a packet with the type number `kind` and a null `authinfo`.
    fn encode_packet(kind: i32, zxid: u64, data: Option<&[u8]>) -> Vec<u8> {
        let mut bytes = kind.to_be_bytes().to_vec();
        bytes.extend(zxid.to_be_bytes());
        bytes.extend(data.map_or(-1, |data| data.len() as i32).to_be_bytes());
        bytes.extend(data.unwrap_or_default());
        bytes.extend((-1i32).to_be_bytes());
        bytes
    }

    fn drain_packet_names(stream: &mut QuorumStream) -> Vec<&'static str> {
        let next = || stream.poll_packet().expect("the packets are valid");
        std::iter::from_fn(next)
            .map(|packet| packet.kind.name())
            .collect()
    }

    #[test]
    fn split_packets_are_decoded_and_snapshots_skipped() {
        let mut all = encode_packet(17, 1 << 32, Some(&[0, 0, 0, 1]));
        all.extend(encode_packet(15, 7, None));
        all.extend(b"\0\0\0\x0aBenWas\0\0\0\x05 packet-like bytes \0\0\0\x0aBenWasHere");
        all.extend(encode_packet(10, 1 << 32, None));
        all.extend(encode_packet(12, 0, None));
        let expected = ["LEADERINFO", "SNAP", "NEWLEADER", "UPTODATE"];
        for chunk_bytes in [1, 3, 20, all.len()] {
            let mut stream = QuorumStream::default();
            let mut found = Vec::new();
            for bytes in all.chunks(chunk_bytes) {
                stream.receive(bytes);
                found.extend(drain_packet_names(&mut stream));
            }
            assert_eq!(found, expected, "in pieces of {chunk_bytes}");
        }
    }

    #[test]
    fn a_packet_is_incomplete_until_all_its_identities_arrive() {
        let mut packet = encode_packet(1, 0, None);
        packet[16..].copy_from_slice(&i32::MAX.to_be_bytes());
        let mut stream = QuorumStream::default();
        stream.receive(&packet);
        assert!(drain_packet_names(&mut stream).is_empty());
    }

    #[test]
    fn an_unknown_packet_type_is_an_error() {
        for wrong in [encode_packet(20, 0, None), encode_packet(-1, 0, None)] {
            let mut stream = QuorumStream::default();
            stream.receive(&wrong);
            let error = stream
                .poll_packet()
                .expect_err("the packet type is unknown");
            assert!(error.to_string().contains("1 to 19"), "{error}");
        }
        let mut stream = QuorumStream::default();
        let mut long = encode_packet(2, 0, None);
        long[12..16].copy_from_slice(&i32::MAX.to_be_bytes());
        stream.receive(&long);
        assert!(stream.poll_packet().is_err());
    }
}
