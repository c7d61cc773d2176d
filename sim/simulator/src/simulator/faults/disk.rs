//! Disk faults, including damage, which is subject to the damage budget.

use super::super::Simulator;
use super::{FaultContext, FaultOutcome, Undo};
use crate::environment::disk::DiskFault;
use crate::environment::host_event::HostOrder;
use crate::faults::damage_budget::{Damage, Decision};
use crate::plan::{Action, Target, Unsynced};
use zabsim_types::ServerId;

impl Simulator {
    pub(super) fn slow_disk(
        &mut self,
        context: FaultContext,
        target: &Target,
        extra_us: (u64, u64),
    ) -> Option<String> {
        let servers = self.resolve(context, target);
        self.each(&servers, "slows the disk of", |simulator, server| {
            let injection = context.injection as u32;
            simulator.servers[server].disk.slow(injection, extra_us);
            simulator.order_host(
                server,
                HostOrder::SlowDisk {
                    injection,
                    extra_us,
                },
            );
            simulator.undo_later(context, Undo::DiskSpeed(server));
        })
    }

    pub(super) fn fail_disk(
        &mut self,
        context: FaultContext,
        target: &Target,
        fault: DiskFault,
    ) -> Option<String> {
        let servers = self.resolve_up(context, target);
        let description = match fault {
            DiskFault::Persistent => "fails the next fsync of",
            DiskFault::Once => "fails a single fsync of",
        };
        self.each(&servers, description, |simulator, server| {
            simulator.servers[server].disk.fail_next_sync(fault);
            simulator.order_host(server, HostOrder::FailNextSync);
        })
    }

    pub(super) fn fill_disk(&mut self, context: FaultContext, target: &Target) -> Option<String> {
        let servers = self.resolve(context, target);
        self.each(&servers, "fills the disk of", |simulator, server| {
            simulator.servers[server]
                .disk
                .fill(context.injection as u32);
            simulator.order_host(
                server,
                HostOrder::FillDisk {
                    injection: context.injection as u32,
                },
            );
            simulator.undo_later(context, Undo::DiskSpace(server));
        })
    }

    pub(super) fn damage_disks(
        &mut self,
        context: FaultContext,
        target: &Target,
        harm: Damage,
    ) -> Option<FaultOutcome> {
        let servers = self.resolve(context, target);
        let outcome = servers
            .iter()
            .map(|&server| self.request_damage(context.fault, server, harm));
        outcome.reduce(FaultOutcome::join)
    }

    fn request_damage(&mut self, fault: usize, server: usize, harm: Damage) -> FaultOutcome {
        let id = self.servers[server].id;
        if harm == Damage::Wipe
            && let Some(why) = self.backend.refuse_wipe(self, server)
        {
            self.reached("damage-refused");
            return FaultOutcome {
                refused: vec![format!("{id}: {why}")],
                ..FaultOutcome::default()
            };
        }
        let up = self.servers[server].is_up();
        let servers = &self.servers;
        let corrupt = |id: ServerId| servers[usize::from(id.0) - 1].disk.is_corrupt();
        match self.damage_budget.decide(fault, id, harm, up, &corrupt) {
            Decision::Refused(refusal) => {
                self.reached("damage-refused");
                FaultOutcome {
                    refused: vec![format!("{id}: {refusal}")],
                    ..FaultOutcome::default()
                }
            }
            Decision::AtNextCrash => FaultOutcome {
                deferred: vec![format!("waits until {id} is down")],
                ..FaultOutcome::default()
            },
            Decision::Inject => {
                self.notify_checks_of_damage(server, harm);
                self.damage(fault, server, harm)
            }
        }
    }

    fn damage(&mut self, fault: usize, server: usize, harm: Damage) -> FaultOutcome {
        let id = self.servers[server].id;
        match harm {
            Damage::Wipe => {
                let lasts = self.plan.faults[fault].lasts_us;
                let restart = self.restart_after(server, lasts);
                self.crash_server(server, Unsynced::Lost, Some(restart));
                self.backend.wipe(self, server);
                FaultOutcome::applied(format!("wipes the disk of {id}"))
            }
            Damage::Rot => {
                let file = match &self.plan.faults[fault].action {
                    Action::BitRot { file, .. } => file.clone(),
                    _ => None,
                };
                let Some(flipped) = self.servers[server].disk.flip_bit(file.as_deref()) else {
                    return FaultOutcome {
                        refused: vec![format!("{id} has no matching data on its disk")],
                        ..FaultOutcome::default()
                    };
                };
                if !self.servers[server].is_up() {
                    self.check_disk_after_crash(server);
                }
                FaultOutcome::applied(format!("corrupts the disk of {id}: flips {flipped}"))
            }
            Damage::BadRead => {
                self.servers[server].disk.bad_read_next(true);
                FaultOutcome::applied(format!("corrupts one disk read of {id}"))
            }
        }
    }

    /// Injects the damage that was deferred until this server crashed.
    pub(in crate::simulator) fn harm_that_waited(&mut self, server: usize) {
        let id = self.servers[server].id;
        if self.healed {
            return;
        }
        for fault in self.damage_budget.crashed(id) {
            let harm = match self.plan.faults[fault].action {
                Action::BitRot { .. } => Damage::Rot,
                Action::BadRead { .. } => Damage::BadRead,
                _ => Damage::Wipe,
            };
            let line = self.records.timeline.len();
            let outcome = self.request_damage(fault, server, harm);
            self.report_outcome(fault, &outcome, line);
        }
    }
}
