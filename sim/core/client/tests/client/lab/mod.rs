// A test harness for recipes: a single in-memory tree, clients with scripted faults, and a minimal
// executor.
//
// The harness drives each client's `Port` directly, in place of a real session and servers. It
// emulates a session's handling of connection loss and expiry, so that a test controls exactly what
// happens between two requests.

mod service;

use service::{Node, Service, Tree};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use zabsim_client::{Client, Command, Outcome, Port};
use zabsim_types::{
    CallId, ErrorCode, Op, RecipeStep, ServerId, SessionChange, SessionId, Time, Xid, Zxid,
};

/// A fault to inject into a request.
#[derive(Clone, PartialEq, Debug)]
pub enum Fault {
    /// The request takes effect, but the connection breaks before the reply arrives.
    LoseReply,
    /// The connection breaks before the request arrives.
    LoseRequest,
    /// Like `LoseReply`, and the session is also replaced before the program runs again.
    LoseReplyAndSession,
    /// Like `LoseReplyAndSession`, but the old session's nodes remain until `end_session`.
    LoseReplyAndForgetSession,
    /// The session expires before the request arrives.
    Expire,
    /// Another client deletes the node at this path just before the request executes.
    AfterDeleting(String),
    /// The client's own ephemeral nodes are deleted just before the request executes.
    AfterDeletingOwn,
    /// The request reads the state from this many transactions ago.
    Lag(usize),
    /// The server rejects the request with this error.
    Reject(ErrorCode),
}

/// A scripted fault that has not fired yet.
pub struct FaultRule {
    /// The client's number, counted from 1.
    client: usize,
    /// The kind of request to match, as `request_kind` names it.
    kind: &'static str,
    /// The number of matching requests to let through before the fault fires.
    skip: usize,
    fault: Fault,
}

/// The emulated session and connection of one client.
struct MockSession {
    port: Port,
    session: SessionId,
    attached: bool,
    /// The requests submitted while disconnected.
    waiting: VecDeque<(CallId, Op)>,
    /// The number of the current connection.
    conn: u32,
    /// The xid of the last reply.
    xid: i32,
    is_crashed: bool,
}

/// A waker that records that its task must be polled again.
struct WakeFlag(AtomicBool);

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// An event that is due at a later virtual time.
enum ScheduledEvent {
    /// Fires a timer, given the client's index and the timer's ID.
    Fire(usize, u64),
    /// Reconnects the client with this index.
    Reattach(usize),
}

/// The simulated service, its clients and their programs.
///
/// Faults and recorded results identify a client by its number, counted from 1. Methods that act on
/// a connection, session or task take an index, counted from 0.
pub struct Lab {
    pub service: Service,
    mocks: Vec<MockSession>,
    /// Each task's index, wake flag and future. The future is `None` once the task has ended.
    tasks: Vec<(usize, Arc<WakeFlag>, Option<Task>)>,
    /// The scripted faults that have not fired yet.
    rules: Vec<FaultRule>,
    /// The virtual time in microseconds.
    now: u64,
    /// Future events, keyed by time in microseconds and then by scheduling order.
    scheduled: BTreeMap<(u64, u64), ScheduledEvent>,
    /// The number of events scheduled so far, which orders events with the same time.
    event_count: u64,
    /// The number of sessions opened so far.
    sessions: i64,
    /// The recorded recipe steps, each with its client's number, starting at 1.
    pub steps: Vec<(usize, RecipeStep)>,
    /// Every submitted request, formatted as client and kind: `1 create`.
    pub requests: Vec<String>,
    /// The number of watch events delivered to each client.
    pub events: BTreeMap<usize, u32>,
    /// How long a broken connection stays down, in microseconds.
    pub outage_us: u64,
}

impl Lab {
    pub fn new() -> Lab {
        let tree = Tree::from([("/".to_string(), Node::default())]);
        Lab {
            service: Service {
                past_trees: vec![tree.clone()],
                tree,
                zxid: 0,
                watches: BTreeSet::new(),
                persistent: BTreeSet::new(),
                pending_events: VecDeque::new(),
            },
            mocks: Vec::new(),
            tasks: Vec::new(),
            rules: Vec::new(),
            now: 0,
            scheduled: BTreeMap::new(),
            event_count: 0,
            sessions: 0,
            steps: Vec::new(),
            requests: Vec::new(),
            events: BTreeMap::new(),
            outage_us: 50_000,
        }
    }

