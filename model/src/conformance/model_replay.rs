//! Executes a conformance case on the reference model, and compares each reply and watch event with
//! the recording.
//!
//! The model has no network, so this module simulates the connections, the clock and session
//! expiry. It also simulates the races among pipelined requests that a real server has.

use super::compare::{Comparison, Mismatch, describe_events};
use super::outcome::{Difference, Outcome};
use super::read::{Action, Case, Connect, Resume, Step};
use super::request::Request;
use super::responses::Response;
use super::streams::{Inbox, Streams};
use crate::reference::{Notice, Service, Settings};
use serde_json::Value;
use std::collections::BTreeMap;
use zabsim_collections::CompactSort;
use zabsim_types::{ErrorCode, Op, SessionId, Zxid};

/// A way in which a race among pipelined requests can resolve.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Race {
    /// Each request sees the effects of the previous ones.
    None,
    /// All requests are prepared before any is applied. Their checks therefore use the earlier
    /// ACLs, and still see the ephemerals of closed sessions.
    PreparedTogether,
    /// An `addAuth` overtakes the requests before it.
    AuthFirst,
    /// This many writes that follow a closeSession consume a zxid but get no reply.
    Silent(u8),
}

impl Race {
    /// All resolutions other than `None`.
    const OTHERS: [Race; 5] = [
        Race::PreparedTogether,
        Race::AuthFirst,
        Race::Silent(1),
        Race::Silent(2),
        Race::Silent(3),
    ];

    /// The number of writes after a closeSession that consume a zxid but get no reply.
    fn silent(self) -> u8 {
        match self {
            Race::Silent(writes) => writes,
            _ => 0,
        }
    }
}

/// The digest of `super:test`, the super user of the recorded servers.
const SUPER_DIGEST: &str = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";
/// The session timeout bounds: 2 and 20 of the recorded servers' 250 ms ticks.
const TIMEOUTS_MS: (i64, i64) = (500, 5_000);
/// The timeout that the recorded clients requested by default.
const TIMEOUT_MS: i64 = 4_000;

/// Executes `case` on the reference model and compares every reply. A racy case passes if any
/// resolution of the race matches.
pub fn run_on_model(case: &Case) -> Outcome {
    let outcome = run_with(case, Race::None);
    if outcome.agrees() || !case.racy {
        return outcome;
    }
    let mut outcomes = Race::OTHERS.into_iter().map(|race| run_with(case, race));
    outcomes.find(Outcome::agrees).unwrap_or(outcome)
}

/// Executes `case`, resolving every race in the way that `race` specifies.
fn run_with(case: &Case, race: Race) -> Outcome {
    let settings = match recorded_settings(case.config.as_ref()) {
        Ok(settings) => settings,
        Err(mismatch) => {
            return Outcome {
                steps: 0,
                differences: vec![Difference {
                    step: 0,
                    what: "the server's settings".into(),
                    mismatch,
                }],
            };
        }
    };
    let mut replay = Replay::new(settings, race);
    let steps = case.steps.iter().enumerate();
    let differences = steps.filter_map(|(at, step)| {
        let mismatch = replay.run_step(step).err()?;
        Some(Difference::at_step(at, step, mismatch))
    });
    Outcome {
        differences: differences.collect(),
        steps: case.steps.len(),
    }
}

/// The recorded server's settings, from a case's `config`. `None` yields the defaults.
///
/// Returns an error if the configuration has an unknown setting.
pub fn recorded_settings(config: Option<&Value>) -> Result<Settings, Mismatch> {
    let mut settings = Settings {
        super_digest: Some(SUPER_DIGEST.into()),
        ..Settings::zookeeper_3_9_5()
    };
    for (section, options) in config.and_then(Value::as_object).into_iter().flatten() {
        for option in options.as_array().into_iter().flatten() {
            match option.as_str().unwrap_or_default() {
                "enforceQuota=true" => settings.enforce_quota = true,
                "reconfigEnabled=true" => settings.reconfig_enabled = true,
                "-Dzookeeper.extendedTypesEnabled=false" => settings.extended_types = false,
                _ => {
                    let at = format!("config.{section}");
                    return Err(Mismatch::new(&at, option, "an unsupported setting"));
                }
            }
        }
    }
    Ok(settings)
}

/// The state of one case's execution.
struct Replay {
    service: Service,
    comparison: Comparison,
    /// The connections, by their name in the case.
    conns: BTreeMap<String, Conn>,
    race: Race,
    /// The number of sessions opened so far.
    sessions: i64,
    now_ms: i64,
}

