//! Finds servers that disagree about a transaction, or about the tree at one zxid.

use super::gaps::span;
use super::scan::{Entry, Server};
use super::{FindingKind, Findings};
use crate::recover;
use zabsim_model::InitialTree;

/// The maximum number of paths that a finding lists.
const PATHS_MAX: usize = 5;

/// Reports the servers that logged different transactions under the same zxid. Each transaction is
/// compared with that of the first server in `servers` that logged its zxid.
pub(super) fn compare_transactions(servers: &[Server<'_>], findings: &mut Findings) {
    for (index, server) in servers.iter().enumerate() {
        let rival = |entry: &Entry| {
            let mut earlier = servers[..index].iter();
            let (other, theirs) = earlier.find_map(|it| Some((it, *it.entry(entry.zxid)?)))?;
            (theirs.hash != entry.hash).then_some((other, theirs))
        };
        let mut differing = (server.entries.iter()).filter_map(|it| Some((it, rival(it)?)));
        let Some((first, (other, theirs))) = differing.next() else {
            continue;
        };
        let (count, last) = differing.fold((1, first), |(count, _), (last, _)| (count + 1, last));
        findings.add(FindingKind::Divergent, server.name(), |finding| {
            let (file, offset) = (server.file(first).display(), first.offset);
            let (zxids, other_name) = (span(first.zxid, last.zxid), other.name());
            let count = match count {
                1 => "1 transaction differs".to_owned(),
                _ => format!("{count} transactions differ"),
            };
            finding.message =
                format!("{file}: {count} from {other_name} at {zxids}, from offset {offset}");
            (finding.file, finding.offset) = (Some(file.to_string()), Some(offset));
            (finding.first_zxid, finding.last_zxid) =
                (Some(first.zxid.into()), Some(last.zxid.into()));
            let both = [
                other.describe(&theirs, servers),
                server.describe(first, servers),
            ];
            finding.transactions = both.into_iter().flatten().collect();
        });
    }
}

/// Compares the trees of servers that end at the same zxid. This finds a lost transaction even
/// after the logs that show the gap have been purged. Servers that cannot recover are skipped.
pub(super) fn compare_trees(servers: &[Server<'_>], findings: &mut Findings) {
    let mut servers: Vec<&Server<'_>> = servers.iter().collect();
    servers.retain(|server| !server.directory.logs.is_empty());
    servers.sort_by_key(|server| server.summary.last_zxid);
    for group in servers.chunk_by(|one, other| one.summary.last_zxid == other.summary.last_zxid) {
        let group = group.iter().filter(|_| group.len() > 1);
        let mut trees = group.filter_map(|it| Some((it, recover(it.directory).ok()?.tree)));
        let Some((first, expected)) = trees.next() else {
            continue;
        };
        for (server, tree) in trees {
            let (count, paths) = differences(&expected, &tree);
            if count == 0 {
                continue;
            }
            findings.add(FindingKind::TreesDiffer, server.name(), |finding| {
                let (zxid, paths) = (server.summary.last_zxid, paths.join(", "));
                finding.message = format!(
                    "{} and {} would restart at zxid {zxid} with different trees: {paths}{}",
                    first.name(),
                    server.name(),
                    match count.saturating_sub(PATHS_MAX) {
                        0 => String::new(),
                        more => format!(" and {more} more"),
                    }
                );
                finding.last_zxid = Some(zxid);
            });
        }
    }
}

/// The number of paths at which the trees differ, and the first few of those paths.
fn differences(one: &InitialTree, other: &InitialTree) -> (usize, Vec<String>) {
    let (mut one, mut other) = (one.nodes(), other.nodes());
    let (mut count, mut paths) = (0, Vec::new());
    while let Some(path) = [one, other]
        .iter()
        .filter_map(|it| Some(&it.first()?.path))
        .min()
    {
        let path = path.clone();
        let [ours, theirs] = [&mut one, &mut other].map(|nodes| {
            let (node, rest) = nodes.split_first().filter(|(node, _)| node.path == path)?;
            *nodes = rest;
            Some(node)
        });
        if ours != theirs {
            count += 1;
            if paths.len() < PATHS_MAX {
                paths.push(path.escape_debug().to_string());
            }
        }
    }
    (count, paths)
}
