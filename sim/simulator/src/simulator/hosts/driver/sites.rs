//! Reports the sites that programs reach (`faults/aimed/site.rs`), and fires the scripted and aimed
//! faults there. A replay gets both as recorded inputs.

use crate::environment::external::{ExternalInput, ExternalOutput};
use crate::environment::host_event::HostEvent;
use crate::faults::aimed::{Aimer, CopyState, Site, Situation, Trait, Usage};
use crate::simulator::Simulator;
use crate::simulator::hosts::Effect;
use crate::simulator::hosts::programs::Phase;
use crate::spec::{EventPattern, FaultSelection, Trigger};
use zabsim_machine::internal::HostId;
use zabsim_programs::{Event as GuestEvent, Output};
use zabsim_types::{ProgramId, ServerFrame, Time};

/// The longest interval between two calls of `aim_timed_fault`, in microseconds. A fault at a site
/// can make the next timed fault due earlier.
const POLL_US: u64 = 100_000;

impl Simulator {
    /// Makes the run choose random faults for the programs that have been added.
    pub(crate) fn start_aiming(&mut self, selection: FaultSelection) {
        if let Some(hosts) = &mut self.hosts {
            let specs = &hosts.programs.specs;
            hosts.aimer = Some(Aimer::new(&self.plan, self.seed, specs, selection));
        }
    }

    pub(crate) fn is_aiming(&self) -> bool {
        self.hosts.as_ref().is_some_and(|it| it.aimer.is_some())
    }

    /// Schedules an aimed fault if one is due. Returns the time of the next call, or `None` if the
    /// run aims no faults. The caller must have handled the events up to now.
    pub(crate) fn aim_timed_fault(&mut self) -> Option<Time> {
        let now_us = self.now.since(self.faults.origin()?);
        if self.aimer()?.due_us() <= now_us
            && let Some(aim) = self.with_situation(|aimer, it| aimer.poll(now_us, it))
        {
            let event = HostEvent::Aimed(Box::new(aim)).into();
            self.external_input(ExternalInput::Program(ProgramId(1), event));
        }
        Some(self.now.plus(POLL_US.min(self.aimer()?.due_us() - now_us)))
    }

    /// Passes the tried and untried faults to the caller of the run.
    pub(crate) fn capture_fault_coverage(&mut self) {
        let seed = self.branches.run_seed;
        if let Some(aimer) = self.aimer() {
            let found = (aimer.usage.coverage(seed), aimer.take_opportunities());
            (self.recorder.trace().capture)
                .update(|it| (it.fault_coverage, it.opportunities) = found);
        }
    }

    /// Returns `None` if the run aims no faults.
    fn aimer(&mut self) -> Option<&mut Aimer> {
        self.hosts.as_mut()?.aimer.as_mut()
    }

    /// Calls `observe` with the index of the host's copy, if faults are still being aimed.
    pub(super) fn observe_usage(&mut self, host: HostId, observe: impl FnOnce(&mut Usage, usize)) {
        let (copy, are_healed) = (host - self.servers.len(), self.faults.are_healed());
        if let Some(aimer) = self.aimer().filter(|_| !are_healed) {
            observe(&mut aimer.usage, copy);
        }
    }

    pub(super) fn observe_trait(&mut self, host: HostId, observed: Trait) {
        self.observe_usage(host, |usage, copy| {
            usage.copies[copy].traits.insert(observed);
        });
    }

    /// Learns from a server's frame for the program on `host`, and returns its site if it has one.
    pub(super) fn site_of_frame(&mut self, host: HostId, output: &ExternalOutput) -> Option<Site> {
        match output {
            ExternalOutput::Frame(_, ServerFrame::Event { event, .. }) => {
                return Some(Site::of_notification(&event.path));
            }
            ExternalOutput::Frame(_, ServerFrame::Connected(reply)) => {
                self.observe_usage(host, |it, copy| {
                    it.observe_handshake(copy, reply.timeout_ms)
                });
            }
            _ => {}
        }
        None
    }

    /// Learns from a program's effect, and returns its site if it is a TCP send to another program.
    pub(super) fn site_of_effect(&mut self, host: HostId, effect: &Effect) -> Option<Site> {
        if let Effect::Output(Output::Connect { .. }) | Effect::Event(GuestEvent::Datagram { .. }) =
            effect
        {
            self.observe_trait(host, Trait::Network);
        }
        let network = &self.hosts().network;
        let (peer, is_datagram) = match effect {
            Effect::Output(Output::Send { connection, .. }) => {
                (network.flow(host, *connection)?.peer, false)
            }
            Effect::Event(
                GuestEvent::Datagram { to, .. } | GuestEvent::Ipv6Datagram { to, .. },
            ) => (network.host_at(*to.ip())?, true),
            _ => return None,
        };
        let other = (peer.checked_sub(self.servers.len())).filter(|_| peer != host)?;
        self.observe_usage(host, |usage, copy| usage.observe_peers(copy, other));
        if is_datagram {
            self.observe_trait(host, Trait::Datagrams);
            return None;
        }
        let programs = &self.hosts().programs;
        let receiver = &programs.specs[programs.units[other].spec];
        Some(Site::of_send(other, &receiver.name))
    }