/// A connection of the case, with its current or last session.
#[derive(Default)]
struct Conn {
    session: SessionId,
    open: bool,
    /// The time of the connection's last activity, in milliseconds.
    last_active_ms: i64,
    /// The xid of the last request.
    xid: i32,
}

impl Replay {
    fn new(settings: Settings, race: Race) -> Replay {
        Replay {
            service: Service::with(settings),
            comparison: Comparison::exact(),
            conns: BTreeMap::new(),
            race,
            sessions: 0,
            now_ms: 0,
        }
    }

    fn run_step(&mut self, step: &Step) -> Result<(), Mismatch> {
        let mut received = Inbox::new();
        let mut any_order = false;
        match &step.action {
            Action::Connect(connect) => self.connect(step, connect, &mut received)?,
            Action::Drop => self.disconnect(&step.conn),
            Action::Restart => {
                for name in self.conns.keys().cloned().collect::<Vec<_>>() {
                    self.disconnect(&name);
                }
            }
            Action::Sleep { ms, silent } => {
                // An expiring session's ephemerals are deleted in unspecified order.
                any_order = true;
                self.sleep(*ms, silent, &mut received);
            }
            Action::Request(request) => {
                any_order = *request == Request::Op(Op::CloseSession);
                self.run_request(step, request, any_order, &mut received)?;
            }
            Action::Pipeline(_) | Action::Together(_) => self.run_pipeline(step, &mut received)?,
        }
        self.compare_received(step, received, any_order)
    }

    fn connect(
        &mut self,
        step: &Step,
        connect: &Connect,
        received: &mut Inbox,
    ) -> Result<(), Mismatch> {
        if connect.last_zxid > self.service.model().last_zxid().0 {
            // The client has seen a later zxid than the server's, so the server closes the
            // connection without a reply.
            self.conns.insert(step.conn.clone(), Conn::default());
            return self.comparison.value("closed", &step.reply["closed"], true);
        }
        let requested = connect.timeout_ms.unwrap_or(TIMEOUT_MS);
        let timeout_ms = requested.clamp(TIMEOUTS_MS.0, TIMEOUTS_MS.1);
        let session = match &connect.resume {
            Some(resume) => self.resumed_session(resume),
            None => {
                self.sessions += 1;
                let session = SessionId(0x0100_0000_0000_0000 + self.sessions);
                self.tick();
                let zxid = self.service.open(session, timeout_ms as u32);
                self.comparison.bind_time(zxid, self.now_ms);
                if let Some(name) = step.reply["sessionId"].as_str() {
                    self.comparison.bind_session(name, session);
                }
                Some(session)
            }
        };
        let conn = Conn {
            session: session.unwrap_or_default(),
            open: session.is_some(),
            last_active_ms: self.now_ms,
            xid: 0,
        };
        match session {
            Some(session) => {
                // A session has one connection, so the server closes the previous one.
                for (name, other) in &mut self.conns {
                    if other.open && other.session == session {
                        other.open = false;
                        received.entry(name.clone()).or_default().closed = true;
                    }
                }
                self.service.disconnect(session);
                self.service.set_timeout(session, timeout_ms as u32);
                self.service.connect(session, "127.0.0.1");
            }
            None => received.entry(step.conn.clone()).or_default().closed = true,
        }
        self.conns.insert(step.conn.clone(), conn);
        self.compare_connected(step, connect, session, timeout_ms)
    }

    /// The session that `resume` requests, or `None` if it is unknown or has ended, or the password
    /// is wrong.
    fn resumed_session(&self, resume: &Resume) -> Option<SessionId> {
        let Resume::Of {
            conn,
            password_fits: true,
        } = resume
        else {
            return None;
        };
        let session = self.comparison.session(&format!("S:{conn}"));
        session.filter(|session| self.service.timeout_of(*session).is_some())
    }

    /// Compares the connect response with the recording. `session` is `None` if the server refused
    /// to resume the session.
    fn compare_connected(
        &self,
        step: &Step,
        connect: &Connect,
        session: Option<SessionId>,
        timeout_ms: i64,
    ) -> Result<(), Mismatch> {
        let recorded = &step.reply["sessionId"];
        let same = match session {
            None => recorded == 0,
            Some(_) => {
                recorded
                    .as_str()
                    .and_then(|name| self.comparison.session(name))
                    == session
            }
        };
        if !same {
            return Err(Mismatch::new(
                "sessionId",
                recorded,
                session.unwrap_or_default(),
            ));
        }
        let timeout_ms = session.map_or(0, |_| timeout_ms);
        let password = [u8::from(session.is_some()); 16];
        self.comparison
            .handshake(step, connect, timeout_ms, &password, false)
    }

