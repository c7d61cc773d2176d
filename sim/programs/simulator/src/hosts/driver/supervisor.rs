//! Performs the effects of the programs' supervisor, and passes it the faults that concern it.

use super::{Driver, present};
use crate::hosts::programs::Report;
use std::collections::BTreeSet;
use zabsim_engine::environment::external::{ProgramEnd, ProgramEvent};
use zabsim_engine::environment::host_event::{HostEvent, HostOrder, NetworkOrder};
use zabsim_engine::faults::aimed::Usage;
use zabsim_engine::spec::Unsynced;
use zabsim_engine::spec::WarningKind;
use zabsim_machine::HostId;
use zabsim_machine::supervisor::{Effect, Input, Progress};
use zabsim_programs::machine_problem;
use zabsim_types::{Error, error};

impl Driver<'_> {
    /// Passes an input to the supervisor, and performs its effects.
    pub(crate) fn supervise(&mut self, input: Input) {
        let now = self.simulator.now;
        let progress = Progress {
            now,
            have_faults_begun: self.simulator.faults.origin().is_some(),
            has_fault_fired: self.simulator.faults.has_any_fired(),
            have_faults_ended: self.simulator.faults.are_healed(),
        };
        for (copy, effect) in self.hosts().programs.supervisor.step(progress, input) {
            let host = self.simulator.servers.len() + copy;
            match effect {
                Effect::SetTimer => self.schedule_host(host),
                Effect::Starting => {
                    self.hosts().observe_usage(host, Usage::observe_start);
                    if self
                        .simulator
                        .inject(|injector| injector.move_replaced_pod(host))
                    {
                        self.report(host, HostEvent::NewAddress);
                    }
                    let reports = self.hosts().start_reports(host);
                    self.report_all(host, reports);
                }
                Effect::Launch => self.launch_supervised(host),
                Effect::SetUp => {
                    // The setup models an installation that finished long ago, so its files must
                    // survive a crash.
                    self.host(host).flush_disk("setup");
                    self.report(host, HostEvent::SetUp);
                }
                Effect::Ready => self.report(host, HostEvent::Ready),
                Effect::Unhealthy => {
                    let output = self.instance(host).health.last_failure();
                    self.report(host, HostEvent::Unhealthy(output));
                }
                Effect::Healthy => self.report(host, HostEvent::Healthy),
                Effect::AllReady => self.report(host, HostEvent::AllReady),
                Effect::NeverReady => {
                    self.report(host, HostEvent::NeverReady);
                    let of_pod = self
                        .hosts()
                        .describe_unready_pod(host)
                        .map(|text| Report::Warning(WarningKind::Explanation, text));
                    if let Some(warning) = self.instance(host).explain_unreadiness().or(of_pod) {
                        self.report(host, warning);
                    }
                }
                Effect::SelectVersion(upgrades) => self.host(host).wants_upgrade = upgrades,
                Effect::Terminate => {
                    let event = self.hosts().terminate(now, host);
                    self.report(host, event);
                    self.schedule_host(host);
                }
                Effect::Kill(unsynced) => {
                    let loss = self.stop_host(host, unsynced);
                    if let Some(container) = self.hosts().pods.get_mut(&host) {
                        container.has_started = false;
                    }
                    // The network has closed the program's connections to the ensemble.
                    self.handle_gateway_inputs(host);
                    let reports = self.hosts().end_program(now, host);
                    self.report_all(host, reports);
                    if let Some(loss) = loss.filter(|_| unsynced != Unsynced::Kept) {
                        self.report(host, HostEvent::PowerLost(loss.to_string()));
                    }
                }
                Effect::ReleaseMachine => self.simulator.faults.replace_pod(
                    &self.simulator.plan,
                    &self.simulator.servers,
                    &self.simulator.clients,
                    host,
                ),
                Effect::Stopped(end) => {
                    self.report(host, ProgramEvent::Stops(end));
                    if self.hosts().programs.unstartable.contains(&copy)
                        && self.simulator.clients.keeps_failing_to_start(copy)
                    {
                        self.supervise(Input::Abandon(copy));
                    }
                }
                Effect::Abandoned => self.report(host, HostEvent::Abandoned),
                Effect::Ended(end) => {
                    if self.hosts().supervised(host).is_absent() {
                        self.hosts().remove_container(now, host);
                    }
                    self.report(host, ProgramEvent::Ends(end))
                }
                Effect::Resume(next) => self.supervise(Input::Resume(copy, next)),
            }
        }
    }

    /// Sets the copies that stay down if they keep failing to start.
    pub(crate) fn set_unstartable(&mut self, copies: BTreeSet<usize>) {
        self.hosts().programs.unstartable = copies;
    }

    /// Starts the host's next command, and passes the result to the supervisor.
    pub(super) fn launch_supervised(&mut self, host: HostId) {
        let copy = host - self.simulator.servers.len();
        let result = match self.launch(host) {
            Ok(()) => Input::Launched(copy),
            Err(reason) => Input::Exited(copy, failed_start(&reason.to_string())),
        };
        self.supervise(result);
    }

    /// Starts the setup command if it has not succeeded yet, and otherwise the program.
    fn launch(&mut self, host: HostId) -> Result<(), Error> {
        self.apply_bit_rot(host);
        let upgraded = present(&mut self.simulator.hosts)
            .prepare_command(
                host,
                &self.simulator.plan,
                &self.simulator.recorder.trace().capture,
            )
            .inspect_err(|it| _ = machine_problem::check_error(it))
            .map_err(|error| error!("cannot place its files: {error}"))?;
        self.supervise(Input::Prepared(host - self.simulator.servers.len()));
        if let Some(event) = upgraded {
            self.report(host, event);
        }
        let delay_us = self.instance(host).stagger_us;
        self.start_host(host, delay_us)
            .map_err(|it| it.to_string())?;
        // The start of a pod, an init container or a sidecar can unblock others.
        if self
            .hosts()
            .pods
            .values()
            .any(|pod| pod.settings.sidecar_after.is_some())
        {
            self.start_pending_containers(host);
        }
        Ok(())
    }

    /// Executes an order that starts or ends a fault on the host.
    pub(super) fn execute_order(&mut self, host: HostId, order: HostOrder) {
        let (copy, instance) = (host - self.simulator.servers.len(), self.instance(host));
        match order {
            HostOrder::Crash(unsynced) => self.supervise(Input::Crash(copy, unsynced)),
            HostOrder::Start => self.supervise(Input::Recover(copy)),
            HostOrder::ServerMoved(_) => {}
            HostOrder::BitRot { fault } => instance.bit_rot.push(fault),
            HostOrder::Wipe => self.supervise(Input::Wipe(copy)),
            HostOrder::NewAddress if instance.options.shared_with.is_some() => {}
            HostOrder::NewAddress => {
                _ = self
                    .simulator
                    .inject(|injector| injector.order_network(NetworkOrder::Move(host)))
            }
            HostOrder::Restart {
                injection,
                upgrades,
                is_eviction,
            } => {
                let pod = self.hosts().pod_settings(host).filter(|_| is_eviction);
                let at_once = pod.map_or(1, |it| it.max_unavailable.unwrap_or(u32::MAX));
                self.supervise(Input::QueueRestart {
                    unit: copy,
                    id: injection,
                    upgrades,
                    at_once,
                })
            }
            HostOrder::MoveClock(_) | HostOrder::Drift { .. }
                if instance.options.history.is_some() =>
            {
                self.simulator.server_context().order_host(host, order);
                self.report(host, HostEvent::ClockFault);
            }
            order => self.simulator.server_context().order_host(host, order),
        }
        self.supervise(Input::ContinueRestarts);
    }
}

fn failed_start(reason: &str) -> ProgramEnd {
    let reason = reason.trim_start_matches("cannot start ");
    ProgramEnd::Failed(format!("cannot be started: {reason}"))
}
