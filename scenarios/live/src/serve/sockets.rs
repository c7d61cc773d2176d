//! The event loop that connects real TCP clients to a running simulation.
//!
//! One loop on the simulation's thread does everything. It waits for socket activity or the next
//! simulated event, passes on the input, advances virtual time to match the wall clock and writes
//! the servers' output. Only this loop assigns times to inputs, so the recorded inputs reproduce
//! the run.
//!
//! Several limits isolate clients from each other. [`Limits`] applies to each connection. A
//! connection reads at most `READ_BYTES` and submits requests for at most `TIME_SLICE` before the
//! next one is served. [`ConnectionLimits`] applies to all connections together, and excess
//! connections are closed immediately.

use super::connection::Client;
use super::control_sockets::{self, ControlSockets};
use super::four_letter_words::{self, Traffic};
use super::limits::ConnectionLimits;
use super::pace::Pace;
use super::statistics::{ConnectionStatistics, Counters};
use super::stepped_clock::SteppedClock;
use mio::event::Source;
use mio::net::TcpListener;
use mio::{Events, Interest, Poll, Token, Waker};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use zabsim_security::Security;
use zabsim_simulator::{ConnectionId, ExternalInput, ExternalOutput, Live};
use zabsim_support::clock;
use zabsim_types::{Error, ServerId, error};
use zabsim_wire::{Event, Limits, Word};

/// The maximum number of bytes to read from one connection before serving the next.
const READ_BYTES: usize = 64 * 1024;

/// How long a connection may submit requests before it yields to the others. A single request may
/// take longer.
const TIME_SLICE: Duration = Duration::from_millis(1);

/// The interval at which the loop checks connection timeouts.
const TIMEOUT_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The maximum poll timeout while a control command is pending.
const COMMAND_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The maximum number of distinct warnings about failed authentication.
const WARNINGS_MAX: usize = 20;

/// The token of the waker, which only interrupts the poll.
const WAKER: Token = Token(usize::MAX - 1);

/// The listener of one server.
struct Endpoint {
    server: ServerId,
    listener: TcpListener,
    /// The totals of all connections to this server, open and closed.
    totals: Counters,
}

/// The listeners and connections of a served ensemble.
pub struct Sockets {
    poll: Poll,
    endpoints: Vec<Endpoint>,
    /// The open connections, by poll token.
    clients: BTreeMap<usize, Client>,
    /// The poll token of the socket that belongs to each simulated connection.
    token_by_connection: BTreeMap<ConnectionId, usize>,
    /// Pending four-letter words, each with the token of its connection.
    pending_words: Vec<(usize, Word)>,
    /// The control API.
    pub(crate) control_sockets: ControlSockets,
    /// The poll token for the next client connection. A listener's token is the ID of its server.
    next_token: usize,
    /// The read buffer, which all connections share.
    buffer: Vec<u8>,
    /// Limits on client connections.
    pub bounds: ConnectionLimits,
    /// Called once with a warning when the connection limit first rejects a client.
    pub on_too_many: Option<Box<dyn FnOnce(String) + Send>>,
    /// ZooKeeper's `tickTime`, in milliseconds.
    pub tick_ms: u32,
    /// Minimum and maximum session timeout, in milliseconds.
    pub session_timeout_ms: (u32, u32),
    /// The stepped clock, or `None` if virtual time follows the wall clock.
    steps: Option<Arc<SteppedClock>>,
    /// The SASL accounts and TLS certificates of the client ports.
    pub security: Security,
    /// Called once with each distinct warning about a failed authentication.
    pub on_auth_warning: Box<dyn Fn(String) + Send>,
    /// The warnings that have been passed to `on_auth_warning`.
    auth_warnings: BTreeSet<String>,
}

impl Sockets {
    /// Binds one listener per server and one for the control API. Port 0 picks a free port.
    pub fn open(addresses: &[SocketAddr], control: SocketAddr) -> Result<Sockets, Error> {
        let poll = Poll::new().map_err(|error| error!("cannot poll sockets: {error}"))?;
        let control_sockets = ControlSockets::open(control, poll.registry())?;
        let mut sockets = Sockets {
            poll,
            control_sockets,
            endpoints: Vec::new(),
            clients: BTreeMap::new(),
            token_by_connection: BTreeMap::new(),
            pending_words: Vec::new(),
            next_token: 1 + addresses.len(),
            buffer: vec![0; READ_BYTES],
            bounds: ConnectionLimits::default(),
            on_too_many: None,
            tick_ms: 0,
            session_timeout_ms: (0, 0),
            steps: None,
            security: Security::default(),
            on_auth_warning: Box::new(drop),
            auth_warnings: BTreeSet::new(),
        };
        for (server, address) in (1..).map(ServerId).zip(addresses) {
            let listen_error = |error: io::Error| match error.kind() {
                ErrorKind::AddrInUse => error!("{address} is in use")
                    .hint("choose another port with --port, or 0 for free ports"),
                _ => {
                    error!("cannot listen on {address}: {error}").hint("check --listen and --port")
                }
            };
            let mut listener = TcpListener::bind(*address).map_err(listen_error)?;
            let token = Token(usize::from(server.0));
            sockets.register(&mut listener, token, Interest::READABLE)?;
            sockets.endpoints.push(Endpoint {
                server,
                listener,
                totals: Counters::default(),
            });
        }
        Ok(sockets)
    }

