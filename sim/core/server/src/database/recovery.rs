//! Rebuilds a server's state from its disk, so that checks can verify what a restart would recover.

use crate::database::initial_state::InitialState;
use crate::database::snapshot::restore;
use crate::database::{Database, Outcome};
use crate::encoding::txn::Txn;
use zab::{InjectedBugs, Payload, Zxid};

/// Replays `txns` over a snapshot, as a server with `bugs` would, and returns the last zxid and the
/// state's digest. The digest is comparable with that of `Note::Applied` at the same zxid.
///
/// `snapshot` holds the snapshot's chunks. If it is empty, replay starts from an empty database,
/// with `config` as [`Rules::first_configuration`](crate::Rules).
///
/// Returns an error if decoding fails or a zxid is out of order. It is also an error if the log
/// ends before the last transaction that applied while the snapshot was being written, or if the
/// tree's indexes do not match its nodes.
pub fn digest_of<'a>(
    bugs: InjectedBugs,
    config: Option<&str>,
    snapshot: &[Payload],
    txns: impl IntoIterator<Item = (Zxid, &'a [u8])>,
) -> Result<(Zxid, u64), String> {
    digest_from(None, bugs, config, snapshot, txns)
}

/// Returns the last zxid that was applied while `snapshot` was being written, or `None` if the
/// snapshot cannot be decoded. A server must replay up to that zxid before its tree is consistent.
pub fn snapshot_end(snapshot: &[Payload]) -> Option<Zxid> {
    restore(snapshot).ok().map(|db| Zxid(db.exact_from().0))
}

/// Like [`digest_of`], for servers that started from the state `initial`. `None` means an empty
/// database.
pub fn digest_from<'a>(
    initial: Option<&InitialState>,
    bugs: InjectedBugs,
    config: Option<&str>,
    snapshot: &[Payload],
    txns: impl IntoIterator<Item = (Zxid, &'a [u8])>,
) -> Result<(Zxid, u64), String> {
    let mut db = match (snapshot, initial) {
        ([], Some(initial)) => initial.database(config),
        ([], None) => Database::initial(config),
        (chunks, _) => restore(chunks).map_err(|error| error.to_string())?,
    };
    db.tree.bugs = bugs;
    let mut outcome = Outcome::default();
    for (zxid, payload) in txns {
        let txn = Txn::decode_shared(payload).map_err(|error| format!("{zxid}: {error}"))?;
        let zxid = zabsim_types::Zxid(zxid.0);
        if zxid <= db.applied() {
            return Err(format!("{zxid} comes after {}", db.applied()));
        }
        db.apply(zxid, &txn, &mut outcome);
    }
    match db.digest() {
        Some(digest) => {
            db.tree.verify_indexes()?;
            Ok((Zxid(db.applied().0), digest))
        }
        None => Err(format!(
            "the snapshot was written until {} was applied, but the log ends at {}",
            db.exact_from(),
            db.applied()
        )),
    }
}
