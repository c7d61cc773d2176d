//! Event handlers for simulated clients. Each client has a session state machine, and may run async
//! code called its *program*. A *port* is the channel between the program and the session. The
//! handlers step the sessions, run the programs and record the history of operations.

use super::claims::claimant_name;
use crate::environment::client_process::DeferredEvent;
use crate::environment::event_queue::Event;
use crate::environment::event_queue::Queue;
use crate::environment::executor::Outcome;
use crate::environment::network::Net;
use crate::environment::network::{Arrival, Item, LinkKind, Node, Termination};
use crate::record::trace::{Actor, Entry, ProcessEvent};
use crate::simulator::clients::Claimant;
use crate::simulator::clients::ClientTrigger;
use crate::simulator::clients::Clients;
use crate::simulator::control::Control;
use crate::simulator::recorder::Recorder;
use crate::simulator::servers::Servers;
use crate::simulator::{ClientContext, Simulator};
use crate::spec::FIRST_SCRIPTED_CALL;
use zabsim_client::{Command, Effect, Input, Outcome as CallOutcome, Sharing};
use zabsim_collections::CompactSort;
use zabsim_types::api_log::ApiEvent;
use zabsim_types::{
    CallId, ClientFrame, ConnectRequest, ErrorCode, HistoryEvent, HistoryKind, Op, OpResult, Reply,
    ServerFrame, ServerId, SessionChange, SessionId, Time, UNLIMITED_GRACE_US, diagnosis,
};

use crate::environment::clock::Clock;

/// Returns the clock of a client, which has no offset or drift.
fn client_clock() -> Clock {
    Clock::new(0, 0)
}

/// Returns the identity in the trace of the client with this index.
pub(super) fn actor_of(client: usize) -> Actor {
    Actor::Client(client as u32 + 1)
}

impl Clients {
    /// Sends a built-in server's frame to the client at the other end of `link`.
    pub(in crate::simulator) fn send_server_frame(
        &mut self,
        now: Time,
        queue: &mut Queue,
        net: &mut Net,
        node: Node,
        link: u32,
        mut frame: Box<ServerFrame>,
    ) {
        if let Some(codec) = &mut self.codec {
            let Some(decoded) = codec.pass_to_client(link, *frame) else {
                return;
            };
            *frame = decoded;
        }
        let item = Item::ToClient(frame);
        net.send(queue, now, link, node, item);
    }

    /// Halts the run if the client's program has panicked or livelocked.
    fn check_program_end(&mut self, now: Time, control: &mut Control, client: usize) {
        let process = &self[client];
        let panic = process
            .program
            .as_ref()
            .and_then(|program| program.take_panic());
        if let Some(message) = panic {
            let id = process.id.0;
            control.halt_at_panic(
                diagnosis!(ClientPanicked, "the program of c{id} panicked: {message}")
                    .with_error(&message),
            );
        }
        let process = &self[client];
        if process.program.as_ref().is_some_and(Outcome::is_livelocked) {
            control.halt_at_livelock(diagnosis!(
                ClientSpins,
                "virtual time cannot advance at {}: the program of c{} keeps waking itself and \
                 never waits",
                now,
                process.id.0
            ));
        }
    }

    /// Adds an event of a client's process to the API log.
    fn log_process_event(&self, now: Time, recorder: &Recorder, client: usize, event: ApiEvent) {
        let process = self[client].id;
        recorder.api_log().push(process, now, event);
    }

    /// Whether the close of every session that a client abandoned has committed.
    pub(in crate::simulator) fn are_abandoned_sessions_closed(
        &mut self,
        servers: &Servers,
    ) -> bool {
        let abandoned = &mut self.abandoned_sessions;
        abandoned.retain(|&session| servers.is_session_open(session));
        abandoned.is_empty()
    }
}

