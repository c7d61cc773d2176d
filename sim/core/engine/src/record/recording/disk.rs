//! Records the servers' disk operations for a run's diagram, from submission to completion.

use super::Recorder;
use crate::faults::disk_event;
use zabsim_types::Time;
use zabsim_types::recording::{DiskWork, Lane, StepInput};

impl Recorder {
    /// Records the submission of a disk operation. Appends are only counted, and appear in the
    /// label of the file's next sync.
    pub(super) fn disk_issued(&mut self, at: Time, lane: Lane, op: &zab::DiskOp) {
        use zab::DiskOp;
        let (kind, file) = disk_event(op);
        let mut name = file.map(ToString::to_string).unwrap_or_default();
        let ticket = match op {
            DiskOp::Append { file, bytes } => {
                let appends = self.unsynced_appends.entry((lane, *file)).or_default();
                appends.count += 1;
                appends.bytes += bytes.len();
                return;
            }
            DiskOp::Sync { file, ticket } => {
                if let Some(synced) = self.unsynced_appends.remove(&(lane, *file)) {
                    let (count, len) = (synced.count, synced.bytes);
                    let appends = if count == 1 { "append" } else { "appends" };
                    name = format!("{name}: {count} {appends}, {len} bytes");
                }
                *ticket
            }
            DiskOp::Replace { ticket, .. }
            | DiskOp::Rename { ticket, .. }
            | DiskOp::Truncate { ticket, .. }
            | DiskOp::Delete { ticket, .. }
            | DiskOp::List { ticket }
            | DiskOp::Read { ticket, .. } => *ticket,
        };
        let (Lane::Server(server), Some(&submitting_step)) = (lane, self.current_steps.get(&lane))
        else {
            return;
        };
        self.disk.insert((lane, ticket), self.window.disk.end());
        self.window.disk.push(DiskWork {
            server,
            kind: kind.into(),
            file: name,
            asked: submitting_step,
            since: at,
            until: None,
            failed: false,
        });
    }

    /// Records the completion of a disk operation. `ticket` identifies the operation, and is `None`
    /// for a failure. A failure is attributed to the first in-flight operation on `file`, or to the
    /// server's first in-flight operation if `file` is `None`.
    pub(super) fn disk_completed(
        &mut self,
        at: Time,
        lane: Lane,
        ticket: Option<zab::Ticket>,
        file: Option<zab::FileName>,
    ) {
        let file = file.map(|file| file.to_string()).unwrap_or_default();
        let disk = &self.window.disk;
        let place = match ticket {
            Some(ticket) => self.disk.remove(&(lane, ticket)),
            None => self
                .disk
                .iter()
                .filter(|((owner, _), _)| *owner == lane)
                .map(|(_, place)| *place)
                .find(|place| {
                    disk.get(*place)
                        .is_some_and(|work| work.file.starts_with(&file))
                }),
        };
        let Some(place) = place else {
            let what = format!("disk error: {file}");
            return self.record_link_step(at, lane, what, None);
        };
        let Some(work) = self.window.disk.get_mut(place) else {
            let what = "completes a disk operation from before the recorded window";
            return self.record_step(at, lane, StepInput::Process(what.into()), None);
        };
        work.until = Some(at);
        work.failed = ticket.is_none();
        let cause = work.asked;
        self.record_step(at, lane, StepInput::Disk(place), Some(cause));
    }
}
