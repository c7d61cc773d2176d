//! The backend that replays a conformance case in the simulator, through the client library. A
//! *case* is a sequence of requests and responses that was recorded from a real server.
//!
//! Each connection of the case is a separate client. A `drop` step partitions the client from the
//! servers. A step that resumes the session heals the partition and reconnects.

use super::{Attempt, FOREVER, RESUMED_SLEEP, SETTLE};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use zabsim_client::{Call, Client, Notice, Notices, Outcome, SessionState};
use zabsim_model::conformance::{
    Backend, Comparison, Connect, Mismatch, Request, Response, Resume, Step,
};
use zabsim_simulator::Sim;
use zabsim_types::{ServerId, SessionChange, WatchEvent, Zxid, text};

/// A simulated ensemble, with the clients of one case.
pub(super) struct ClientBackend {
    sim: Sim,
    attempt: Attempt,
    /// Whether the case resumes a session. If so, each sleep step lasts [`RESUMED_SLEEP`] instead
    /// of its recorded duration.
    resumes_session: bool,
    comparison: Comparison,
    /// The connections opened so far, by their names in the recording.
    conns: BTreeMap<String, Conn>,
    /// The calls of the current step that have not been awaited yet, oldest first, each with the
    /// xid that `send` returned.
    in_flight: VecDeque<(i32, Call)>,
    /// The counter for those xids. The client library does not reveal the real ones.
    last_xid: i32,
}

/// The client that plays one connection of the case.
struct Conn {
    client: Client,
    notices: Notices,
    server: ServerId,
    /// Whether the client has seen its session end since the last step.
    closed: bool,
    /// Whether a `drop` step cut the connection. After a cut, the client library generates events
    /// locally, which the recording does not contain.
    cut: bool,
}

impl Conn {
    /// Returns the notifications that arrived since the last call.
    fn take_events(&mut self) -> Vec<(Option<Zxid>, WatchEvent)> {
        let mut events = Vec::new();
        while let Some(notice) = self.notices.try_next() {
            match notice {
                // The recording has no client-generated events.
                Notice::Event { event, .. } if event.kind.is_local() => {}
                Notice::Event { zxid, event, .. } => events.push((zxid, event)),
                Notice::Changed { change, .. } => {
                    self.closed |= matches!(
                        change,
                        SessionChange::Closed | SessionChange::Expired | SessionChange::AuthFailed
                    );
                }
            }
        }
        events
    }
}

impl ClientBackend {
    pub(super) fn new(sim: Sim, attempt: Attempt, resumes_session: bool) -> ClientBackend {
        ClientBackend {
            sim,
            attempt,
            resumes_session,
            comparison: Comparison::by_rank(),
            conns: BTreeMap::new(),
            in_flight: VecDeque::new(),
            last_xid: 0,
        }
    }

    /// Opens a new session on the server that the attempt's placement selects.
    async fn open_session(&mut self, step: &Step) {
        let name = &step.conn;
        let server = self.attempt.placement.server(self.conns.len());
        let client = self.sim.connect().await;
        if client.state() != (SessionState::Connected { server }) {
            client.move_to(Some(server));
        }
        while client.state() != (SessionState::Connected { server }) {
            self.sim.sleep(Duration::from_millis(1)).await;
        }
        if let Some(session) = step.reply["sessionId"].as_str() {
            self.comparison.bind_session(session, client.session());
        }
        let conn = Conn {
            notices: client.notices(),
            client,
            server,
            closed: false,
            cut: false,
        };
        self.conns.insert(name.to_owned(), conn);
    }

    /// Reconnects the client that owns the session named `session_name`.
    async fn resume(&mut self, step: &Step, session_name: &str) -> Result<(), Mismatch> {
        // The second session of connection `A` is named `A#2`.
        let session_name = session_name.split('#').next().unwrap_or(session_name);
        let Conn { client, server, .. } = &self.conns[session_name];
        self.sim.heal().await;
        // The client may not have noticed the cut yet, so make it reconnect.
        client.move_to(Some(*server));
        let state = client
            .until(|state| state.is_connected() || state.is_over())
            .await;
        let recorded = &step.reply["sessionId"];
        if (recorded == 0) != (state == SessionState::Expired) {
            return Err(Mismatch::new("sessionId", recorded, describe(state)));
        }
        Ok(())
    }
}

