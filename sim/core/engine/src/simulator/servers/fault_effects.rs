//! The operations through which faults change a server's disk, clock and pipeline. `steps.rs` has
//! crashes and pauses. `server` is a zero-based index, and `injection` numbers a fault's firing.

use super::Servers;
use crate::environment::disk::{Disk, DiskFault};
use crate::environment::event_queue::Event;
use crate::environment::event_queue::Queue;
use crate::environment::host_event::HostOrder;
use crate::environment::server_process::PendingCrash;
use crate::faults::damage_budget::Damage;
use crate::simulator::ServerContext;
use crate::simulator::Simulator;
use crate::simulator::checks::StepChecks;
use crate::spec::{Plan, Unsynced};
use zabsim_invariants::{Observed, ProgressEvent};
use zabsim_types::run::Topic;
use zabsim_types::{ServerId, Time};

/// The effect of a fault on one server. A `u32` is the number of an injection.
#[derive(Clone, Copy, Debug)]
pub(in crate::simulator) enum ServerOrder {
    /// Starts a server that is down.
    Start,
    /// Stops a running server as an operator would. `None` samples the time until its start.
    Restart {
        downtime_us: Option<u64>,
    },
    /// Crashes the machine of a server that is down.
    PowerOff(Unsynced),
    Pause,
    Resume,
    SlowDisk {
        injection: u32,
        extra_us: (u64, u64),
    },
    RestoreDiskSpeed(u32),
    FillDisk(u32),
    RestoreDiskSpace(u32),
    FailSync(DiskFault),
    JumpClock {
        by_us: u64,
    },
    Drift {
        injection: u32,
        ppm: i32,
    },
    ClearDrift(u32),
    /// Adds a delay from the range `extra_us` to the pipeline stage in `slot`.
    DelayStage {
        slot: usize,
        injection: u32,
        extra_us: (u64, u64),
    },
    ClearStageDelays(u32),
    /// Selects the software of a real server's next start.
    SelectVersion {
        is_upgraded: bool,
    },
    /// Starts a server that a rollout adds.
    AddPod,
    /// Keeps a server down that a rollout removes.
    RemovePod,
}

impl Servers {
    pub(in crate::simulator) fn disk(&mut self, server: usize) -> &mut Disk {
        &mut self.processes[server].disk
    }

    pub(in crate::simulator) fn has_corrupt_disk(&self, id: ServerId) -> bool {
        self[usize::from(id.0) - 1].disk.is_corrupt()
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

    /// Reschedules a server's timers after its clock has jumped or changed its rate.
    fn adjust_timers(
        &mut self,
        now: Time,
        queue: &mut Queue,
        checks: &mut StepChecks,
        server: usize,
    ) {
        checks.check_progress(now, ProgressEvent::ClockChanges(self[server].id));
        let process = &mut self.processes[server];
        for (slot, timer) in process.timers.iter_mut().enumerate() {
            timer.adjust(queue, &process.clock, now, |generation| {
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
        plan: &Plan,
        server: usize,
        lasts_us: Option<u64>,
    ) -> u64 {
        let range = plan.environment.restart_us;
        lasts_us.unwrap_or_else(|| self.processes[server].restart_stream.range(range))
    }
}

impl Simulator {
    /// Applies a fault, or its end, to a server and to its host, if it has one.
    pub(in crate::simulator) fn order_server(&mut self, server: usize, order: ServerOrder) {
        let (backend, process) = (self.servers.backend, &mut self.servers.processes[server]);
        let id = process.id;
        match order {
            ServerOrder::Start => {
                self.servers
                    .start_server_at(self.now, &mut self.queue, server, 0)
            }
            ServerOrder::Restart { downtime_us } => {
                let downtime_us = self.servers.downtime_us(&self.plan, server, downtime_us);
                if !backend.begin_shutdown(&mut self.server_context(), server, downtime_us) {
                    self.crash_server(server, Unsynced::Kept, Some(downtime_us));
                }
            }
            ServerOrder::PowerOff(unsynced) => {
                backend.power_off(&mut self.server_context(), server, unsynced)
            }
            ServerOrder::Pause => self.pause_server(server),
            ServerOrder::Resume => self.resume_server(server),
            ServerOrder::SlowDisk {
                injection,
                extra_us,
            } => {
                process.disk.slow(injection, extra_us);
                self.server_context().order_host(
                    server,
                    HostOrder::SlowDisk {
                        injection,
                        extra_us,
                    },
                );
            }
            ServerOrder::RestoreDiskSpeed(injection) => {
                process.disk.clear_slowdown(injection);
                self.server_context()
                    .order_host(server, HostOrder::Restore { injection });
            }
            ServerOrder::FillDisk(injection) => {
                process.disk.fill(injection);
                self.server_context()
                    .order_host(server, HostOrder::FillDisk { injection });
            }
            ServerOrder::RestoreDiskSpace(injection) => {
                process.disk.clear_full(injection);
                self.server_context()
                    .order_host(server, HostOrder::Restore { injection });
            }
            ServerOrder::FailSync(fault) => {
                process.disk.fail_next_sync(fault);
                self.server_context()
                    .order_host(server, HostOrder::FailNextSync);
            }
            ServerOrder::JumpClock { by_us } => {
                process.clock.jump(self.now, by_us);
                self.servers
                    .adjust_timers(self.now, &mut self.queue, &mut self.checks, server);
            }
            ServerOrder::Drift { injection, ppm } => {
                process.clock.drift(self.now, injection, ppm);
                self.server_context()
                    .order_host(server, HostOrder::Drift { injection, ppm });
                self.servers
                    .adjust_timers(self.now, &mut self.queue, &mut self.checks, server);
            }
            ServerOrder::ClearDrift(injection) => {
                process.clock.clear_drift(self.now, injection);
                self.servers
                    .adjust_timers(self.now, &mut self.queue, &mut self.checks, server);
                self.server_context()
                    .order_host(server, HostOrder::Restore { injection });
            }
            ServerOrder::DelayStage {
                slot,
                injection,
                extra_us,
            } => {
                process.stages[slot].delays.push((injection, extra_us));
            }
            ServerOrder::ClearStageDelays(injection) => {
                for stage in &mut process.stages {
                    stage.delays.retain(|(by, _)| *by != injection);
                }
            }
            ServerOrder::SelectVersion { is_upgraded } => {
                self.server_context()
                    .order_host(server, HostOrder::SelectVersion { is_upgraded });
            }
            ServerOrder::AddPod => {
                self.servers.add_pod(server, &self.plan);
                self.recorder
                    .log_text(self.now, Topic::Process, id, "is added".into());
                self.start_server(server);
            }
            ServerOrder::RemovePod => {
                process.stays_broken = true;
                if let Some(hosts) = &mut self.hosts {
                    hosts.remove_container(self.now, server);
                }
                self.recorder
                    .log_text(self.now, Topic::Process, id, "is removed".into());
            }
        }
    }
}

impl ServerContext<'_> {
    /// Reports that a server's durable data is about to be destroyed.
    pub(in crate::simulator) fn notify_checks_of_damage(&mut self, server: usize, damage: Damage) {
        self.servers.processes[server].damaged = true;
        self.checker()
            .check_observation(server, &Observed::Damaged(damage));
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
            self.checker()
                .check_observation(server, &Observed::Resynchronized);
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
            self.recorder.log_text(
                self.now,
                Topic::Process,
                id,
                "gets a replacement disk".to_string(),
            );
            self.checker().check_disk_after_crash(server);
        }
    }
}
