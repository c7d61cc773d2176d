//! Parses snapshot files.
//!
//! A snapshot contains a header, the sessions, a table of ACLs, the nodes and a seal. Parents
//! precede their children. Since 3.6 a digest of the tree may follow, and since 3.9 the last zxid.
//! Each of these two has its own seal.
//!
//! A *seal* is an Adler-32 checksum of all preceding bytes, followed by the string `/`.

use crate::jute::{self, FileFields};
use crate::{Damage, compression};
use std::collections::BTreeMap;
use zabsim_collections::Lookup;
use zabsim_model::{InitialNode, Life};
use zabsim_types::{Acl, SessionId, Stat, ZPath};
use zabsim_wire::jute::Reader;

/// The first bytes of an uncompressed snapshot.
pub(crate) const MAGIC: [u8; 4] = *b"ZKSN";

/// The ACL number that stands for the open ACL. The snapshot's ACL table has no entry for it.
const OPEN_ACL: i64 = -1;

/// The size of the optional tree digest, without its seal.
const DIGEST_BYTES: usize = 20;
/// The size of the optional last zxid, without its seal.
const LAST_ZXID_BYTES: usize = 8;
/// The size of the seal that ends a section: an 8-byte checksum, a 4-byte length and `/`.
const SEAL_BYTES: usize = 13;

/// A node as a snapshot stores it.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct StoredNode {
    /// The node. Its ACL is empty unless `has_acl` is set.
    pub node: InitialNode,
    /// Whether the snapshot's ACL table contains the node's ACL. The table is written before the
    /// nodes, so it lacks any ACL that was first used during the snapshot. The log supplies such an
    /// ACL.
    pub has_acl: bool,
}

/// Parses a plain or compressed snapshot, and returns the sessions with their timeouts in
/// milliseconds. `visit` receives each node, and may reject it by returning a reason. The checksum
/// is verified only after the last node.
pub fn parse(
    bytes: &[u8],
    visit: &mut dyn FnMut(StoredNode) -> Result<(), String>,
) -> Result<BTreeMap<SessionId, u32>, Damage> {
    match compression::decompress(bytes)? {
        None => parse_plain(bytes, visit),
        Some(plain) => parse_plain(&plain, visit).map_err(|damage| Damage {
            is_decompressed: true,
            ..damage
        }),
    }
}

/// Like [`parse`], for uncompressed bytes.
fn parse_plain(
    bytes: &[u8],
    visit: &mut dyn FnMut(StoredNode) -> Result<(), String>,
) -> Result<BTreeMap<SessionId, u32>, Damage> {
    let mut reader = jute::reader(bytes, 0);
    reader.header(MAGIC, "snapshot")?;
    let mut sessions = BTreeMap::new();
    // An entry of either table has at least 12 bytes: an 8-byte key and a 4-byte timeout or length.
    for _ in 0..reader.length("session table", 12)?.unwrap_or(0) {
        let session = SessionId(reader.long("session ID")?);
        sessions.insert(session, reader.int("session timeout")?.max(0) as u32);
    }
    let mut acls = Lookup::new();
    for _ in 0..reader.length("ACL table", 12)?.unwrap_or(0) {
        acls.insert(reader.long("ACL number")?, reader.stored_acl()?);
    }
    acls.insert(OPEN_ACL, Acl::OPEN);
    loop {
        let (at, path) = (reader.at, reader.stored_text("node path")?);
        // A snapshot stores the root's path as an empty string, and ends its nodes with the path
        // `/`.
        let path = match &*path {
            "/" => break,
            "" => "/".into(),
            _ => path,
        };
        let node = read_node(&mut reader, path, &acls, &sessions)?;
        visit(node).map_err(|reason| Damage::new(at, reason))?;
    }
    let mut seals = Seals::default();
    seals.verify(&mut reader, bytes)?;
    if reader.remaining() > LAST_ZXID_BYTES + SEAL_BYTES {
        for _ in 0..DIGEST_BYTES / 4 {
            reader.int("tree digest")?;
        }
        seals.verify(&mut reader, bytes)?;
    }
    if reader.remaining() > 0 {
        reader.long("last zxid")?;
        seals.verify(&mut reader, bytes)?;
    }
    match reader.remaining() {
        0 => Ok(sessions),
        _ => Err(Damage::new(reader.at, "unexpected data after the snapshot")),
    }
}

/// Reads the part of a node that follows its path. `acls` and `sessions` are the snapshot's tables.
fn read_node(
    reader: &mut Reader<'_>,
    path: ZPath,
    acls: &Lookup<i64, Acl>,
    sessions: &BTreeMap<SessionId, u32>,
) -> Result<StoredNode, Damage> {
    const STAT: &str = "node stat";
    let data = reader.buffer("node data")?.map(Into::into);
    let acl = acls.get(&reader.long("node ACL")?);
    let has_acl = acl.is_some();
    let acl = acl.cloned().unwrap_or_else(|| Acl::new(Vec::new()));
    let mut node = InitialNode::new(path, data, acl, &Stat::default());
    (node.czxid, node.mzxid) = (reader.zxid(STAT)?, reader.zxid(STAT)?);
    (node.ctime, node.mtime) = (reader.long(STAT)?, reader.long(STAT)?);
    // The stored cversion counts only creations, unlike the one that clients see.
    (node.version, node.next_sequence) = (reader.int(STAT)?, reader.int(STAT)?);
    node.aversion = reader.int(STAT)?;
    (node.owner, node.life) = decode_owner(reader.long(STAT)?, sessions);
    node.pzxid = reader.zxid(STAT)?;
    Ok(StoredNode { node, has_acl })
}

/// Decodes `ephemeralOwner`, which also marks containers and TTL nodes (`EphemeralType`). For a TTL
/// node, the top byte is 0xff and the low 40 bits hold the TTL in milliseconds. A session ID can
/// have the same form, so a value that is in `sessions` counts as a session.
fn decode_owner(owner: i64, sessions: &BTreeMap<SessionId, u32>) -> (SessionId, Life) {
    const TTL_BITS: u32 = 40;
    let is_ttl = owner as u64 >> TTL_BITS == 0xff_0000;
    match owner {
        i64::MIN => (SessionId::NONE, Life::Container),
        _ if is_ttl && !sessions.contains_key(&SessionId(owner)) => {
            (SessionId::NONE, Life::Ttl(owner & ((1 << TTL_BITS) - 1)))
        }
        _ => (SessionId(owner), Life::Unbound),
    }
}

/// The running checksum of a snapshot.
#[derive(Default)]
struct Seals {
    checksum: adler2::Adler32,
    /// The number of bytes that `checksum` covers.
    covered: usize,
}

impl Seals {
    /// Reads the seal at the reader's position, and verifies it against all preceding `bytes`.
    fn verify(&mut self, reader: &mut Reader<'_>, bytes: &[u8]) -> Result<(), Damage> {
        let at = reader.at;
        self.checksum.write_slice(&bytes[self.covered..at]);
        let from = std::mem::replace(&mut self.covered, at);
        if reader.long("checksum")? != i64::from(self.checksum.checksum()) {
            let reason = format!("bytes {from} to {at} do not match the checksum");
            return Err(Damage::new(at, reason));
        }
        match reader.buffer("end marker")? {
            Some(b"/") => Ok(()),
            _ => Err(Damage::new(at + 8, "corrupt end marker")),
        }
    }
}
