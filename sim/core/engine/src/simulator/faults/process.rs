//! Server process faults: crashes, restarts, pauses and slow pipeline stages. Each handler returns
//! a description of its effect, or `None` if it had no target.

use super::{FaultContext, NextStep, Order, Period};
use crate::environment::server_process::{PendingCrash, STAGES};
use crate::simulator::faults::Faults;
use crate::simulator::servers::ServerOrder;
use crate::simulator::servers::Servers;
use crate::simulator::{Injector, Simulator};
use crate::spec::{Action, Target, Unsynced, streams};
use zabsim_types::Time;

impl Faults {
    /// Ends the period without a quorum, if the start of `server` restores one.
    pub(in crate::simulator) fn end_outage(&mut self, now: Time, servers: &Servers, server: usize) {
        if self.has_quorum_if(servers, server, true) {
            self.periods.record_end(Period::NoQuorum, now);
        }
    }

    /// Whether a quorum is running once the state of `server` has changed to `is_up`. A server with
    /// a damaged disk may be unable to vote, so it does not count.
    fn has_quorum_if(&self, servers: &Servers, server: usize, is_up: bool) -> bool {
        let changed = servers[server].id;
        let up = servers
            .iter()
            .filter(|process| match process.id == changed {
                true => is_up,
                false => process.is_up() && process.crash.is_none(),
            });
        let intact = up
            .map(|server| server.id)
            .filter(|id| !self.damage_budget.is_damaged(*id));
        servers.memberships().is_quorum(intact)
    }
}

impl Injector<'_> {
    /// Crashes the target servers, each after it has performed `after_effects` more effects, such
    /// as sends and disk writes. `unsynced` selects which unsynced writes survive.
    pub(super) fn crash(
        &mut self,
        context: FaultContext,
        target: &Target,
        after_effects: u32,
        unsynced: Unsynced,
    ) -> Option<String> {
        let targets = self.resolve(context, target).into_iter();
        let (servers, down): (Vec<_>, Vec<_>) =
            targets.partition(|&server| self.servers[server].is_up());
        // Targets that are already down lose power too. If no target is up, nothing happens yet,
        // because the fault will be retried.
        if unsynced != Unsynced::Kept && !servers.is_empty() {
            for server in down {
                self.orders
                    .push(Order::Server(server, ServerOrder::PowerOff(unsynced)));
                self.faults
                    .replace_pod(self.plan, self.servers, self.clients, server);
            }
        }
        self.orders
            .extend(servers.iter().map(|&server| Order::Crash {
                fault: context.fault,
                server,
                after_effects,
                unsynced,
            }));
        self.describe_hosts(context, &servers, "crashes")
    }

    /// Kills the running target servers, so that they restart at new IP addresses.
    pub(super) fn give_new_address(
        &mut self,
        context: FaultContext,
        target: &Target,
    ) -> Option<String> {
        let servers = self.resolve_up(context, target);
        for &server in &servers {
            let crash = Order::Crash {
                fault: context.fault,
                server,
                after_effects: 0,
                unsynced: Unsynced::Kept,
            };
            self.orders.extend([crash, Order::Move(server)]);
        }
        self.describe_hosts(context, &servers, "changes the address of")
    }

    /// Starts the target servers that are down.
    pub(super) fn restart(&mut self, context: FaultContext, target: &Target) -> Option<String> {
        let mut servers = self.resolve(context, target);
        servers.retain(|&server| !self.servers[server].is_up());
        self.order_servers(context, &servers, "starts", (ServerOrder::Start, None))
    }

    pub(super) fn pause(&mut self, context: FaultContext, target: &Target) -> Option<String> {
        let servers = self.resolve_up(context, target);
        self.order_servers(
            context,
            &servers,
            "pauses",
            (ServerOrder::Pause, Some(ServerOrder::Resume)),
        )
    }

    /// Stops a running server as an operator would, and starts it again.
    pub(super) fn restart_gracefully(&mut self, server: usize) {
        if self.servers[server].is_up() {
            self.faults
                .replace_pod(self.plan, self.servers, self.clients, server);
            self.orders.push(Order::Server(
                server,
                ServerOrder::Restart { downtime_us: None },
            ));
        }
    }

    /// Restarts the server with this index as part of a rolling restart, and schedules the next
    /// step.
    pub(super) fn restart_next(&mut self, injection: usize, mut server: usize) {
        let Action::RollingRestart { gap_us, waits } =
            self.plan.faults[self.faults.injections[injection].fault].action
        else {
            unreachable!("the fault is not a rolling restart");
        };
        if !waits || server == 0 || self.servers.iter().all(|server| server.serves()) {
            self.restart_gracefully(server);
            server += 1;
        }
        if server < self.servers.len() {
            self.continue_after(injection, NextStep::Restart(server), gap_us);
        }
    }

    /// Adds delays from the range `extra_us` to one stage of the target servers' request pipeline.
    pub(super) fn slow_stage(
        &mut self,
        context: FaultContext,
        target: &Target,
        stage: &str,
        extra_us: (u64, u64),
    ) -> Option<String> {
        let slot = STAGES.iter().position(|(_, name)| *name == stage)?;
        let servers = self.resolve(context, target);
        let what = match stage {
            streams::PREPARE => "slows the prepare stage of",
            streams::APPLY => "slows the apply stage of",
            _ => "slows the snapshot stage of",
        };
        let injection = context.injection as u32;
        let delay = ServerOrder::DelayStage {
            slot,
            injection,
            extra_us,
        };
        self.order_servers(
            context,
            &servers,
            what,
            (delay, Some(ServerOrder::ClearStageDelays(injection))),
        )
    }
}

impl Simulator {
    /// Crashes a server, either now or after it has performed `after_effects` more effects.
    pub(super) fn crash_one(
        &mut self,
        fault: usize,
        server: usize,
        after_effects: u32,
        unsynced: Unsynced,
    ) {
        let lasts_us = self.plan.faults[fault].lasts_us;
        let restart = self.servers.downtime_us(&self.plan, server, lasts_us);
        // A server that is handling an input can crash only between two effects, so defer the
        // crash. Also defer it if `after_effects` is positive. For a server that is between inputs,
        // `after_effects` counts the effects of its next input, such as NEWLEADER.
        if self.servers.is_stepping(server) || after_effects > 0 {
            let crash = PendingCrash {
                after_effects,
                unsynced,
                restart_after_us: Some(restart),
            };
            self.servers.crash_after(server, crash);
        } else {
            self.crash_server(server, unsynced, Some(restart));
        }
        if !self.faults.has_quorum_if(&self.servers, server, false) {
            self.faults.begin_outage(self.now);
        }
    }
}
