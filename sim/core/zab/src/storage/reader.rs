//! Reads the on-disk log for a learner that lags too far for the leader's in-memory log
//! (`FileTxnSnapLog.readTxnLog`, `LearnerHandler.syncFollower`). The leader sends the result to the
//! learner as a DIFF.
//!
//! The reader performs no I/O itself: it names each segment that it needs, and the caller supplies
//! the content. The result is either all transactions after a given zxid, without gaps, or nothing.

use crate::log::{self, SegmentSpec};
use crate::{FileName, Txn, Zxid};
use std::collections::VecDeque;
use std::sync::Arc;
use zabsim_collections::SortedSet;

/// The state of one log read.
#[derive(Clone, Hash, Debug)]
pub(super) struct Reader {
    /// Identifies the read in its `Event::LogRead`.
    pub(super) token: u64,
    /// Only transactions after this zxid are returned.
    after: Zxid,
    /// The limit on `bytes`. The read returns nothing if the records exceed it.
    bytes_max: u64,
    /// The database generation, which is part of each segment's file name.
    generation: u32,
    /// The segments still to be read, each identified by the zxid in its name.
    names: VecDeque<Zxid>,
    /// The total size of the records in `txns`.
    bytes: u64,
    txns: Vec<Arc<Txn>>,
    /// Whether the current segment is being read for the second time.
    read_again: bool,
}

/// A reader's next step.
pub(super) enum Next {
    /// Read this segment and pass its content to `Reader::feed`.
    Read(FileName),
    /// The read is complete. Holds the zxid that precedes the first transaction, and all the
    /// transactions. `None` if the log does not reach back far enough, exceeds the size limit or is
    /// damaged.
    Done(Option<(Zxid, Vec<Arc<Txn>>)>),
}

impl Reader {
    /// Prepares to read the transactions after `after`. `segments` holds the zxid in the name of
    /// each existing segment.
    pub(super) fn new(
        token: u64,
        after: Zxid,
        bytes_max: u64,
        generation: u32,
        segments: &SortedSet<Zxid>,
    ) -> Reader {
        // Start at the last segment that may contain the successor of `after`. If there is none,
        // the log does not reach back far enough.
        let from = segments.range(..=log::first_after(after)).next_back();
        let names = from.map(|from| segments.range(*from..).copied().collect());
        Reader {
            token,
            after,
            bytes_max,
            generation,
            names: names.unwrap_or_default(),
            bytes: 0,
            txns: Vec::new(),
            read_again: false,
        }
    }

    /// Returns the first step.
    pub(super) fn first(&mut self) -> Next {
        self.next()
    }

    /// Requests the next segment, or returns the result if none is left.
    fn next(&mut self) -> Next {
        if let Some(first) = self.names.front() {
            return Next::Read(FileName::Log {
                generation: self.generation,
                first: *first,
            });
        }
        let found = std::mem::take(&mut self.txns);
        Next::Done(
            found
                .first()
                .map(|txn| txn.prev)
                .map(|start| (start, found)),
        )
    }

    /// Consumes the content of the requested segment, or `None` if the file is missing. Returns the
    /// next step.
    pub(super) fn feed(&mut self, bytes: Option<&[u8]>) -> Next {
        let first = *self.names.front().expect("a segment was requested");
        let spec = SegmentSpec {
            generation: self.generation,
            first,
            after: self.after,
            successor: self.names.get(1).copied(),
        };
        let segment = match bytes.map(|bytes| log::scan(bytes, &spec)) {
            Some(Ok(segment)) if segment.torn_bytes == 0 || self.read_again => segment,
            // Retry once, because a short or misdirected read does not imply damage.
            _ if !self.read_again => {
                self.read_again = true;
                return self.next();
            }
            _ => return Next::Done(None),
        };
        self.read_again = false;
        self.bytes += segment
            .txns
            .iter()
            .map(|txn| txn.record.len() as u64)
            .sum::<u64>();
        if self.bytes > self.bytes_max {
            return Next::Done(None);
        }
        self.txns.extend(segment.txns);
        self.names.pop_front();
        self.next()
    }
}