    fn register(
        &self,
        source: &mut impl Source,
        token: Token,
        interest: Interest,
    ) -> Result<(), Error> {
        let registered = self.poll.registry().register(source, token, interest);
        registered.map_err(|error| error!("cannot register a socket: {error}"))
    }

    /// Returns the client address of each server.
    pub fn addresses(&self) -> Result<Vec<SocketAddr>, Error> {
        let addresses = self
            .endpoints
            .iter()
            .map(|endpoint| endpoint.listener.local_addr());
        let addresses: io::Result<Vec<SocketAddr>> = addresses.collect();
        addresses.map_err(|error| error!("cannot get a socket's address: {error}"))
    }

    /// Returns the address of the control API, or `None` if the system cannot report it.
    pub fn control(&self) -> Option<SocketAddr> {
        self.control_sockets.address()
    }

    /// Switches from the wall clock to stepped time.
    pub(crate) fn use_stepped_clock(&mut self) -> Result<Arc<SteppedClock>, Error> {
        let waker = Waker::new(self.poll.registry(), WAKER);
        let waker = waker.map_err(|error| error!("cannot create a waker: {error}"))?;
        let steps = Arc::new(SteppedClock::new(waker));
        self.steps = Some(steps.clone());
        Ok(steps)
    }

    /// Serves until the run ends or `is_over` returns true for the elapsed wall-clock time.
    pub fn serve_until(&mut self, live: &mut Live<'_>, is_over: &dyn Fn(Duration) -> bool) {
        let mut pace = Pace::new(live.now(), self.steps.clone());
        let mut events = Events::with_capacity(1_024);
        let mut outputs = Vec::new();
        // The connections that have work for the next round.
        let mut ready = BTreeSet::new();
        let mut had_no_output = true;
        let mut checked_at = clock::now();
        while !live.is_over() && !is_over(pace.elapsed()) {
            let step = pace.steps.as_ref().and_then(|steps| steps.pending());
            let wait = match ready.is_empty() && had_no_output && step.is_none() {
                true => self.poll_timeout(live, &pace),
                false => Duration::ZERO,
            };
            match self.poll.poll(&mut events, Some(wait)) {
                Err(error) if error.kind() != ErrorKind::Interrupted => {
                    unreachable!("polling valid sockets failed: {error}")
                }
                _ => {}
            }
            for event in &events {
                let Token(token) = event.token();
                if token >= control_sockets::FIRST_TOKEN {
                    let (registry, control_sockets) =
                        (self.poll.registry(), &mut self.control_sockets);
                    // A command such as `end` checks a history, which can take a while, so stop the
                    // virtual clock.
                    pace.while_paused(|pace| {
                        control_sockets.on_ready(token, registry, live, pace.now())
                    });
                } else if (1..=self.endpoints.len()).contains(&token) {
                    self.accept(token - 1, live);
                } else if let Some(client) = self.clients.get_mut(&token) {
                    client.is_readable |= event.is_readable() || event.is_read_closed();
                    client.is_writable |= event.is_writable();
                    ready.insert(token);
                }
            }
            for token in std::mem::take(&mut ready) {
                if self.serve_connection(token, live, &pace) {
                    ready.insert(token);
                }
            }
            // Server output may unblock a connection. Queue it for the next round, because serving
            // it now would let a busy client starve the others.
            live.advance(pace.now());
            live.take_outputs(&mut outputs);
            had_no_output = outputs.is_empty();
            ready.extend(self.deliver_outputs(&mut outputs, live, &pace));
            (self.control_sockets).advance(live, pace.now(), self.bounds.handshake);
            ready.extend(self.respond_to_words(live, &pace));
            if let (Some(steps), Some(step)) = (&pace.steps, step)
                && events.is_empty()
                && ready.is_empty()
                && had_no_output
            {
                steps.done(step);
            }
            if checked_at.elapsed() >= TIMEOUT_CHECK_INTERVAL {
                checked_at = clock::now();
                self.enforce_timeouts(live, &pace);
            }
        }
    }

