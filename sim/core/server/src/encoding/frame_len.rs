//! The size of a request in ZooKeeper's wire format, for enforcing `jute.maxbuffer`.
//!
//! Source: `zookeeper.jute`. A request follows its `RequestHeader`, and strings and buffers have a
//! four-byte length prefix.

use zabsim_types::{Acl, Data, Op};

/// Bytes in a `RequestHeader`: xid and type.
const HEADER_LEN: usize = 8;
/// Bytes in the `MultiHeader` (type, done, error) that precedes each part and ends the list.
const PART_HEADER_LEN: usize = 9;

/// Whether the request fits into a frame of `max` bytes.
pub(crate) fn fits(op: &Op, max: usize) -> bool {
    // Try a cheap upper bound first, to avoid scanning the strings. A string's wire encoding is at
    // most 1.5 times as long as its UTF-8 encoding.
    let string_len_bound = |text: &str| 4 + text.len() + text.len() / 2;
    HEADER_LEN + body_len(op, &string_len_bound) <= max
        || HEADER_LEN + body_len(op, &exact_string_len) <= max
}

/// The encoded size of a string. A character that takes four bytes in UTF-8 takes six in Java's
/// modified UTF-8, as two three-byte surrogates.
fn exact_string_len(text: &str) -> usize {
    let pairs = text.bytes().filter(|byte| *byte >= 0xf0).count();
    4 + text.len() + 2 * pairs
}

/// The size in bytes of a request without its header. `string_len` measures each string. The added
/// constants are the fixed-size fields: 1 byte for a watch flag, 4 for a version or type, and 8 for
/// a TTL or configuration version.
fn body_len(op: &Op, string_len: &impl Fn(&str) -> usize) -> usize {
    match op {
        Op::Create {
            path,
            data,
            mode,
            acl,
            ..
        } => {
            let flags = 4;
            let ttl = mode.ttl_ms().map_or(0, |_| 8);
            string_len(path) + buffer_len(data) + acl_len(acl, string_len) + flags + ttl
        }
        Op::SetData { path, data, .. } => string_len(path) + buffer_len(data) + 4,
        Op::SetAcl { path, acl, .. } => string_len(path) + acl_len(acl, string_len) + 4,
        Op::Delete { path, .. }
        | Op::Check { path, .. }
        | Op::AddWatch { path, .. }
        | Op::RemoveWatches { path, .. }
        | Op::CheckWatches { path, .. } => string_len(path) + 4,
        Op::GetData { path, .. } | Op::Exists { path, .. } | Op::GetChildren { path, .. } => {
            string_len(path) + 1
        }
        Op::Sync { path, .. }
        | Op::GetAcl { path }
        | Op::DeleteContainer { path }
        | Op::GetEphemerals { prefix: path }
        | Op::GetAllChildrenNumber { path } => string_len(path),
        Op::AddAuth { scheme, auth } => 4 + string_len(scheme) + string_len(auth),
        Op::Multi { ops } | Op::MultiRead { ops } => {
            let parts = ops
                .iter()
                .map(|op| PART_HEADER_LEN + body_len(op, string_len));
            parts.sum::<usize>() + PART_HEADER_LEN
        }
        Op::Reconfig {
            joining,
            leaving,
            new_members,
            ..
        } => {
            let texts = [joining, leaving, new_members].into_iter();
            texts
                .map(|it| string_len(it.as_deref().unwrap_or("")))
                .sum::<usize>()
                + 8
        }
        Op::CloseSession | Op::WhoAmI => 0,
    }
}

fn buffer_len(data: &Data) -> usize {
    4 + data.as_ref().map_or(0, |bytes| bytes.len())
}

fn acl_len(acl: &Acl, string_len: &impl Fn(&str) -> usize) -> usize {
    let entries = acl.entries().iter();
    4 + entries
        .map(|entry| 4 + string_len(&entry.id.scheme) + string_len(&entry.id.id))
        .sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::CreateMode;

    /// The maximum data size for a create of `/a` was measured on a real server.
    #[test]
    fn the_limit_includes_header_path_and_acl() {
        let create = |bytes: usize| Op::Create {
            path: "/a".into(),
            data: Some(vec![0; bytes].into()),
            mode: CreateMode::Persistent,
            with_stat: false,
            acl: Acl::OPEN,
        };
        assert!(fits(&create(1_048_526), 0xf_ffff));
        assert!(!fits(&create(1_048_527), 0xf_ffff));
    }

    #[test]
    fn a_character_above_u_ffff_counts_as_six_bytes() {
        let exists = |path: &str| Op::Exists {
            path: path.into(),
            watch: false,
        };
        let len = |path: &str| (0..).find(|max| fits(&exists(path), *max));
        assert_eq!(len("/aa"), Some(8 + 4 + 3 + 1));
        assert_eq!(len("/日"), Some(8 + 4 + 4 + 1));
        assert_eq!(len("/😀"), Some(8 + 4 + 7 + 1));
    }
}
