//! A server's simulated disk and its failure model.
//!
//! The disk does not use the event queue. [`Disk::submit`] returns the time at which the simulator
//! must call [`Disk::complete`].
//!
//! **Order.** Operations execute in submission order. An append takes no time and reports no
//! completion, because it only writes to the page cache. Any other operation completes after the
//! previous one, with the configured disk latency plus any injected delay.
//!
//! **Durability.** Only the bytes covered by a *completed* `Sync`, and the effects of a completed
//! `Replace`, `Rename`, `Truncate` or `Delete`, are durable.
//!
//! **Crashes** ([`Disk::crash`]):
//!
//! - A random prefix of the queued operations takes effect. `Replace`, `Rename`, `Truncate` and
//!   `Delete` are atomic and stay in order.
//! - Any subset of the unsynced 512-byte sectors reaches the disk. The file's length reaches the
//!   disk independently of them. A file can therefore end anywhere after its durable bytes and
//!   contain zeroed sectors. A sector that also holds durable bytes has either its old or its new
//!   contents. A file that was never synced can vanish.
//! - Durable bytes never change.
//!
//! **Errors.** After a failed fsync, or a write to a full disk (which may be partial), every later
//! operation of the process fails. The process cannot know what its files contain, so it must stop.
//! A failed fsync also drops the dirty pages, so a later successful fsync would prove nothing
//! (PostgreSQL's "fsyncgate", 2018).
//!
//! A disk can also fail only once ([`DiskFault::Once`]), which exposes a server that ignores the
//! error.
//!
//! **Damage.** `wipe` and `flip_bit` destroy durable bytes. [`crate::faults::damage_budget`]
//! decides whether the ensemble can survive that loss, and uses [`Disk::is_corrupt`] to track
//! remaining corruption. A *bad read* returns wrong data once and does not change the disk.

mod crash_report;
mod crash_state;
mod file;
#[cfg(test)]
mod tests;

use crate::spec::{Environment, Unsynced, streams};
use crash_report::CrashReport;
pub(crate) use file::SECTOR;
use file::{CrashEffect, File};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use zab::{DiskData, DiskError, DiskOp, FileName, Input, Payload};
use zabsim_collections::CompactCollect;
use zabsim_random::Stream;
use zabsim_types::Time;

/// A server's simulated disk. An *injection* is one firing of a fault. Each lasting effect carries
/// the number of its injection, so that overlapping faults can end independently.
#[derive(Debug)]
pub(crate) struct Disk {
    files: BTreeMap<FileName, File>,
    /// The submitted operations that have not taken effect yet, oldest first.
    queue: VecDeque<Queued>,
    /// The time at which the last queued operation completes.
    busy_until: Time,
    /// The completion time of the last operation that a slow-disk fault delayed.
    slowed_until: Time,
    /// Sequence number of the latest append to any file.
    appends: u64,
    /// The error that the process has encountered, if any, and when it ends.
    failed: Option<(DiskError, ErrorEnd)>,
    /// The active slow-disk faults.
    slowdowns: Vec<Slowdown>,
    /// The error that is armed for the next fsync, if any.
    fail_next_sync: Option<DiskFault>,
    /// The injections that currently make the disk full.
    filled_by: Vec<u32>,
    /// Number of good reads before the bad one, or `None` if no bad read is armed.
    reads_before_bad_read: Option<u64>,
    /// Whether the process has not completed a write since it started. Bad reads occur only in this
    /// phase, because later reads hit the page cache.
    booting: bool,
    /// Random stream for the latencies of operations.
    latency: Stream,
    /// Random stream for crashes and damage. It is separate from `latency`, so that removing a
    /// crash does not change the latencies.
    crash_stream: Stream,
    /// Cache of the contents that `durable` returns.
    durable_cache: BTreeMap<FileName, Payload>,
    /// The files whose entries in `durable_cache` are outdated.
    stale_in_cache: BTreeSet<FileName>,
}

