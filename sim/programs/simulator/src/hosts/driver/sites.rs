//! Reports the sites that programs reach (`faults/aimed/site.rs`), and fires the scripted and aimed
//! faults there. A replay gets both as recorded inputs.

use super::{Driver, present};
use crate::hosts::Hosts;
use zabsim_engine::environment::external::ExternalInput;
use zabsim_engine::environment::host_event::{HostEvent, HostOrder};
use zabsim_engine::faults::aimed::{Aimer, Site, Situation};
use zabsim_engine::simulator::Simulator;
use zabsim_engine::spec::{EventPattern, FaultSelection, Trigger};
use zabsim_machine::HostId;
use zabsim_programs::Input;
use zabsim_types::redaction::may_stand_for;
use zabsim_types::{ProgramId, Time};

/// The longest interval between two calls of `aim_timed_fault`, in microseconds. A fault at a site
/// can make the next timed fault due earlier.
const POLL_US: u64 = 100_000;

impl Driver<'_> {
    /// Makes the run choose random faults for the programs that have been added.
    pub(crate) fn start_aiming(&mut self, selection: FaultSelection) {
        let Simulator {
            hosts, plan, seed, ..
        } = self.simulator;
        present(hosts).start_aiming(plan, *seed, selection);
    }

    /// Schedules an aimed fault if one is due. Returns the time of the next call, or `None` if the
    /// run aims no faults. The caller must have handled the events up to now.
    pub(crate) fn aim_timed_fault(&mut self) -> Option<Time> {
        let now_us = self.simulator.now.since(self.simulator.faults.origin()?);
        if self.hosts().aimer.as_ref()?.due_us() <= now_us
            && let Some(aim) = self.with_situation(|aimer, it| aimer.poll(now_us, it))
        {
            let event = HostEvent::Aimed(Box::new(aim)).into();
            self.simulator
                .external_input(ExternalInput::Program(ProgramId(1), event));
        }
        let due_us = self.hosts().aimer.as_ref()?.due_us();
        Some(self.simulator.now.plus(POLL_US.min(due_us - now_us)))
    }

    /// Calls `perform` for a step of the program on `host`, and fires the faults before and after
    /// its site. Skips `perform` if a fault has crashed the program. `socket` is the number of the
    /// socket on which the step sends, or `None` for other steps.
    pub(super) fn at_site(
        &mut self,
        host: HostId,
        site: Option<Site>,
        socket: Option<u32>,
        perform: impl FnOnce(&mut Self),
    ) {
        let copy = host - self.simulator.servers.len();
        let is_crashed = |driver: &mut Self| {
            driver.instance(host).has_site_fault
                && driver.simulator.clients.programs()[copy].is_crashed()
        };
        let is_running = self.hosts().supervised(host).is_running();
        let now = self.simulator.now;
        let is_held = (self.host(host).hold.as_ref()).is_some_and(|hold| hold.at <= now);
        let Some(site) =
            site.filter(|_| is_running && !is_held && !self.simulator.faults.are_healed())
        else {
            return perform(self);
        };
        if is_crashed(self) {
            return;
        }
        let mut due = self.faults_at(copy, &site);
        self.instance(host).has_site_fault |= !due.is_empty();
        for (_, event) in due.extract_if(.., |(is_before, _)| *is_before) {
            self.report(host, event);
            self.handle_due_events();
            // The processes have already made this send, so the order would fail the one after it.
            let order = (self.hosts().program_id(host), HostOrder::FailNextSend);
            if let Some(socket) = socket
                && self.simulator.clients.take_host_order(order)
            {
                self.reset_socket(host, socket);
            }
        }
        if !is_crashed(self) {
            perform(self);
        }
        for (_, event) in due {
            self.report(host, event);
        }
    }

    /// Resets both ends of a program's connection, so that nothing more is sent on it.
    fn reset_socket(&mut self, host: HostId, connection: u32) {
        let to_server = self.instance(host).connections.get(&connection);
        if let Some(id) = to_server.and_then(|request| request.id) {
            self.submit_input(ExternalInput::Close(id));
        }
        (present(&mut self.simulator.hosts).network).abort(self.simulator.now, host, connection);
        self.host(host).deliver(Input::Reset { connection });
        self.schedule_host(host);
    }

    /// Lets a fault that fired at a site reach the host's processes. [`Self::at_site`] cannot do
    /// that, because its caller may be in the middle of a delivery.
    pub(super) fn apply_site_fault(&mut self, host: HostId) {
        if std::mem::take(&mut self.instance(host).has_site_fault) {
            self.deliver_to_programs();
        }
    }

    /// Returns the inputs that fire the faults at `site`, each with whether it precedes the step.
    fn faults_at(&mut self, copy: usize, site: &Site) -> Vec<(bool, HostEvent)> {
        // Only the masked name is stored, but a scenario may have been written with the other one.
        let masked = site.masked(self.simulator.recorder.redaction.mask());
        let (original, site) = (site, masked.as_ref().unwrap_or(site));
        let is_named = |name: &str| {
            site.names()
                .chain(original.names())
                .any(|own| may_stand_for(name, own))
        };
        let matches =
            |pattern: &_| matches!(pattern, EventPattern::Site { site, .. } if is_named(site));
        let scripted = self
            .simulator
            .faults
            .count_program_event(self.simulator.now, &self.simulator.clients, copy, matches)
            .into_iter();
        let mut due = Vec::from_iter(scripted.map(|index| {
            let fault = &self.simulator.plan.faults[index];
            let is_before =
                matches!(&fault.trigger, Trigger::On { event, .. } if event.is_before());
            (is_before, HostEvent::Triggered(fault.label.clone()))
        }));
        let is_holder = self.hosts().is_aiming()
            && !self
                .simulator
                .clients
                .claims_of(
                    self.simulator.now,
                    self.simulator.clients.programs()[copy].name(),
                )
                .is_empty();
        let (faults, origin) = (&self.simulator.faults, self.simulator.faults.origin());
        let now_us = origin.map_or(0, |origin| self.simulator.now.since(origin));
        let hosts = present(&mut self.simulator.hosts);
        hosts.observe_thread_count(self.simulator.servers.len() + copy);
        if let Some(aimer) = &mut hosts.aimer
            && aimer.observe(now_us, (copy, is_holder), site, |it| faults.has_fired(it))
            && let Some(aim) =
                self.with_situation(|aimer, it| aimer.aim(now_us, copy, Some(site), it))
        {
            due.push((aim.fires_before(), HostEvent::Aimed(Box::new(aim))));
        }
        due
    }

    /// Calls `choose` with the current state of the system, if the run aims faults.
    fn with_situation<T>(
        &mut self,
        choose: impl FnOnce(&mut Aimer, &Situation<'_>) -> Option<T>,
    ) -> Option<T> {
        let hosts = Hosts::of(self.simulator.hosts.as_deref())?;
        let copies = hosts
            .program_hosts()
            .zip(self.simulator.clients.programs())
            .map(|(host, it)| {
                let may_run = it.is_up() && it.faults.pause_count == 0;
                hosts.copy_state(
                    host,
                    may_run,
                    self.simulator
                        .clients
                        .claims_of(self.simulator.now, it.name()),
                )
            });
        let copies = copies.collect();
        let mut aimer = self.hosts().aimer.take()?;
        let chosen = choose(&mut aimer, &self.simulator.situation(copies));
        self.hosts().aimer = Some(aimer);
        chosen
    }
}