    /// Returns the poll timeout: the time until the next scheduled work.
    fn poll_timeout(&self, live: &Live<'_>, pace: &Pace) -> Duration {
        let next = live
            .next_at()
            .map_or(TIMEOUT_CHECK_INTERVAL, |at| pace.until(at));
        match self.control_sockets.is_waiting() {
            true => next.min(COMMAND_POLL_INTERVAL),
            false => next.min(TIMEOUT_CHECK_INTERVAL),
        }
    }

    /// Accepts all pending connections of the listener with this index in `endpoints`.
    fn accept(&mut self, endpoint: usize, live: &Live<'_>) {
        let limits = Limits {
            frame_bytes: live.ensemble().rules.frame_bytes_max,
            ..Limits::default()
        };
        loop {
            let Endpoint {
                server, listener, ..
            } = &self.endpoints[endpoint];
            let server = *server;
            let (mut socket, peer) = match listener.accept() {
                Ok(accepted) => accepted,
                // Stop if no connection is pending or a pending one was aborted. If the process ran
                // out of file descriptors, `enforce_timeouts` retries later.
                Err(_) => return,
            };
            if self.clients.len() >= self.bounds.connections {
                if let Some(warn) = self.on_too_many.take() {
                    warn(self.bounds.limit_warning());
                }
                continue;
            }
            // Disable Nagle's algorithm, which would delay responses.
            let _ = socket.set_nodelay(true);
            let token = self.next_token;
            self.next_token += 1;
            let interest = Interest::READABLE | Interest::WRITABLE;
            if self.register(&mut socket, Token(token), interest).is_err() {
                continue;
            }
            let client = Client {
                server,
                socket,
                wire: self.security.accept(limits),
                statistics: ConnectionStatistics::new(peer, clock::unix_time().as_millis() as u64),
                id: None,
                accepted_at: clock::now(),
                is_readable: false,
                is_writable: true,
                closing_since: None,
                is_shut_down: false,
            };
            self.clients.insert(token, client);
        }
    }

    /// Reads from one connection and submits its requests for up to `TIME_SLICE`. Returns whether
    /// the connection may have more work.
    fn serve_connection(&mut self, token: usize, live: &mut Live<'_>, pace: &Pace) -> bool {
        let Some(client) = self.clients.get_mut(&token) else {
            return false;
        };
        if client.read(&mut self.buffer).is_err() {
            self.drop_client(token, live, pace);
            return false;
        }
        let began = clock::now();
        while self.submit_input(token, live, pace) {
            if began.elapsed() >= TIME_SLICE {
                return true;
            }
        }
        let client = self.clients.get(&token);
        client.is_some_and(|client| client.is_readable && client.wants_bytes())
    }

    /// Passes the client's next event to the run. If there is none, writes pending output, which
    /// may make room for more requests. Returns whether to call again.
    fn submit_input(&mut self, token: usize, live: &mut Live<'_>, pace: &Pace) -> bool {
        let Some(client) = self.clients.get_mut(&token) else {
            return false;
        };
        let event = client.wire.poll_event();
        if let Some(problem) = client.wire.take_problem()
            && self.auth_warnings.len() < WARNINGS_MAX
            && self.auth_warnings.insert(problem.to_string())
        {
            (self.on_auth_warning)(problem.to_string());
        }
        match event {
            None => {
                let had_output = !client.wire.output().is_empty();
                if client.write().is_err() {
                    self.drop_client(token, live, pace);
                    return false;
                }
                return had_output && client.is_writable;
            }
            Some(Event::Opened) => {
                let id = live.open(pace.now(), client.server);
                client.id = Some(id);
                self.token_by_connection.insert(id, token);
            }
            Some(Event::Frame(frame)) => {
                let totals = &mut self.endpoints[usize::from(client.server.0) - 1].totals;
                client.statistics.receive(&frame, pace.now(), totals);
                if let Some(id) = client.id {
                    live.input(pace.now(), ExternalInput::Frame(id, frame));
                }
            }
            Some(Event::Word(word)) => {
                client.statistics.counters.received += 1;
                self.endpoints[usize::from(client.server.0) - 1]
                    .totals
                    .received += 1;
                self.pending_words.push((token, word));
                self.respond_to_words(live, pace);
            }
            Some(Event::Closed(_)) => {
                close_simulated_connection(client, &mut self.token_by_connection, live, pace)
            }
        }
        true
    }

