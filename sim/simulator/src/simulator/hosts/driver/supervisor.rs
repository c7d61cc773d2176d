//! The supervisor of unmodified programs: start order, setup, readiness, restarts and graceful
//! stops. Each copy of a program runs on its own *host*, and its supervision state is a *unit*. A
//! *service* is a program that must be running at the end of the run.

use super::CRASH_LOOP_FAILURES;
use crate::environment::external::{ProgramEnd, ProgramEvent};
use crate::environment::host_event::{HostEvent, HostOrder};
use crate::faults::aimed::Usage;
use crate::simulator::Simulator;
use crate::simulator::hosts::launch::{image, select_version};
use crate::simulator::hosts::programs::{
    Phase, Placeholders, START_TIMEOUT_US, add_probes, configure, provision, tap_files,
    update_address,
};
use crate::spec::{ProgramKind, Readiness, Unsynced};
use zabsim_machine::internal::HostId;
use zabsim_programs::internal::machine_problem;
use zabsim_types::Time;

const SIGKILL: i32 = 9;

/// Minimum length of the probation period. After a failure, a service is on probation: it must run
/// for twice its previous uptime to count as recovered.
const PROBATION_US_MIN: u64 = 1_000_000;
/// Maximum length of the probation period.
const PROBATION_US_MAX: u64 = 120_000_000;

impl Simulator {
    /// Starts the programs whose dependencies have all become ready.
    pub(crate) fn start_unblocked_programs(&mut self) {
        let now = self.now;
        for (number, host) in self.program_hosts().enumerate() {
            let programs = &mut self.hosts().programs;
            let unit = &mut programs.units[number];
            let is_unready = |name: &String| programs.unready.contains_key(name);
            if unit.phase == Phase::Waiting
                && unit.options.kind != Some(ProgramKind::Check)
                && !unit.options.after.iter().any(is_unready)
            {
                unit.phase = Phase::Backoff(now);
                unit.ready_by =
                    Some(now.plus(unit.options.start_timeout_us.unwrap_or(START_TIMEOUT_US)));
                self.schedule_host(host);
            }
        }
    }

    /// Keeps the failures in the next `duration_us` from counting toward a crash loop. A restarted
    /// service may refuse to run until its previous session has expired, as Kafka does.
    pub(crate) fn excuse_failures_for(&mut self, duration_us: u64) {
        for unit in self
            .hosts
            .iter_mut()
            .flat_map(|hosts| &mut hosts.programs.units)
        {
            unit.excused_until = self.now.plus(duration_us);
        }
    }

    /// Returns the time until which the run must continue to detect a crash loop, or `None` if
    /// every service has either recovered or failed permanently.
    pub(crate) fn probation_end(&self) -> Option<Time> {
        let units = self.hosts.iter().flat_map(|hosts| &hosts.programs.units);
        let undecided = units.filter(|unit| {
            unit.options.kind == Some(ProgramKind::Service)
                && unit.phase != Phase::Exited
                && unit.late_failures < CRASH_LOOP_FAILURES
        });
        let end = undecided.map(|unit| unit.probation_until).max()?;
        (end > self.now && self.has_live_programs()).then_some(end)
    }

    /// Whether a service has failed so often since the faults ended that the run fails.
    pub(crate) fn has_crash_loop(&self) -> bool {
        let mut units = self.hosts.iter().flat_map(|hosts| &hosts.programs.units);
        units.any(|it| {
            it.late_failures >= CRASH_LOOP_FAILURES && it.options.kind == Some(ProgramKind::Service)
        })
    }

    /// Marks the services that are not ready as overdue. Returns the time by which the restarting
    /// services must be ready.
    pub(crate) fn mark_overdue_services(&mut self) -> Time {
        let now = self.now;
        let mut deadline = now;
        for unit in &mut self.hosts().programs.units {
            unit.is_overdue = unit.options.kind == Some(ProgramKind::Service) && !unit.is_ready;
            if unit.is_overdue {
                let timeout_us = unit.options.start_timeout_us.unwrap_or(START_TIMEOUT_US);
                deadline = deadline.max(unit.next_at().unwrap_or(now).plus(timeout_us));
            }
        }
        deadline
    }

