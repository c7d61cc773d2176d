//! Builds the recording of a run ([`zabsim_types::recording`]), from which its diagram is rendered.
//! Each process has a *lane* in the diagram, and a *step* is a process's handling of one input.
//! Recording is optional. A run without a `Recorder` pays only one branch per event.
//!
//! The recorder receives the same entries as the trace. For each input, it infers which sent
//! message has arrived and which step sent it. A connection is FIFO and loses only its tail, so an
//! arrival is always the oldest in-flight message. Election messages can be reordered, so each
//! carries its index in the recording. Recording uses no randomness and does not affect the run.

mod clients;
mod disk;
mod labels;
mod saved;
mod window;

use crate::environment::network::{Net, Node};
use crate::environment::server_process::{stage_slot, timer_slot};
use crate::record::trace::{Actor, Entry, ProcessEvent, describe_program_event};
use crate::spec::limits::Capture;
use labels::Label;
pub use saved::{PICTURE, recording_of_saved_run};
use std::collections::VecDeque;
use window::Window;
use zabsim_collections::{CompactSort, Lookup, SortedMap};
use zabsim_types::recording::{
    Cut, FaultSpan, Lane, Life, Liveness, Message, Place, Recording, RoleChange, ServerState,
    StateChange, Step, StepInput, Word,
};
use zabsim_types::{CallId, ServerId, Time, Zxid};

/// The context needed to find the peer of an event's connection.
pub(crate) struct RecorderLinks<'a> {
    pub(crate) net: &'a Net,
    /// The link number of the client's connection. `None` if the client has no connection, or if
    /// the event is not a client's.
    pub(crate) session_link: Option<u32>,
    /// Like `session_link`, for the connection on which the client probes another server.
    pub(crate) probe_link: Option<u32>,
    /// The number of servers. Their network nodes precede those of the clients.
    pub(crate) servers: u32,
}

impl RecorderLinks<'_> {
    /// Returns the lane at the other end of a link.
    fn other(&self, link: u32, lane: Lane) -> Lane {
        let node = match lane {
            Lane::Client(id) => self.servers + id.0 - 1,
            Lane::Server(id) => Node::from(id.0) - 1,
            Lane::World | Lane::Program(_) => return Lane::World,
        };
        lane_of(self.net.other_end(link, node), self.servers)
    }
}

/// A recording has room for at least this many cuts, even if it keeps fewer steps. A *cut* is a
/// period in which a network path is blocked.
const CUTS_KEPT_MIN: usize = 100_000;

/// Returns the lane of a network node.
pub(crate) fn lane_of(node: Node, servers: u32) -> Lane {
    match node < servers {
        true => Lane::Server(ServerId(node as u8 + 1)),
        false => Lane::Client(zabsim_types::ProcessId(node - servers + 1)),
    }
}

/// An event that a process waits for. The step that began the wait is the cause of the step that
/// handles the event.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Awaited {
    /// The expiry of the timer in this slot.
    Timer(usize),
    /// A run of the pipeline stage in this slot.
    Stage(usize),
    /// The end of the program's sleep with this ID.
    Sleeper(u64),
    /// The result of a connection attempt to this process.
    Connection(Lane),
}

/// The steps in which a client's call started and completed.
#[derive(Clone, Copy, Debug)]
struct CallSteps {
    started: Place,
    /// `None` while the call is in flight.
    completed: Option<Place>,
}

/// The totals of a series of appends to one file.
#[derive(Debug, Default)]
struct Appends {
    count: u32,
    bytes: usize,
}