    fn disconnect(&mut self, name: &str) {
        if let Some(conn) = self.conns.get_mut(name).filter(|conn| conn.open) {
            conn.open = false;
            conn.last_active_ms = self.now_ms;
            self.service.disconnect(conn.session);
        }
    }

    /// Advances time by `ms` milliseconds, during which all connections except `silent` send pings.
    /// Then expires the timed-out sessions, and removes empty containers and expired TTL nodes.
    fn sleep(&mut self, ms: u64, silent: &[String], received: &mut Inbox) {
        self.now_ms += ms as i64;
        let mut expired = Vec::new();
        for (name, conn) in &mut self.conns {
            if conn.open && !silent.contains(name) {
                conn.last_active_ms = self.now_ms;
            } else if let Some(timeout_ms) = self.service.timeout_of(conn.session)
                && conn.last_active_ms + i64::from(timeout_ms) <= self.now_ms
            {
                expired.push(conn.session);
                if std::mem::take(&mut conn.open) {
                    received.entry(name.clone()).or_default().closed = true;
                }
            }
        }
        // A session that moved to another open connection is still alive.
        let is_connected = |session: &SessionId| {
            let mut conns = self.conns.values();
            conns.any(|conn| conn.open && conn.session == *session)
        };
        expired.retain(|session| !is_connected(session));
        expired.compact_sort();
        expired.dedup();
        for session in expired {
            self.tick();
            let notices = self.service.expire(session);
            self.record_txn_time();
            self.deliver_notices(notices, received);
        }
        self.tick();
        let before = self.service.next_zxid();
        let notices = self.service.sweep();
        for zxid in before.0..self.service.next_zxid().0 {
            self.comparison.bind_time(Zxid(zxid), self.now_ms);
        }
        self.deliver_notices(notices, received);
    }

    /// Executes one request, and compares its reply and the watch events that precede the reply.
    /// `any_order` allows those events to arrive in a different order.
    fn run_request(
        &mut self,
        step: &Step,
        request: &Request,
        any_order: bool,
        received: &mut Inbox,
    ) -> Result<(), Mismatch> {
        let open = self.conns.get(&step.conn).is_some_and(|conn| conn.open);
        let fits_frame_limit = match request {
            Request::Op(op) => self.service.reads(op),
            _ => true,
        };
        if !open || !fits_frame_limit {
            self.disconnect(&step.conn);
            return self.comparison.value("closed", &step.reply["closed"], true);
        }
        let xid = self.assign_xid(&step.conn, request);
        let response = self.serve(&step.conn, (xid, request), None, received);
        let before = received
            .get_mut(&step.conn)
            .map(|own| std::mem::take(&mut own.events));
        self.comparison.events(
            &step.events_before_reply,
            &before.unwrap_or_default(),
            any_order,
        )?;
        self.comparison.response(request, &step.reply, &response)
    }

    /// Executes pipelined requests. Each connection's replies and watch events form one stream. A
    /// request that follows a closeSession on its connection may have no reply in that stream.
    fn run_pipeline(&mut self, step: &Step, received: &mut Inbox) -> Result<(), Mismatch> {
        let prepared_at = match self.race {
            Race::PreparedTogether => Some(self.service.model().last_zxid()),
            _ => None,
        };
        let mut sent: Vec<(&str, &Request)> = step.sent().collect();
        if self.race == Race::AuthFirst {
            sent.compact_sort_by_key(|(_, sent)| !matches!(sent, Request::Op(Op::AddAuth { .. })));
        }
        let mut streams = Streams::of(step);
        let (mut closed_conn, mut silent_writes_left) = (None, self.race.silent());
        for (name, request) in sent {
            let stream = streams.get(name);
            let xid = self.assign_xid(name, request);
            if closed_conn == Some(name) {
                let recorded = stream.reply_to(xid);
                if recorded.is_none() && silent_writes_left > 0 && is_update(request) {
                    silent_writes_left -= 1;
                    self.serve(name, (xid, request), None, received);
                }
                if let Some(recorded) = recorded {
                    self.check_after_close(name, (xid, request), recorded, received)?;
                }
                continue;
            }
            let response = self.serve(name, (xid, request), prepared_at, received);
            let own = received.get_mut(name);
            let own = own
                .map(|own| std::mem::take(&mut own.events))
                .unwrap_or_default();
            for (zxid, event) in &own {
                self.comparison.event(stream.take(), *zxid, event)?;
            }
            let recorded = stream.take();
            self.comparison
                .value("xid", &recorded["xid"], response.xid)?;
            self.comparison.response(request, recorded, &response)?;
            if *request == Request::Op(Op::CloseSession) {
                closed_conn = Some(name);
            }
        }
        streams.end(received)
    }