    /// Whether an overdue service may still become ready.
    pub(crate) fn has_restarting_services(&self) -> bool {
        let mut units = self.hosts.iter().flat_map(|hosts| &hosts.programs.units);
        self.has_live_programs() && units.any(|unit| unit.is_overdue && unit.phase != Phase::Exited)
    }

    /// Handles the host's deadlines that are due: the kill after SIGTERM, the restart and the start
    /// timeout.
    pub(super) fn supervise(&mut self, host: HostId) {
        let now = self.now;
        match self.unit(host).phase {
            Phase::Stopping(at) if at <= now => {
                self.program_exited(host, ProgramEnd::Killed(SIGKILL))
            }
            Phase::Backoff(at) if at <= now => self.start_unit(host),
            _ => {}
        }
        if self.unit(host).ready_by.take_if(|at| *at <= now).is_some() {
            self.fail_startup(host);
        }
        self.continue_rolling_restarts();
    }

    /// Reports that the program never became ready, if faults are still waiting for it. This ends
    /// the run, because the faults would otherwise wait forever.
    fn fail_startup(&mut self, host: HostId) {
        if self.faults.origin().is_none() {
            self.hosts().programs.has_failed_to_start = true;
            self.report(host, HostEvent::NeverReady);
            if let Some(Readiness::Port(port)) = self.unit(host).options.ready {
                self.warn(host, format!("nothing listened on port {port}"));
            } else if let Some(Readiness::Command { .. }) = self.unit(host).options.ready {
                let output = zabsim_types::text::quoted(&self.unit(host).health_output);
                self.warn(
                    host,
                    format!("its health check never succeeded, and last printed {output}"),
                );
            }
        }
    }

    /// Records the start of the host's program and runs its first command.
    fn start_unit(&mut self, host: HostId) {
        self.unit(host).started_at = self.now;
        self.observe_usage(host, Usage::observe_start);
        let name = self.hosts().names[host].clone();
        if self.move_replaced_pod(host) {
            self.report(host, HostEvent::NewAddress);
        }
        self.report(host, ProgramEvent::Starts(name));
        if self.unit(host).options.history.is_some() {
            let offset_us = self.host(host).identity.clock_offset_us;
            self.report(host, HostEvent::ClockOffset(offset_us));
        }
        self.run_next_command(host);
    }

    /// Starts the setup command if it has not succeeded yet, and otherwise the program.
    fn run_next_command(&mut self, host: HostId) {
        let delay_us = self.unit(host).stagger_us;
        self.apply_bit_rot(host);
        let prepared = self
            .prepare_command(host)
            .inspect_err(|it| _ = machine_problem::check_error(it))
            .map_err(|error| format!("cannot place its files: {error}"));
        let started = prepared.and_then(|()| {
            self.start_host(host, delay_us)
                .map_err(|error| error.to_string())
        });
        if let Err(reason) = started {
            return self.program_exited(
                host,
                ProgramEnd::Failed(format!(
                    "cannot be started: {}",
                    reason.trim_start_matches("cannot start ")
                )),
            );
        }
        let unit = self.unit(host);
        if unit.is_set_up && unit.options.ready.is_none() && !unit.is_awaited_job {
            self.on_program_ready(host);
        }
    }