impl Backend for ClientBackend {
    const SEES_FRAMES: bool = false;

    fn comparison(&mut self) -> &mut Comparison {
        &mut self.comparison
    }

    fn begin_step(&mut self, _: &Step) {
        // A step that differed from the recording may have left calls behind.
        self.in_flight.clear();
    }

    async fn connect(&mut self, step: &Step, connect: &Connect) -> Result<(), Mismatch> {
        match &connect.resume {
            Some(Resume::Of { conn, .. }) => self.resume(step, conn).await?,
            _ => self.open_session(step).await,
        }
        Ok(())
    }

    async fn drop_connection(&mut self, conn: &str) {
        let conn = self.conns.get_mut(conn);
        let conn = conn.expect("the case opened this connection");
        conn.cut = true;
        self.sim.cut_client(&conn.client, FOREVER).await;
    }

    async fn restart(&mut self) {
        unreachable!("this case requires frame-level replay");
    }

    async fn sleep(&mut self, ms: u64, _: &[String]) {
        let time = match self.resumes_session {
            true => RESUMED_SLEEP,
            false => Duration::from_millis(ms),
        };
        self.sim.sleep(time).await;
    }

    fn send(&mut self, conn: &str, request: &Request) -> i32 {
        let Request::Op(op) = request else {
            unreachable!("this case requires frame-level replay");
        };
        let xid = request.assign_xid(&mut self.last_xid);
        let call = self.conns[conn].client.submit(op.clone());
        self.in_flight.push_back((xid, call));
        xid
    }

    /// Waits for the reply to the oldest in-flight call. The xid can be ignored, because
    /// `run_steps` asks either for the replies in request order or for any reply.
    async fn receive(
        &mut self,
        step: &Step,
        _: &str,
        _: Option<i32>,
    ) -> Result<Option<Response>, Mismatch> {
        let (xid, call) = self.in_flight.pop_front().expect("a call is in flight");
        let expects_close = step.reply["closed"] == true;
        match call.await {
            Outcome::Lost { .. } if expects_close => Ok(None),
            Outcome::Lost { error, .. } => Err(Mismatch::new("reply", "one", error.name())),
            Outcome::Replied { result, .. } if expects_close => {
                Err(Mismatch::new("closed", true, text::result(result.as_ref())))
            }
            Outcome::Replied { zxid, result, .. } => {
                Ok(Some(Response::new(xid, zxid, Some(result))))
            }
        }
    }

    /// Returns the notifications that `conn` has received since the last call. A reply wakes this
    /// task before any later frame arrives. Right after a reply, the result therefore has only
    /// notifications that preceded that reply.
    fn take_events(&mut self, conn: &str) -> Vec<(Option<Zxid>, WatchEvent)> {
        let conn = self.conns.get_mut(conn);
        conn.expect("the case opened this connection").take_events()
    }

    async fn pause(&mut self) {
        if !self.attempt.pause.is_zero() {
            self.sim.sleep(self.attempt.pause).await;
        }
    }

    async fn settle(&mut self, _: &[String]) {
        self.sim.sleep(SETTLE).await;
    }

    fn compare_received(&mut self, step: &Step, any_order: bool) -> Result<(), Mismatch> {
        for (name, conn) in &mut self.conns {
            let actual = conn.take_events();
            let recorded = step.events_of(name);
            let closed = std::mem::take(&mut conn.closed);
            if conn.cut && recorded.is_empty() {
                continue;
            }
            self.comparison
                .received(name, &recorded, &actual, closed, any_order)?;
        }
        Ok(())
    }
}

/// Describes a session state.
fn describe(state: SessionState) -> &'static str {
    match state {
        SessionState::NotOpen => "not opened",
        SessionState::Connecting => "disconnected",
        SessionState::Connected { .. } => "connected",
        SessionState::ConnectedReadOnly { .. } => "connected read-only",
        SessionState::Expired => "expired",
        SessionState::AuthFailed => "authentication failed",
        SessionState::Closed => "closed",
    }
}