impl ClientContext<'_> {
    /// Performs one effect of a session. `Try` and the `Trial` effects concern the probe, a second
    /// connection on which a read-only session looks for a read-write server. `TrialTake` makes the
    /// probe the main connection.
    #[must_use]
    pub(super) fn perform_client_effect(
        &mut self,
        client: usize,
        effect: Effect,
    ) -> Option<ClientTrigger> {
        self.observer()
            .record(actor_of(client), &Entry::ClientEffect(&effect));
        self.checks
            .check_client_effect(self.now, self.clients, client, &effect);
        let node = self.servers.client_node(client);
        match effect {
            Effect::Connect { server } => {
                self.clients.processes[client].link = Some(self.connect_client(node, server));
            }
            Effect::Try { server } => {
                self.clients.processes[client].probe = Some(self.connect_client(node, server));
            }
            Effect::Disconnect => {
                let link = self.clients.processes[client].link.take();
                self.close_client_link(node, link);
            }
            Effect::TrialEnd => {
                let probe = self.clients.processes[client].probe.take();
                self.close_client_link(node, probe);
            }
            Effect::TrialTake => {
                let process = &mut self.clients.processes[client];
                let former = std::mem::replace(&mut process.link, process.probe.take());
                self.close_client_link(node, former);
                self.recorder.count_mark("read-only-left");
            }
            Effect::Send(frame) => self.send_client_frame(node, self.clients[client].link, frame),
            Effect::TrialSend(frame) => {
                self.send_client_frame(node, self.clients[client].probe, frame);
            }
            Effect::SetTimer { at } => {
                self.clients.processes[client].timer.set(
                    self.queue,
                    &client_clock(),
                    self.now,
                    at.0,
                    |generation| Event::ClientTimer {
                        client: client as u32,
                        generation,
                    },
                );
            }
            Effect::Complete { call, outcome } => {
                let has_reply = matches!(outcome, CallOutcome::Replied { .. });
                self.complete_call(client, call, outcome);
                return has_reply.then_some(ClientTrigger::Reply(client));
            }
            Effect::Event { zxid, conn, event } => {
                if !event.kind.is_local() {
                    let kind = HistoryKind::Watch {
                        zxid,
                        conn,
                        event: event.clone(),
                    };
                    self.record_history(client, kind);
                }
                let is_notification = !event.kind.is_local();
                self.clients[client].port.event(zxid, conn, event);
                return is_notification.then_some(ClientTrigger::Notified(client));
            }
            Effect::Changed { session, change } => self.session_changed(client, session, change),
        }
        None
    }

    /// Starts a connection attempt and returns its link number.
    fn connect_client(&mut self, node: Node, server: ServerId) -> u32 {
        let (chosen, hosts) = (usize::from(server.0) - 1, self.hosts.as_ref());
        let reached = hosts.map_or(Some(chosen), |hosts| hosts.route_client(self.now, chosen));
        let (kind, to) = (LinkKind::Client, reached.unwrap_or(chosen));
        let link = self
            .net
            .connect(self.queue, self.now, kind, node, to as Node);
        if reached.is_none() {
            self.net.refuse(self.queue, self.now, link);
        }
        if let Some(codec) = &mut self.clients.codec {
            codec.open(link, self.servers[to].id);
        }
        link
    }

    fn close_client_link(&mut self, node: Node, link: Option<u32>) {
        if let Some(link) = link {
            self.net.close(self.queue, self.now, link, node);
        }
    }

    /// Sends a client's frame over `link`, through the wire codec if the link has one. Drops the
    /// frame if `link` is `None`.
    fn send_client_frame(&mut self, node: Node, link: Option<u32>, frame: ClientFrame) {
        let Some(link) = link else { return };
        let passed = match &mut self.clients.codec {
            Some(codec) => codec.pass_to_server(link, frame),
            None => Ok(Some(frame)),
        };
        match passed {
            Ok(Some(frame)) => {
                let item = Item::ToServer(Box::new(frame));
                self.net.send(self.queue, self.now, link, node, item);
            }
            Ok(None) => {}
            Err(error) => {
                let reason = format!("it cannot encode a request: {error}");
                self.control
                    .halt_at_limitation("a client with `wire = true`", &reason);
            }
        }
    }

    /// Records a request's outcome in the history and passes it to the program or script.
    pub(in crate::simulator) fn complete_call(
        &mut self,
        client: usize,
        call: CallId,
        outcome: CallOutcome,
    ) {
        let process = &mut self.clients.processes[client];
        let id = process.history_id(call);
        process.open_calls.retain(|open| *open != id);
        let kind = match &outcome {
            CallOutcome::Replied {
                xid,
                conn,
                zxid,
                result,
            } => {
                process.completed += 1;

                HistoryKind::answered(id, (*xid, *conn, *zxid), result.clone())
            }
            CallOutcome::Lost { error, sent, xid } => HistoryKind::Info {
                id,
                error: *error,
                sent: *sent,
                xid: *xid,
            },
        };
        let process = &self.clients[client];
        // If the session ended in this step, attribute the outcome to the session that ended.
        let session = match process.session_id() {
            SessionId::NONE => process.session_before,
            session => session,
        };
        self.record_history_in(client, session, kind);
        if call.0 >= FIRST_SCRIPTED_CALL {
            let op = (call.0 - FIRST_SCRIPTED_CALL) as usize;
            self.clients.has_runnable_tasks |= self.clients.scripted.mark_completed(op, outcome);
        } else if self.clients[client].external.is_none() {
            self.clients[client].port.complete(call, outcome);
        }
    }

    /// Records a change of the session's state in the history and notifies the program.
    pub(in crate::simulator) fn session_changed(
        &mut self,
        client: usize,
        session: SessionId,
        change: SessionChange,
    ) {
        match &change {
            SessionChange::Expired | SessionChange::AuthFailed if session != SessionId::NONE => {
                self.clients.abandoned_sessions.push(session);
            }
            SessionChange::Connected { .. } => self.clients.processes[client].opened = true,
            SessionChange::Disconnected => self.clients.end_early_expiry_span(self.now, client),
            _ => {}
        }
        self.record_history_in(
            client,
            session,
            HistoryKind::Session {
                change: change.clone(),
            },
        );
        self.clients[client].port.changed(session, &change);
        let has_ended = matches!(change, SessionChange::Expired | SessionChange::AuthFailed);
        // A client without a running program reopens its session automatically, because scripted
        // operations may follow.
        if has_ended && !self.clients[client].runs_program() && !self.clients[client].is_test_client
        {
            self.queue.push(
                self.now,
                Event::ReopenSession {
                    client: client as u32,
                },
            );
        }
    }

    /// Adds an event to the history.
    pub(crate) fn record_history(&mut self, client: usize, kind: HistoryKind) {
        let session = self.clients[client].session_id();
        self.record_history_in(client, session, kind);
    }

    /// Adds an event to the history under `session`, which need not be the client's current
    /// session.
    fn record_history_in(&mut self, client: usize, session: SessionId, kind: HistoryKind) {
        if self.recorder.collects_landmarks() {
            self.observer().observe_client_landmark(client, &kind);
        }
        self.recorder.add_to_history(HistoryEvent {
            time: self.now,
            process: self.clients[client].id,
            session,
            kind,
        });
    }

    /// Ends one of the program's sleeps, or queues the wake-up while the client is paused.
    pub(in crate::simulator) fn wake_client(&mut self, client: usize, sleep_id: u32) {
        let process = &mut self.clients.processes[client];
        if !process.alive {
            return;
        }
        if process.pause_count > 0 {
            process.inbox.push_back(DeferredEvent::Wake { sleep_id });
            return;
        }
        process.port.set_now(self.now);
        process.port.fire(u64::from(sleep_id));
        self.observer()
            .record(actor_of(client), &Entry::Woken(u64::from(sleep_id)));
        self.clients.has_runnable_tasks = true;
    }

    /// Kills a client process, and records the outcomes of its in-flight requests as unknown.
    pub(super) fn terminate_client(&mut self, client: usize, termination: Termination) {
        let node = self.servers.client_node(client);
        let process = &mut self.clients.processes[client];
        if !process.alive {
            return;
        }
        process.alive = false;
        process.inbox.clear();
        process.timer.clear();
        process.link = None;
        process.probe = None;
        process.port.kill();
        let id = process.id;
        self.clients
            .log_process_event(self.now, self.recorder, client, ApiEvent::Crashed);
        self.checks
            .end_client_search(self.now, self.clients, client);
        self.observer()
            .record(Actor::Client(id.0), &Entry::Process(ProcessEvent::Crashes));
        self.clients.executor.kill(id.0);
        self.end_claims_of(&Claimant::Client(client));
        // Dropping the client's tasks may have woken others.
        self.clients.has_runnable_tasks = true;
        self.net.terminate(self.queue, self.now, node, termination);
        for call in std::mem::take(&mut self.clients.processes[client].open_calls) {
            let kind = HistoryKind::Info {
                id: call,
                error: ErrorCode::ConnectionLoss,
                sent: true,
                xid: None,
            };
            self.record_history(client, kind);
        }
        self.record_history(
            client,
            HistoryKind::Session {
                change: SessionChange::Disconnected,
            },
        );
    }

    /// Pauses a client process. Its connection stays open but silent.
    pub(crate) fn pause_client(&mut self, client: usize) {
        if self.clients[client].pause_count == 0 {
            self.clients
                .begin_unaware_span(self.now, Claimant::Client(client));
            self.clients
                .log_process_event(self.now, self.recorder, client, ApiEvent::Paused);
            self.checks
                .end_client_search(self.now, self.clients, client);
        }
        self.clients.processes[client].pause_count += 1;
        self.clients[client].port.follow(None);
        self.observer()
            .record(actor_of(client), &Entry::Process(ProcessEvent::Pauses));
    }

    /// Handles an arrival on a second connection that a fault opened for the client's session. Once
    /// the server has accepted the connection, the simulator resumes the session on it. Later
    /// arrivals are ignored, unless the connection's purpose is to close the session.
    fn arrive_at_duplicate(&mut self, client: usize, arrival: Arrival) {
        if let Some(hosts) = &mut self.hosts
            && hosts.is_session_closer(arrival.link)
        {
            match hosts.step_session_closer(arrival.link, arrival.item) {
                Some(item) => self
                    .net
                    .send(self.queue, self.now, arrival.link, arrival.to, item),
                None => self.close_duplicate(arrival.link),
            }
        } else if let (Item::Accepted, true) = (arrival.item, self.clients[client].alive) {
            self.attach_duplicate(client, arrival.link);
        }
    }

    /// Resumes the client's session on the second connection `link`, as a client would if it
    /// assumed that its first connection had failed.
    fn attach_duplicate(&mut self, client: usize, link: u32) {
        let session = &self.clients[client].session;
        let request = ConnectRequest {
            last_zxid_seen: session.last_zxid_seen(),
            timeout_ms: session.timeout_ms(),
            session: session.id(),
            password: session.password(),
            read_only: false,
        };
        if request.session == SessionId::NONE {
            return;
        }
        let item = Item::ToServer(Box::new(ClientFrame::Connect(request)));
        let node = self.servers.client_node(client);
        self.net.send(self.queue, self.now, link, node, item);
    }

    /// Closes the client's end of the second connection `link`, unless it is already closed.
    pub(in crate::simulator) fn close_duplicate(&mut self, link: u32) {
        let node = self.net.initiator(link);
        self.net.close(self.queue, self.now, link, node);
    }
}

