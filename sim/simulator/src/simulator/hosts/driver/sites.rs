//! Reports the sites that programs reach (`faults/aimed/site.rs`), and fires the scripted and aimed
//! faults there. A replay gets both as recorded inputs.

use super::present;
use crate::environment::external::ExternalInput;
use crate::environment::host_event::{HostEvent, HostOrder};
use crate::faults::aimed::{Aimer, Site, Situation};
use crate::simulator::Simulator;
use crate::spec::{EventPattern, Trigger};
use zabsim_machine::internal::HostId;
use zabsim_programs::Input;
use zabsim_types::{ProgramId, Time};

/// The longest interval between two calls of `aim_timed_fault`, in microseconds. A fault at a site
/// can make the next timed fault due earlier.
const POLL_US: u64 = 100_000;

impl Simulator {
    /// Schedules an aimed fault if one is due. Returns the time of the next call, or `None` if the
    /// run aims no faults. The caller must have handled the events up to now.
    pub(crate) fn aim_timed_fault(&mut self) -> Option<Time> {
        let now_us = self.now.since(self.faults.origin()?);
        if self.hosts().aimer.as_ref()?.due_us() <= now_us
            && let Some(aim) = self.with_situation(|aimer, it| aimer.poll(now_us, it))
        {
            let event = HostEvent::Aimed(Box::new(aim)).into();
            self.external_input(ExternalInput::Program(ProgramId(1), event));
        }
        let due_us = self.hosts().aimer.as_ref()?.due_us();
        Some(self.now.plus(POLL_US.min(due_us - now_us)))
    }

    /// Calls `perform` for a step of the program on `host`, and fires the faults before and after
    /// its site. Skips `perform` if a fault has crashed the program. `socket` is the number of the
    /// socket on which the step sends, or `None` for other steps.
    pub(super) fn at_site(
        &mut self,
        host: HostId,
        site: Option<Site>,
        socket: Option<u32>,
        perform: impl FnOnce(&mut Simulator),
    ) {
        let copy = host - self.servers.len();
        let is_crashed = |simulator: &mut Simulator| {
            simulator.instance(host).has_site_fault && simulator.programs()[copy].is_crashed()
        };
        let is_running = self.hosts().supervised(host).is_running();
        let Some(site) = site.filter(|_| is_running && !self.faults.are_healed()) else {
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
                && self.clients.take_host_order(order)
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
        (present(&mut self.hosts).network).abort(self.now, host, connection);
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
        let masked = site.masked(self.recorder.redaction.mask());
        let (original, site) = (site, masked.as_ref().unwrap_or(site));
        let is_named = |name: &str| site.names().chain(original.names()).any(|own| own == name);
        let matches =
            |pattern: &_| matches!(pattern, EventPattern::Site { site, .. } if is_named(site));
        let scripted = self.count_program_event(copy, matches).into_iter();
        let mut due = Vec::from_iter(scripted.map(|index| {
            let fault = &self.plan.faults[index];
            let is_before =
                matches!(&fault.trigger, Trigger::On { event, .. } if event.is_before());
            (is_before, HostEvent::Triggered(fault.label.clone()))
        }));
        let is_holder =
            self.hosts().is_aiming() && !self.claims_of(self.programs()[copy].name()).is_empty();
        let (faults, origin) = (&self.faults, self.faults.origin());
        let now_us = origin.map_or(0, |origin| self.now.since(origin));
        let hosts = present(&mut self.hosts);
        hosts.observe_thread_count(self.servers.len() + copy);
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
        let hosts = self.hosts.as_ref()?;
        let copies = hosts
            .program_hosts()
            .zip(self.programs())
            .map(|(host, it)| {
                let may_run = it.is_up() && it.faults.pause_count == 0;
                hosts.copy_state(host, may_run, self.claims_of(it.name()))
            });
        let copies = copies.collect();
        let mut aimer = self.hosts.as_mut()?.aimer.take()?;
        let chosen = choose(&mut aimer, &self.situation(copies));
        self.hosts.as_mut()?.aimer = Some(aimer);
        chosen
    }
}
