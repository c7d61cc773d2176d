//! Jobs that need exclusive access to the disk: recovery, truncation and snapshot installation.
//!
//! Jobs run one at a time. A job starts only when the whole log is durable and no local snapshot is
//! in progress. A job performs its writes as a *script*: a sequence of disk operations in which
//! each waits until the previous one is durable.

use super::*;
use crate::bugs::BreakableRules;

impl Storage {
    /// Queues `job`, and starts it as soon as the conflicting I/O has finished.
    pub(super) fn queue_job(&mut self, job: Job, out: &mut Vec<Effect>) {
        // A local snapshot in progress would delay the job, so abandon it if chunks are still
        // missing. Let a fully written snapshot finish, because the peer is waiting for its result.
        // Keeping that snapshot is safe, because it holds only committed transactions.
        if self
            .pending_snapshot
            .as_ref()
            .is_some_and(|pending_snapshot| pending_snapshot.fsync_ticket.is_none())
        {
            self.abandon_snapshot(out);
        }
        if self.has_no_job() {
            self.sync(out);
        }
        self.jobs.push_back(job);
        let mut events = Vec::new();
        self.start_next_job(out, &mut events);
        assert!(
            events.is_empty(),
            "a job must report its result only after a disk operation completes"
        );
    }

    /// Whether no I/O is in flight that conflicts with a job. Log reads and writes of the epoch,
    /// marker and configuration files do not conflict.
    fn is_quiescent(&self) -> bool {
        let renaming = |waiter: &Waiter| matches!(waiter, Waiter::SnapshotRenamed(_));
        self.writer.is_idle()
            && self.pending_snapshot.is_none()
            && self.purge_queue.is_empty()
            && !self.purge_in_flight()
            && !self.waiters.any(renaming)
    }

    /// Starts the first queued job, unless a job is running or conflicting I/O is in flight.
    pub(super) fn start_next_job(&mut self, out: &mut Vec<Effect>, events: &mut Vec<Event>) {
        if self.running_job.is_some()
            || self.jobs.is_empty()
            || self.stopped
            || !self.is_quiescent()
        {
            return;
        }
        match self.jobs.pop_front().expect("a job is queued") {
            Job::Recover => {
                self.running_job = Some(JobState::Listing);
                self.list_directory(Waiter::Job, out);
            }
            Job::Truncate { to } => self.begin_truncation(to, out, events),
            Job::Install {
                zxid,
                chunks,
                membership,
            } => {
                let script = self.install_script(zxid, chunks, &membership);
                let then = JobResult::Installed { zxid };
                self.running_job = Some(JobState::RunningScript { script, then });
                self.run_script(out, events);
            }
        }
    }

    /// Continues the running job's script, and reports the job's result when the script ends.
    pub(super) fn run_script(&mut self, out: &mut Vec<Effect>, events: &mut Vec<Event>) {
        let Some(JobState::RunningScript { script, .. }) = &mut self.running_job else {
            panic!("no script is running: {:?}", self.running_job);
        };
        if let Some(ticket) = script::advance(script, &mut self.tickets, out) {
            self.waiters.insert(ticket, Waiter::Job);
            return;
        }
        match self.running_job.take() {
            Some(JobState::RunningScript { then, .. }) => events.push(self.finish_job(then, out)),
            other => unreachable!("{other:?}"),
        }
    }

    /// Updates the in-memory state after a job's script has ended, and returns the job's event.
    fn finish_job(&mut self, then: JobResult, out: &mut Vec<Effect>) -> Event {
        match then {
            JobResult::Recovered(result) => self.adopt_recovered(*result, out),
            JobResult::Truncated { to } => Event::Truncated { to },
            JobResult::Installed { zxid } => {
                if self.bugs.snap_replaces_log() {
                    self.generation += 1;
                    self.snapshots.clear();
                }
                self.snapshots.insert(zxid);
                self.writer = Writer::new(self.generation, SortedSet::new(), zxid);
                Event::SnapshotInstalled { zxid }
            }
        }
    }

    /// Replaces the in-memory state with the result of a recovery, and returns the event.
    fn adopt_recovered(&mut self, result: RecoveredState, out: &mut Vec<Effect>) -> Event {
        let marks = result.marks.iter().map(|mark| Note::Mark(mark));
        out.extend(marks.map(Effect::Note));
        self.accepted = result.accepted;
        self.current = result.current;
        self.has_current_file |= !result.blank;
        self.blank = result.blank;
        self.generation = result.generation;
        self.snapshots = result.snapshots;
        self.writer = Writer::new(result.generation, result.segments, result.last);
        if let Some((file, len)) = self.stale_handle.take() {
            self.writer.resume_at_stale_offset(file, len);
        }
        Event::Recovered {
            last: result.last,
            floor: self.floor(),
            accepted: result.accepted,
            current: result.current,
            blank: result.blank,
            torn_bytes: result.torn_bytes,
            snapshot: result.snapshot,
            chunks: result.chunks,
            configs: result.configs,
            replay: result.txns,
        }
    }