/// A recording in progress. A [`Place`] is the index of a step, message or disk operation.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    /// Everything except the steps, messages and disk operations, which are in `window`.
    recording: Recording,
    /// The steps, messages and disk operations, which may cover only part of the run.
    window: Window,
    /// For each label, the index in `recording.faults` of the latest fault with that label.
    faults: Lookup<String, usize>,
    /// The current step of each process.
    current_steps: Lookup<Lane, Place>,
    /// The step in which each wait began.
    awaited: Lookup<(Lane, Awaited), Place>,
    /// In-flight messages, by (link, sender).
    in_flight: Lookup<(u32, Lane), VecDeque<Place>>,
    /// Election messages that have reached a server but are not processed yet.
    votes: Lookup<Lane, VecDeque<Place>>,
    /// In-flight disk operations that have a completion.
    disk: SortedMap<(Lane, zab::Ticket), Place>,
    /// The appends to each file since its last sync.
    unsynced_appends: Lookup<(Lane, zab::FileName), Appends>,
    /// The step that closed each connection, by link number.
    closing_steps: Lookup<u32, Place>,
    /// The last recorded state of each server.
    states: Lookup<ServerId, ServerState>,
    /// The paths that are currently cut, with the start time of each cut.
    cut_since: SortedMap<(Node, Node), Time>,
    /// The steps that started and completed each call.
    calls: Lookup<CallId, CallSteps>,
}

impl Recorder {
    /// Creates a recorder that keeps the part of the run that `capture` selects.
    pub(crate) fn new(capture: Capture) -> Recorder {
        let mut recorder = Recorder::default();
        recorder.window.capture = capture;
        recorder
    }

    /// Records a trace entry of the process `actor`.
    pub(crate) fn record(
        &mut self,
        at: Time,
        actor: Actor,
        entry: &Entry<'_>,
        links: &RecorderLinks,
    ) {
        let lane = match actor {
            Actor::Simulator => Lane::World,
            Actor::Server(id) => Lane::Server(ServerId(id)),
            Actor::Client(id) => Lane::Client(zabsim_types::ProcessId(id)),
            Actor::Program(id) => Lane::Program(zabsim_types::ProgramId(id)),
        };
        // Process states and roles are recorded for the whole run, even outside the window.
        match entry {
            Entry::Process(event) => self.record_liveness(at, lane, *event),
            Entry::ServerEffect(zabsim_server::Effect::Zab(effect)) => {
                self.record_role_effect(at, lane, effect)
            }
            _ => {}
        }
        if !self.window.admits(at) {
            return;
        }
        match entry {
            Entry::ServerInput(input) => self.on_server_input(at, lane, input, links),
            Entry::ServerEffect(effect) => self.on_server_effect(at, lane, effect, links),
            Entry::ClientInput(input) => self.on_client_input(at, lane, input, links),
            Entry::ClientEffect(effect) => self.on_client_effect(at, lane, effect, links),
            Entry::Command(zabsim_client::Command::Sleep { sleeper, .. }) => {
                self.begin_wait(lane, Awaited::Sleeper(*sleeper));
            }
            Entry::Woken(sleeper) => {
                let cause = self.cause_of_wakeup(lane, Awaited::Sleeper(*sleeper));
                self.record_step(at, lane, StepInput::Program("wakes".into()), cause);
            }
            Entry::Process(event) => self.record_process_event(at, lane, *event),
            Entry::Program(event) => {
                self.record_step(
                    at,
                    lane,
                    StepInput::Program(describe_program_event(event).into()),
                    None,
                );
            }
            Entry::Packet {
                link,
                peer,
                is_sent,
                name,
                zxid,
            } => {
                let label = labels::packet(name, *zxid);
                match is_sent {
                    true => self.send_to(at, (lane, Lane::Server(*peer)), *link, label),
                    false => self.receive_from(at, (Lane::Server(*peer), lane), *link, label),
                }
            }
            Entry::Command(_) | Entry::Fault { .. } | Entry::Claim(_) | Entry::Bytes { .. } => {}
        }
    }

    /// Appends a step and makes it the lane's current step. `cause` is the step that led to it, if
    /// known.
    fn record_step(&mut self, at: Time, lane: Lane, input: StepInput, cause: Option<Place>) {
        let step = self.window.push_step(Step {
            at,
            lane,
            input,
            cause,
        });
        self.current_steps.insert(lane, step);
    }

