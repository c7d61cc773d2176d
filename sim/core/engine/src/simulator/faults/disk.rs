//! Disk faults of servers. *Damage* is a fault that destroys durable data. It is injected only if
//! the *damage budget* finds that the ensemble can survive the loss. Each handler returns a
//! description of its effect, or `None` if it had no target.

use super::{FaultContext, FaultOutcome};
use crate::environment::disk::DiskFault;
use crate::faults::damage_budget::{Damage, Decision};
use crate::simulator::servers::ServerOrder;
use crate::simulator::{Injector, Simulator};
use crate::spec::{Action, Target, Unsynced};
use zabsim_types::recording::Lane;

impl Injector<'_> {
    /// Adds latency from the range `extra_us` to each fsync of the target servers.
    pub(super) fn slow_disk(
        &mut self,
        context: FaultContext,
        target: &Target,
        extra_us: (u64, u64),
    ) -> Option<String> {
        let servers = self.resolve(context, target);
        let injection = context.injection as u32;
        let slow = ServerOrder::SlowDisk {
            injection,
            extra_us,
        };
        let orders = (slow, Some(ServerOrder::RestoreDiskSpeed(injection)));
        self.order_servers(context, &servers, "slows the disk of", orders)
    }

    /// Makes the next fsync of each running target fail. `fault` selects whether later disk
    /// operations fail too.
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
        self.order_servers(
            context,
            &servers,
            description,
            (ServerOrder::FailSync(fault), None),
        )
    }

    /// Makes the disks of the target servers full, so that writes fail.
    pub(super) fn fill_disk(&mut self, context: FaultContext, target: &Target) -> Option<String> {
        let servers = self.resolve(context, target);
        let injection = context.injection as u32;
        let orders = (
            ServerOrder::FillDisk(injection),
            Some(ServerOrder::RestoreDiskSpace(injection)),
        );
        self.order_servers(context, &servers, "fills the disk of", orders)
    }
}

impl Simulator {
    /// Applies, defers or refuses damage to one server, as the damage budget decides. The servers'
    /// implementation (the backend) may also refuse a wipe. `fault` is the fault's index in the
    /// plan.
    pub(super) fn request_damage(&mut self, fault: usize, server: usize) -> FaultOutcome {
        let damage = match self.plan.faults[fault].action {
            Action::BitRot { .. } => Damage::Rot,
            Action::BadRead { .. } => Damage::BadRead,
            _ => Damage::Wipe,
        };
        let id = self.servers[server].id;
        if damage == Damage::Wipe
            && let Some(reason) =
                self.servers
                    .backend()
                    .refuse_wipe(&self.plan, &self.servers, server)
        {
            self.recorder.count_mark("damage-refused");
            return FaultOutcome::refused(format!("{id}: {reason}"));
        }
        let up = self.servers[server].is_up();
        let corrupt = |id| self.servers.has_corrupt_disk(id);
        match self
            .faults
            .damage_budget
            .decide(fault, id, damage, up, &corrupt)
        {
            Decision::Refused(refusal) => {
                self.recorder.count_mark("damage-refused");
                FaultOutcome::refused(format!("{id}: {refusal}"))
            }
            Decision::AtNextCrash => FaultOutcome {
                deferred: vec![format!("waits until {id} is down")],
                ..FaultOutcome::default()
            },
            Decision::Inject => {
                self.server_context()
                    .notify_checks_of_damage(server, damage);
                let mut outcome = self.apply_damage(fault, server, damage);
                if !outcome.applied.is_empty() {
                    outcome.targets.push(Lane::Server(id));
                }
                outcome
            }
        }
    }

    /// Applies damage that the budget has allowed.
    fn apply_damage(&mut self, fault: usize, server: usize, damage: Damage) -> FaultOutcome {
        let id = self.servers[server].id;
        match damage {
            Damage::Wipe => {
                let lasts = self.plan.faults[fault].lasts_us;
                let restart = self.servers.downtime_us(&self.plan, server, lasts);
                self.crash_server(server, Unsynced::Lost, Some(restart));
                self.servers
                    .backend()
                    .wipe(&mut self.server_context(), server);
                FaultOutcome::applied(format!("wipes the disk of {id}"))
            }
            Damage::Rot => {
                let file = match &self.plan.faults[fault].action {
                    Action::BitRot { file, .. } => file.clone(),
                    _ => None,
                };
                let Some(flipped) = self.servers.disk(server).flip_bit(file.as_deref()) else {
                    return FaultOutcome::refused(format!("{id} has no matching data on its disk"));
                };
                if !self.servers[server].is_up() {
                    self.checker().check_disk_after_crash(server);
                }
                FaultOutcome::applied(format!("corrupts the disk of {id}: flips {flipped}"))
            }
            Damage::BadRead => {
                self.servers.disk(server).set_bad_read(true);
                FaultOutcome::applied(format!("corrupts one disk read of {id}"))
            }
        }
    }

    /// Injects the damage that was deferred until this server crashed.
    pub(in crate::simulator) fn inject_deferred_damage(&mut self, server: usize) {
        let id = self.servers[server].id;
        if self.faults.are_healed() {
            return;
        }
        for fault in self.faults.damage_budget.crashed(id) {
            let line = self.recorder.records().timeline.len();
            let outcome = self.request_damage(fault, server);
            self.inject(|injector| injector.report_outcome(fault, &outcome, line));
        }
    }
}
