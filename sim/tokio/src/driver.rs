//! The task that connects a client's port to its session, its socket and its timers.
//!
//! The process can be suspended at any time, and then finds old replies in its socket. A reply
//! therefore proves only that the server heard from the client after the request was *sent*. The
//! *lease* runs from that time, and the connection counts as lost when the lease ends.

use crate::address::Host;
use crate::link::{Link, Tls};
use crate::protocol::{Protocol, Settings};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;
use tracing::{debug, info, warn};
use zabsim_client::{Command, Effect, Input, Outcome, Port, Session};
use zabsim_types::{CallId, ErrorCode, Op, SessionChange, SessionId, Time};

/// The longest time between two polls, in microseconds. A poll notices that the program has dropped
/// its clients, or that the machine was suspended.
const IDLE_US_MAX: u64 = 1_000_000;

/// The maximum number of requests without an outcome. Further ones fail without being sent.
const REQUESTS_MAX: usize = 100_000;

/// The delay of such a failure, in microseconds, so that a caller that retries does not spin.
const REFUSAL_US: u64 = 10_000;

/// The ID of the request with which the driver closes an unused session. A port never uses it.
const FINAL_CLOSE: CallId = CallId(0);

const READ_BYTES: usize = 64 * 1024;

/// Records the history of a client, for `zabsim load`.
pub trait Observer: Send {
    /// Sees a command of the program before it is performed, and may change it.
    fn command(&mut self, session: SessionId, command: &mut Command);

    /// Sees an effect of the session before it is performed.
    fn effect(&mut self, session: SessionId, effect: &Effect);
}

/// The reason why the latest connection has failed, for the caller of `connect`.
pub(crate) type LastProblem = Arc<Mutex<Option<String>>>;

/// Everything that a driver needs from its connector.
pub(crate) struct Parts {
    pub(crate) port: Port,
    pub(crate) session: Session,
    pub(crate) hosts: Vec<Host>,
    pub(crate) tls: Option<Tls>,
    pub(crate) settings: Arc<Settings>,
    pub(crate) clock: fn() -> Time,
    pub(crate) observer: Option<Box<dyn Observer>>,
    pub(crate) last_problem: LastProblem,
}

/// A future that ends when the program has dropped its clients.
pub(crate) struct Driver {
    parts: Parts,
    link: Option<Link>,
    /// The time at the start of the current poll.
    now: Time,
    /// When the session's timer fires, if it is set.
    session_timer: Option<Time>,
    /// The program's sleeps, by their end and by their ID.
    sleeps: BTreeSet<(Time, u64)>,
    sleep_ends: BTreeMap<u64, Time>,
    /// The runtime's timer, and the time at which it fires.
    alarm: (Pin<Box<tokio::time::Sleep>>, Time),
    open_requests: usize,
    /// The requests beyond the limit, each with the time at which it fails.
    refused: VecDeque<(Time, CallId)>,
    is_closing: bool,
    /// Buffers that each poll reuses.
    commands: Vec<Command>,
    effects: Vec<Effect>,
    buffer: Box<[u8]>,
}

impl Driver {
    pub(crate) fn new(parts: Parts) -> Driver {
        Driver {
            parts,
            link: None,
            now: Time::ZERO,
            session_timer: None,
            sleeps: BTreeSet::new(),
            sleep_ends: BTreeMap::new(),
            alarm: (Box::pin(tokio::time::sleep(Duration::ZERO)), Time::ZERO),
            open_requests: 0,
            refused: VecDeque::new(),
            is_closing: false,
            commands: Vec::new(),
            effects: Vec::new(),
            buffer: vec![0; READ_BYTES].into(),
        }
    }

    /// Returns the end of the lease, or `None` without a connection. A sixth of the timeout is left
    /// for the program to react, and for the difference between the clocks.
    fn lease_end(&self) -> Option<Time> {
        let link = self
            .link
            .as_ref()
            .filter(|_| self.parts.session.attached_to().is_some())?;
        Some(
            link.protocol
                .confirmed_at
                .plus(u64::from(self.parts.session.timeout_ms()) * 1_000 * 5 / 6),
        )
    }