    /// Records that the lane's current step starts to wait for `what`.
    fn begin_wait(&mut self, lane: Lane, what: Awaited) {
        if let Some(&step) = self.current_steps.get(&lane) {
            self.awaited.insert((lane, what), step);
        }
    }

    /// Returns the step in which the process began to wait for `what`, if it was recorded.
    fn cause_of_wakeup(&mut self, lane: Lane, what: Awaited) -> Option<Place> {
        self.awaited.get(&(lane, what)).copied()
    }

    // Messages.

    /// Records a message that `from` sends in its current step, and returns the message's index.
    fn record_send(&mut self, at: Time, from: Lane, to: Lane, label: Label) -> Place {
        self.window.messages.push(Message {
            kind: label.kind,
            from,
            to,
            sent: self.current_steps.get(&from).copied(),
            sent_at: at,
            received: None,
            received_at: None,
            zxid: label.zxid,
            text: label.text,
        })
    }

    /// Records a message that `lane` sends to the other end of `link`.
    fn send_on_link(
        &mut self,
        at: Time,
        lane: Lane,
        link: u32,
        label: Label,
        links: &RecorderLinks,
    ) {
        self.send_to(at, (lane, links.other(link, lane)), link, label);
    }

    /// Records a message, and queues it as in flight on `link`.
    fn send_to(&mut self, at: Time, (lane, to): (Lane, Lane), link: u32, label: Label) {
        let message = self.record_send(at, lane, to, label);
        let queue = self.in_flight.entry((link, lane)).or_default();
        queue.push_back(message);
    }

    /// Records the arrival of a message on a link. The message has no recorded send if a fault sent
    /// it on a client's behalf.
    fn receive_on_link(
        &mut self,
        at: Time,
        lane: Lane,
        link: u32,
        label: Label,
        links: &RecorderLinks,
    ) {
        self.receive_from(at, (links.other(link, lane), lane), link, label);
    }

    /// Records the arrival of the oldest in-flight message on `link`. `label` is used only if the
    /// message's send was not recorded.
    fn receive_from(&mut self, at: Time, (from, lane): (Lane, Lane), link: u32, label: Label) {
        let queue = self.in_flight.get_mut(&(link, from));
        let message = queue.and_then(VecDeque::pop_front);
        let message = self.sent_or_new(message, at, (from, lane), || label);
        self.record_receive(at, lane, message);
    }

    /// Returns `message` if it is still in the window. Otherwise records a new message without a
    /// sending step.
    fn sent_or_new(
        &mut self,
        message: Option<Place>,
        at: Time,
        (from, to): (Lane, Lane),
        label: impl FnOnce() -> Label,
    ) -> Place {
        let kept = message.filter(|message| self.window.messages.get(*message).is_some());
        kept.unwrap_or_else(|| {
            let message = self.record_send(at, from, to, label());
            self.message_mut(message).sent = None;
            message
        })
    }

    fn message_mut(&mut self, index: Place) -> &mut Message {
        let message = self.window.messages.get_mut(index);
        message.expect("the message is in the window")
    }

    /// Records the step in which `lane` receives `message`.
    fn record_receive(&mut self, at: Time, lane: Lane, mut message: Place) {
        if self.message_mut(message).received.is_some() {
            // The network duplicated this message.
            let again = self.message_mut(message).clone();
            message = self.window.messages.push(again);
        }
        let step = self.window.steps.end();
        let received = self.message_mut(message);
        received.received = Some(step);
        received.received_at = Some(at);
        let cause = received.sent;
        self.record_step(at, lane, StepInput::Message(message), cause);
    }

    /// Returns the index of the last message sent. An election message carries this index, so that
    /// its arrival can be matched with its send.
    pub(crate) fn last_message(&self) -> Place {
        self.window.messages.end().saturating_sub(1)
    }

    /// Records that an election message reached a server, which may process it later.
    pub(crate) fn vote_arrives(&mut self, to: Node, message: Place) {
        if self.window.is_closed() {
            return;
        }
        let lane = Lane::Server(ServerId(to as u8 + 1));
        self.votes.entry(lane).or_default().push_back(message);
    }

