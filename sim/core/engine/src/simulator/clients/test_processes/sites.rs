//! Reports the sites that a test's processes reach (`faults/aimed/site.rs`), and fires the scripted
//! and the aimed faults there.

use crate::faults::Ends;
use crate::faults::aimed::{Aimer, CopyState, Site, Situation};
use crate::simulator::clients::Clients;
use crate::simulator::clients::claims::{Claimant, Terms};
use crate::simulator::faults::Faults;
use crate::simulator::recorder::Recorder;
use crate::simulator::{ClientContext, Simulator};
use crate::spec::{Aim, EventPattern, FaultSelection, Plan, Trigger};
use std::sync::Arc;
use zabsim_client::Effect;
use zabsim_types::{ClaimEnd, SessionChange};

/// The random faults of the processes.
#[derive(Default)]
pub(super) struct Aiming {
    /// `None` if the run aims no faults.
    aimer: Option<Box<Aimer>>,
    /// Whether the aimed faults take the place of the plan's generated ones.
    replaces_faults: bool,
}

/// A fault that is due at a site.
enum Due {
    /// The fault with this index in the plan.
    Listed(usize),
    Aimed(Box<Aim>),
}

impl Clients {
    /// Makes the run aim random faults at the test's processes, if it starts any.
    pub(crate) fn aim_at_processes(
        &mut self,
        seed: u64,
        plan: &Plan,
        selection: FaultSelection,
        replaces_faults: bool,
    ) {
        self.test_processes.aiming = Aiming {
            aimer: Some(Box::new(Aimer::new(plan, seed, selection))),
            replaces_faults,
        };
    }

    fn aimer(&mut self, faults: &Faults) -> Option<&mut Aimer> {
        let aimer = self.test_processes.aiming.aimer.as_deref_mut();
        aimer.filter(|_| !faults.are_healed())
    }

    pub(super) fn observe_process_start(&mut self, faults: &Faults, index: usize) {
        if let Some(aimer) = self.aimer(faults) {
            aimer.usage.observe_start(index);
        }
    }

    pub(in crate::simulator::clients) fn observe_handshake(
        &mut self,
        faults: &Faults,
        index: usize,
        timeout_ms: u32,
    ) {
        if let Some(aimer) = self.aimer(faults) {
            aimer.usage.observe_handshake(index, timeout_ms);
        }
    }

    /// Passes the run's opportunities for faults to a guided search.
    pub(crate) fn capture_process_opportunities(&mut self, recorder: &Recorder) {
        if let Some(aimer) = &mut self.test_processes.aiming.aimer {
            let capture = &recorder.trace().capture;
            capture.update(|captured| captured.opportunities = aimer.take_opportunities());
        }
    }
}

impl ClientContext<'_> {
    /// Makes a new process a target.
    ///
    /// The plan was generated before the test showed that it has processes. Its faults would hide
    /// the damage of the aimed ones, which include faults of the servers, so they are dropped
    /// unless they have begun.
    pub(super) fn aim_at_process(&mut self, name: &str) {
        let aiming = &mut self.clients.test_processes.aiming;
        if let Some(aimer) = &mut aiming.aimer {
            aimer.usage.add_process(self.plan, name);
        }
        if std::mem::take(&mut aiming.replaces_faults) {
            let is_replaced = self.faults.cancel_generated(self.queue);
            self.clients.test_driver().record.has_replaced_faults = is_replaced;
        }
    }

    /// Ends a claim of `client`. The process at `index` holds the resource until all its clients
    /// have released it.
    pub(in crate::simulator::clients) fn release_in_process(
        &mut self,
        index: usize,
        client: usize,
        what: Arc<str>,
    ) {
        let claims = &mut self.clients.process(index).claims;
        claims.retain(|(owner, name)| (*owner, name) != (client, &what));
        if !claims.iter().any(|(_, name)| *name == what) && !self.clients.is_retired(client) {
            self.release(
                Claimant::Named(self.clients.programs()[index].name().clone()),
                what,
            );
        }
    }
}

impl Simulator {
    /// Schedules an aimed fault if one is due.
    pub(super) fn aim_timed_process_fault(&mut self) {
        let (now_us, count) = (self.now.0, self.clients.programs().len());
        let has_traffic = (self.clients.executor.nodes()).is_some_and(|nodes| nodes.has_traffic());
        if self
            .clients
            .aimer(&self.faults)
            .is_none_or(|aimer| count == 0 || now_us < aimer.due_us())
        {
            return;
        }
        let readers = self
            .clients
            .iter()
            .filter(|client| client.port.has_read_wall_clock());
        let readers = Vec::from_iter(readers.filter_map(|client| client.test_process));
        let Some(aimer) = self.clients.aimer(&self.faults) else {
            return;
        };
        readers
            .into_iter()
            .for_each(|index| aimer.usage.observe_wall_clock(index));
        // madsim does not tell which nodes have exchanged messages.
        for one in (0..count).filter(|_| has_traffic) {
            (0..one).for_each(|other| aimer.usage.observe_peers(one, other));
        }
        if let Some(aim) = self.choose(|aimer, situation| aimer.poll(now_us, situation)) {
            self.fire_due(0, Due::Aimed(aim.into()));
        }
    }

