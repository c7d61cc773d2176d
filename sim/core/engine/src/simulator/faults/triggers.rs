//! Passes server and client events to the *nemesis*, and fires the faults that they trigger.
//! `server` and `client` are zero-based indexes.

use super::Order;
use crate::environment::event_queue::Event;
use crate::environment::network::Node;
use crate::faults::{
    Ends, EventKind, ProtocolEvent, disk_event, note_name, note_peer, service_note_name, sync_marks,
};
use crate::simulator::clients::ClientTrigger;
use crate::simulator::clients::Clients;
use crate::simulator::faults::Faults;
use crate::simulator::recorder::Recorder;
use crate::simulator::{Injector, Simulator};
use crate::spec::{Aim, EventPattern, HostTarget, Target};
use zabsim_server::Effect;
use zabsim_types::{ServerId, Time};

impl Faults {
    /// Whether protocol events must be passed to [`Simulator::fire_triggers`].
    #[inline]
    pub fn observes_events(&self, recorder: &Recorder) -> bool {
        recorder.collects_landmarks() || self.nemesis.has_event_triggers()
    }

    /// Whether an event of this kind may fire a fault.
    pub fn waits_for(&self, kind: &EventKind<'_>, now: Time) -> bool {
        self.nemesis.waits_for(kind, now)
    }

    /// Counts an event of the program at this index, and returns the faults that it triggers.
    /// `matches` accepts the patterns that describe the event.
    pub fn count_program_event(
        &mut self,
        now: Time,
        clients: &Clients,
        program: usize,
        matches: impl Fn(&EventPattern) -> bool,
    ) -> Vec<usize> {
        let program = &clients.programs()[program];
        let selects = |member: &Target| match member.as_hosts() {
            Some(HostTarget::Program(name) | HostTarget::AnyCopy(name)) => {
                program.matches_name(name)
            }
            Some(HostTarget::Holder(what)) => clients.holds_claim(now, program.name(), what),
            Some(HostTarget::Servers | HostTarget::Client(_)) => false,
            Some(HostTarget::Programs) | None => true,
        };
        let mut waiting = self.nemesis.program_triggers(now, matches);
        waiting.retain(|(_, filter)| {
            (filter.as_ref()).is_none_or(|target| target.members().into_iter().any(selects))
        });
        let faults = waiting.into_iter().map(|(fault, _)| fault);
        (faults.filter(|fault| self.nemesis.count_trigger(*fault))).collect()
    }
}

impl Injector<'_> {
    /// Fires the fault with this label, which the program at this index has triggered.
    pub(in crate::simulator) fn fire_program_trigger(&mut self, program: usize, label: &str) {
        if let Some(fault) = self
            .plan
            .faults
            .iter()
            .rposition(|fault| fault.label == label)
        {
            let ends = Ends {
                program: Some(program),
                ..Ends::default()
            };
            self.orders.push(Order::Fire(fault, ends));
        }
    }

    /// Adds the faults of `aim` to the plan, and starts them. If it has a site, the program at this
    /// index has just reached it.
    pub(in crate::simulator) fn add_aimed_faults(&mut self, program: usize, aim: &Aim) {
        let first = self.plan.faults.len();
        aim.add_to(self.plan);
        for fault in &self.plan.faults[first..] {
            self.faults.nemesis.add(fault.clone(), self.seed);
        }
        if aim.site.is_some() {
            self.fire_program_trigger(program, &aim.label());
        } else if let Some(origin) = self.faults.origin()
            && first < self.plan.faults.len()
        {
            let (at, fault) = (origin.plus(aim.at_us).max(self.now), first as u32);
            self.queue.push(at, Event::FireFault { fault });
        }
    }

    /// Passes the event to the nemesis and fires the faults that the nemesis returns.
    #[inline(never)]
    fn notify_nemesis(&mut self, server: usize, peer: Option<ServerId>, kind: EventKind<'_>) {
        let event = ProtocolEvent {
            at: self.now,
            server: self.servers[server].id,
            peer,
            kind,
        };
        let faults = self.faults.nemesis.observe(&event, self.servers);
        let ends = event.ends();
        self.orders
            .extend(faults.into_iter().map(|fault| Order::Fire(fault, ends)));
    }
}

