//! The log writer: appends, group commit and segment rollover (ZooKeeper's `SyncRequestProcessor`
//! and `FileTxnLog.rollLog`).
//!
//! - At most one fsync is in flight. The next fsync covers all appends made in the meantime.
//! - A new segment (log file) starts after every recovery, truncation and snapshot. The writer
//!   never appends to a preexisting file. In ZOOKEEPER-1489, a server kept writing to a truncated
//!   file at its old offset, which left a hole of zeros before the new records.
//! - A new segment starts only when the previous one is entirely durable. Otherwise a crash could
//!   keep the new segment and lose the end of the old one, which would look like corruption.
//!   Transactions that arrive during the old segment's last fsync are queued until that fsync
//!   completes.

use super::script::Tickets;
use crate::log;
use crate::{DiskOp, Effect, FileName, Ticket, Txn, Zxid};
use std::collections::VecDeque;
use std::sync::Arc;
use zabsim_collections::SortedSet;

/// The segment being written.
#[derive(Clone, Hash, Debug)]
struct ActiveSegment {
    file: FileName,
    /// The number of bytes written.
    len: u64,
    /// The number of durable bytes.
    durable_len: u64,
    /// The value of `durable_len` that the last durability mark recorded. A durability mark is a
    /// log frame that lets recovery distinguish corruption from a torn tail (see [`crate::log`]).
    last_mark_len: u64,
    /// The number of zero bytes to write before the next record. It is nonzero only under the
    /// injected bug ZOOKEEPER-1489.
    hole_len: u64,
}

/// An in-flight fsync, which makes the segment durable up to `len` bytes and transaction `zxid`.
#[derive(Clone, Hash, Debug)]
struct InFlightFsync {
    ticket: Ticket,
    len: u64,
    zxid: Zxid,
}

/// Appends transactions to the log and tracks which are durable.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Writer {
    /// The number of times that a leader's snapshot has replaced the database. It is part of each
    /// file name.
    generation: u32,
    /// This generation's segments. Each is named after the lowest zxid that it may contain.
    pub(super) segments: SortedSet<Zxid>,
    /// The segment being written, or `None` if the next write starts a new segment.
    active: Option<ActiveSegment>,
    /// The last zxid accepted by `append`.
    last: Zxid,
    /// The last zxid written to a file. Lower than `last` while transactions are queued.
    last_written: Zxid,
    /// The last fsynced zxid.
    durable: Zxid,
    /// The fsync that the disk has not completed yet, if any.
    in_flight_fsync: Option<InFlightFsync>,
    /// Whether to start another fsync when the one in flight completes.
    needs_another_fsync: bool,
    /// Whether a new segment starts as soon as the active one is durable.
    rollover_pending: bool,
    /// Transactions appended during a pending rollover. They will be written to the new segment.
    queued: VecDeque<Arc<Txn>>,
    /// Whether gap detection is off. See [`crate::bugs::rejects_gaps`].
    pub(super) accepts_gaps: bool,
}

impl Writer {
    /// Returns a writer for a durable log that ends at `last`. The next append starts a new
    /// segment.
    pub(super) fn new(generation: u32, segments: SortedSet<Zxid>, last: Zxid) -> Writer {
        let first = log::first_after(last);
        assert!(
            segments.last().is_none_or(|name| *name < first),
            "existing segments must precede the segment that follows {last}, found {segments:?}"
        );
        Writer {
            generation,
            segments,
            last,
            last_written: last,
            durable: last,
            ..Writer::default()
        }
    }

    /// Returns the last appended zxid, whether or not it is durable.
    pub(super) fn last(&self) -> Zxid {
        self.last
    }

    /// Returns the last fsynced zxid.
    pub(super) fn durable(&self) -> Zxid {
        self.durable
    }

    /// Whether the whole log is durable and no fsync is in flight.
    pub(super) fn is_idle(&self) -> bool {
        self.in_flight_fsync.is_none() && self.last == self.durable
    }

    /// Writes `txn` without an fsync, or queues it if a rollover is pending. Panics if `txn` would
    /// leave a gap in the log, unless gap detection is off.
    pub(super) fn append(&mut self, txn: Arc<Txn>, out: &mut Vec<Effect>) {
        if !self.accepts_gaps {
            assert_eq!(
                txn.prev, self.last,
                "the predecessor of {} must be the last appended transaction",
                txn.zxid
            );
            assert!(
                log::follows(txn.prev, txn.zxid),
                "zxid {} must directly follow its predecessor {}",
                txn.zxid,
                txn.prev
            );
        }
        self.last = txn.zxid;
        self.roll_if_durable();
        if self.rollover_pending {
            self.queued.push_back(txn);
        } else {
            self.write(&txn, out);
        }
    }