    /// Calls `perform` for a step of the program on `host`, and fires the faults before and after
    /// its site. Skips `perform` if a fault has crashed the program.
    pub(super) fn at_site(
        &mut self,
        host: HostId,
        site: Option<Site>,
        perform: impl FnOnce(&mut Simulator),
    ) {
        let copy = host - self.servers.len();
        let is_crashed = |simulator: &mut Simulator| {
            simulator.unit(host).has_site_fault && simulator.programs()[copy].is_crashed()
        };
        let is_running = matches!(self.unit(host).phase, Phase::Running | Phase::Stopping(_));
        let Some(site) = site.filter(|_| is_running && !self.faults.are_healed()) else {
            return perform(self);
        };
        if is_crashed(self) {
            return;
        }
        let mut due = self.faults_at(copy, &site);
        self.unit(host).has_site_fault |= !due.is_empty();
        for (_, event) in due.extract_if(.., |(is_before, _)| *is_before) {
            self.report(host, event);
            self.handle_due_events();
        }
        if !is_crashed(self) {
            perform(self);
        }
        for (_, event) in due {
            self.report(host, event);
        }
    }

    /// Lets a fault that fired at a site reach the host's processes. [`Self::at_site`] cannot do
    /// that, because its caller may be in the middle of a delivery.
    pub(super) fn apply_site_fault(&mut self, host: HostId) {
        if std::mem::take(&mut self.unit(host).has_site_fault) {
            self.deliver_to_programs();
        }
    }

    /// Returns the inputs that fire the faults at `site`, each with whether it precedes the step.
    fn faults_at(&mut self, copy: usize, site: &Site) -> Vec<(bool, HostEvent)> {
        let matches =
            |it: &_| matches!(it, EventPattern::Site { site: name, .. } if *name == site.name);
        let scripted = self.count_program_event(copy, matches).into_iter();
        let mut due = Vec::from_iter(scripted.map(|index| {
            let fault = &self.plan.faults[index];
            let is_before =
                matches!(&fault.trigger, Trigger::On { event, .. } if event.is_before());
            (is_before, HostEvent::Triggered(fault.label.clone()))
        }));
        let is_holder =
            self.is_aiming() && !self.claims_of(self.programs()[copy].name()).is_empty();
        let (faults, origin) = (&self.faults, self.faults.origin());
        let now_us = origin.map_or(0, |origin| self.now.since(origin));
        if let Some(aimer) = self.hosts.as_mut().and_then(|it| it.aimer.as_mut())
            && let may_fire = aimer.previous().is_none_or(|label| faults.has_fired(label))
            && aimer.observe(
                now_us,
                (copy, is_holder),
                site,
                may_fire && origin.is_some(),
            )
            && let Some(aim) = self.with_situation(|aimer, situation| {
                situation.copies[copy].is_running.then_some(())?;
                aimer.aim(now_us, copy, Some(site), situation)
            })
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
        let units = (hosts.programs.units.iter()).zip(&hosts.machines[self.servers.len()..]);
        let copies = units
            .zip(self.programs())
            .map(|((unit, machine), program)| {
                let is_stopping = matches!(unit.phase, Phase::Stopping(_));
                let open = unit.connections.values().rfind(|it| it.id.is_some());
                CopyState {
                    is_running: (unit.phase == Phase::Running || is_stopping)
                        && program.is_up()
                        && program.faults.pause_count == 0,
                    is_restarting: is_stopping
                        || unit.has_been_ready && !unit.is_ready && unit.phase != Phase::Exited,
                    will_fail: machine.as_ref().is_some_and(|it| it.fails_next_sync),
                    claims: self.claims_of(program.name()),
                    server: open.map(|it| it.server),
                }
            });
        let up = self.servers.iter().filter(|server| server.is_up());
        let situation = Situation {
            plan: &self.plan,
            seed: self.branches.seed,
            copies: copies.collect(),
            servers: up.map(|server| server.id).collect(),
            leader: self.established_leader(),
        };
        choose(self.hosts.as_mut()?.aimer.as_mut()?, &situation)
    }
}