    /// Responds to pending four-letter words, except for paused servers. Returns the tokens of the
    /// connections that got a response.
    fn respond_to_words(&mut self, live: &mut Live<'_>, pace: &Pace) -> Vec<usize> {
        let mut responded = Vec::new();
        for (token, word) in std::mem::take(&mut self.pending_words) {
            let Some(server) = self.clients.get(&token).map(|client| client.server) else {
                continue;
            };
            if live.is_paused(server) {
                self.pending_words.push((token, word));
                continue;
            }
            let traffic = self.traffic(server, live, pace);
            let text = four_letter_words::respond(word, server, live, &traffic);
            let totals = &mut self.endpoints[usize::from(server.0) - 1].totals;
            totals.sent += 1;
            match word {
                Word::Srst => *totals = Counters::default(),
                Word::Crst => {
                    let clients = self.clients.values_mut();
                    for client in clients.filter(|client| client.server == server) {
                        client.statistics.counters = Counters::default();
                    }
                }
                _ => {}
            }
            let client = self
                .clients
                .get_mut(&token)
                .expect("the client is registered");
            client.wire.codec.answer(&text);
            responded.push(token);
        }
        responded
    }

    /// Closes the client's socket and its simulated connection.
    fn drop_client(&mut self, token: usize, live: &mut Live<'_>, pace: &Pace) {
        if let Some(mut client) = self.clients.remove(&token) {
            close_simulated_connection(&mut client, &mut self.token_by_connection, live, pace);
        }
    }

    /// Collects the socket statistics of `server` for the response to a four-letter word.
    fn traffic(&self, server: ServerId, live: &mut Live<'_>, pace: &Pace) -> Traffic<'_> {
        let is_open =
            |client: &&Client| client.server == server && client.wire.codec.ending().is_none();
        let open = self.clients.values().filter(is_open);
        let endpoint = &self.endpoints[usize::from(server.0) - 1];
        Traffic {
            uptime_ms: pace.elapsed().as_millis() as u64,
            connections: open.map(|client| &client.statistics).collect(),
            totals: endpoint.totals,
            global_sessions: live.open_sessions().len(),
            port: endpoint
                .listener
                .local_addr()
                .map_or(0, |address| address.port()),
            tick_ms: self.tick_ms,
            session_timeout_ms: self.session_timeout_ms,
        }
    }

    /// Queues each server output on its client connection. Returns the tokens of those connections.
    fn deliver_outputs(
        &mut self,
        outputs: &mut Vec<ExternalOutput>,
        live: &mut Live<'_>,
        pace: &Pace,
    ) -> Vec<usize> {
        let mut tokens = Vec::new();
        for output in outputs.drain(..) {
            let id = match &output {
                ExternalOutput::Frame(id, _)
                | ExternalOutput::Closed(id)
                | ExternalOutput::Broken(id) => *id,
            };
            let Some(&token) = self.token_by_connection.get(&id) else {
                self.control_sockets.receive(&output, live, pace.now());
                continue;
            };
            let client = self
                .clients
                .get_mut(&token)
                .expect("the client is registered");
            match output {
                ExternalOutput::Frame(_, frame) => {
                    let totals = &mut self.endpoints[usize::from(client.server.0) - 1].totals;
                    client.statistics.send(&frame, pace.now(), totals);
                    client.wire.codec.send(frame);
                }
                ExternalOutput::Closed(_) => {
                    client.wire.codec.close();
                    client.id = None;
                    self.token_by_connection.remove(&id);
                }
                ExternalOutput::Broken(_) => {
                    client.wire.codec.reset();
                    client.id = None;
                    self.token_by_connection.remove(&id);
                }
            }
            if tokens.last() != Some(&token) {
                tokens.push(token);
            }
        }
        tokens.sort_unstable();
        tokens.dedup();
        tokens
    }

    /// Drops connections that exceeded the handshake or closing timeout.
    ///
    /// Also retries `accept`, in case an earlier call ran out of file descriptors. Polling is
    /// edge-triggered, so the poll would not report the waiting connections again.
    fn enforce_timeouts(&mut self, live: &mut Live<'_>, pace: &Pace) {
        (0..self.endpoints.len()).for_each(|endpoint| self.accept(endpoint, live));
        let ConnectionLimits {
            handshake, closing, ..
        } = self.bounds;
        let is_timed_out = |client: &Client| match client.closing_since {
            Some(since) => since.elapsed() >= closing,
            None => {
                client.wire.codec.awaits_handshake() && client.accepted_at.elapsed() >= handshake
            }
        };
        let timed_out = self
            .clients
            .iter()
            .filter(|(_, client)| is_timed_out(client));
        let timed_out: Vec<usize> = timed_out.map(|(token, _)| *token).collect();
        for token in timed_out {
            self.drop_client(token, live, pace);
        }
    }
}

/// Closes the client's simulated connection, if it is still open.
fn close_simulated_connection(
    client: &mut Client,
    token_by_connection: &mut BTreeMap<ConnectionId, usize>,
    live: &mut Live<'_>,
    pace: &Pace,
) {
    if let Some(id) = client.id.take() {
        token_by_connection.remove(&id);
        live.input(pace.now(), ExternalInput::Close(id));
    }
}
