//! The backend that executes a conformance case on the reference model.
//!
//! The model has no network, so this module simulates the connections, the clock and session
//! expiry. It also executes pipelined requests itself, because the model is sequential: each race
//! that a real server has among those requests must be resolved explicitly.

use super::compare::{Comparison, Mismatch, describe_events};
use super::configuration::recorded_configuration;
use super::interpreter::{Backend, block_on, run_steps};
use super::outcome::{Difference, Outcome};
use super::read::{Case, Connect, Resume, Step};
use super::request::Request;
use super::responses::Response;
use super::streams::{Inbox, Streams};
use crate::reference::{Notice, Service, Settings};
use serde_json::Value;
use std::collections::BTreeMap;
use zabsim_collections::CompactSort;
use zabsim_guarantees::service_with_access;
use zabsim_types::access::AccessControl;
use zabsim_types::{ConnectReply, ErrorCode, Op, ServerId, SessionId, WatchEvent, Zxid};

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

/// The minimum and maximum session timeout of the recorded servers: 2 and 20 ticks of 250 ms.
const TIMEOUTS_MS: (i64, i64) = (500, 5_000);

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
    let (settings, access) = match recorded_configuration(case) {
        Ok(configuration) => configuration,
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
    let mut backend = ModelBackend::new(settings, access, race);
    let mut differences = Vec::new();
    block_on(run_steps(&mut backend, case, |found| {
        differences.push(found)
    }));
    Outcome {
        differences,
        steps: case.steps.len(),
    }
}

/// The reference model, with the connections of one case.
struct ModelBackend {
    service: Service,
    comparison: Comparison,
    /// The connections, by their name in the case.
    conns: BTreeMap<String, Conn>,
    race: Race,
    /// The number of sessions opened so far.
    sessions: i64,
    now_ms: i64,
    /// The watch events and connection closes of the current step that have not been compared yet.
    received: Inbox,
    /// The reply that `send` produced for `receive`, or `None` if the connection closed instead.
    response: Option<Response>,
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

impl ModelBackend {
    fn new(settings: Settings, access: AccessControl, race: Race) -> ModelBackend {
        ModelBackend {
            service: service_with_access(settings, access),
            comparison: Comparison::exact(),
            conns: BTreeMap::new(),
            race,
            sessions: 0,
            now_ms: 0,
            received: Inbox::new(),
            response: None,
        }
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

    fn disconnect(&mut self, name: &str) {
        if let Some(conn) = self.conns.get_mut(name).filter(|conn| conn.open) {
            conn.open = false;
            conn.last_active_ms = self.now_ms;
            self.service.disconnect(conn.session);
        }
    }

    /// Executes pipelined requests. Each connection's replies and watch events form one stream. A
    /// request that follows a closeSession on its connection may have no reply in that stream.
    fn run_pipeline(&mut self, step: &Step) -> Result<(), Mismatch> {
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
                if recorded.is_none() && silent_writes_left > 0 && request.is_update() {
                    silent_writes_left -= 1;
                    self.serve(name, (xid, request), None);
                }
                if let Some(recorded) = recorded {
                    self.check_after_close(name, (xid, request), recorded)?;
                }
                continue;
            }
            let response = self.serve(name, (xid, request), prepared_at);
            let events = self.take_events(name);
            stream.compare_events(&mut self.comparison, &events)?;
            let recorded = stream.take();
            self.comparison
                .value("xid", &recorded["xid"], response.xid)?;
            self.comparison.response(request, recorded, &response)?;
            if request.closes_session() {
                closed_conn = Some(name);
            }
        }
        streams.end(&mut self.received)
    }

    /// Checks the reply to a request that was sent after its session's close. The server may reject
    /// the request, with or without consuming a zxid. A read may still succeed, but no write may.
    /// `numbered` is the request with its xid.
    fn check_after_close(
        &mut self,
        name: &str,
        numbered: (i32, &Request),
        recorded: &Value,
    ) -> Result<(), Mismatch> {
        let takes_zxid = numbered.1.is_update() && recorded["zxid"] == self.service.next_zxid().0;
        let refused = recorded["err"] == ErrorCode::SessionExpired.code();
        if refused && !takes_zxid {
            return Ok(());
        }
        let response = self.serve(name, numbered, None);
        self.comparison.response(numbered.1, recorded, &response)
    }

    /// Returns the xid of `request` on the connection `name`.
    fn assign_xid(&mut self, name: &str, request: &Request) -> i32 {
        let conn = self.conns.get_mut(name).expect("the connection was opened");
        request.assign_xid(&mut conn.xid)
    }

