//! Applies the file operations of hosts to their disks, and fires the faults that wait for a
//! program's file operations.
//!
//! A saved run replays without its programs, so only this file counts their operations. The replay
//! gets the result as a recorded [`HostEvent::Triggered`].

use super::{Driver, present};
use crate::hosts::programs::Report;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::faults::aimed::{Site, Trait};
use zabsim_engine::spec::WarningKind;
use zabsim_engine::spec::{Action, EventPattern};
use zabsim_machine::HostId;
use zabsim_programs::files::FileEvent;

/// A file operation, as fault triggers see it.
pub(super) struct DiskOperation {
    /// The entries of `DISK_OPS` that match the operation.
    pub(super) names: &'static [&'static str],
    /// The last component of the file's path.
    pub(super) file: String,
}

impl DiskOperation {
    /// Returns `None` if the event does not complete an operation that changes the disk.
    pub(super) fn of(event: &FileEvent) -> Option<DiskOperation> {
        let file = String::from_utf8_lossy(event.changed_file()?).into_owned();
        let names: &[&str] = match event {
            FileEvent::Wrote { .. } => &["append"],
            FileEvent::Resized { .. } => &["truncate"],
            FileEvent::SyncEnded { .. } => &["sync"],
            FileEvent::Renamed { .. } => &["rename", "replace"],
            FileEvent::Unlinked { .. } => &["delete"],
            _ => &[],
        };
        Some(DiskOperation { names, file })
    }
}

impl Driver<'_> {
    /// Applies a program's file operation, and fires the faults that wait for it.
    pub(super) fn perform_program_file_event(&mut self, host: HostId, event: FileEvent) {
        let (now, operation) = (self.simulator.now, DiskOperation::of(&event));
        match &event {
            FileEvent::SyncEnded {
                name,
                has_failed: false,
                ..
            } => self
                .simulator
                .observer()
                .observe_program_disk_landmark(host, "sync", name),
            FileEvent::Renamed { to, .. } => self
                .simulator
                .observer()
                .observe_program_disk_landmark(host, "rename", to),
            FileEvent::Misread { name } => {
                let name = String::from_utf8_lossy(name);
                let damage = format!("a read of {name} is short or returns the wrong data");
                self.report(host, HostEvent::Damaged(damage));
            }
            _ => {}
        }
        self.host(host).record_file_event(now, event);
        let Some(DiskOperation { names, file }) = operation else {
            return;
        };
        self.instance(host).count_effect();
        let matches = |pattern: &EventPattern| match pattern {
            EventPattern::Disk {
                op, file: prefix, ..
            } => names.contains(&op.as_str()) && prefix.iter().all(|it| file.starts_with(it)),
            _ => false,
        };
        for fault in self.simulator.faults.count_program_event(
            self.simulator.now,
            &self.simulator.clients,
            host - self.simulator.servers.len(),
            matches,
        ) {
            present(&mut self.simulator.hosts)
                .instance(host)
                .trigger(&self.simulator.plan, fault);
        }
        self.fire_program_triggers(host);
        if let Some(&op) = names.first() {
            self.hosts().observe_trait(
                host,
                if op == "sync" {
                    Trait::Syncs
                } else {
                    Trait::Writes
                },
            );
            self.at_site(host, Some(Site::of_disk(op, &file)), None, |_| ());
        }
    }

    /// Fires the host's triggered faults that wait for no more effects. They take effect before the
    /// host's next effect.
    pub(super) fn fire_program_triggers(&mut self, host: HostId) {
        for fault in self.instance(host).take_due_faults() {
            let label = self.simulator.plan.faults[fault].label.clone();
            self.report(host, HostEvent::Triggered(label));
            self.deliver_to_programs();
        }
    }

    /// Flips the bits that `bit_rot` faults have requested since the program last started.
    pub(super) fn apply_bit_rot(&mut self, host: HostId) {
        for fault in std::mem::take(&mut self.instance(host).bit_rot) {
            let Action::BitRot { file, .. } = &self.simulator.plan.faults[fault].action else {
                continue;
            };
            let prefix = file.clone().unwrap_or_default();
            let flipped = self.host(host).flip_bit(&prefix);
            match self.check_disk_io(host, flipped) {
                Some(Some((path, offset))) => {
                    let damage = format!("a bit of {path} flips at offset {offset}");
                    self.report(host, HostEvent::Damaged(damage));
                }
                Some(None) => {
                    let warning = format!(
                        "`bit_rot` found no file with data whose name starts with {prefix:?}"
                    );
                    self.report(host, Report::Warning(WarningKind::IdleFault, warning));
                }
                None => {}
            }
        }
    }
}