    // Servers.

    fn on_server_input(
        &mut self,
        at: Time,
        lane: Lane,
        input: &zabsim_server::Input,
        links: &RecorderLinks,
    ) {
        use zabsim_server::Input;
        match input {
            Input::Zab(input) => self.on_zab_input(at, lane, input, links),
            Input::Timer(timer) => {
                let cause = self.cause_of_wakeup(lane, Awaited::Timer(timer_slot(*timer)));
                self.record_step(at, lane, StepInput::Timer(labels::timer(*timer)), cause);
            }
            Input::Run(stage) => {
                let cause = self.cause_of_wakeup(lane, Awaited::Stage(stage_slot(*stage)));
                self.record_step(at, lane, StepInput::Stage(labels::stage(*stage)), cause);
            }
            Input::ClientOpened { conn } => {
                let client = links.other(conn.0 as u32, lane);
                let cause = self.cause_of_wakeup(client, Awaited::Connection(lane));
                self.record_link_step(at, lane, format!("{client} connects"), cause);
            }
            Input::ClientFrame { conn, frame } => {
                let label = labels::client_frame(frame);
                self.receive_on_link(at, lane, conn.0 as u32, label, links);
            }
            Input::ClientClosed { conn } => self.record_broken_link(at, lane, conn.0 as u32, links),
            Input::ExpireSession { session } => {
                let what = format!("receives a command to expire session {session}");
                self.record_step(at, lane, StepInput::Process(what.into()), None);
            }
        }
    }

    fn on_zab_input(&mut self, at: Time, lane: Lane, input: &zab::Input, links: &RecorderLinks) {
        use zab::Input;
        match input {
            Input::Boot => {
                let cause = self.current_steps.get(&lane).copied();
                self.record_step(at, lane, StepInput::Process("starts".into()), cause);
            }
            Input::DiskDone { ticket } | Input::ReadDone { ticket, .. } => {
                self.disk_completed(at, lane, Some(*ticket), None);
            }
            Input::DiskFailed { file, .. } => self.disk_completed(at, lane, None, *file),
            Input::Message { link, message } => {
                let label = labels::message(message);
                self.receive_on_link(at, lane, link.0 as u32, label, links);
            }
            Input::Notification { from, notification } => {
                let waiting = self.votes.entry(lane).or_default().pop_front();
                let path = (Lane::Server(ServerId(from.0)), lane);
                let message =
                    self.sent_or_new(waiting, at, path, || labels::notification(notification));
                self.record_receive(at, lane, message);
            }
            Input::LinkOpened { peer, outgoing, .. } => {
                let peer = Lane::Server(ServerId(peer.0));
                let (cause, what) = match outgoing {
                    true => (
                        self.cause_of_wakeup(lane, Awaited::Connection(peer)),
                        format!("is connected to {peer}"),
                    ),
                    false => (
                        self.cause_of_wakeup(peer, Awaited::Connection(lane)),
                        format!("{peer} connects"),
                    ),
                };
                self.record_link_step(at, lane, what, cause);
            }
            Input::ConnectFailed { peer } => {
                let peer = Lane::Server(ServerId(peer.0));
                let cause = self.cause_of_wakeup(lane, Awaited::Connection(peer));
                self.record_link_step(at, lane, format!("cannot connect to {peer}"), cause);
            }
            Input::LinkBroken { link } => self.record_broken_link(at, lane, link.0 as u32, links),
            // The remaining inputs are internal to the server.
            _ => {}
        }
    }

    /// Records a step in which a connection opens, fails or breaks.
    fn record_link_step(&mut self, at: Time, lane: Lane, what: String, cause: Option<Place>) {
        self.record_step(at, lane, StepInput::Link(what.into()), cause);
    }

    fn record_broken_link(&mut self, at: Time, lane: Lane, link: u32, links: &RecorderLinks) {
        let other = links.other(link, lane);
        let cause = self.closing_steps.get(&link).copied();
        let what = format!("loses its connection to {other}");
        self.record_link_step(at, lane, what, cause);
    }