/// A fault that adds latency to every fsync.
#[derive(Debug)]
struct Slowdown {
    injection: u32,
    /// The minimum and maximum added latency.
    extra_us: (u64, u64),
}

/// How long a disk error persists.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DiskFault {
    /// Every later operation fails until the process restarts.
    Persistent,
    /// Operations succeed again once the process has received the error.
    Once,
}

/// A queued disk operation.
#[derive(Debug)]
struct Queued {
    op: DiskOp,
    /// The completion time, or `None` for an append, which has no completion.
    due: Option<Time>,
    /// Whether this is an append that found the disk full.
    hit_full_disk: bool,
}

impl Disk {
    /// Creates a disk on which `files` are durable.
    pub(crate) fn new(
        files: impl IntoIterator<Item = (FileName, Payload)>,
        mut stream: Stream,
    ) -> Disk {
        let durable_cache: BTreeMap<FileName, Payload> = files.into_iter().compact_collect();
        let crash_stream = Stream::new(stream.next_u64(), streams::DISK_CRASH, 0);
        Disk {
            files: durable_cache
                .iter()
                .map(|(&name, bytes)| (name, File::durable_from(bytes)))
                .compact_collect(),
            queue: VecDeque::new(),
            busy_until: Time::ZERO,
            slowed_until: Time::ZERO,
            appends: 0,
            failed: None,
            slowdowns: Vec::new(),
            fail_next_sync: None,
            filled_by: Vec::new(),
            reads_before_bad_read: None,
            booting: true,
            latency: stream,
            crash_stream,
            durable_cache,
            stale_in_cache: BTreeSet::new(),
        }
    }

    /// Queues an operation and returns the time at which the simulator must call `complete`. These
    /// times never decrease. Returns `None` for an append, which has no completion unless the disk
    /// is full.
    pub(crate) fn submit(
        &mut self,
        now: Time,
        op: DiskOp,
        environment: &Environment,
    ) -> Option<Time> {
        // Operations that the process submits before it receives a one-time error depend on the
        // failed one, so they must fail too.
        if self.queue.is_empty() && matches!(self.failed, Some((_, ErrorEnd::WhenIdle))) {
            self.failed = None;
        }
        let hit_full_disk = self.is_full() && matches!(op, DiskOp::Append { .. });
        if matches!(op, DiskOp::Append { .. }) && !hit_full_disk {
            match self.queue.is_empty() {
                // Common case: the queue is empty, so write directly to the page cache.
                true => self.apply(op),
                false => self.queue.push_back(Queued {
                    op,
                    due: None,
                    hit_full_disk,
                }),
            }
            return None;
        }
        let due = Time(self.busy_until.0.max(now.0)).plus(self.sample_latency(&op, environment));
        self.busy_until = due;
        if !self.slowdowns.is_empty() {
            self.slowed_until = due;
        }
        self.queue.push_back(Queued {
            op,
            due: Some(due),
            hit_full_disk,
        });
        Some(due)
    }

    /// Returns the end of the backlog that slow-disk faults have caused. It can outlast them.
    pub(crate) fn backlog_end(&self) -> Time {
        self.slowed_until.min(self.busy_until)
    }

    /// Samples the duration of `op`, in microseconds.
    fn sample_latency(&mut self, op: &DiskOp, environment: &Environment) -> u64 {
        match op {
            DiskOp::List { .. } | DiskOp::Read { .. } => self.latency.range(environment.read_us),
            DiskOp::Append { .. } => 0,
            DiskOp::Sync { .. }
            | DiskOp::Replace { .. }
            | DiskOp::Rename { .. }
            | DiskOp::Truncate { .. }
            | DiskOp::Delete { .. } => {
                let mut latency = 0;
                for slowdown in &self.slowdowns {
                    latency += self.latency.range(slowdown.extra_us);
                }
                latency + self.latency.range(environment.fsync_us)
            }
        }
    }