    /// Adds a client and returns its handle. Clients are numbered from 1.
    pub fn client(&mut self) -> Client {
        let port = Port::new(self.mocks.len() as u64 + 1);
        let client = port.client();
        self.mocks.push(MockSession {
            port,
            session: SessionId::NONE,
            attached: false,
            waiting: VecDeque::new(),
            conn: 0,
            xid: 0,
            is_crashed: false,
        });
        client
    }

    /// Starts a program, which must return `Ok`.
    pub fn spawn<E: Debug>(
        &mut self,
        program: impl Future<Output = Result<(), E>> + Send + 'static,
    ) {
        let task = Box::pin(async move { program.await.expect("the program succeeds") });
        let woken = Arc::new(WakeFlag(AtomicBool::new(true)));
        self.tasks.push((self.tasks.len(), woken, Some(task)));
    }

    /// Injects `fault` into the client's next request of `kind`, after skipping `skip` of them.
    pub fn inject_fault(&mut self, client: usize, kind: &'static str, skip: usize, fault: Fault) {
        self.rules.push(FaultRule {
            client,
            kind,
            skip,
            fault,
        });
    }

    /// Returns the number of rules that have not fired.
    pub fn unfired_faults(&self) -> usize {
        self.rules.len()
    }

    /// Runs until nothing is pending. Panics if a program has not finished.
    pub fn run(&mut self) {
        self.run_until(u64::MAX);
        let stuck: Vec<usize> = self
            .tasks
            .iter()
            .filter(|(_, _, task)| task.is_some())
            .map(|(number, _, _)| number + 1)
            .collect();
        assert!(
            stuck.is_empty(),
            "programs {stuck:?} are stuck: {:#?}",
            self.requests
        );
    }

    /// Runs until virtual time `until`, in microseconds.
    pub fn run_until(&mut self, until: u64) {
        let mut rounds_without_time = 0;
        loop {
            self.poll_tasks();
            if self.perform_commands() {
                rounds_without_time += 1;
                let recent = &self.requests[self.requests.len().saturating_sub(20)..];
                assert!(
                    rounds_without_time < 10_000,
                    "virtual time does not advance: {recent:#?}"
                );
                continue;
            }
            rounds_without_time = 0;
            match self.scheduled.first_key_value() {
                Some((&(at, _), _)) if at <= until => self.run_next_event(),
                _ => return,
            }
        }
    }

    fn run_next_event(&mut self) {
        let Some(((at, _), scheduled)) = self.scheduled.pop_first() else {
            return;
        };
        self.now = at;
        for mock in &self.mocks {
            mock.port.set_now(Time(at));
        }
        match scheduled {
            ScheduledEvent::Fire(client, sleeper) => self.mocks[client].port.fire(sleeper),
            ScheduledEvent::Reattach(client) => self.reattach(client),
        }
    }

    /// Polls the woken tasks until none is ready.
    fn poll_tasks(&mut self) {
        loop {
            let mut polled = false;
            for (_, woken, task) in &mut self.tasks {
                if woken.0.swap(false, Ordering::Relaxed)
                    && let Some(running) = task
                {
                    polled = true;
                    let waker = Waker::from(woken.clone());
                    if let Poll::Ready(()) = running.as_mut().poll(&mut Context::from_waker(&waker))
                    {
                        *task = None;
                    }
                }
            }
            if !polled {
                return;
            }
        }
    }

    /// Performs all pending commands. Returns false if there were none.
    fn perform_commands(&mut self) -> bool {
        let mut any = false;
        for client in 0..self.mocks.len() {
            let mut commands = Vec::new();
            self.mocks[client].port.take_commands(&mut commands);
            for command in commands {
                any = true;
                self.perform_command(client, command);
            }
        }
        any
    }

    fn perform_command(&mut self, client: usize, command: Command) {
        match command {
            Command::Open => self.open(client),
            Command::Submit { call, op } => {
                self.requests
                    .push(format!("{} {}", client + 1, request_kind(&op)));
                self.submit(client, call, op);
            }
            Command::Sleep { sleeper, micros } => {
                self.schedule(micros, ScheduledEvent::Fire(client, sleeper));
            }
            Command::CancelSleep { sleeper } => self.scheduled.retain(
                |_, e| !matches!(e, ScheduledEvent::Fire(c, s) if (*c, *s) == (client, sleeper)),
            ),
            Command::Move { .. } => self.break_connection(client),
            Command::Record(event) => self.steps.push((client + 1, event.step)),
            Command::Claim { .. } => {}
        }
    }

