//! The operations through which faults change a server's disk, clock and pipeline. `steps.rs` has
//! crashes and pauses. `server` is a zero-based index, and `injection` numbers a fault's firing.

use super::Servers;
use crate::environment::clock::Clock;
use crate::environment::disk::Disk;
use crate::environment::event_queue::Event;
use crate::environment::server_process::PendingCrash;
use crate::faults::damage_budget::Damage;
use crate::simulator::Simulator;
use zabsim_invariants::{Observed, ProgressEvent};
use zabsim_types::ServerId;
use zabsim_types::run::Topic;

impl Servers {
    pub(in crate::simulator) fn disk(&mut self, server: usize) -> &mut Disk {
        &mut self.processes[server].disk
    }

    /// Returns a server's clock. Call [`Simulator::adjust_timers`] after changing it.
    pub(in crate::simulator) fn clock(&mut self, server: usize) -> &mut Clock {
        &mut self.processes[server].clock
    }

    pub(in crate::simulator) fn has_corrupt_disk(&self, id: ServerId) -> bool {
        self[usize::from(id.0) - 1].disk.is_corrupt()
    }

    /// Adds a delay from the range `extra_us` to the pipeline stage in `slot`.
    pub(in crate::simulator) fn delay_stage(
        &mut self,
        server: usize,
        slot: usize,
        injection: u32,
        extra_us: (u64, u64),
    ) {
        let stage = &mut self.processes[server].stages[slot];
        stage.delays.push((injection, extra_us));
    }

    pub(in crate::simulator) fn clear_stage_delays(&mut self, server: usize, injection: u32) {
        for stage in &mut self.processes[server].stages {
            stage.delays.retain(|(by, _)| *by != injection);
        }
    }

    /// Keeps a server down or paused after all faults end.
    pub(in crate::simulator) fn keep_broken(&mut self, server: usize) {
        self.processes[server].stays_broken = true;
    }

    /// Cancels the disk faults and crashes that are armed but have not fired.
    pub(in crate::simulator) fn disarm_faults(&mut self) {
        for server in &mut self.processes {
            server.disk.disarm();
            server.crash = None;
        }
    }

    /// Counts a performed effect toward a pending crash, unless the effect triggered that crash.
    /// `before` is the crash that was pending before the effect.
    #[inline]
    pub fn count_effect(&mut self, server: usize, before: Option<PendingCrash>) {
        if let Some(crash) = &mut self.processes[server].crash
            && before == Some(*crash)
        {
            crash.after_effects -= 1;
        }
    }
}

impl Simulator {
    /// Reschedules a server's timers after its clock has jumped or changed its rate.
    pub(in crate::simulator) fn adjust_timers(&mut self, server: usize) {
        self.check_progress(ProgressEvent::ClockChanges(self.servers[server].id));
        let process = &mut self.servers.processes[server];
        for (slot, timer) in process.timers.iter_mut().enumerate() {
            timer.adjust(&mut self.queue, &process.clock, self.now, |generation| {
                Event::ServerTimer {
                    server: server as u8,
                    timer: slot as u8,
                    generation,
                }
            });
        }
    }

    /// Returns `lasts_us` if the fault has a duration, and otherwise samples a restart delay.
    pub(in crate::simulator) fn downtime_us(
        &mut self,
        server: usize,
        lasts_us: Option<u64>,
    ) -> u64 {
        let range = self.plan.environment.restart_us;
        lasts_us.unwrap_or_else(|| self.servers.processes[server].restart_stream.range(range))
    }

    /// Reports that a server's durable data is about to be destroyed.
    pub(in crate::simulator) fn notify_checks_of_damage(&mut self, server: usize, damage: Damage) {
        self.servers.processes[server].damaged = true;
        self.check_observation(server, &Observed::Damaged(damage));
    }

    /// Clears a server's damaged flag after a leader has synchronized it. The leader may be
    /// reporting a synchronization from before the damage, so the disk must also meet two
    /// conditions. It must have the `Initialized` file, which allows the server to vote, and it
    /// must have no flipped bit.
    pub(super) fn mark_resynchronized(&mut self, server: usize) {
        let process = &mut self.servers.processes[server];
        let marked = process
            .disk
            .durable()
            .contains_key(&zab::FileName::Initialized);
        if process.damaged && marked && !process.disk.is_corrupt() {
            process.damaged = false;
            self.check_observation(server, &Observed::Resynchronized);
        }
    }

    /// Replaces the disk of a server that refuses to start from it, as an operator would. This
    /// needs no check of the damage budget (the limit on survivable data loss), because a blank
    /// disk is no worse than a corrupt one.
    pub(super) fn replace_bad_disk(&mut self, server: usize) {
        let process = &self.servers[server];
        if process.fatal.is_some() && process.disk.is_corrupt() {
            let id = process.id;
            self.notify_checks_of_damage(server, Damage::Wipe);
            self.servers.processes[server].disk.wipe();
            self.log_text(Topic::Process, id, "gets a replacement disk".to_string());
            self.check_disk_after_crash(server);
        }
    }
}