    fn fire_timers(&mut self) {
        let now = self.now;
        if self.lease_end().is_some_and(|end| end <= now) {
            self.lose_link("no recent request was answered".into());
        }
        if self.session_timer.take_if(|at| *at <= now).is_some() {
            self.step(Input::Timer);
        }
        while let Some((_, call)) = self.refused.pop_front_if(|(at, _)| *at <= now) {
            let outcome = Outcome::Lost {
                error: ErrorCode::ConnectionLoss,
                sent: false,
                xid: None,
            };
            let effect = Effect::Complete { call, outcome };
            if let Some(observer) = &mut self.parts.observer {
                observer.effect(self.parts.session.id(), &effect);
            }
            self.parts.port.deliver([effect].into_iter());
        }
        while let Some(&(_, sleeper)) = self.sleeps.first().filter(|(end, _)| *end <= now) {
            self.sleeps.pop_first();
            self.sleep_ends.remove(&sleeper);
            self.parts.port.fire(sleeper);
        }
    }

    fn perform(&mut self, mut command: Command) {
        if let Some(observer) = &mut self.parts.observer {
            observer.command(self.parts.session.id(), &mut command);
        }
        match command {
            Command::Submit { call, op } => {
                if self.open_requests < REQUESTS_MAX || matches!(op, Op::CloseSession) {
                    self.open_requests += 1;
                    return self.step(Input::Submit { call, op });
                }
                self.refused.push_back((self.now.plus(REFUSAL_US), call));
            }
            Command::Open => self.step(Input::Open),
            Command::Move { to } => self.step(Input::Move { to }),
            Command::Sleep { sleeper, micros } => {
                // The clock may have advanced since the start of this poll, and a sleep must not end early.
                let end = Time((self.parts.clock)().0.saturating_add(micros));
                self.sleeps.insert((end, sleeper));
                self.sleep_ends.insert(sleeper, end);
            }
            Command::CancelSleep { sleeper } => {
                if let Some(end) = self.sleep_ends.remove(&sleeper) {
                    self.sleeps.remove(&(end, sleeper));
                }
            }
            Command::Record(_) | Command::Claim { .. } => {}
        }
    }

    /// Passes one input to the session, and applies its effects.
    fn step(&mut self, input: Input) {
        let (mut effects, before) = (std::mem::take(&mut self.effects), self.parts.session.id());
        let is_handshake = self.parts.session.attached_to().is_none();
        self.parts.session.step(self.now, input, &mut effects);
        if is_handshake {
            self.renew_lease();
        }
        let session = Some(self.parts.session.id()).filter(|id| *id != SessionId::NONE);
        let session = session.unwrap_or(before);
        let is_for_port = |effect: &mut Effect| {
            matches!(
                effect,
                Effect::Complete { .. } | Effect::Event { .. } | Effect::Changed { .. }
            )
        };
        for effect in &effects {
            self.note(session, effect);
        }
        for effect in effects.extract_if(.., |effect| !is_for_port(effect)) {
            self.apply(effect);
        }
        if !effects.is_empty() {
            self.parts.port.deliver(effects.drain(..));
        }
        self.effects = effects;
    }

    fn renew_lease(&self) {
        self.lease_end()
            .inspect(|end| self.parts.port.renew_lease(*end));
    }

    /// Counts, logs and records an effect before it is performed.
    fn note(&mut self, session: SessionId, effect: &Effect) {
        if let Some(observer) = &mut self.parts.observer {
            observer.effect(session, effect);
        }
        match effect {
            Effect::Complete { .. } => self.open_requests -= 1,
            Effect::Changed { session, change } => self.log_change(*session, change),
            _ => {}
        }
    }

