//! The size of a request on the wire, for enforcing `jute.maxbuffer`.
//!
//! Source: `zookeeper.jute`. Integers take 4 or 8 bytes and booleans one. Strings, buffers and
//! lists have a length prefix.

use zabsim_types::{Acl, Data, Op, ZPath};

/// The size of the request's frame in bytes, excluding its length prefix.
pub fn frame_len(op: &Op) -> usize {
    let header = match op {
        // The xid and opcode, and for `addAuth` a type field.
        Op::AddAuth { .. } => 8 + 4,
        _ => 8,
    };
    header + body_len(op)
}

/// The encoded size of a request without its header, in bytes.
fn body_len(op: &Op) -> usize {
    // A trailing `+ 4` is an integer field (flags, version, mode or watcher type), `+ 1` is the
    // watch flag, and `+ 8` is the configuration version.
    match op {
        Op::Create {
            path,
            data: with,
            mode,
            acl,
            ..
        } => {
            let ttl = if mode.ttl_ms().is_some() { 8 } else { 0 };
            string_len(path) + data_len(with) + acl_len(acl) + 4 + ttl
        }
        Op::Delete { path, .. } | Op::Check { path, .. } => string_len(path) + 4,
        Op::SetData {
            path, data: with, ..
        } => string_len(path) + data_len(with) + 4,
        Op::GetData { path, .. } | Op::Exists { path, .. } | Op::GetChildren { path, .. } => {
            string_len(path) + 1
        }
        Op::Sync { path, .. }
        | Op::GetAcl { path }
        | Op::GetAllChildrenNumber { path }
        | Op::GetEphemerals { prefix: path } => string_len(path),
        // This request carries the path without a length prefix.
        Op::DeleteContainer { path } => path.len(),
        Op::SetAcl { path, acl, .. } => string_len(path) + acl_len(acl) + 4,
        Op::AddAuth { scheme, auth } => string_len(scheme) + string_len(auth),
        Op::AddWatch { path, .. }
        | Op::RemoveWatches { path, .. }
        | Op::CheckWatches { path, .. } => string_len(path) + 4,
        Op::Multi { ops } | Op::MultiRead { ops } => {
            // Each part and the end marker have a header of type, done flag and error.
            ops.iter().map(|op| 9 + body_len(op)).sum::<usize>() + 9
        }
        Op::Reconfig {
            joining,
            leaving,
            new_members,
            ..
        } => {
            let texts = [joining, leaving, new_members].into_iter();
            texts
                .map(|text| 4 + text.as_ref().map_or(0, |text| text.len()))
                .sum::<usize>()
                + 8
        }
        Op::WhoAmI | Op::CloseSession => 0,
    }
}

/// The encoded size of a string. A character above U+FFFF takes two three-byte surrogates.
fn string_len(text: &ZPath) -> usize {
    4 + text.len() + 2 * text.chars().filter(|c| *c > '\u{ffff}').count()
}

fn data_len(data: &Data) -> usize {
    4 + data.as_ref().map_or(0, |bytes| bytes.len())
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
    use crate::reference::Settings;
    use zabsim_types::CreateMode;

    /// A real server accepted at most 1,048,526 bytes of data in a create of `/a`.
    #[test]
    fn the_largest_create_is_as_large_as_recorded() {
        let create = |n: usize| Op::Create {
            path: "/a".into(),
            data: Some(vec![0; n].into()),
            mode: CreateMode::Persistent,
            with_stat: false,
            acl: Acl::OPEN,
        };
        assert_eq!(frame_len(&create(1_048_526)), Settings::MAX_FRAME);
        assert!(frame_len(&create(1_048_527)) > Settings::MAX_FRAME);
    }

    #[test]
    fn a_multi_counts_its_parts_and_their_headers() {
        let delete = Op::Delete {
            path: "/a".into(),
            version: -1,
        };
        assert_eq!(frame_len(&delete), 8 + 6 + 4);
        let multi = Op::Multi {
            ops: vec![delete.clone(), delete],
        };
        assert_eq!(frame_len(&multi), 8 + 2 * (9 + 10) + 9);
    }
}
