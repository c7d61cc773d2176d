//! Finds transactions that a server's log skips.
//!
//! Zxids are consecutive within an epoch, so a log shows by itself whether it has a gap inside an
//! epoch. If the end of an epoch is missing, only another server's log can show that. The other
//! server's extra transactions count as committed if its log continues into a later epoch, because
//! a new leader commits everything that its followers keep. Otherwise they are proposals that the
//! new leader dropped.
//!
//! A follower that receives a snapshot from its leader does not log the transactions in that
//! snapshot. A gap is therefore harmless if the server has a snapshot that reaches the end of the
//! gap. Such a gap is called *covered*.

use super::scan::{Entry, Server};
use super::{FindingKind, Findings, Hex};
use crate::recovery::first_missing;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::Zxid;

/// The maximum number of transactions that one finding describes.
const DESCRIBED_MAX: usize = 5;

/// Reports the gaps in each server's log, and the logged proposals that a later epoch dropped.
pub(super) fn find(servers: &[Server<'_>], findings: &mut Findings) {
    let mut dropped = BTreeSet::new();
    for server in servers {
        let Some(first) = server.entries.first() else {
            continue;
        };
        // Older logs may have been purged, but the logs must reach back to the newest snapshot. If
        // the first entry is later than that snapshot, check for a gap between the two.
        let snapshot = server.snapshots.last().filter(|zxid| **zxid < first.zxid);
        let head = snapshot.map(|zxid| (*zxid, first));
        let pairs = server.entries.windows(2);
        for (before, after) in head.into_iter().chain(pairs.map(|it| (it[0].zxid, &it[1]))) {
            if before.0 + 1 < after.zxid.0 {
                let jump = Jump {
                    servers,
                    server,
                    after,
                };
                jump.examine(before, findings, &mut dropped);
            }
        }
    }
    for DroppedProposals {
        server_index,
        start,
        end,
    } in dropped
    {
        let server = &servers[server_index];
        report_uncommitted(server, &server.entries[start..end], servers, findings);
    }
}

/// A place where a server's log jumps to a zxid that is not consecutive. A jump to a new epoch is
/// not necessarily a gap.
struct Jump<'s, 'a> {
    /// All servers that are being compared.
    servers: &'s [Server<'a>],
    /// The server whose log jumps.
    server: &'s Server<'a>,
    /// The first entry after the jump.
    after: &'s Entry,
}

/// The transactions between two zxids that should be in a log.
#[derive(Default)]
struct Missing {
    /// The first and last zxid, or `None` if nothing is missing.
    range: Option<(Zxid, Zxid)>,
    /// The first few missing transactions that another server logged, each with that server's
    /// index.
    examples: BTreeMap<Zxid, (usize, Entry)>,
    /// The proposals that a later epoch dropped.
    dropped: Vec<DroppedProposals>,
}

/// Consecutive proposals that one server logged and a later epoch dropped.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct DroppedProposals {
    server_index: usize,
    /// The index of the first proposal in the server's `entries`.
    start: usize,
    /// The index after the last proposal.
    end: usize,
}

impl Missing {
    /// Extends `range` to cover the zxids from `first` to `last`.
    fn include(&mut self, first: Zxid, last: Zxid) {
        let (low, high) = self.range.unwrap_or((first, last));
        self.range = Some((low.min(first), high.max(last)));
    }
}

impl Jump<'_, '_> {
    /// Reports the jump from `before` if it is a gap or a covered gap. Adds the proposals that a
    /// later epoch dropped to `dropped`.
    fn examine(
        &self,
        before: Zxid,
        findings: &mut Findings,
        dropped: &mut BTreeSet<DroppedProposals>,
    ) {
        let snapshots = self.server.snapshots.iter().copied();
        let snapshot = snapshots.rev().find(|zxid| *zxid < self.after.zxid);
        let start = snapshot.map_or(before, |snapshot| snapshot.max(before));
        let missing = self.missing_after(start);
        dropped.extend(&missing.dropped);
        if missing.range.is_some() {
            self.report(FindingKind::Gap, start, &missing, findings);
        } else if start > before {
            let covered = self.missing_after(before);
            self.report(FindingKind::CoveredGap, start, &covered, findings);
        }
    }