impl Simulator {
    /// Passes an input to a client's session, or queues it while the client is paused. `link` is
    /// the connection on which the input arrived, if any.
    pub(crate) fn client_input(&mut self, client: usize, link: Option<u32>, input: Input) {
        let process = &mut self.clients.processes[client];
        if !process.alive {
            return;
        }
        if process.pause_count > 0 {
            process
                .inbox
                .push_back(DeferredEvent::Input { link, input });
            return;
        }
        // The probe is a second connection, on which the session looks for a read-write server. The
        // session's inputs and effects call it the *trial* connection.
        if link.is_some() && link == process.probe {
            let input = match input {
                Input::Connected => Input::TrialConnected,
                Input::Frame(frame) => Input::TrialFrame(frame),
                _ => {
                    process.probe = None;
                    Input::TrialDisconnected
                }
            };
            self.step_client(client, input);
            return;
        }
        if link.is_some() && link != process.link {
            return; // The session has abandoned this connection.
        }
        if matches!(input, Input::Disconnected) {
            process.link = None;
        }
        self.step_client(client, input);
    }

    /// Handles a session timer event, or queues it while the client is paused.
    pub(in crate::simulator) fn client_timer(&mut self, client: usize, generation: u32) {
        let process = &mut self.clients.processes[client];
        if process.pause_count > 0 {
            process.inbox.push_back(DeferredEvent::Timer { generation });
            return;
        }
        let event = |generation| Event::ClientTimer {
            client: client as u32,
            generation,
        };
        let fires = process.timer.fires(
            &mut self.queue,
            &client_clock(),
            self.now,
            generation,
            event,
        );
        if fires {
            self.client_input(client, None, Input::Timer);
        }
    }

