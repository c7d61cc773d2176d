//! Finds transactions that a server's log skips.
//!
//! Zxids are consecutive within an epoch, so one log shows its own gaps there. Only another
//! server's log shows that the end of an epoch is missing. That server's transaction counts as
//! committed if its log continues into a later epoch, because a new leader commits everything that
//! its followers keep. Otherwise it is a proposal that the new leader dropped.
//!
//! A follower that receives a snapshot from its leader does not log the transactions in it. A gap
//! is therefore harmless if the server has a snapshot from the gap's end.

use super::scan::{Entry, Server};
use super::{FindingKind, Findings, Hex};
use crate::recovery::first_missing;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::Zxid;

/// The maximum number of transactions that one finding describes.
const DESCRIBED_MAX: usize = 5;

pub(super) fn find(servers: &[Server<'_>], findings: &mut Findings) {
    let mut dropped = BTreeSet::new();
    for server in servers {
        let Some(first) = server.entries.first() else {
            continue;
        };
        // Older logs may have been purged, but the logs must reach back to the newest snapshot.
        let snapshot = server.snapshots.last().filter(|zxid| **zxid < first.zxid);
        let head = snapshot.map(|zxid| (*zxid, first));
        let pairs = server.entries.windows(2);
        for (before, after) in head.into_iter().chain(pairs.map(|it| (it[0].zxid, &it[1]))) {
            if before.0 + 1 < after.zxid.0 {
                let step = Step {
                    servers,
                    server,
                    after,
                };
                step.examine(before, findings, &mut dropped);
            }
        }
    }
    for (index, start, end) in dropped {
        let server = &servers[index];
        report_uncommitted(server, &server.entries[start..end], servers, findings);
    }
}

/// A place where a server's log jumps to `after`.
struct Step<'s, 'a> {
    servers: &'s [Server<'a>],
    server: &'s Server<'a>,
    after: &'s Entry,
}

/// The transactions between two zxids that should be in a log.
#[derive(Default)]
struct Missing {
    /// The first and last zxid, or `None` if nothing is missing.
    range: Option<(Zxid, Zxid)>,
    /// The first few that another server has, each with that server's index.
    examples: BTreeMap<Zxid, (usize, Entry)>,
    /// The entries that a later epoch dropped: a server's index, and a range of its entries.
    dropped: Vec<(usize, usize, usize)>,
}

impl Missing {
    fn include(&mut self, first: Zxid, last: Zxid) {
        let (low, high) = self.range.unwrap_or((first, last));
        self.range = Some((low.min(first), high.max(last)));
    }
}

impl Step<'_, '_> {
    fn examine(
        &self,
        before: Zxid,
        findings: &mut Findings,
        dropped: &mut BTreeSet<(usize, usize, usize)>,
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

    fn missing_after(&self, before: Zxid) -> Missing {
        let (after, mut missing) = (self.after.zxid, Missing::default());
        if let Some(first) = first_missing(before, after) {
            missing.include(first, Zxid(after.0 - 1));
        }
        for (index, other) in self.servers.iter().enumerate() {
            let start = other.entries.partition_point(|entry| entry.zxid <= before);
            let end = other.entries.partition_point(|entry| entry.zxid < after);
            let mut kept = end;
            if let Some(last) = other.entries[start..end].last()
                && last.zxid.epoch() < after.epoch()
                && !continues_after(other, end)
            {
                let is_earlier = |entry: &Entry| entry.zxid.epoch() < last.zxid.epoch();
                kept = other.entries.partition_point(is_earlier).max(start);
                missing.dropped.push((index, kept, end));
            }
            let entries = &other.entries[start..kept];
            if let (Some(first), Some(last)) = (entries.first(), entries.last()) {
                missing.include(first.zxid, last.zxid);
            }
            for entry in entries.iter().take(DESCRIBED_MAX) {
                missing.examples.insert(entry.zxid, (index, *entry));
            }
        }
        missing
    }

    /// `start` is the last zxid before the gap or, for a covered gap, that of the snapshot.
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

/// Whether the server logged an entry at index `next`, without receiving a snapshot since the entry
/// before it. A snapshot would have replaced the earlier entries without removing them.
fn continues_after(server: &Server<'_>, next: usize) -> bool {
    let last = server.entries[next - 1].zxid;
    server.entries.get(next).is_some_and(|next| {
        let mut snapshots = server.snapshots.iter();
        !snapshots.any(|zxid| last < *zxid && *zxid < next.zxid)
    })
}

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

pub(super) fn span(first: Zxid, last: Zxid) -> String {
    match first == last {
        true => format!("zxid {}", Hex::from(first)),
        false => format!("zxids {} to {}", Hex::from(first), Hex::from(last)),
    }
}
