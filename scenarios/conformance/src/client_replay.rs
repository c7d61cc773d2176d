//! Replays a conformance case in the simulator, through the client library. A *case* is a sequence
//! of requests and responses that was recorded from a real server.
//!
//! Each connection of the case is a separate client. A `drop` step partitions the client from the
//! servers. A step that resumes the session heals the partition and reconnects.

use super::{Attempt, FOREVER, RESUMED_SLEEP, SETTLE};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;
use zabsim_client::{Client, Notice, Notices, Outcome, SessionState};
use zabsim_model::conformance::{Action, Comparison, Mismatch, Request, Resume, Step};
use zabsim_simulator::Sim;
use zabsim_types::{Op, OpResult, ServerId, SessionChange, WatchEvent, Zxid, text};

/// The state of one case that is being replayed through the client library.
pub(super) struct Replay {
    sim: Sim,
    attempt: Attempt,
    /// Whether the case resumes a session. If so, each sleep step lasts [`RESUMED_SLEEP`] instead
    /// of its recorded duration.
    resumes_session: bool,
    comparison: Comparison,
    /// The connections opened so far, by their names in the recording.
    conns: BTreeMap<String, Conn>,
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

impl Replay {
    pub(super) fn new(sim: Sim, attempt: Attempt, resumes_session: bool) -> Replay {
        Replay {
            sim,
            attempt,
            resumes_session,
            comparison: Comparison::by_rank(),
            conns: BTreeMap::new(),
        }
    }

    /// Executes one step and compares its replies and notifications with the recording.
    pub(super) async fn step(&mut self, step: &Step) -> Result<(), Mismatch> {
        let mut any_order = false;
        match &step.action {
            Action::Connect(connect) => match &connect.resume {
                Some(Resume::Of { conn, .. }) => self.resume(step, conn).await?,
                _ => self.connect(step).await,
            },
            Action::Drop => {
                let conn = self.conns.get_mut(&step.conn);
                let conn = conn.expect("the case opened this connection");
                conn.cut = true;
                self.sim.cut_client(&conn.client, FOREVER).await;
            }
            Action::Sleep { ms, .. } => {
                any_order = true;
                let recorded = Duration::from_millis(*ms);
                let time = if self.resumes_session {
                    RESUMED_SLEEP
                } else {
                    recorded
                };
                self.sim.sleep(time).await;
            }
            Action::Request(Request::Op(op)) => {
                any_order = *op == Op::CloseSession;
                self.request(step, op, any_order).await?;
            }
            Action::Pipeline(requests) => {
                let ops = requests.iter().filter_map(|request| match request {
                    Request::Op(op) => Some(op),
                    _ => None,
                });
                self.pipeline(step, &ops.collect::<Vec<_>>()).await?;
            }
            Action::Together(sent) => {
                any_order = true;
                self.send_concurrently(step, sent).await?;
            }
            Action::Restart | Action::Request(_) => {
                unreachable!("this case requires frame-level replay")
            }
        }
        self.sim.sleep(SETTLE).await;
        self.compare_received(step, any_order)
    }

    /// Opens a new session on the server that the attempt's placement selects.
    async fn connect(&mut self, step: &Step) {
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

    /// Sends one request, and compares its reply and the notifications that precede the reply. If
    /// `any_order` is set, the order of the notifications is ignored.
    async fn request(&mut self, step: &Step, op: &Op, any_order: bool) -> Result<(), Mismatch> {
        if step.reply["closed"] == true {
            let outcome = self.conns[&step.conn].client.submit(op.clone()).await;
            return match outcome {
                Outcome::Lost { .. } => Ok(()),
                Outcome::Replied { result, .. } => {
                    Err(Mismatch::new("closed", true, text::result(result.as_ref())))
                }
            };
        }
        let response = self.conns[&step.conn].client.submit(op.clone()).await;
        let (zxid, result) = expect_reply(response)?;
        // The reply woke this task before any later frame arrived, so these notifications preceded
        // the reply.
        let before = self.take_events(&step.conn);
        self.comparison
            .events(&step.events_before_reply, &before, any_order)?;
        self.comparison.reply(op, &step.reply, zxid, &result)
    }

    fn take_events(&mut self, name: &str) -> Vec<(Option<Zxid>, WatchEvent)> {
        let conn = self.conns.get_mut(name);
        conn.expect("the case opened this connection").take_events()
    }

    /// Pipelines all requests, and compares the interleaved replies and notifications in order.
    async fn pipeline(&mut self, step: &Step, ops: &[&Op]) -> Result<(), Mismatch> {
        let client = self.conns[&step.conn].client.clone();
        let calls: Vec<_> = ops.iter().map(|op| client.submit((*op).clone())).collect();
        let mut stream = step.stream(&step.conn).iter();
        for (op, call) in ops.iter().zip(calls) {
            let (zxid, result) = expect_reply(call.await)?;
            for (zxid, event) in &self.take_events(&step.conn) {
                let recorded = stream.next().unwrap_or(&Value::Null);
                self.comparison.event(recorded, *zxid, event)?;
            }
            let recorded = stream.next().unwrap_or(&Value::Null);
            self.comparison.reply(op, recorded, zxid, &result)?;
        }
        match stream.next() {
            None => Ok(()),
            Some(more) => Err(Mismatch::new("stream", more, "the end of the stream")),
        }
    }

    /// Sends requests on several connections concurrently, and compares each connection's replies
    /// in order. Notifications are compared at the end of the step.
    async fn send_concurrently(
        &mut self,
        step: &Step,
        sent: &[(String, Request)],
    ) -> Result<(), Mismatch> {
        let mut calls = Vec::new();
        let mut last = None;
        for (name, request) in sent {
            if last.is_some_and(|last| last != name) && !self.attempt.pause.is_zero() {
                self.sim.sleep(self.attempt.pause).await;
            }
            last = Some(name);
            if let Request::Op(op) = request {
                let call = self.conns[name].client.submit(op.clone());
                calls.push((name, op, call));
            }
        }
        let mut streams: BTreeMap<&str, _> = BTreeMap::new();
        for (name, op, call) in calls {
            let (zxid, result) = expect_reply(call.await)?;
            let items = streams.entry(name.as_str());
            let items = items.or_insert_with(|| step.stream(name).iter());
            let recorded = items.find(|item| item["kind"] == "reply");
            let recorded = recorded.unwrap_or(&Value::Null);
            self.comparison.reply(op, recorded, zxid, &result)?;
        }
        Ok(())
    }

    /// Compares the notifications that each connection received during the step, and whether the
    /// connection was closed.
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

/// Returns the zxid and result of a reply, or a mismatch if the request got no reply.
fn expect_reply(outcome: Outcome) -> Result<(Zxid, OpResult), Mismatch> {
    match outcome {
        Outcome::Replied { zxid, result, .. } => Ok((zxid, result)),
        Outcome::Lost { error, .. } => Err(Mismatch::new("reply", "one", error.name())),
    }
}