    /// Passes an input to the session state machine and performs the resulting effects.
    fn step_client(&mut self, client: usize, input: Input) {
        self.observer()
            .record(actor_of(client), &Entry::ClientInput(&input));
        if matches!(input, Input::Move { .. }) {
            self.checks
                .end_client_search(self.now, &self.clients, client);
        }
        let mut effects = std::mem::take(&mut self.clients.effects);
        let process = &mut self.clients.processes[client];
        process.port.set_now(self.now);
        process.session_before = process.session.id();
        let link = process.link;
        process.session.step(self.now, input, &mut effects);
        if let (Some(reason), Some(link)) = (process.session.take_protocol_violation(), link) {
            self.checker()
                .check_dropped_connection(client, link, reason);
        }
        for effect in effects.drain(..) {
            match self.clients[client].test_process {
                Some(index) => self.perform_process_effect(index, client, effect),
                None => {
                    let trigger = self.client_context().perform_client_effect(client, effect);
                    self.fire_client_trigger(trigger);
                }
            }
        }
        self.clients.effects = effects;
        self.clients.has_runnable_tasks = true;
    }

    /// Handles an item that the network delivered to a client.
    pub(in crate::simulator) fn arrive_at_client(&mut self, arrival: Arrival) {
        let client = arrival.to as usize - self.servers.len();
        match arrival.kind {
            LinkKind::Duplicate => {
                return self.client_context().arrive_at_duplicate(client, arrival);
            }
            LinkKind::External => return self.arrive_at_external(arrival),
            LinkKind::Zab | LinkKind::Client => {}
        }
        let link = arrival.link;
        let input = match arrival.item {
            Item::Accepted => Input::Connected,
            Item::Refused | Item::Broken => Input::Disconnected,
            Item::ToClient(frame) => Input::Frame(*frame),
            item => unreachable!("a client should never receive {item:?}"),
        };
        self.client_input(client, Some(link), input);
    }

