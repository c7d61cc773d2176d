//! Drives one client: its session, its program and its history events.

use super::Shared;
use super::link::{Link, LinkEvent};
use mio::Token;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};
use zabsim_client::{Command, Config, Effect, Input, Outcome, Port, Session};
use zabsim_simulator::BoxFuture;
use zabsim_types::{
    CallId, ClaimEnd, ClaimEvent, HistoryKind, Op, ProcessId, ServerId, SessionChange, SessionId,
    SyncMode, Time,
};

/// The pause between two connection attempts, in microseconds.
const RECONNECT_US: u64 = 100_000;

/// The number of low bits in a history call ID that hold the client's local call ID. The high bits
/// hold the client number.
const CALLS_BITS: u32 = 40;

/// The maximum number of iterations before a client yields to the others.
const ITERATIONS_MAX: u32 = 1_000;

/// Connects one client program to its session state machine, sockets and timers.
pub(super) struct Driver {
    pub(super) process: ProcessId,
    /// The channel between the program and this driver. It carries the program's commands and their
    /// results.
    pub(super) port: Port,
    session: Session,
    /// The session ID before the current step. If the step ends the session, the step's history
    /// events are recorded with this ID.
    session_before: SessionId,
    /// The client's program. `None` before it starts and after it finishes.
    task: Option<BoxFuture>,
    woken: Arc<WakeFlag>,
    /// The session's current connection, if any.
    link: Option<Link>,
    /// A second connection that probes for a read-write server. It may replace `link`.
    trial: Option<Link>,
    /// When the session's timer fires, if it is set.
    timer: Option<Time>,
    /// The wakeup time of each pending sleep of the program, by ID.
    sleepers: BTreeMap<u64, Time>,
    /// The start time of each pending request.
    started: BTreeMap<CallId, Time>,
}