    /// Performs an effect of the session of `client`, which belongs to the process at `index`.
    pub(in crate::simulator::clients) fn perform_process_effect(
        &mut self,
        index: usize,
        client: usize,
        effect: Effect,
    ) {
        let site = match &effect {
            Effect::Send(frame) => Site::of_request(frame),
            Effect::Event { event, .. } if !event.kind.is_local() => {
                Some(Site::of_notification(&event.path))
            }
            Effect::Changed {
                change: SessionChange::Connected { timeout_ms, .. },
                ..
            } => {
                self.clients
                    .observe_handshake(&self.faults, index, *timeout_ms);
                None
            }
            _ => None,
        };
        self.at_process_site(client, site, |simulator| {
            let trigger = simulator
                .client_context()
                .perform_client_effect(client, effect);
            simulator.fire_client_trigger(trigger);
        });
    }

    /// Starts a claim that `client` has made for the process at `index`.
    pub(in crate::simulator::clients) fn claim_in_process(
        &mut self,
        index: usize,
        client: usize,
        what: Arc<str>,
        terms: Terms,
    ) {
        if self.clients.is_retired(client) {
            return;
        }
        if let (ClaimEnd::After(lease_us), Some(aimer)) =
            (terms.end, self.clients.aimer(&self.faults))
        {
            aimer.usage.observe_lease(index, lease_us);
        }
        self.clients
            .process(index)
            .claims
            .push((client, what.clone()));
        let who = Claimant::Named(self.clients.programs()[index].name().clone());
        self.at_process_site(client, Some(Site::of_claim(&what)), |simulator| {
            simulator.client_context().claim(who, what, terms);
        });
    }

    /// Calls `perform` for a step of `client`, and fires the faults before and after its site.
    /// Skips `perform` if a fault has crashed the client.
    pub(in crate::simulator::clients) fn at_process_site(
        &mut self,
        client: usize,
        site: Option<Site>,
        perform: impl FnOnce(&mut Simulator),
    ) {
        let index = self.clients[client].test_process.unwrap_or_default();
        let may_fire = !self.faults.are_healed() && self.clients.programs()[index].is_up();
        let mut due = match site.filter(|_| may_fire && !self.clients.is_retired(client)) {
            Some(site) => self.process_faults_at(index, &site),
            None => Vec::new(),
        };
        for (_, fault) in due.extract_if(.., |(is_before, _)| *is_before) {
            self.fire_due(index, fault);
        }
        if self.clients[client].alive {
            perform(self);
        }
        due.into_iter()
            .for_each(|(_, fault)| self.fire_due(index, fault));
    }

    /// Returns the faults that fire at `site`, each with whether it precedes the step.
    fn process_faults_at(&mut self, index: usize, site: &Site) -> Vec<(bool, Due)> {
        let is_site = |pattern: &EventPattern| match pattern {
            EventPattern::Site { site: name, .. } => *name == site.name,
            _ => false,
        };
        let listed = self
            .faults
            .count_program_event(self.now, &self.clients, index, is_site)
            .into_iter();
        let mut due = Vec::from_iter(listed.map(|fault| {
            let trigger = &self.plan.faults[fault].trigger;
            let is_before = matches!(trigger, Trigger::On { event, .. } if event.is_before());
            (is_before, Due::Listed(fault))
        }));
        if self.clients.aimer(&self.faults).is_none() {
            return due;
        }
        let is_holder = !self
            .clients
            .claims_of(self.now, self.clients.programs()[index].name())
            .is_empty();
        let (now_us, faults) = (self.now.0, &self.faults);
        if let Some(aimer) = &mut self.clients.test_processes.aiming.aimer
            && aimer.observe(now_us, (index, is_holder), site, |label| {
                faults.has_fired(label)
            })
            && let Some(aim) =
                self.choose(|aimer, state| aimer.aim(now_us, index, Some(site), state))
        {
            due.push((aim.fires_before(), Due::Aimed(aim.into())));
        }
        due
    }

    /// Fires a fault that the process at `index` has triggered, or schedules a timed one.
    fn fire_due(&mut self, index: usize, due: Due) {
        let was_at_site = std::mem::replace(&mut self.clients.test_processes.is_at_site, true);
        match due {
            Due::Listed(fault) => {
                let ends = Ends {
                    program: Some(index),
                    ..Ends::default()
                };
                self.fire_fault(fault, ends);
            }
            Due::Aimed(aim) => {
                let now = self.now;
                self.inject(|injector| injector.add_aimed_faults(index, &aim));
                self.clients.test_driver().record.aims.push((now, *aim));
            }
        }
        self.clients.test_processes.is_at_site = was_at_site;
    }

    /// Calls `choose` with the current state of the system, if the run aims faults.
    fn choose(
        &mut self,
        choose: impl FnOnce(&mut Aimer, &Situation<'_>) -> Option<Aim>,
    ) -> Option<Aim> {
        let processes = self
            .clients
            .test_processes
            .all
            .iter()
            .zip(self.clients.programs());
        let raw_server = |index: usize| {
            let mut own = self
                .clients
                .iter()
                .filter(|client| client.test_process == Some(index));
            own.find_map(|client| client.external.as_ref()?.server)
        };
        let copies = processes
            .enumerate()
            .map(|(index, (process, program))| CopyState {
                is_running: !process.clients.is_empty() && !process.is_paused,
                is_restarting: process.clients.is_empty() && !process.has_finished,
                will_fail: false,
                claims: self.clients.claims_of(self.now, program.name()),
                server: (process.clients.iter())
                    .find_map(|client| self.clients[*client].attached_to())
                    .or_else(|| raw_server(index)),
            });
        let copies = copies.collect();
        let mut aimer = self.clients.test_processes.aiming.aimer.take()?;
        let aim = choose(&mut aimer, &self.situation(copies));
        self.clients.test_processes.aiming.aimer = Some(aimer);
        aim
    }
}