    /// Completes the oldest queued operation and returns its result. A successful write is now
    /// durable.
    ///
    /// # Panics
    /// Panics if no operation is due, which indicates a bug in the simulator.
    pub(crate) fn complete(&mut self, now: Time) -> Input {
        let Queued {
            op,
            due,
            hit_full_disk,
        } = self.next_with_completion();
        assert!(
            due.is_some_and(|due| due <= now),
            "{op:?} is due at {due:?}, not at {now:?}"
        );
        let result = self.execute(op, hit_full_disk);
        // Appends queued after this operation are no longer blocked.
        while self.queue.front().is_some_and(|next| next.due.is_none()) {
            let append = self.queue.pop_front().expect("the queue is not empty");
            self.apply(append.op);
        }
        result
    }

    /// Removes and returns the oldest queued operation. That operation always has a completion,
    /// because an accepted append is applied as soon as it reaches the front of the queue.
    fn next_with_completion(&mut self) -> Queued {
        let next = self.queue.pop_front();
        next.expect("a completion has an in-flight operation")
    }

    /// Performs a due operation and returns its result. `hit_full_disk` is true only for an append.
    fn execute(&mut self, op: DiskOp, hit_full_disk: bool) -> Input {
        if let Some((error, _)) = self.failed {
            return failure_input(&op, error);
        }
        match op {
            DiskOp::List { ticket } => Input::ReadDone {
                ticket,
                data: DiskData::Files(self.files.keys().copied().collect()),
            },
            DiskOp::Read { file, ticket } => Input::ReadDone {
                ticket,
                data: DiskData::Bytes(self.read(file)),
            },
            DiskOp::Append {
                ref file,
                ref bytes,
            } => {
                assert!(hit_full_disk, "only a failed append has a completion");
                let written = self.crash_stream.below(bytes.len() as u64 + 1) as usize;
                self.append(*file, bytes[..written].into());
                self.fail(&op, DiskError::Full, DiskFault::Persistent)
            }
            DiskOp::Replace { .. } if self.is_full() => {
                self.fail(&op, DiskError::Full, DiskFault::Persistent)
            }
            DiskOp::Sync { ticket, .. }
            | DiskOp::Replace { ticket, .. }
            | DiskOp::Rename { ticket, .. }
            | DiskOp::Truncate { ticket, .. }
            | DiskOp::Delete { ticket, .. } => {
                if let Some(fault) = self.fail_next_sync.take() {
                    if let Some(file) = file_of(&op).and_then(|name| self.files.get_mut(&name)) {
                        file.sync_failed();
                    }
                    return self.fail(&op, DiskError::Io, fault);
                }
                if std::mem::take(&mut self.booting) {
                    self.reads_before_bad_read = None;
                }
                self.apply(op);
                Input::DiskDone { ticket }
            }
        }
    }

    /// Puts the disk into the failed state and returns the error for `op`.
    fn fail(&mut self, op: &DiskOp, error: DiskError, fault: DiskFault) -> Input {
        let end = match fault {
            DiskFault::Once => ErrorEnd::AfterReceipt,
            DiskFault::Persistent => ErrorEnd::AtCrash,
        };
        self.failed = Some((error, end));
        failure_input(op, error)
    }

    /// Records that the process has received the error that [`Disk::complete`] returned.
    pub(crate) fn receive_error(&mut self) {
        if let Some((_, end @ ErrorEnd::AfterReceipt)) = &mut self.failed {
            *end = ErrorEnd::WhenIdle;
        }
    }

