//! Fuzzy snapshots, which are written in chunks while transactions continue to apply.
//!
//! A snapshot is named after the last zxid applied when writing began. It contains all transactions
//! up to that zxid, and possibly parts of later ones. Replaying the log from there yields the
//! correct state, because [`Tree`] tolerates partly applied transactions. The last chunk records
//! the zxid at which writing ended, so a reader knows how far to replay before the state is
//! consistent.
//!
//! The concatenated chunks contain `"ZSNP"`, the format version, the starting zxid, the session
//! table, the nodes in path order, and an end marker with the final zxid and the node count.
//!
//! Source: ZooKeeper 3.9 `FileSnap`, `DataTree.serialize`.

use crate::bugs::BreakableRules;
use crate::database::Database;
use crate::database::node::Node;
use crate::database::tree::Tree;
use crate::encoding::codec::{DecodeError, Reader, Writer};
use crate::encoding::txn::Owner;
use zab::{Payload, SnapshotId};
use zabsim_types::{Acl, ZPath, Zxid};

const MAGIC: u32 = u32::from_be_bytes(*b"ZSNP");
const VERSION: u8 = 2;
/// The byte that precedes each node.
const NODE_TAG: u8 = 1;
/// The byte that follows the last node.
const END_TAG: u8 = 2;
/// Typical size of a serialized node in bytes, for preallocation.
const NODE_BYTES: usize = 100;
/// Maximum number of nodes to preallocate. The estimate from a snapshot's size can be far too high,
/// because the snapshot may hold only a few large nodes.
const PREALLOCATED_NODES_MAX: usize = 1_000;

/// One snapshot being written.
pub(crate) struct SnapshotWriter {
    pub(crate) id: SnapshotId,
    /// The snapshot's zxid. More transactions may apply before the first chunk is written.
    start_zxid: Zxid,
    header_written: bool,
    /// The path of the last node written, or `None` before the first.
    last_path: Option<ZPath>,
    /// The number of nodes written so far.
    nodes: u32,
    /// The ACLs in use when the header was written. A node with any other ACL is written with the
    /// open ACL. `None` unless the injected bug `AclTableBeforeNodes` is active.
    acl_table: Option<Vec<Acl>>,
}

impl SnapshotWriter {
    pub(crate) fn new(id: SnapshotId, start_zxid: Zxid) -> SnapshotWriter {
        SnapshotWriter {
            id,
            start_zxid,
            header_written: false,
            last_path: None,
            nodes: 0,
            acl_table: None,
        }
    }

    /// Serializes up to `nodes_max` nodes, preceded by the header on the first call. Returns the
    /// chunk and whether it is the last.
    pub(crate) fn next_chunk(&mut self, db: &Database, nodes_max: usize) -> (Payload, bool) {
        let mut w = Writer::with_capacity(nodes_max.min(db.tree.len()) * NODE_BYTES);
        if !self.header_written {
            self.header_written = true;
            write_header(&mut w, self.start_zxid, db);
            if !db.tree.bugs.snapshot_has_acls_of_its_nodes() {
                self.acl_table = Some(db.tree.distinct_acls());
            }
        }
        for _ in 0..nodes_max.max(1) {
            let Some((path, node)) = db.tree.after(self.last_path.as_deref()) else {
                w.u8(END_TAG);
                w.zxid(db.applied().max(db.exact_from()).max(self.start_zxid));
                w.u32(self.nodes);
                return (w.bytes.into(), true);
            };
            match &self.acl_table {
                Some(acl_table) if !acl_table.contains(&node.acl) => {
                    let mut node = node.clone();
                    node.acl = Acl::OPEN;
                    write_node(&mut w, &path, &node);
                }
                _ => write_node(&mut w, &path, node),
            }
            self.nodes += 1;
            self.last_path = Some(path);
        }
        (w.bytes.into(), false)
    }
}

fn write_header(w: &mut Writer, start_zxid: Zxid, db: &Database) {
    assert!(
        start_zxid <= db.applied() || !db.tree.bugs.names_snapshot_by_tree(),
        "the snapshot's zxid {start_zxid} must not exceed the last applied zxid {}",
        db.applied()
    );
    w.u32(MAGIC);
    w.u8(VERSION);
    w.zxid(start_zxid);
    let omits_sessions = !db.tree.bugs.snapshot_has_sessions();
    let sessions = db.sessions().iter().filter(|_| !omits_sessions);
    w.list(
        sessions.collect::<Vec<_>>().into_iter(),
        |w, (session, timeout_ms)| {
            w.session(*session);
            w.u32(*timeout_ms);
        },
    );
}