    /// Configures the host to launch its next command. If the host is not set up yet, first places
    /// its files.
    fn prepare_command(&mut self, host: HostId) -> std::io::Result<()> {
        let capture = self.recorder.trace().capture.clone();
        let servers = self.servers.len();
        let ports = self.client_ports();
        let relocation = self.plan.relocation.clone();
        let hosts = self.hosts();
        let machine = hosts.machines[host]
            .as_mut()
            .expect("a program has a machine");
        let (specs, unit) = (
            &hosts.programs.specs,
            &mut hosts.programs.units[host - servers],
        );
        let (copy, address) = (
            (&*hosts.names[host], unit.index),
            (machine.options.ip_family).first_address(hosts.network.address(host)),
        );
        let placeholders = Placeholders::new(specs, &ports, copy, address).relocated(&relocation);
        let (is_new, was_upgraded) = (!unit.is_set_up, machine.is_upgraded);
        if is_new {
            machine.flush_disk("provision");
            zabsim_programs::empty_directory(&machine.launch.folder)?;
        }
        let settings = select_version(machine, &unit.versions, &|it| placeholders.expand(it))?;
        let has_image = settings.image.is_some();
        if std::mem::take(&mut unit.has_moved) && !is_new {
            // Detaching a volume from the old machine syncs it.
            machine.flush_disk("move");
            if !has_image {
                update_address(&machine.launch.folder, settings, &placeholders)?;
            }
        }
        if is_new && !has_image {
            image::protect_machine(machine, unit.options.copy_on_write)?;
            let sources = provision(machine, settings, &placeholders)?;
            capture.update_activity(|activity| activity.files.extend(sources));
        }
        if is_new {
            machine.add_files_to_tape();
            unit.is_set_up = unit.options.setup.is_empty();
        }
        let setup = (!unit.is_set_up).then_some(&unit.options.setup[..]);
        configure(&mut machine.launch, settings, setup, &placeholders);
        tap_files(machine, &unit.options, &placeholders);
        machine.options.probes.clear();
        if unit.is_set_up {
            unit.phase = Phase::Running;
            add_probes(machine, &unit.options, settings, &placeholders);
        } else {
            unit.phase = Phase::SettingUp;
            // The classes are those of the program, and a setup command may not be a JVM.
            machine.options.preloaded_classes.clear();
        }
        if machine.is_upgraded != was_upgraded {
            self.report(host, HostEvent::Upgraded(!was_upgraded));
        }
        Ok(())
    }

    /// Marks a copy of a program as ready. Once all copies of that program have been ready, starts
    /// the programs that wait for it. Once all programs have been ready, faults begin.
    pub(super) fn on_program_ready(&mut self, host: HostId) {
        let unit = self.unit(host);
        if std::mem::replace(&mut unit.is_ready, true) {
            return;
        }
        (unit.ready_by, unit.is_overdue) = (None, false);
        let (spec, is_first) = (
            unit.spec,
            !std::mem::replace(&mut unit.has_been_ready, true),
        );
        if unit.options.ready.is_some() {
            self.report(host, HostEvent::Ready);
        }
        let programs = &mut self.hosts().programs;
        let name = &programs.specs[spec].name;
        let Some(unready) = programs.unready.get_mut(name).filter(|_| is_first) else {
            return;
        };
        *unready -= 1;
        if *unready > 0 {
            return;
        }
        programs.unready.remove(name);
        match (programs.unready.is_empty(), self.faults.origin()) {
            (true, None) => self.report(host, HostEvent::AllReady),
            (false, None) => self.start_unblocked_programs(),
            (_, Some(_)) => {}
        }
    }