    /// Applies an operation without producing a result.
    fn apply(&mut self, op: DiskOp) {
        if self.failed.is_some() {
            return;
        }
        match op {
            DiskOp::Append { file, bytes } => self.append(file, bytes),
            DiskOp::Sync { file, .. } => {
                if self.files.get_mut(&file).is_some_and(File::sync) {
                    self.stale_in_cache.insert(file);
                }
            }
            DiskOp::Replace { file, bytes, .. } => {
                self.files.insert(file, File::durable_from(&bytes));
                self.stale_in_cache.remove(&file);
                self.durable_cache.insert(file, bytes);
            }
            DiskOp::Rename { from, to, .. } => self.rename(from, to),
            DiskOp::Truncate { file, len, .. } => {
                let content = self.files.get_mut(&file);
                content
                    .unwrap_or_else(|| panic!("cannot truncate {file} to {len}: no such file"))
                    .truncate(len as usize);
                self.stale_in_cache.insert(file);
            }
            DiskOp::Delete { file, .. } => {
                self.files.remove(&file);
                self.durable_cache.remove(&file);
                self.stale_in_cache.remove(&file);
            }
            DiskOp::List { .. } | DiskOp::Read { .. } => {}
        }
    }

    fn append(&mut self, file: FileName, bytes: Payload) {
        self.appends += 1;
        let content = self.files.entry(file).or_default();
        content.append(self.appends, bytes);
    }

    fn rename(&mut self, from: FileName, to: FileName) {
        let mut file = self
            .files
            .remove(&from)
            .unwrap_or_else(|| panic!("cannot rename {from} to {to}: no such file"));
        file.link();
        self.files.insert(to, file);
        let cached = self.durable_cache.remove(&from);
        match cached {
            Some(bytes) if !self.stale_in_cache.remove(&from) => {
                self.durable_cache.insert(to, bytes);
                self.stale_in_cache.remove(&to);
            }
            _ => {
                self.stale_in_cache.remove(&from);
                self.stale_in_cache.insert(to);
            }
        }
    }

    /// Reads a file, including unsynced bytes. If a bad read is due, it is short or misdirected.
    fn read(&mut self, name: FileName) -> Option<Payload> {
        let file = self.files.get(&name)?;
        let fresh = !self.stale_in_cache.contains(&name) && file.unsynced_len() == 0;
        let content = match self.durable_cache.get(&name) {
            Some(bytes) if fresh => Arc::clone(bytes),
            _ => file.content().into(),
        };
        match self.reads_before_bad_read.filter(|_| self.booting) {
            Some(0) if !content.is_empty() => {
                self.reads_before_bad_read = None;
                Some(self.misread(name, &content))
            }
            Some(more) => {
                self.reads_before_bad_read = Some(more.saturating_sub(1));
                Some(content)
            }
            None => Some(content),
        }
    }

    /// Returns a wrong version of `content`: either one sector comes from another file, or the data
    /// is cut short.
    fn misread(&mut self, name: FileName, content: &[u8]) -> Payload {
        let others: Vec<FileName> = self.files.keys().copied().filter(|&n| n != name).collect();
        if !others.is_empty() && self.crash_stream.per_mille(500) {
            // Misdirected read: one sector comes from the same offset of another file, padded with
            // zeros past that file's end.
            let other = self.files[self.crash_stream.pick(&others)].content();
            let sectors = content.len().div_ceil(SECTOR) as u64;
            let from = self.crash_stream.below(sectors) as usize * SECTOR;
            let to = (from + SECTOR).min(content.len());
            let mut bytes = content.to_vec();
            for (offset, byte) in bytes[from..to].iter_mut().enumerate() {
                *byte = other.get(from + offset).copied().unwrap_or(0);
            }
            if bytes != content {
                return bytes.into();
            }
        }
        content[..self.crash_stream.below(content.len() as u64) as usize].into()
    }

