//! Computes a reply's size in ZooKeeper's wire format. A client disconnects from a server that
//! sends a frame larger than the client's `jute.maxbuffer`.
//!
//! A reply follows a `ReplyHeader`. Strings, buffers and lists have a four-byte length prefix.
//!
//! Sources: `zookeeper.jute`, and `ClientCnxnSocket.readLength` in ZooKeeper 3.9.

use std::sync::Arc;
use zabsim_types::{Acl, Data, OpResult, Reply, Stat};

/// The size of a `ReplyHeader` (xid, zxid, error) in bytes.
const REPLY_HEADER_BYTES: usize = 16;
/// The size of a `Stat` in bytes.
const STAT_BYTES: usize = 68;
/// The size of a `MultiHeader` (type, done, error) in bytes. A multi's reply has one before each
/// result, and one more at the end.
const MULTI_HEADER_BYTES: usize = 9;

/// Returns the size of the reply's frame in bytes, excluding its length prefix.
pub fn reply_len(result: &OpResult) -> usize {
    REPLY_HEADER_BYTES + result.as_ref().map_or(0, body_len)
}

fn body_len(reply: &Reply) -> usize {
    match reply {
        Reply::Created { path, stat } => string_len(path) + optional_stat_len(stat),
        Reply::Set { .. } | Reply::AclSet { .. } | Reply::Exists { .. } => STAT_BYTES,
        Reply::Data { data, .. } | Reply::Reconfigured { data, .. } => {
            buffer_len(data) + STAT_BYTES
        }
        Reply::Children { names, stat } => string_list_len(names) + optional_stat_len(stat),
        Reply::Ephemerals { paths } => string_list_len(paths),
        Reply::Synced { path } => string_len(path),
        Reply::Acl { acl, .. } => acl_len(acl) + STAT_BYTES,
        Reply::Identities { ids } => {
            let ids = ids
                .iter()
                .map(|id| string_len(&id.scheme) + string_len(&id.id));
            4 + ids.sum::<usize>()
        }
        // Both replies consist of one four-byte integer.
        Reply::WatchAdded | Reply::ChildrenNumber { .. } => 4,
        Reply::Multi { results } => {
            let parts = results
                .iter()
                .map(|reply| MULTI_HEADER_BYTES + body_len(reply));
            parts.sum::<usize>() + MULTI_HEADER_BYTES
        }
        Reply::MultiRead { results } => {
            // A failed read has a four-byte error code instead of a body.
            let part = |result: &OpResult| MULTI_HEADER_BYTES + result.as_ref().map_or(4, body_len);
            results.iter().map(part).sum::<usize>() + MULTI_HEADER_BYTES
        }
        Reply::MultiFailed { errors } => {
            (MULTI_HEADER_BYTES + 4) * errors.len() + MULTI_HEADER_BYTES
        }
        Reply::Deleted
        | Reply::Checked
        | Reply::Closed
        | Reply::AuthAdded
        | Reply::WatchesRemoved
        | Reply::WatchesChecked => 0,
    }
}

fn optional_stat_len(stat: &Option<Stat>) -> usize {
    stat.map_or(0, |_| STAT_BYTES)
}

fn buffer_len(data: &Data) -> usize {
    4 + data.as_ref().map_or(0, |bytes| bytes.len())
}

fn string_len(text: &str) -> usize {
    4 + text.len()
}

fn string_list_len(texts: &[Arc<str>]) -> usize {
    4 + texts.iter().map(|it| string_len(it)).sum::<usize>()
}

fn acl_len(acl: &Acl) -> usize {
    let entries = acl.entries().iter();
    4 + entries
        .map(|entry| 4 + string_len(&entry.id.scheme) + string_len(&entry.id.id))
        .sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected lengths come from frames that a real server sent.
    #[test]
    fn reply_lengths_match_recorded_frames() {
        let created = Reply::Created {
            path: "/a".into(),
            stat: None,
        };
        assert_eq!(reply_len(&Ok(created)), 0x16);
        let data = Reply::Data {
            data: Some(b"hi".as_slice().into()),
            stat: Stat::default(),
        };
        assert_eq!(reply_len(&Ok(data)), 0x5a);
        let errors = vec![zabsim_types::ErrorCode::Ok; 2];
        assert_eq!(reply_len(&Ok(Reply::MultiFailed { errors })), 0x33);
    }
}