/// A waker that flags its program as ready to be polled.
#[derive(Default)]
struct WakeFlag(AtomicBool);

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Driver {
    pub(super) fn new(
        process: ProcessId,
        servers: Vec<ServerId>,
        timeout_ms: u32,
        guid_seed: u64,
    ) -> Driver {
        let config = Config {
            servers,
            timeout_ms,
            reconnect_us: RECONNECT_US,
            guid_seed,
            read_only: false,
            bugs: Default::default(),
        };
        let mut session = Session::new(config);
        session.abandon_after_lost_close();
        Driver {
            process,
            port: Port::new(guid_seed),
            session,
            session_before: SessionId::NONE,
            task: None,
            woken: Arc::default(),
            link: None,
            trial: None,
            timer: None,
            sleepers: BTreeMap::new(),
            started: BTreeMap::new(),
        }
    }

    pub(super) fn start(&mut self, program: BoxFuture) {
        self.task = Some(program);
        self.woken.0.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_done(&self) -> bool {
        self.task.is_none()
    }

    /// Starts closing the session, if there is one.
    pub(super) fn close(&mut self) {
        if self.session.id() != SessionId::NONE {
            let client = self.port.client();
            self.start(Box::pin(async move {
                // If the close fails, the session expires instead.
                let _ = client.close().await;
            }));
        }
    }

    /// Returns the time of the client's next timer, if any.
    pub(super) fn next_timer(&self) -> Option<Time> {
        self.sleepers.values().copied().chain(self.timer).min()
    }

    /// Marks the connection with this token as ready, if it belongs to this client.
    pub(super) fn mark_ready(&mut self, token: Token) {
        let links = [&mut self.link, &mut self.trial];
        for link in links
            .into_iter()
            .flatten()
            .filter(|link| link.token == token)
        {
            link.set_ready();
        }
    }

    /// Processes input and timers, and runs the program until it blocks.
    pub(super) fn run_until_blocked(&mut self, shared: &mut Shared<'_>) {
        for _ in 0..ITERATIONS_MAX {
            let now = shared.now();
            self.port.set_now(now);
            let is_due = |at: &Time| *at <= now;
            if self.timer.take_if(|at| is_due(at)).is_some() {
                self.step(shared, Input::Timer);
            }
            let due = self.sleepers.iter().filter(|(_, at)| is_due(at));
            let due: Vec<u64> = due.map(|(sleeper, _)| *sleeper).collect();
            for sleeper in due {
                self.sleepers.remove(&sleeper);
                self.port.fire(sleeper);
            }
            self.receive(shared);
            if self.woken.0.swap(false, Ordering::Relaxed)
                && let Some(task) = &mut self.task
            {
                let waker = Waker::from(self.woken.clone());
                let polled = Pin::new(task).poll(&mut Context::from_waker(&waker));
                if polled.is_ready() {
                    self.task = None;
                }
            }
            let mut commands = Vec::new();
            self.port.take_commands(&mut commands);
            if commands.is_empty() && !self.woken.0.load(Ordering::Relaxed) {
                return;
            }
            for command in commands {
                self.execute_command(shared, command);
            }
        }
    }

    /// Passes the events of both connections to the session.
    fn receive(&mut self, shared: &mut Shared<'_>) {
        while let Some(event) = self.link.as_mut().and_then(Link::next) {
            let input = match event {
                LinkEvent::Up => Input::Connected,
                LinkEvent::Frame(frame) => Input::Frame(frame),
                LinkEvent::Closed => {
                    self.link = None;
                    Input::Disconnected
                }
            };
            self.step(shared, input);
        }
        while let Some(event) = self.trial.as_mut().and_then(Link::next) {
            let input = match event {
                LinkEvent::Up => Input::TrialConnected,
                LinkEvent::Frame(frame) => Input::TrialFrame(frame),
                LinkEvent::Closed => {
                    self.trial = None;
                    Input::TrialDisconnected
                }
            };
            self.step(shared, input);
        }
    }

    /// Passes one input to the session and applies the resulting effects.
    fn step(&mut self, shared: &mut Shared<'_>, input: Input) {
        let mut effects = Vec::new();
        self.session_before = self.session.id();
        self.session.step(shared.now(), input, &mut effects);
        for effect in effects {
            self.apply(shared, effect);
        }
    }

    fn apply(&mut self, shared: &mut Shared<'_>, effect: Effect) {
        match effect {
            Effect::Connect { server } => self.link = Some(shared.connect(server)),
            Effect::Try { server } => self.trial = Some(shared.connect(server)),
            Effect::Disconnect => self.link = None,
            Effect::TrialEnd => self.trial = None,
            Effect::TrialTake => self.link = self.trial.take(),
            Effect::Send(frame) => {
                if let Some(link) = &mut self.link {
                    link.send(&frame);
                }
            }
            Effect::TrialSend(frame) => {
                if let Some(trial) = &mut self.trial {
                    trial.send(&frame);
                }
            }
            Effect::SetTimer { at } => self.timer = Some(at),
            Effect::Complete { call, outcome } => {
                self.record_completion(shared, call, &outcome);
                self.port.complete(call, outcome);
            }
            Effect::Event { zxid, conn, event } => {
                if !event.kind.is_local() {
                    let event = event.clone();
                    self.record(shared, HistoryKind::Watch { zxid, conn, event });
                }
                self.port.event(zxid, conn, event);
            }
            Effect::Changed { session, change } => {
                match change {
                    SessionChange::Disconnected => shared.statistics.disconnected += 1,
                    SessionChange::Expired => shared.statistics.expired += 1,
                    _ => {}
                }
                let recorded = change.clone();
                let kind = HistoryKind::Session { change: recorded };
                shared.record(self.process, session, kind);
                self.port.changed(session, &change);
            }
        }
    }

    /// Adds the outcome of a request to the statistics and the history.
    fn record_completion(&mut self, shared: &mut Shared<'_>, call: CallId, outcome: &Outcome) {
        let id = self.history_id(call);
        let started = self.started.remove(&call);
        let kind = match outcome.clone() {
            Outcome::Replied {
                xid,
                conn,
                zxid,
                mut result,
            } => {
                let latency_us = started.map_or(0, |started| shared.now().since(started));
                shared
                    .statistics
                    .latencies_us
                    .push(u32::try_from(latency_us).unwrap_or(u32::MAX));
                zabsim_simulator::put_in_order(&mut result);
                match result {
                    Ok(_) => shared.statistics.ok += 1,
                    Err(_) => shared.statistics.failed += 1,
                }
                HistoryKind::answered(id, (xid, conn, zxid), result)
            }
            Outcome::Lost { error, sent, xid } => {
                shared.statistics.lost += 1;
                HistoryKind::Info {
                    id,
                    error,
                    sent,
                    xid,
                }
            }
        };
        self.record(shared, kind);
    }

    fn execute_command(&mut self, shared: &mut Shared<'_>, command: Command) {
        match command {
            Command::Submit { call, op } => {
                let op = match op {
                    // Real servers do not support zabsim's quorum sync, so send an ordinary sync.
                    Op::Sync { path, .. } => Op::Sync {
                        path,
                        mode: SyncMode::Leader,
                    },
                    // Wrap a bare `check` in a multi. ZooKeeper before 3.9.3 writes a bare `check`
                    // to its transaction log, and then cannot read that log on restart.
                    check @ Op::Check { .. } => Op::Multi { ops: vec![check] },
                    op => op,
                };
                let id = self.history_id(call);
                self.started.insert(call, shared.now());
                let request = op.clone();
                self.record(shared, HistoryKind::Invoke { id, request });
                self.step(shared, Input::Submit { call, op });
            }
            Command::Open => self.step(shared, Input::Open),
            Command::Move { to } => self.step(shared, Input::Move { to }),
            Command::Sleep { sleeper, micros } => {
                self.sleepers.insert(sleeper, shared.now().plus(micros));
            }
            Command::CancelSleep { sleeper } => {
                self.sleepers.remove(&sleeper);
            }
            Command::Record(event) => self.record(shared, HistoryKind::Recipe(event)),
            Command::Claim { what, end } => {
                let claim = ClaimEvent {
                    what,
                    who: format!("client {}", self.process.0).into(),
                    held: end.is_some(),
                    lasts_us: match end {
                        Some(ClaimEnd::After(us)) => Some(us),
                        _ => None,
                    },
                    grace_us: None,
                    line: None,
                };
                self.record(shared, HistoryKind::Claim(claim));
            }
        }
    }

    /// Converts a local call ID to one that is unique across clients.
    fn history_id(&self, call: CallId) -> CallId {
        CallId(u64::from(self.process.0) << CALLS_BITS | call.0)
    }

    fn record(&self, shared: &mut Shared<'_>, kind: HistoryKind) {
        let session = match self.session.id() {
            SessionId::NONE => self.session_before,
            session => session,
        };
        shared.record(self.process, session, kind);
    }
}