    /// Applies a crash of the process and its machine, as described in the module documentation.
    /// `unsynced` selects which writes survive. With `Unsynced::Drawn`, the outcome is random.
    pub(crate) fn crash(&mut self, unsynced: Unsynced) -> CrashReport {
        let in_flight = self.queue.len();
        let applied = self.applied_before_crash(unsynced);
        for queued in self.queue.drain(..).take(applied).collect::<Vec<_>>() {
            match queued.hit_full_disk {
                true => self.failed = Some((DiskError::Full, ErrorEnd::AtCrash)),
                false => self.apply(queued.op),
            }
        }
        let last_append = self.files.values().filter_map(File::last_unsynced_append);
        let last_append = last_append.max();
        let mut report = CrashReport {
            files: Vec::new(),
            applied,
            vanished: in_flight - applied,
        };
        for (&name, file) in &mut self.files {
            if file.is_linked() && file.unsynced_len() == 0 {
                continue;
            }
            let effect = match unsynced {
                Unsynced::Drawn => CrashEffect::Random,
                Unsynced::Lost => CrashEffect::Lost,
                Unsynced::Kept => CrashEffect::Kept,
                Unsynced::Torn if file.last_unsynced_append() == last_append => {
                    CrashEffect::LastTorn
                }
                Unsynced::Torn => CrashEffect::Kept,
            };
            report
                .files
                .push(file.crash(name, effect, &mut self.crash_stream));
            self.stale_in_cache.insert(name);
        }
        self.files.retain(|_, file| file.is_linked());
        self.failed = None;
        self.booting = true;
        self.busy_until = Time::ZERO;
        report
    }

    /// Returns the number of queued operations that take effect before the crash.
    fn applied_before_crash(&mut self, unsynced: Unsynced) -> usize {
        let in_flight = self.queue.len();
        match unsynced {
            Unsynced::Lost => 0,
            Unsynced::Kept => in_flight,
            Unsynced::Drawn => self.crash_stream.range((0, in_flight as u64)) as usize,
            // Stop after the last append, because a later sync would prevent it from tearing.
            Unsynced::Torn => self
                .queue
                .iter()
                .rposition(|queued| matches!(queued.op, DiskOp::Append { .. }))
                .map_or(0, |last| last + 1),
        }
    }

    /// Returns the files that would remain if the machine crashed now and lost all unsynced data.
    /// The cost is proportional to the files changed since the last call.
    pub(crate) fn durable(&mut self) -> &BTreeMap<FileName, Payload> {
        while let Some(name) = self.stale_in_cache.pop_first() {
            match self.files.get(&name) {
                Some(file) if file.is_linked() => {
                    self.durable_cache.insert(name, file.durable().into())
                }
                _ => self.durable_cache.remove(&name),
            };
        }
        &self.durable_cache
    }

    /// Frees the contents of the disk when the run no longer needs them.
    pub(crate) fn release(&mut self) {
        self.files.clear();
        self.queue.clear();
        self.durable_cache.clear();
        self.stale_in_cache.clear();
    }

    /// Adds latency to every fsync until `injection` ends. Delays are cumulative.
    pub(crate) fn slow(&mut self, injection: u32, extra_us: (u64, u64)) {
        self.slowdowns.push(Slowdown {
            injection,
            extra_us,
        });
    }

    /// Removes the latency added by `injection`.
    pub(crate) fn clear_slowdown(&mut self, injection: u32) {
        self.slowdowns
            .retain(|slowdown| slowdown.injection != injection);
    }

    /// Makes the next operation that needs an fsync fail.
    pub(crate) fn fail_next_sync(&mut self, fault: DiskFault) {
        self.fail_next_sync = Some(fault);
    }

    /// Cancels any fsync error or bad read that has not fired yet.
    pub(crate) fn disarm(&mut self) {
        self.fail_next_sync = None;
        self.reads_before_bad_read = None;
    }

    /// Makes the disk full until `injection` ends. Truncation and deletion still succeed.
    pub(crate) fn fill(&mut self, injection: u32) {
        self.filled_by.push(injection);
    }

    /// Ends the disk-full condition caused by `injection`.
    pub(crate) fn clear_full(&mut self, injection: u32) {
        self.filled_by.retain(|by| *by != injection);
    }

    fn is_full(&self) -> bool {
        !self.filled_by.is_empty()
    }