    /// Handles the exit of a host's command. Runs the program after a successful setup, and
    /// otherwise schedules a restart or records the final exit.
    pub(super) fn program_exited(&mut self, host: HostId, end: ProgramEnd) {
        let (now, has_succeeded) = (self.now, end == ProgramEnd::Exited(0));
        self.unit(host).deadlock.take_if(|_| has_succeeded);
        self.stop_unit(host, Unsynced::Kept);
        if matches!(self.unit(host).phase, Phase::Stopping(_))
            && !self.host(host).options.has_neighbors
        {
            self.replace_pod(host);
        }
        let is_late = self.faults.are_healed() && now >= self.unit(host).excused_until;
        self.unit(host).late_failures += u32::from(is_late && !has_succeeded);
        let unit = self.unit(host);
        if unit.phase == Phase::SettingUp && has_succeeded {
            unit.is_set_up = true;
            // The setup models an installation that finished long ago, so its files must survive a
            // crash.
            self.host(host).flush_disk("setup");
            self.report(host, HostEvent::SetUp);
            return self.run_next_command(host);
        }
        if let Some(delay_us) = unit.restart_delay_us(&end) {
            if !has_succeeded && !matches!(unit.phase, Phase::Stopping(_)) {
                let uptime_us = now.0 - unit.started_at.0;
                let probation_us = (2 * uptime_us).clamp(PROBATION_US_MIN, PROBATION_US_MAX);
                unit.probation_until = now.plus(delay_us).plus(probation_us);
            }
            unit.phase = Phase::Backoff(now.plus(delay_us));
            return self.report(host, ProgramEvent::Stops(end));
        }
        (unit.phase, unit.ready_by) = (Phase::Exited, None);
        let (is_awaited_job, has_been_ready) = (unit.is_awaited_job, unit.has_been_ready);
        self.hosts().programs.exited += 1;
        self.report(host, ProgramEvent::Ends(end));
        if is_awaited_job && has_succeeded {
            self.on_program_ready(host);
        } else if !has_been_ready {
            self.fail_startup(host);
        }
    }

    /// Ends a program's processes, connections and claims, and reports its traffic and any lost
    /// data.
    fn stop_unit(&mut self, host: HostId, unsynced: Unsynced) {
        let loss = self
            .stop_host(host, unsynced)
            .filter(|_| unsynced != Unsynced::Kept);
        self.close_ensemble_connections(host);
        self.confirm_deadlock(host);
        let now = self.now;
        self.hosts().programs.peer_connections.stop(now, host);
        self.record_unfinished_lines(host, |_| true);
        let unit = self.unit(host);
        unit.is_ready = false;
        for event in unit.claims.release_all() {
            self.report(host, event);
        }
        let unit = self.unit(host);
        let power_lost = loss.map(|loss| HostEvent::PowerLost(loss.to_string()));
        for event in unit.traffic.take_summary().into_iter().chain(power_lost) {
            self.report(host, event);
        }
    }

    /// Executes an order that starts or ends a fault on the host.
    pub(super) fn execute_order(&mut self, host: HostId, order: HostOrder) {
        let unit = self.unit(host);
        match order {
            // There is no process to kill, and a machine that is off must stay off.
            HostOrder::Crash(Unsynced::Kept) if unit.phase == Phase::Crashed => {}
            HostOrder::Crash(unsynced) if unit.phase != Phase::Exited => {
                let had_process = unit.has_process();
                unit.phase = Phase::Crashed;
                self.stop_unit(host, unsynced);
                if unsynced != Unsynced::Kept {
                    self.replace_pod(host);
                }
                if had_process {
                    self.report(host, ProgramEvent::Stops(ProgramEnd::Killed(SIGKILL)));
                }
            }
            HostOrder::Start if unit.phase == Phase::Crashed => self.start_unit(host),
            HostOrder::Crash(_) | HostOrder::Start | HostOrder::ServerMoved(_) => {}
            HostOrder::BitRot { fault } => unit.bit_rot.push(fault),
            HostOrder::Wipe => unit.is_set_up = false,
            HostOrder::NewAddress if unit.options.shared_with.is_some() => {}
            HostOrder::NewAddress => self.move_host(host),
            HostOrder::Restart {
                injection,
                upgrades,
            } => self.queue_restart(injection, host, upgrades),
            HostOrder::MoveClock(_) | HostOrder::Drift { .. } if unit.options.history.is_some() => {
                self.order_host(host, order);
                self.report(host, HostEvent::ClockFault);
            }
            order => self.order_host(host, order),
        }
        self.continue_rolling_restarts();
    }
}