    /// Runs the woken programs and performs their commands until all of them are blocked.
    #[inline]
    pub(in crate::simulator) fn run_programs(&mut self) {
        if self.clients.has_runnable_tasks {
            self.run_woken_programs();
        }
    }

    #[inline(never)]
    fn run_woken_programs(&mut self) {
        let mut rounds = 0;
        while std::mem::take(&mut self.clients.has_runnable_tasks) {
            rounds += 1;
            if rounds > ROUNDS_MAX {
                self.control.halt_at_livelock(diagnosis!(
                    ClientsSpin,
                    "virtual time cannot advance at {}: client programs were polled {ROUNDS_MAX} \
                     times without waiting, so one of them is retrying without a delay",
                    self.now
                ));
                return;
            }
            self.clients.update_test_clocks(self.now);
            let clients = &mut self.clients;
            clients
                .step_counter
                .in_executor(|| clients.executor.run_until_idle());
            if cfg!(feature = "madsim")
                && let Some(message) = self.clients.executor.panic()
            {
                self.control.halt_at_panic(
                    diagnosis!(TaskPanicked, "a madsim task panicked: {message}")
                        .with_error(message),
                );
            }
            if self.clients.has_test_driver() {
                self.handle_process_exits();
            }
            let mut from = 0;
            while let Some(client) = self.clients.with_commands.next(from) {
                self.perform_commands(client as usize);
                from = client + 1;
            }
            if self.clients.step_counter.take_ended() {
                (0..self.clients.len()).for_each(|client| {
                    self.clients
                        .check_program_end(self.now, &mut self.control, client)
                });
                self.clients.check_test_tasks(self.now, &mut self.control);
            }
            self.handle_requests();
        }
    }

    /// Performs the commands that the client's program has issued through its port.
    pub(super) fn perform_commands(&mut self, client: usize) {
        let process = &self.clients.processes[client];
        // Do not skip a paused client. If a response triggered the pause, the program still handles
        // that response. The requests that it then makes are queued until it resumes.
        if !process.alive {
            return;
        }
        let mut commands = std::mem::take(&mut self.clients.commands);
        process.port.take_commands(&mut commands);
        for command in commands.drain(..) {
            // A fault can crash a test's process between two commands.
            if self.clients[client].alive || self.clients[client].test_process.is_none() {
                self.perform_command(client, command);
            }
        }
        self.clients.commands = commands;
    }