    /// Executes a request from the connection `name`, and adds the resulting watch events to the
    /// inbox. `as_of` is the earlier zxid whose ACLs apply, or `None` for the current ACLs.
    fn serve(
        &mut self,
        name: &str,
        (xid, request): (i32, &Request),
        as_of: Option<Zxid>,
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
                self.deliver_notices(notices);
                self.empty_response(xid)
            }
            Request::Op(op) => {
                let served = self.service.request_as_of(session, op, as_of);
                self.record_txn_time();
                self.deliver_notices(served.notices);
                if served.closes {
                    self.received.entry(name.to_owned()).or_default().closed = true;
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
    fn deliver_notices(&mut self, notices: Vec<Notice>) {
        for notice in notices {
            let to = self
                .conns
                .iter()
                .find(|(_, conn)| conn.open && conn.session == notice.session);
            if let Some((name, _)) = to {
                let got = self.received.entry(name.clone()).or_default();
                got.events.push((notice.zxid, notice.event));
            }
        }
    }
}

impl Backend for ModelBackend {
    fn comparison(&mut self) -> &mut Comparison {
        &mut self.comparison
    }

    fn begin_step(&mut self, _: &Step) {
        self.received.clear();
    }

    async fn connect(&mut self, step: &Step, connect: &Connect) -> Result<(), Mismatch> {
        if connect.last_zxid > self.service.model().last_zxid().0 {
            // The client has seen a later zxid than the server's, so the server closes the
            // connection without a reply.
            self.conns.insert(step.conn.clone(), Conn::default());
            return self.comparison.value("closed", &step.reply["closed"], true);
        }
        let requested = connect.timeout_ms.unwrap_or(Connect::DEFAULT_TIMEOUT_MS);
        let timeout_ms = requested.clamp(TIMEOUTS_MS.0, TIMEOUTS_MS.1) as u32;
        let session = match &connect.resume {
            Some(resume) => self.resumed_session(resume),
            None => {
                self.sessions += 1;
                let session = SessionId(0x0100_0000_0000_0000 + self.sessions);
                self.tick();
                let zxid = self.service.open(session, timeout_ms);
                self.comparison.bind_time(zxid, self.now_ms);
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
                        self.received.entry(name.clone()).or_default().closed = true;
                    }
                }
                self.service.disconnect(session);
                self.service.set_timeout(session, timeout_ms);
                self.service.connect(session, "127.0.0.1");
            }
            None => self.received.entry(step.conn.clone()).or_default().closed = true,
        }
        self.conns.insert(step.conn.clone(), conn);
        let reply = ConnectReply {
            timeout_ms: session.map_or(0, |_| timeout_ms),
            session: session.unwrap_or(SessionId::NONE),
            password: [u8::from(session.is_some()); 16],
            server: ServerId(1),
            read_only: false,
        };
        self.comparison.handshake(step, connect, &reply)
    }

    async fn drop_connection(&mut self, conn: &str) {
        self.disconnect(conn);
    }

    async fn restart(&mut self) {
        for name in self.conns.keys().cloned().collect::<Vec<_>>() {
            self.disconnect(&name);
        }
    }

    /// Also expires the timed-out sessions, and removes empty containers and expired TTL nodes.
    async fn sleep(&mut self, ms: u64, silent: &[String]) {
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
                    self.received.entry(name.clone()).or_default().closed = true;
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
            self.deliver_notices(notices);
        }
        self.tick();
        let before = self.service.next_zxid();
        let notices = self.service.sweep();
        for zxid in before.0..self.service.next_zxid().0 {
            self.comparison.bind_time(Zxid(zxid), self.now_ms);
        }
        self.deliver_notices(notices);
    }

    fn send(&mut self, conn: &str, request: &Request) -> i32 {
        let is_open = self.conns.get(conn).is_some_and(|own| own.open);
        let fits_frame_limit = match request {
            Request::Op(op) => self.service.reads(op),
            _ => true,
        };
        if !is_open || !fits_frame_limit {
            self.disconnect(conn);
            // No reply follows, so the xid does not matter.
            return 0;
        }
        let xid = self.assign_xid(conn, request);
        self.response = Some(self.serve(conn, (xid, request), None));
        xid
    }

    async fn receive(
        &mut self,
        _: &Step,
        _: &str,
        _: Option<i32>,
    ) -> Result<Option<Response>, Mismatch> {
        Ok(self.response.take())
    }

    fn take_events(&mut self, conn: &str) -> Vec<(Option<Zxid>, WatchEvent)> {
        let own = self.received.get_mut(conn);
        own.map(|own| std::mem::take(&mut own.events))
            .unwrap_or_default()
    }

    fn resolve_pipeline(&mut self, step: &Step) -> Option<Result<(), Mismatch>> {
        Some(self.run_pipeline(step))
    }

    fn compare_received(&mut self, step: &Step, any_order: bool) -> Result<(), Mismatch> {
        let mut received = std::mem::take(&mut self.received);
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