    /// Checks the reply to a request that was sent after its session's close. The server may reject
    /// the request, with or without consuming a zxid. A read may still succeed, but no write may.
    /// `numbered` is the request with its xid.
    fn check_after_close(
        &mut self,
        name: &str,
        numbered: (i32, &Request),
        recorded: &Value,
        received: &mut Inbox,
    ) -> Result<(), Mismatch> {
        let takes_zxid = is_update(numbered.1) && recorded["zxid"] == self.service.next_zxid().0;
        let refused = recorded["err"] == ErrorCode::SessionExpired.code();
        if refused && !takes_zxid {
            return Ok(());
        }
        let response = self.serve(name, numbered, None, received);
        self.comparison.response(numbered.1, recorded, &response)
    }

    /// Returns the request's xid. Pings, `addAuth` and `setWatches` have fixed xids in the
    /// protocol.
    fn assign_xid(&mut self, name: &str, request: &Request) -> i32 {
        match request {
            Request::Ping => -2,
            Request::Op(Op::AddAuth { .. }) => -4,
            Request::SetWatches(_) => -8,
            Request::Op(_) | Request::Unreadable(_) => {
                let conn = self.conns.get_mut(name).expect("the connection was opened");
                conn.xid += 1;
                conn.xid
            }
        }
    }

    /// Executes a request from the connection `name`, and adds the resulting watch events to
    /// `received`. `as_of` is the earlier zxid whose ACLs apply, or `None` for the current ACLs.
    fn serve(
        &mut self,
        name: &str,
        (xid, request): (i32, &Request),
        as_of: Option<Zxid>,
        received: &mut Inbox,
    ) -> Response {
        self.tick();
        let conn = self.conns.get_mut(name).expect("the connection was opened");
        conn.last_active_ms = self.now_ms;
        let session = conn.session;
        match request {
            Request::Ping => self.empty_response(xid),
            Request::Unreadable(request) => {
                let served = self.service.cannot_read(session, request.takes_zxid);
                self.record_txn_time();
                Response::new(xid, served.zxid, Some(served.result))
            }
            Request::SetWatches(set) => {
                let notices = self.service.set_watches(session, set);
                self.deliver_notices(notices, received);
                self.empty_response(xid)
            }
            Request::Op(op) => {
                let served = self.service.request_as_of(session, op, as_of);
                self.record_txn_time();
                self.deliver_notices(served.notices, received);
                if served.closes {
                    received.entry(name.to_owned()).or_default().closed = true;
                    self.disconnect(name);
                }
                Response::new(xid, served.zxid, Some(served.result))
            }
        }
    }

    /// The reply to a ping or `setWatches`, at the current zxid.
    fn empty_response(&self, xid: i32) -> Response {
        Response::new(xid, self.service.model().last_zxid(), None)
    }

    /// Advances the clock, so that no two transactions have the same timestamp.
    fn tick(&mut self) {
        self.now_ms += 1;
        self.service.set_time(self.now_ms);
    }

    /// Records the current time for the last transaction, if it is new.
    fn record_txn_time(&mut self) {
        let last = self.service.model().last_zxid();
        if self.comparison.time_of(last).is_none() {
            self.comparison.bind_time(last, self.now_ms);
        }
    }

    /// Adds each watch event to the inbox of its session's open connection. Drops the event if
    /// there is no such connection.
    fn deliver_notices(&self, notices: Vec<Notice>, received: &mut Inbox) {
        for notice in notices {
            let to = self
                .conns
                .iter()
                .find(|(_, conn)| conn.open && conn.session == notice.session);
            if let Some((name, _)) = to {
                let got = received.entry(name.clone()).or_default();
                got.events.push((notice.zxid, notice.event));
            }
        }
    }

    /// Compares the watch events and connection closes in `received` with those recorded for
    /// `step`. `any_order` allows the events to arrive in a different order.
    fn compare_received(
        &mut self,
        step: &Step,
        mut received: Inbox,
        any_order: bool,
    ) -> Result<(), Mismatch> {
        for (name, recorded) in &step.events {
            let got = received.remove(name).unwrap_or_default();
            self.comparison
                .received(name, recorded, &got.events, got.closed, any_order)?;
        }
        let unexpected = received
            .iter()
            .find(|(_, got)| got.closed || !got.events.is_empty());
        match unexpected {
            Some((name, got)) => Err(Mismatch::new(
                &format!("events of {name}"),
                "nothing",
                match got.closed {
                    true => "a closed connection".to_owned(),
                    false => describe_events(got.events.iter().map(|(_, event)| event)),
                },
            )),
            None => Ok(()),
        }
    }
}

fn is_update(request: &Request) -> bool {
    matches!(request, Request::Op(op) if op.is_update())
}