fn write_node(w: &mut Writer, path: &str, node: &Node) {
    w.u8(NODE_TAG);
    w.str(path);
    w.data(&node.data);
    w.zxid(node.czxid);
    w.zxid(node.mzxid);
    w.zxid(node.pzxid);
    w.i64(node.ctime);
    w.i64(node.mtime);
    w.i32(node.version);
    w.i32(node.creates);
    w.i32(node.aversion);
    w.acl(&node.acl);
    w.owner(node.owner);
}

/// A cache of decoded ACLs, keyed by their encoding. A tree has few distinct ACLs, and decoding one
/// takes at least four allocations.
#[derive(Default)]
struct AclCache<'a>(Vec<(&'a [u8], Acl)>);

impl<'a> AclCache<'a> {
    /// Maximum number of cached ACLs. Searching more would be slower than decoding.
    const MAX: usize = 16;

    fn read(&mut self, r: &mut Reader<'a>) -> Result<Acl, DecodeError> {
        let rest = r.rest();
        // The encoding is self-delimiting, so no ACL's bytes are a prefix of another's. A cached
        // encoding that matches the start of the input is therefore the whole ACL.
        if let Some((bytes, acl)) = self.0.iter().find(|(bytes, _)| rest.starts_with(bytes)) {
            r.take(bytes.len())?;
            return Ok(acl.clone());
        }
        let acl = r.acl()?;
        if self.0.len() < Self::MAX {
            self.0
                .push((&rest[..rest.len() - r.rest().len()], acl.clone()));
        }
        Ok(acl)
    }
}

fn read_node<'a>(
    r: &mut Reader<'a>,
    acls: &mut AclCache<'a>,
) -> Result<(ZPath, Node), DecodeError> {
    let path = r.path()?;
    let data = r.data()?;
    let mut node = Node::new(&path, data, Acl::OPEN, Owner::Nobody, r.zxid()?, 0);
    node.mzxid = r.zxid()?;
    node.pzxid = r.zxid()?;
    node.ctime = r.i64()?;
    node.mtime = r.i64()?;
    node.version = r.i32()?;
    node.creates = r.i32()?;
    node.aversion = r.i32()?;
    node.acl = acls.read(r)?;
    node.owner = r.owner()?;
    node.rehash();
    Ok((path, node))
}

/// Decodes a snapshot from its chunks. An empty slice yields the initial state.
pub(crate) fn restore(chunks: &[Payload]) -> Result<Database, DecodeError> {
    match chunks {
        [] => Ok(Database::new()),
        [one] => restore_bytes(one),
        many => restore_bytes(&many.concat()),
    }
}

fn restore_bytes(bytes: &[u8]) -> Result<Database, DecodeError> {
    let mut r = Reader::new(bytes, "snapshot");
    let magic = r.u32()?;
    if magic != MAGIC {
        return Err(r.error(format!(
            "a snapshot begins with {MAGIC:#x}, this with {magic:#x}"
        )));
    }
    let version = r.u8()?;
    if version != VERSION {
        return Err(r.error(format!("version {version}; {VERSION} is understood")));
    }
    let start_zxid = r.zxid()?;
    // Each entry takes 12 bytes: a session ID and a timeout.
    let sessions = r.list(12, |r| Ok((r.session()?, r.u32()?)))?;
    let (mut tree, mut acls) = (
        Tree::with_capacity((bytes.len() / NODE_BYTES).min(PREALLOCATED_NODES_MAX)),
        AclCache::default(),
    );
    loop {
        match r.u8()? {
            NODE_TAG => {
                let (path, node) = read_node(&mut r, &mut acls)?;
                let error_path = path.clone();
                tree.insert_loaded(path, node)
                    .map_err(|reason| r.error(format!("{error_path}: {reason}")))?;
            }
            END_TAG => break,
            other => return Err(r.error(format!("{other} is neither a node nor the end"))),
        }
    }
    let end_zxid = r.zxid()?;
    let nodes = r.u32()? as usize;
    r.end()?;
    if nodes != tree.len() {
        return Err(r.error(format!("{} nodes found, {nodes} were written", tree.len())));
    }
    if end_zxid < start_zxid {
        return Err(r.error(format!("begun at {start_zxid} but finished at {end_zxid}")));
    }
    Ok(Database::restored(tree, sessions, start_zxid, end_zxid))
}