    fn schedule(&mut self, micros: u64, scheduled: ScheduledEvent) {
        self.event_count += 1;
        self.scheduled
            .insert((self.now + micros, self.event_count), scheduled);
    }

    /// Gives the client a new session and connects it.
    pub fn open(&mut self, client: usize) {
        self.sessions += 1;
        self.mocks[client].session = SessionId(self.sessions);
        self.service.next_zxid();
        self.attach(client, false);
    }

    fn attach(&mut self, client: usize, reattached: bool) {
        let mock = &mut self.mocks[client];
        mock.attached = true;
        mock.conn += 1;
        let change = SessionChange::Connected {
            server: ServerId(1),
            conn: mock.conn,
            timeout_ms: 1_000,
            reattached,
            read_only: false,
        };
        mock.port.changed(mock.session, &change);
        self.deliver_events();
        while self.mocks[client].attached
            && let Some((call, op)) = self.mocks[client].waiting.pop_front()
        {
            self.submit(client, call, op);
        }
    }

    fn reattach(&mut self, client: usize) {
        if !self.mocks[client].attached && self.mocks[client].session != SessionId::NONE {
            self.attach(client, true);
        }
    }

    /// Breaks the client's connection, which is restored after `outage_us`.
    pub fn break_connection(&mut self, client: usize) {
        let mock = &mut self.mocks[client];
        if mock.attached {
            mock.attached = false;
            mock.port
                .changed(mock.session, &SessionChange::Disconnected);
            let outage = self.outage_us;
            self.schedule(outage, ScheduledEvent::Reattach(client));
        }
    }

    /// Expires the client's session: deletes its ephemeral nodes, then notifies the client.
    pub fn expire(&mut self, client: usize) {
        self.end_session(self.mocks[client].session);
        self.forget_session(client);
    }

    /// Expires the session on the client only.
    pub fn forget_session(&mut self, client: usize) {
        let mock = &mut self.mocks[client];
        let session = std::mem::take(&mut mock.session);
        if std::mem::take(&mut mock.attached) {
            mock.port.changed(session, &SessionChange::Disconnected);
        }
        for (call, _) in std::mem::take(&mut mock.waiting) {
            mock.port
                .complete(call, lost_outcome(ErrorCode::SessionExpired, false));
        }
        mock.port.changed(session, &SessionChange::Expired);
        self.service
            .watches
            .retain(|(owner, _, _)| *owner != client);
        self.service
            .persistent
            .retain(|(owner, _)| *owner != client);
        self.service
            .pending_events
            .retain(|(owner, _, _)| *owner != client);
    }

    /// Ends a session on the service only, deleting its ephemeral nodes.
    pub fn end_session(&mut self, session: SessionId) {
        let zxid = self.service.next_zxid();
        let owned: Vec<String> = self
            .service
            .tree
            .iter()
            .filter(|(_, node)| node.owner == session && session != SessionId::NONE)
            .map(|(path, _)| path.clone())
            .collect();
        for path in owned {
            self.service.remove(&path, zxid);
        }
        self.service.save_state();
        self.deliver_events();
    }

    /// Crashes the process of the client with index `client`. The task with index `task` stops and
    /// the connection breaks, but the session remains.
    pub fn kill(&mut self, client: usize, task: usize) {
        self.mocks[client].port.kill();
        self.mocks[client].is_crashed = true;
        self.mocks[client].attached = false;
        self.tasks[task].2 = None;
    }