    fn perform_command(&mut self, client: usize, command: Command) {
        match command {
            Command::Submit { call, op } => self.submit(client, call, op),
            Command::Open => self.client_input(client, None, Input::Open),
            Command::Move { to } => self.client_input(client, None, Input::Move { to }),
            Command::Sleep { sleeper, micros } => {
                self.observer().record(
                    actor_of(client),
                    &Entry::Command(&Command::Sleep { sleeper, micros }),
                );
                let event = Event::WakeClient {
                    client: client as u32,
                    sleep_id: u32::try_from(sleeper).expect("fewer than 2³² sleeps"),
                };
                self.queue.push(self.now.plus(micros), event);
            }
            // No cancellation is needed, because the port ignores the wake-up of a dropped sleep.
            Command::CancelSleep { .. } => {}
            Command::Record(event) => {
                self.observer().record(
                    actor_of(client),
                    &Entry::Command(&Command::Record(event.clone())),
                );
                self.clients.track_hold(client, &event);
                self.client_context()
                    .record_history(client, HistoryKind::Recipe(event));
            }
            Command::Claim {
                what,
                end: Some(end),
            } => {
                let place = self.clients[client].port.place_of_claim(&what);
                let sharing = place.map_or(Sharing::Exclusive, |(_, sharing)| sharing);
                let who = self
                    .clients
                    .claimant_of(client)
                    .filter(|_| sharing != Sharing::Exclusive);
                if let Some((test, (place, _))) = self.clients.test_driver.as_mut().zip(place) {
                    (test.record.claim_places).push((self.now, what.clone(), place));
                    let key = who.map(|who| (self.now, what.clone(), claimant_name(&who)));
                    test.record.sharings.extend(key.map(|key| (key, sharing)));
                }
                let grace = self.plan.claim_grace_us.iter().rfind(|it| *it.0 == *what);
                let terms = super::claims::Terms {
                    grace_us: match sharing {
                        Sharing::Exclusive => grace.map(|(_, grace_us)| *grace_us),
                        _ => Some(UNLIMITED_GRACE_US),
                    },
                    ..end.into()
                };
                match self.clients[client].test_process {
                    Some(index) => self.claim_in_process(index, client, what, terms),
                    None => self
                        .client_context()
                        .claim(Claimant::Client(client), what, terms),
                }
            }
            Command::Claim { what, end: None } => match self.clients[client].test_process {
                Some(index) => self
                    .client_context()
                    .release_in_process(index, client, what),
                None => {
                    _ = self
                        .client_context()
                        .release(Claimant::Client(client), what)
                }
            },
        }
    }

    /// Records a request in the history and submits it to the client's session.
    pub(super) fn submit(&mut self, client: usize, call: CallId, mut op: Op) {
        self.servers.backend().adapt_request(&mut op);
        let process = &mut self.clients.processes[client];
        let id = process.history_id(call);
        process.open_calls.push(id);
        let request = op.clone();
        self.client_context()
            .record_history(client, HistoryKind::Invoke { id, request });
        self.client_input(client, None, Input::Submit { call, op });
    }

    /// Opens a new session for a client, or queues that action while the client is paused.
    pub(in crate::simulator) fn reopen_session(&mut self, client: usize) {
        let process = &mut self.clients.processes[client];
        if !process.alive {
            return;
        }
        if process.pause_count > 0 {
            process.inbox.push_back(DeferredEvent::ReopenSession);
            return;
        }
        self.client_input(client, None, Input::Open);
    }

    /// Ends one pause of a client. After the last one, the client processes its queued events.
    pub(crate) fn resume_client(&mut self, client: usize) {
        let process = &mut self.clients.processes[client];
        assert!(process.pause_count > 0, "c{} is not paused", process.id.0);
        process.pause_count -= 1;
        if process.pause_count == 0 {
            process
                .port
                .follow(process.alive.then_some(&self.clients.clock));
            self.clients
                .end_unaware_span(self.now, &Claimant::Client(client));
            self.clients
                .log_process_event(self.now, &self.recorder, client, ApiEvent::Resumed);
        }
        self.observer()
            .record(actor_of(client), &Entry::Process(ProcessEvent::Resumes));
        while self.clients[client].pause_count == 0 {
            match self.clients.processes[client].inbox.pop_front() {
                Some(DeferredEvent::Input { link, input }) => {
                    self.client_input(client, link, input);
                }
                Some(DeferredEvent::Timer { generation }) => self.client_timer(client, generation),
                Some(DeferredEvent::Wake { sleep_id }) => {
                    self.client_context().wake_client(client, sleep_id)
                }
                Some(DeferredEvent::ReopenSession) => self.reopen_session(client),
                Some(DeferredEvent::Op { op }) => self.submit_scripted_op(op),
                None => break,
            }
            self.run_programs();
        }
        self.clients.has_runnable_tasks = true;
    }
}

/// Maximum number of times that programs may be run at one instant of virtual time. Without a
/// limit, a program that retries a failed request without waiting would stop virtual time.
const ROUNDS_MAX: u32 = 10_000;

/// Sorts the lists in a result whose order ZooKeeper leaves unspecified.
pub fn put_in_order(result: &mut OpResult) {
    match result {
        Ok(Reply::Children { names, .. }) => names.compact_sort(),
        Ok(Reply::Ephemerals { paths }) => paths.compact_sort(),
        Ok(Reply::MultiRead { results }) => results.iter_mut().for_each(put_in_order),
        _ => {}
    }
}