impl Simulator {
    /// Fires the faults that wait for an input that a server is about to receive. Returns whether
    /// the input is lost, because it is a message whose connection such a fault has reset.
    pub(in crate::simulator) fn fire_input_triggers(
        &mut self,
        server: usize,
        input: &zab::Input,
    ) -> bool {
        match input {
            zab::Input::Message { link, message } => {
                let (link, node) = (link.0 as u32, server as Node);
                let peer = self.net.other_end(link, node);
                let was_breaking = self.net.is_breaking(link, node);
                let kind = EventKind::Receive(message.name());
                self.fire_triggers(server, Some(ServerId(peer as u8 + 1)), kind);
                // A sender that has crashed had already sent the message.
                if !was_breaking
                    && self.net.is_breaking(link, node)
                    && self.net.is_open(link, peer)
                    && !self.plan.ensemble.has_whole_writes
                {
                    self.net.lose_until_break(link, node);
                    return true;
                }
            }
            zab::Input::Notification { from, .. } => {
                let kind = EventKind::Receive("NOTIFICATION");
                self.fire_triggers(server, Some(ServerId(from.0)), kind);
            }
            _ => {}
        }
        false
    }

    /// Fires the faults that wait for an effect that is about to be performed.
    pub(in crate::simulator) fn fire_effect_triggers(&mut self, server: usize, effect: &Effect) {
        let (peer, kind) = match effect {
            Effect::Zab(zab::Effect::Send { link, message }) => {
                let peer = self.net.other_end(link.0 as u32, server as Node);
                let kind = EventKind::Send(message.name());
                (Some(ServerId(peer as u8 + 1)), kind)
            }
            Effect::Zab(zab::Effect::Notify { to, .. }) => {
                (Some(ServerId(to.0)), EventKind::Send("NOTIFICATION"))
            }
            Effect::Zab(zab::Effect::Disk(op)) => {
                let (op, file) = disk_event(op);
                (None, EventKind::Disk { op, file })
            }
            Effect::Zab(zab::Effect::Note(note)) => {
                if let zab::Note::SyncChosen { kind, source, .. } = note {
                    let (kind, from_disk) = sync_marks(*kind, *source);
                    for mark in [Some(kind), from_disk].into_iter().flatten() {
                        self.fire_triggers(server, note_peer(note), EventKind::Note(mark));
                    }
                }
                (note_peer(note), EventKind::Note(note_name(note)))
            }
            Effect::Zab(zab::Effect::Fatal { .. }) => (None, EventKind::Note("fatal")),
            Effect::Note(note) => {
                if matches!(note, zabsim_server::Note::SessionExpiring { .. }) {
                    self.fire_triggers(server, None, EventKind::Note("session-expired"));
                }
                (None, EventKind::Note(service_note_name(note)))
            }
            _ => return,
        };
        self.fire_triggers(server, peer, kind);
    }

    /// Fires the faults that wait for a client's response or watch notification, if there was one.
    #[inline]
    pub(in crate::simulator) fn fire_client_trigger(&mut self, trigger: Option<ClientTrigger>) {
        let (index, kind) = match trigger.filter(|_| self.faults.nemesis.has_event_triggers()) {
            Some(ClientTrigger::Reply(index)) => (
                index,
                EventKind::Reply {
                    client: index as u32 + 1,
                },
            ),
            Some(ClientTrigger::Notified(index)) => (
                index,
                EventKind::Notified {
                    client: index as u32 + 1,
                },
            ),
            None => return,
        };
        if let Some(server) = self.clients[index].attached_to() {
            self.fire_triggers(usize::from(server.0) - 1, None, kind);
        }
    }

    /// Fires the faults that wait for this protocol event. `peer` is the other server that the
    /// event involves, if any.
    #[inline]
    pub fn fire_triggers(&mut self, server: usize, peer: Option<ServerId>, kind: EventKind<'_>) {
        if self.recorder.collects_landmarks() {
            self.observer()
                .observe_protocol_landmark(server, peer, kind);
        }
        if self.faults.nemesis.waits_for(&kind, self.now) {
            self.inject(|injector| injector.notify_nemesis(server, peer, kind));
        }
    }
}