    /// Executes a request, with any fault that is scripted for it, and delivers the outcome.
    fn submit(&mut self, client: usize, call: CallId, op: Op) {
        if self.mocks[client].session == SessionId::NONE {
            let outcome = lost_outcome(ErrorCode::SessionExpired, false);
            return self.mocks[client].port.complete(call, outcome);
        }
        if !self.mocks[client].attached {
            return self.mocks[client].waiting.push_back((call, op));
        }
        let fault = self.take_fault(client, &op);
        let lag = match &fault {
            Some(Fault::Lag(lag)) => *lag,
            _ => 0,
        };
        match &fault {
            Some(Fault::LoseRequest) => {
                let port = self.mocks[client].port.clone();
                port.complete(call, lost_outcome(ErrorCode::ConnectionLoss, true));
                return self.break_connection(client);
            }
            Some(Fault::Expire) => {
                let port = self.mocks[client].port.clone();
                port.complete(call, lost_outcome(ErrorCode::ConnectionLoss, true));
                return self.expire(client);
            }
            Some(Fault::AfterDeleting(path)) => self.delete(&path.clone()),
            Some(Fault::AfterDeletingOwn) => self.end_session(self.mocks[client].session),
            _ => {}
        }
        let session = self.mocks[client].session;
        let (zxid, result) = match fault {
            Some(Fault::Reject(error)) => (Zxid(0), Err(error)),
            _ => self.service.execute(client, session, &op, lag),
        };
        let port = self.mocks[client].port.clone();
        match fault {
            Some(Fault::LoseReply) => {
                port.complete(call, lost_outcome(ErrorCode::ConnectionLoss, true));
                self.break_connection(client);
                return self.deliver_events();
            }
            Some(Fault::LoseReplyAndSession | Fault::LoseReplyAndForgetSession) => {
                port.complete(call, lost_outcome(ErrorCode::ConnectionLoss, true));
                match fault {
                    Some(Fault::LoseReplyAndSession) => self.expire(client),
                    _ => self.forget_session(client),
                }
                self.open(client);
                return self.deliver_events();
            }
            _ => {}
        }
        // Watch events precede the reply.
        self.deliver_events();
        let mock = &mut self.mocks[client];
        mock.xid += 1;
        let (xid, conn) = (Xid(mock.xid), mock.conn);
        let closed = op == Op::CloseSession;
        port.complete(
            call,
            Outcome::Replied {
                xid,
                conn,
                zxid,
                result,
            },
        );
        if closed {
            self.end_session(session);
            let mock = &mut self.mocks[client];
            mock.session = SessionId::NONE;
            mock.attached = false;
            mock.port.changed(session, &SessionChange::Closed);
        }
    }

    /// Deletes a node as another client would.
    pub fn delete(&mut self, path: &str) {
        let zxid = self.service.next_zxid();
        self.service.remove(path, zxid);
        self.service.save_state();
        self.deliver_events();
    }

    /// Returns the fault to inject into this request, if its rule is due, and removes the rule.
    fn take_fault(&mut self, client: usize, op: &Op) -> Option<Fault> {
        let matches_request =
            |rule: &&mut FaultRule| rule.client == client + 1 && rule.kind == request_kind(op);
        let rule = self.rules.iter_mut().find(matches_request)?;
        if rule.skip > 0 {
            rule.skip -= 1;
            return None;
        }
        let at = self
            .rules
            .iter()
            .position(|rule| rule.client == client + 1 && rule.kind == request_kind(op))?;
        Some(self.rules.remove(at).fault)
    }

    /// Delivers the pending watch events of connected clients. A disconnected client's events wait
    /// for its reconnection, which emulates re-registering the watches.
    fn deliver_events(&mut self) {
        for (client, zxid, event) in std::mem::take(&mut self.service.pending_events) {
            let mock = &self.mocks[client];
            if mock.is_crashed {
                continue;
            }
            if mock.attached {
                *self.events.entry(client + 1).or_default() += 1;
                mock.port.event(Some(zxid), mock.conn, event);
            } else {
                self.service.pending_events.push_back((client, zxid, event));
            }
        }
    }

    /// Returns the names of a node's children.
    pub fn children(&self, path: &str) -> Vec<String> {
        self.service.children(&self.service.tree, path)
    }

    /// Returns the number of requests of `kind` that a client has submitted.
    pub fn count(&self, client: usize, kind: &str) -> usize {
        let line = format!("{client} {kind}");
        self.requests
            .iter()
            .filter(|request| **request == line)
            .count()
    }
}

/// Returns the outcome of a request that gets no reply. `sent` is whether the client had sent it.
fn lost_outcome(error: ErrorCode, sent: bool) -> Outcome {
    Outcome::Lost {
        error,
        sent,
        xid: None,
    }
}

/// Returns the name by which fault rules and `Lab::requests` refer to `op`.
fn request_kind(op: &Op) -> &'static str {
    match op {
        Op::Create { mode, .. } if mode.is_sequential() => "create",
        Op::Create { .. } => "mkdir",
        Op::Delete { .. } => "delete",
        Op::SetData { .. } => "setData",
        Op::GetData { watch: true, .. } => "watch",
        Op::GetData { .. } => "getData",
        Op::Exists { .. } => "exists",
        Op::GetChildren { .. } => "list",
        Op::Sync { .. } => "sync",
        Op::CloseSession => "close",
        _ => "other",
    }
}