    /// Handles the completion of a read for the running job.
    pub(super) fn on_job_read(
        &mut self,
        data: DiskData,
        out: &mut Vec<Effect>,
        events: &mut Vec<Event>,
    ) {
        match (self.running_job.take(), data) {
            (Some(JobState::Listing), DiskData::Files(files)) => {
                let recovery = Recovery::new(files, false, self.bugs);
                self.continue_recovery(Box::new(recovery), out, events);
            }
            (Some(JobState::Recovering { mut recovery, file }), DiskData::Bytes(bytes)) => {
                recovery.feed(file, bytes.as_deref());
                self.continue_recovery(recovery, out, events);
            }
            (Some(state @ JobState::RunningScript { .. }), DiskData::Files(_)) => {
                self.running_job = Some(state);
                self.run_script(out, events);
            }
            (Some(JobState::FindingOffset { to, spec, is_retry }), DiskData::Bytes(bytes)) => {
                let end_offset = log::end_of(bytes.as_deref().unwrap_or_default(), &spec, to);
                match end_offset {
                    Ok(len) => self.run_truncation(to, Some((spec.file(), len)), out, events),
                    Err(_) if !is_retry => self.find_offset(to, spec, true, out),
                    Err(reason) => {
                        let reason = format!("TRUNC to {to} cannot be done: {reason}");
                        events.push(self.fatal(FatalReason::CannotTruncate(reason)));
                    }
                }
            }
            (state, data) => panic!("{state:?} did not request {data:?}"),
        }
    }

    /// Reads the next file that `recovery` needs, or starts its cleanup script if it is complete.
    fn continue_recovery(
        &mut self,
        mut recovery: Box<Recovery>,
        out: &mut Vec<Effect>,
        events: &mut Vec<Event>,
    ) {
        match recovery.next() {
            Ok(Step::Read(file)) => {
                self.running_job = Some(JobState::Recovering { recovery, file });
                self.read(file, Waiter::Job, out);
            }
            Ok(Step::Done(mut result)) => {
                let script = std::mem::take(&mut result.cleanup).into();
                let then = JobResult::Recovered(result);
                self.running_job = Some(JobState::RunningScript { script, then });
                self.run_script(out, events);
            }
            Err(reason) => events.push(self.fatal(FatalReason::DiskRefused(reason))),
        }
    }

    /// Starts a truncation. Checks that `to` is a valid target before deleting anything.
    fn begin_truncation(&mut self, to: Zxid, out: &mut Vec<Effect>, events: &mut Vec<Event>) {
        let (floor, last) = (self.floor(), self.last());
        if to < floor || to > last {
            let reason = format!(
                "TRUNC to {to} cannot be done: found a history from {floor} to {last}, expected \
                 one that holds {to}"
            );
            let reason = FatalReason::CannotTruncate(reason);
            return self.report_deferred(Event::Fatal { reason }, out);
        }
        match self.writer.segments.range(..=to).next_back() {
            Some(first) => {
                let spec = SegmentSpec {
                    generation: self.generation,
                    first: *first,
                    after: to,
                    successor: None,
                };
                self.find_offset(to, spec, false, out);
            }
            None if self.snapshots.contains(&to) || !self.bugs.trunc_deletes_later_snapshots() => {
                self.run_truncation(to, None, out, events);
            }
            None => {
                let reason = format!(
                    "TRUNC to {to} cannot be done: found neither a segment nor a snapshot that holds it"
                );
                let reason = FatalReason::CannotTruncate(reason);
                self.report_deferred(Event::Fatal { reason }, out);
            }
        }
    }

    /// Starts reading the segment that `spec` describes, to find the end of record `to`. A failed
    /// read is retried once, and `is_retry` is true for that second attempt.
    fn find_offset(&mut self, to: Zxid, spec: SegmentSpec, is_retry: bool, out: &mut Vec<Effect>) {
        self.running_job = Some(JobState::FindingOffset { to, spec, is_retry });
        self.read(spec.file(), Waiter::Job, out);
    }