    fn on_server_effect(
        &mut self,
        at: Time,
        lane: Lane,
        effect: &zabsim_server::Effect,
        links: &RecorderLinks,
    ) {
        use zabsim_server::Effect;
        match effect {
            Effect::Zab(effect) => self.on_zab_effect(at, lane, effect, links),
            Effect::SetTimer { timer, .. } => {
                self.begin_wait(lane, Awaited::Timer(timer_slot(*timer)))
            }
            Effect::Schedule(stage) => self.begin_wait(lane, Awaited::Stage(stage_slot(*stage))),
            Effect::Frame { conn, frame } => {
                self.send_on_link(at, lane, conn.0 as u32, labels::server_frame(frame), links);
            }
            Effect::CloseClient { conn } => self.record_close(lane, conn.0 as u32),
            Effect::Note(_) => {}
        }
    }

    /// Records that the lane's current step closes `link`, so that the step becomes the cause of
    /// the peer's disconnect.
    fn record_close(&mut self, lane: Lane, link: u32) {
        if let Some(&step) = self.current_steps.get(&lane) {
            self.closing_steps.insert(link, step);
        }
    }

    fn on_zab_effect(&mut self, at: Time, lane: Lane, effect: &zab::Effect, links: &RecorderLinks) {
        use zab::Effect;
        match effect {
            Effect::Notify { to, notification } => {
                let to = Lane::Server(ServerId(to.0));
                self.record_send(at, lane, to, labels::notification(notification));
            }
            Effect::Connect { peer } => {
                let peer = Lane::Server(ServerId(peer.0));
                self.begin_wait(lane, Awaited::Connection(peer));
            }
            Effect::Send { link, message } => {
                self.send_on_link(at, lane, link.0 as u32, labels::message(message), links);
            }
            Effect::CloseLink { link } => self.record_close(lane, link.0 as u32),
            Effect::Disk(op) => self.disk_issued(at, lane, op),
            _ => {}
        }
    }

    /// Records a role change, if `effect` is one or establishes a leader.
    fn record_role_effect(&mut self, at: Time, lane: Lane, effect: &zab::Effect) {
        use zab::Effect;
        match effect {
            Effect::RoleChanged(role) => self.record_role(at, lane, role),
            Effect::Note(zab::Note::Established { .. }) => {
                if let Some(role) = self.latest_role(lane).cloned() {
                    let established = true;
                    self.recording.roles.push(RoleChange {
                        at,
                        established,
                        ..role
                    });
                }
            }
            _ => {}
        }
    }

    fn latest_role(&self, lane: Lane) -> Option<&RoleChange> {
        let mut roles = self.recording.roles.iter().rev();
        roles.find(|role| Lane::Server(role.server) == lane)
    }

    fn record_role(&mut self, at: Time, lane: Lane, role: &zab::Role) {
        let Lane::Server(server) = lane else {
            return;
        };
        let leads = role.state == zab::PeerState::Leading;
        // A leader stays established across phase changes until it stops leading.
        let before = self.latest_role(lane).filter(|_| leads);
        let established = before.is_some_and(|before| before.established);
        self.recording.roles.push(RoleChange {
            at,
            server,
            state: labels::state(role.state),
            phase: labels::phase(role.phase),
            epoch: role.epoch.0,
            leader: role.leader.map(|leader| ServerId(leader.0)),
            established,
        });
    }

    /// Records whether a process is now up, down or paused.
    fn record_liveness(&mut self, at: Time, lane: Lane, event: ProcessEvent) {
        let state = match event {
            ProcessEvent::Crashes => Liveness::Down,
            ProcessEvent::Pauses => Liveness::Paused,
            ProcessEvent::Starts | ProcessEvent::Resumes => Liveness::Up,
        };
        self.recording.lives.push(Life { at, lane, state });
    }