    /// Describes an active or armed fault, or returns `None` if there is none. Damage does not
    /// count, because it cannot be undone.
    pub(crate) fn remaining_fault_effects(&self) -> Option<&'static str> {
        if !self.slowdowns.is_empty() {
            Some("is slow")
        } else if self.is_full() {
            Some("is full")
        } else if self.fail_next_sync.is_some() {
            Some("fails its next fsync")
        } else if self.reads_before_bad_read.is_some() {
            Some("will corrupt a read")
        } else {
            None
        }
    }

    /// Arms a bad read if `bad` is set, and otherwise disarms it. One random read during the next
    /// startup returns short or wrong data, and a retry succeeds. The fault expires at the
    /// process's first write, even if it has not fired.
    pub(crate) fn set_bad_read(&mut self, bad: bool) {
        self.reads_before_bad_read = bad.then(|| self.crash_stream.below(4));
    }

    /// Replaces the disk with an empty one and drops all in-flight operations.
    pub(crate) fn wipe(&mut self) {
        self.release();
        self.failed = None;
        self.fail_next_sync = None;
        self.reads_before_bad_read = None;
        self.booting = true;
        self.busy_until = Time::ZERO;
    }

    /// Stores these files durably on a disk that was just wiped.
    pub(crate) fn install(&mut self, files: Vec<(FileName, Payload)>) {
        for (name, bytes) in files {
            self.files.insert(name, File::durable_from(&bytes));
            self.durable_cache.insert(name, bytes);
        }
    }

    /// Flips a random durable bit in a file whose name starts with `prefix` (any file if `None`).
    /// Returns a description, or `None` if no such file has durable bytes.
    pub(crate) fn flip_bit(&mut self, prefix: Option<&str>) -> Option<String> {
        let prefix = prefix.unwrap_or("");
        let candidates: Vec<FileName> = self
            .files
            .iter()
            .filter(|(_, file)| !file.durable().is_empty())
            .map(|(&name, _)| name)
            .filter(|name| prefix.is_empty() || name.to_string().starts_with(prefix))
            .collect();
        if candidates.is_empty() {
            return None;
        }
        // Pick the file first. If every byte were equally likely, nearly every flip would hit the
        // long logs, and almost none the epoch files.
        let name = *self.crash_stream.pick(&candidates);
        let file = self.files.get_mut(&name)?;
        let len = file.durable().len();
        let offset = self.crash_stream.below(len as u64) as usize;
        let bit = self.crash_stream.below(8) as u8;
        file.flip_bit(offset, bit);
        self.stale_in_cache.insert(name);
        Some(format!(
            "bit {bit} of byte {offset} of {name} ({len} bytes)"
        ))
    }

    /// Whether a flipped bit remains on the disk. Deleting or truncating the file can remove it.
    pub(crate) fn is_corrupt(&self) -> bool {
        self.files.values().any(File::is_corrupt)
    }
}

/// Returns the file that an operation affects, or `None` for a listing.
fn file_of(op: &DiskOp) -> Option<FileName> {
    match op {
        DiskOp::Append { file, .. }
        | DiskOp::Sync { file, .. }
        | DiskOp::Replace { file, .. }
        | DiskOp::Truncate { file, .. }
        | DiskOp::Delete { file, .. }
        | DiskOp::Read { file, .. } => Some(*file),
        DiskOp::Rename { from, .. } => Some(*from),
        DiskOp::List { .. } => None,
    }
}

/// When a disk's error stops failing further operations.
#[derive(Clone, Copy, Debug)]
enum ErrorEnd {
    AtCrash,
    /// A one-time error that the process has not received. A paused process receives it late.
    AfterReceipt,
    /// A one-time error that the process has received. It ends once no operation is queued.
    WhenIdle,
}

/// Returns the input that tells the server that `op` failed.
fn failure_input(op: &DiskOp, error: DiskError) -> Input {
    Input::DiskFailed {
        file: file_of(op),
        error,
    }
}