    /// Deletes the snapshots and segments after `to`, and truncates the segment that contains `to`.
    /// `at` is that segment and its new length in bytes, or `None` if only a snapshot contains
    /// `to`.
    fn run_truncation(
        &mut self,
        to: Zxid,
        at: Option<(FileName, u64)>,
        out: &mut Vec<Effect>,
        events: &mut Vec<Event>,
    ) {
        let generation = self.generation;
        let mut script = VecDeque::new();
        let later_snapshots = if snapshots_survive_trunc(self.bugs) {
            SortedSet::new()
        } else {
            self.snapshots.split_off(&log::first_after(to))
        };
        for zxid in later_snapshots.iter().rev().copied() {
            script.push_back(Action::Delete(FileName::Snapshot { generation, zxid }));
        }
        let mut segments = std::mem::take(&mut self.writer.segments);
        let later = segments.split_off(&log::first_after(to));
        for first in later.iter().rev().copied() {
            script.push_back(Action::Delete(FileName::Log { generation, first }));
        }
        if !self.bugs.reopens_log_after_trunc() {
            self.stale_handle = at.and_then(|(file, len)| self.writer.stale_handle(file, len));
        }
        if self.bugs.trunc_truncates_file() {
            script.extend(at.map(|(file, len)| Action::Truncate(file, len)));
        }
        self.writer = Writer::new(generation, segments, to);
        let then = JobResult::Truncated { to };
        let nothing_to_do = script.is_empty();
        self.running_job = Some(JobState::RunningScript { script, then });
        if nothing_to_do {
            // Storage returns events only when a disk operation completes, and an empty script has
            // none. Request a directory listing, whose completion ends the job.
            self.list_directory(Waiter::Job, out);
        } else {
            self.run_script(out, events);
        }
    }

    /// Returns the script that replaces the database with a leader's snapshot. The rename is the
    /// commit point. After a crash before the rename, recovery ignores the partial snapshot. The
    /// operations after the rename only delete obsolete files.
    fn install_script(
        &self,
        zxid: Zxid,
        chunks: Vec<Payload>,
        membership: &Membership,
    ) -> VecDeque<Action> {
        let keeps_old_files = !self.bugs.snap_replaces_log();
        let generation = self.generation + u32::from(!keeps_old_files);
        let part = FileName::SnapshotPart { generation, zxid };
        let mut script = VecDeque::from([Action::Append(
            part,
            format::snapshot_header(generation, zxid, Some(membership)),
        )]);
        let chunk_count =
            u32::try_from(chunks.len()).expect("a snapshot has fewer than 2³² chunks");
        for chunk in chunks {
            script.push_back(Action::Append(
                part,
                format::chunk_header(format::SnapshotKey::new(generation, zxid), &chunk),
            ));
            script.push_back(Action::Append(part, chunk));
        }
        let trailer = format::snapshot_trailer(
            format::SnapshotKey::new(generation, zxid),
            chunk_count,
            false,
        );
        script.push_back(Action::Append(part, trailer));
        if self.bugs.syncs_snapshot_before_rename() {
            script.push_back(Action::Sync(part));
        }
        let installed = FileName::Snapshot { generation, zxid };
        script.push_back(Action::Rename(part, installed));
        if keeps_old_files {
            return script;
        }
        let generation = self.generation;
        for first in self.writer.segments.iter().rev() {
            let first = *first;
            script.push_back(Action::Delete(FileName::Log { generation, first }));
        }
        for zxid in self.snapshots.iter().rev() {
            let zxid = *zxid;
            script.push_back(Action::Delete(FileName::Snapshot { generation, zxid }));
        }
        script
    }

    /// Handles the completion of a segment read for a DIFF. `number` is the reader's key in
    /// `readers`.
    pub(super) fn on_log_read(
        &mut self,
        number: u64,
        data: &DiskData,
        out: &mut Vec<Effect>,
        events: &mut Vec<Event>,
    ) {
        let DiskData::Bytes(bytes) = data else {
            panic!("expected a segment, found {data:?}");
        };
        let reader = self
            .readers
            .get_mut(&number)
            .expect("a log reader exists until its read completes");
        match reader.feed(bytes.as_deref()) {
            Next::Read(file) => self.read(file, Waiter::Reader(number), out),
            Next::Done(result) => {
                let token = reader.token;
                self.readers.remove(&number);
                let (start, txns) = result.map_or((Zxid::ZERO, None), |(s, txns)| (s, Some(txns)));
                events.push(Event::LogRead { token, start, txns });
            }
        }
    }
}