    /// Performs an effect on the socket or the timer.
    fn apply(&mut self, effect: Effect) {
        let Parts {
            hosts,
            tls,
            settings,
            ..
        } = &self.parts;
        match effect {
            Effect::Connect { server } => {
                let host = hosts[usize::from(server.0.saturating_sub(1)) % hosts.len()].clone();
                debug!(server = %host, "connecting");
                self.link = Some(Link::open(
                    host,
                    Option::clone(tls),
                    Protocol::new(server, settings.clone()),
                ));
            }
            Effect::Disconnect => self.link = None,
            Effect::Send(frame) => {
                if let Some(link) = &mut self.link {
                    link.protocol.send(self.now, frame);
                }
            }
            Effect::SetTimer { at } => self.session_timer = Some(at),
            Effect::Complete { .. } | Effect::Event { .. } | Effect::Changed { .. } => {}
            // The client does not accept a read-only server, so it has no reason to probe for another.
            Effect::Try { .. } | Effect::TrialSend(_) | Effect::TrialEnd | Effect::TrialTake => {}
        }
    }

    fn log_change(&self, session: SessionId, change: &SessionChange) {
        match (change, &self.link) {
            (SessionChange::Connected { timeout_ms, .. }, Some(link)) => {
                info!(%session, server = %link.host, timeout_ms, "connected")
            }
            (SessionChange::Disconnected, _) => warn!(%session, "disconnected"),
            (SessionChange::Expired, _) => warn!(%session, "the session has expired"),
            (SessionChange::AuthFailed, _) => warn!(%session, "a server rejected the credentials"),
            (SessionChange::Closed, _) => info!(%session, "closed the session"),
            _ => {}
        }
    }

    fn lose_link(&mut self, reason: String) {
        if let (Some(link), Ok(mut problem)) = (self.link.take(), self.parts.last_problem.lock()) {
            warn!(server = %link.host, reason, "the connection failed");
            *problem = Some(format!("{}: {reason}", link.host));
        }
        self.step(Input::Disconnected);
    }

    /// Sets the runtime's timer to the earliest deadline, unless it will already fire by then.
    fn poll_alarm(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let deadlines = [
            self.session_timer,
            self.lease_end(),
            self.refused.front().map(|(at, _)| *at),
            self.sleeps.first().map(|(end, _)| *end),
        ];
        let due = deadlines
            .into_iter()
            .flatten()
            .fold(self.now.plus(IDLE_US_MAX), Time::min);
        let (alarm, set_for) = &mut self.alarm;
        if due < *set_for || alarm.is_elapsed() {
            *set_for = due;
            alarm
                .as_mut()
                .reset(tokio::time::Instant::now() + Duration::from_micros(due.since(self.now)));
        }
        alarm.as_mut().poll(cx)
    }
}

/// A driver also ends with its runtime, which a client can outlive.
impl Drop for Driver {
    fn drop(&mut self) {
        self.parts.port.end_driver();
    }
}

impl Future for Driver {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        this.now = (this.parts.clock)();
        this.parts.port.set_now(this.now);
        this.parts.port.wake_for_commands(cx.waker());
        this.fire_timers();
        let is_unused = this.parts.port.is_unused();
        let mut commands = std::mem::take(&mut this.commands);
        this.parts.port.take_commands(&mut commands);
        if is_unused && !std::mem::replace(&mut this.is_closing, true) {
            commands.push(Command::Submit {
                call: FINAL_CLOSE,
                op: Op::CloseSession,
            });
        }
        commands.drain(..).for_each(|command| this.perform(command));
        this.commands = commands;
        while let Some(link) = &mut this.link
            && let Poll::Ready(input) = link.poll_input(cx, this.now, &mut this.buffer)
        {
            match input {
                Ok(input) => this.step(input),
                Err(error) => this.lose_link(error.to_string()),
            }
        }
        this.renew_lease();
        if is_unused && this.parts.session.attached_to().is_none() {
            return Poll::Ready(());
        }
        if this.poll_alarm(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }
}