    /// Records the step for a crash, pause or resume. A crash also discards the process's pending
    /// waits and disk operations.
    fn record_process_event(&mut self, at: Time, lane: Lane, event: ProcessEvent) {
        let verb = StepInput::Process(event.verb().into());
        match event {
            // No step is needed, because the `Boot` input that follows is recorded as one.
            ProcessEvent::Starts => {}
            ProcessEvent::Crashes => {
                self.record_step(at, lane, verb, None);
                self.disk.retain(|(owner, _), _| *owner != lane);
                self.unsynced_appends.retain(|(owner, _), _| *owner != lane);
                self.awaited.retain(|(owner, _), _| *owner != lane);
                self.votes.remove(&lane);
            }
            // A pause can interrupt a step, whose remaining effects are performed after the resume.
            // Keep that step current, so that those effects are attributed to it.
            ProcessEvent::Pauses | ProcessEvent::Resumes => {
                let in_flight = self.current_steps.get(&lane).copied();
                self.record_step(at, lane, verb, None);
                if let Some(step) = in_flight {
                    self.current_steps.insert(lane, step);
                }
            }
        }
    }

    // State that is sampled after each event.

    /// Records a server's zxids and epochs if they have changed.
    pub(crate) fn state(&mut self, at: Time, server: ServerId, state: ServerState) {
        if self.states.insert(server, state) != Some(state) {
            let change = StateChange { at, server, state };
            self.recording.states.push(change);
        }
    }

    /// Records the network paths that are currently cut, and ends the cuts that are no longer in
    /// `cut`.
    pub(crate) fn cuts(&mut self, at: Time, servers: u32, cut: impl Iterator<Item = (Node, Node)>) {
        let mut before = std::mem::take(&mut self.cut_since);
        for path in cut {
            let since = before.remove(&path).unwrap_or(at);
            self.cut_since.insert(path, since);
        }
        // A quickly flapping link ends many cuts between two steps, so the limit on steps does not
        // bound the cuts. They need their own limit.
        let max = self.window.capture.steps_max.max(CUTS_KEPT_MIN);
        if self.recording.cuts.len() >= max {
            // Until the focus time, make room by dropping the oldest cuts. Afterward, record an
            // ending cut only if it began by the focus time.
            if at > self.window.capture.focus {
                before.retain(|_, since| *since <= self.window.capture.focus);
            } else {
                self.recording.cuts.drain(..max / 2);
            }
        }
        for ((from, to), since) in before {
            self.recording.cuts.push(Cut {
                from: lane_of(from, servers),
                to: lane_of(to, servers),
                since,
                until: at,
            });
        }
    }

    // Faults.

    /// Records that a fault took effect on the processes `lanes`.
    pub(crate) fn fault_injected(
        &mut self,
        at: Time,
        label: &str,
        kind: &str,
        what: &str,
        mut lanes: Vec<Lane>,
    ) {
        lanes.compact_sort();
        lanes.dedup();
        self.faults
            .insert(label.to_string(), self.recording.faults.len());
        self.recording.faults.push(FaultSpan {
            label: label.to_string(),
            kind: Word::Owned(kind.to_string()),
            what: what.to_string(),
            lanes,
            since: at,
            until: at,
        });
    }

    /// Marks the latest fault with `label` as active until `fault_ended` or the end of the run.
    pub(crate) fn mark_fault_active(&mut self, label: &str) {
        if let Some(fault) = self.latest_fault(label) {
            fault.until = Time(u64::MAX);
        }
    }

    /// Records the end of the latest fault with `label`.
    pub(crate) fn fault_ended(&mut self, at: Time, label: &str) {
        if let Some(fault) = self.latest_fault(label)
            && fault.until > at
        {
            fault.until = at;
        }
    }

    fn latest_fault(&mut self, label: &str) -> Option<&mut FaultSpan> {
        self.recording.faults.get_mut(*self.faults.get(label)?)
    }
}

/// Converts a ZAB zxid to the shared `Zxid` type.
fn shared_zxid(zxid: zab::Zxid) -> Zxid {
    Zxid(zxid.0)
}