    /// Finds the committed transactions strictly between `before` and `self.after`, using the zxids
    /// themselves and the logs of all servers.
    fn missing_after(&self, before: Zxid) -> Missing {
        let (after, mut missing) = (self.after.zxid, Missing::default());
        if let Some(first) = first_missing(before, after) {
            missing.include(first, Zxid(after.0 - 1));
        }
        for (index, other) in self.servers.iter().enumerate() {
            let start = other.entries.partition_point(|entry| entry.zxid <= before);
            let end = other.entries.partition_point(|entry| entry.zxid < after);
            let mut committed_end = end;
            if let Some(last) = other.entries[start..end].last()
                && last.zxid.epoch() < after.epoch()
                && !continues_after(other, end)
            {
                let is_earlier = |entry: &Entry| entry.zxid.epoch() < last.zxid.epoch();
                committed_end = other.entries.partition_point(is_earlier).max(start);
                missing.dropped.push(DroppedProposals {
                    server_index: index,
                    start: committed_end,
                    end,
                });
            }
            let entries = &other.entries[start..committed_end];
            if let (Some(first), Some(last)) = (entries.first(), entries.last()) {
                missing.include(first.zxid, last.zxid);
            }
            for entry in entries.iter().take(DESCRIBED_MAX) {
                missing.examples.insert(entry.zxid, (index, *entry));
            }
        }
        missing
    }

    /// Adds a finding for `missing`, unless nothing is missing. `start` is the last zxid before the
    /// gap or, for a covered gap, the snapshot's zxid.
    fn report(&self, kind: FindingKind, start: Zxid, missing: &Missing, findings: &mut Findings) {
        let Some((first, last)) = missing.range else {
            return;
        };
        findings.add(kind, self.server.name(), |finding| {
            let (file, offset) = (self.server.file(self.after).display(), self.after.offset);
            let (start, after, zxids) = (start.0, self.after.zxid.0, span(first, last));
            (finding.file, finding.offset) = (Some(file.to_string()), Some(offset));
            (finding.first_zxid, finding.last_zxid) = (Some(first.into()), Some(last.into()));
            if kind == FindingKind::CoveredGap {
                finding.message =
                    format!("{file}: the log skips {zxids}, which snapshot.{start:x} replaces");
                return;
            }
            finding.message = format!(
                "{file}: the log lacks {zxids}; it skips from {start:#x} to {after:#x} at offset \
                 {offset}"
            );
            let examples = missing.examples.values().take(DESCRIBED_MAX);
            finding.transactions = examples
                .filter_map(|(index, entry)| self.servers[*index].describe(entry, self.servers))
                .collect();
        });
    }
}

/// Whether the server's log continues from the entry at `next - 1` to an entry at `next`, with no
/// snapshot between them. A snapshot from the leader would replace the server's state but leave the
/// earlier entries in its log, so those entries might never have been committed.
fn continues_after(server: &Server<'_>, next: usize) -> bool {
    let last = server.entries[next - 1].zxid;
    server.entries.get(next).is_some_and(|next| {
        let mut snapshots = server.snapshots.iter();
        !snapshots.any(|zxid| last < *zxid && *zxid < next.zxid)
    })
}

/// Reports `entries`, which `server` logged but a later epoch dropped.
fn report_uncommitted(
    server: &Server<'_>,
    entries: &[Entry],
    servers: &[Server<'_>],
    findings: &mut Findings,
) {
    let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
        return;
    };
    findings.add(FindingKind::Uncommitted, server.name(), |finding| {
        let (file, zxids) = (server.file(first).display(), span(first.zxid, last.zxid));
        finding.message = format!("{file}: another server's later epoch does not include {zxids}");
        (finding.file, finding.offset) = (Some(file.to_string()), Some(first.offset));
        (finding.first_zxid, finding.last_zxid) = (Some(first.zxid.into()), Some(last.zxid.into()));
        let described = entries.iter().take(DESCRIBED_MAX);
        finding.transactions = described
            .filter_map(|entry| server.describe(entry, servers))
            .collect();
    });
}

/// Formats an inclusive range of zxids, as in `zxid 0x5` or `zxids 0x5 to 0x9`.
pub(super) fn span(first: Zxid, last: Zxid) -> String {
    match first == last {
        true => format!("zxid {}", Hex::from(first)),
        false => format!("zxids {} to {}", Hex::from(first), Hex::from(last)),
    }
}