    /// Writes a record, preceded by a segment header or a durability mark if one is due.
    fn write(&mut self, txn: &Arc<Txn>, out: &mut Vec<Effect>) {
        assert!(
            self.accepts_gaps || txn.prev == self.last_written,
            "transactions must be written in the order in which they were appended"
        );
        self.last_written = txn.zxid;
        let bytes = match &mut self.active {
            None => {
                let first = log::first_after(txn.prev);
                let generation = self.generation;
                let mut bytes = Vec::with_capacity(log::SEGMENT_HEADER_LEN + txn.record.len());
                log::put_segment_header(&mut bytes, generation, first);
                bytes.extend_from_slice(&txn.record);
                self.segments.insert(first);
                self.active = Some(ActiveSegment {
                    file: FileName::Log { generation, first },
                    len: 0,
                    durable_len: 0,
                    last_mark_len: 0,
                    hole_len: 0,
                });
                bytes.into()
            }
            Some(active) if active.hole_len > 0 => {
                let mut bytes = vec![0; active.hole_len as usize];
                active.hole_len = 0;
                bytes.extend_from_slice(&txn.record);
                bytes.into()
            }
            Some(active) if active.durable_len > active.last_mark_len => {
                active.last_mark_len = active.durable_len;
                let mut bytes = Vec::with_capacity(log::MARK_LEN + txn.record.len());
                log::put_durability_mark(&mut bytes, active.len, active.durable_len);
                bytes.extend_from_slice(&txn.record);
                bytes.into()
            }
            Some(_) => Arc::clone(&txn.record),
        };
        let active = self
            .active
            .as_mut()
            .expect("a segment is active or was just created");
        active.len += bytes.len() as u64;
        let file = active.file;
        out.push(Effect::Disk(DiskOp::Append { file, bytes }));
    }

    /// Requests an fsync of everything appended so far. Returns its ticket, or `None` if the log is
    /// already durable or the request waits for an in-flight fsync.
    pub(super) fn sync(&mut self, tickets: &mut Tickets, out: &mut Vec<Effect>) -> Option<Ticket> {
        if self.durable == self.last {
            return None;
        }
        if self.in_flight_fsync.is_some() {
            self.needs_another_fsync = true;
            return None;
        }
        // Queued transactions go to the next segment and will need another fsync.
        self.needs_another_fsync = !self.queued.is_empty();
        let active = self
            .active
            .as_ref()
            .expect("unsynced records are in the active segment");
        let ticket = tickets.next();
        self.in_flight_fsync = Some(InFlightFsync {
            ticket,
            len: active.len,
            zxid: self.last_written,
        });
        out.push(Effect::Disk(DiskOp::Sync {
            file: active.file,
            ticket,
        }));
        Some(ticket)
    }

    /// Handles a completed fsync. Returns the last durable zxid and the ticket of the next fsync,
    /// if one was started.
    pub(super) fn on_synced(
        &mut self,
        ticket: Ticket,
        tickets: &mut Tickets,
        out: &mut Vec<Effect>,
    ) -> (Zxid, Option<Ticket>) {
        let fsync = self
            .in_flight_fsync
            .take()
            .expect("only an in-flight fsync can complete");
        assert_eq!(
            fsync.ticket, ticket,
            "the completed ticket must belong to the in-flight fsync"
        );
        let active = self
            .active
            .as_mut()
            .expect("a segment stays active until its fsync completes");
        active.durable_len = fsync.len;
        assert!(
            self.accepts_gaps || fsync.zxid > self.durable,
            "each fsync must advance the durable zxid"
        );
        self.durable = fsync.zxid;
        self.roll_if_durable();
        if !self.rollover_pending {
            while let Some(txn) = self.queued.pop_front() {
                self.write(&txn, out);
            }
        }
        let next = if self.needs_another_fsync {
            self.sync(tickets, out)
        } else {
            None
        };
        (self.durable, next)
    }

    /// Returns `file` and the number of bytes that a truncation to `len` bytes would remove.
    /// Returns `None` if `file` is not the active segment or would lose no bytes. Used only to
    /// inject ZOOKEEPER-1489.
    pub(super) fn stale_handle(&self, file: FileName, len: u64) -> Option<(FileName, u64)> {
        let active = self.active.as_ref()?;
        (active.file == file && active.len > len).then(|| (file, active.len - len))
    }

    /// Resumes writing the truncated `file` at its old offset, which is `hole_len` bytes past its
    /// new end. Used only to inject ZOOKEEPER-1489.
    pub(super) fn resume_at_stale_offset(&mut self, file: FileName, hole_len: u64) {
        self.active = Some(ActiveSegment {
            file,
            len: 0,
            durable_len: 0,
            last_mark_len: 0,
            hole_len,
        });
    }

    /// Starts a new segment as soon as the active one is durable.
    pub(super) fn roll(&mut self) {
        self.rollover_pending = self.active.is_some();
        self.roll_if_durable();
    }

    /// Completes a pending rollover if the active segment is entirely durable. The next write then
    /// creates the new segment.
    fn roll_if_durable(&mut self) {
        let is_durable = |active: &ActiveSegment| active.durable_len == active.len;
        if self.rollover_pending && self.active.as_ref().is_none_or(is_durable) {
            assert!(
                self.in_flight_fsync.is_none(),
                "no fsync may be in flight for a segment that is already durable"
            );
            self.active = None;
            self.rollover_pending = false;
        }
    }
}
