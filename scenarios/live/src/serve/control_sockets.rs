//! The sockets of the control API. Each connection sends one command and waits for its response.

use super::control::{CommandState, Control, Response, Task};
use super::http::{self, Rejection};
use super::tree::Nodes;
use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};
use serde_json::json;
use std::collections::BTreeMap;
use std::net::{Shutdown, SocketAddr};
use std::time::{Duration, Instant};
use zabsim_simulator::{ExternalOutput, Live};
use zabsim_support::{clock, nonblocking};
use zabsim_types::{Error, Time, error};

/// The poll token of the control listener. Control connections get the tokens above it.
pub(crate) const FIRST_TOKEN: usize = 1 << 40;

/// The maximum number of concurrent control connections.
pub const CLIENTS_MAX: usize = 100;

/// The control listener and its connections.
pub(crate) struct ControlSockets {
    listener: TcpListener,
    /// The connections, by poll token.
    clients: BTreeMap<usize, Client>,
    next_token: usize,
    control: Control,
}

/// One control connection.
struct Client {
    socket: TcpStream,
    /// When the connection began to receive its request or to write its response.
    since: Instant,
    state: State,
}

/// The progress of a control connection's single request.
enum State {
    /// The bytes of the request received so far.
    Receiving(Vec<u8>),
    /// The command has started and is waiting for the run to advance.
    Waiting(Task),
    /// The response, and the number of bytes already written.
    Responding(Vec<u8>, usize),
}

impl ControlSockets {
    /// Binds the control listener and registers it for polling.
    pub(crate) fn open(address: SocketAddr, registry: &Registry) -> Result<ControlSockets, Error> {
        let listen_error = |error| {
            error!("cannot listen for commands on {address}: {error}")
                .hint("choose another port with --control, or 0 for a free one")
        };
        let mut listener = TcpListener::bind(address).map_err(listen_error)?;
        let registered = registry.register(&mut listener, Token(FIRST_TOKEN), Interest::READABLE);
        registered.map_err(listen_error)?;
        Ok(ControlSockets {
            listener,
            clients: BTreeMap::new(),
            next_token: FIRST_TOKEN + 1,
            control: Control::default(),
        })
    }

    /// Sets the nodes that `reset` restores.
    pub(crate) fn set_tree(&mut self, tree: Nodes) {
        self.control.tree = tree;
    }

    /// Returns the bound address, or `None` if the system cannot report it.
    pub(crate) fn address(&self) -> Option<SocketAddr> {
        self.listener.local_addr().ok()
    }

    /// Handles a readiness event for `token`.
    pub(crate) fn on_ready(
        &mut self,
        token: usize,
        registry: &Registry,
        live: &mut Live<'_>,
        now: Time,
    ) {
        if token == FIRST_TOKEN {
            return self.accept(registry);
        }
        if let Some(client) = self.clients.get_mut(&token) {
            let is_open = client.read(&mut self.control, live, now) && client.write();
            if !is_open {
                self.clients.remove(&token);
            }
        }
    }

    /// Accepts all pending connections, and closes those that exceed [`CLIENTS_MAX`].
    fn accept(&mut self, registry: &Registry) {
        while let Ok((mut socket, _)) = self.listener.accept() {
            let token = self.next_token;
            let interest = Interest::READABLE | Interest::WRITABLE;
            let registered = registry.register(&mut socket, Token(token), interest);
            if self.clients.len() >= CLIENTS_MAX || registered.is_err() {
                continue;
            }
            self.next_token += 1;
            let client = Client {
                socket,
                since: clock::now(),
                state: State::Receiving(Vec::new()),
            };
            self.clients.insert(token, client);
        }
    }

    /// Polls the pending commands after the run has advanced. Drops connections that take longer
    /// than `timeout` to send a request or read a response.
    pub(crate) fn advance(&mut self, live: &mut Live<'_>, now: Time, timeout: Duration) {
        self.clients.retain(|_, client| {
            if let State::Waiting(_) = client.state {
                client.advance(live, now, &self.control.tree);
            }
            let is_in_time =
                matches!(client.state, State::Waiting(_)) || client.since.elapsed() < timeout;
            is_in_time && client.write()
        });
    }

    /// Whether any command is waiting for the run to advance.
    pub(crate) fn is_waiting(&self) -> bool {
        let mut clients = self.clients.values();
        clients.any(|client| matches!(client.state, State::Waiting(_)))
    }

    /// Delivers a simulator output to the admin session that a control command has opened to
    /// restore the tree. Returns false if the output is for another connection.
    pub(crate) fn receive(
        &mut self,
        output: &ExternalOutput,
        live: &mut Live<'_>,
        now: Time,
    ) -> bool {
        let id = match output {
            ExternalOutput::Frame(id, _)
            | ExternalOutput::Closed(id)
            | ExternalOutput::Broken(id) => *id,
        };
        for client in self.clients.values_mut() {
            if let State::Waiting(Task::RestoreTree(admin)) = &mut client.state
                && admin.id == id
            {
                match output {
                    ExternalOutput::Frame(_, frame) => admin.receive(live, now, frame),
                    ExternalOutput::Closed(_) | ExternalOutput::Broken(_) => admin.on_close(),
                }
                return true;
            }
        }
        false
    }
}

impl Client {
    /// Reads the request and starts the command once it is complete. Returns false if the
    /// connection should be dropped.
    fn read(&mut self, control: &mut Control, live: &mut Live<'_>, now: Time) -> bool {
        let mut buffer = [0; 4096];
        loop {
            let bytes = match nonblocking::read(&mut self.socket, &mut buffer) {
                Ok(Some(bytes)) => bytes,
                Ok(None) => return true,
                Err(_) => return false,
            };
            // Ignore any bytes after the request.
            let State::Receiving(request) = &mut self.state else {
                continue;
            };
            request.extend_from_slice(bytes);
            match http::read(request) {
                Ok(None) => {}
                Ok(Some(text)) => match control.start_command(&text, live, now) {
                    CommandState::Pending(task) => self.state = State::Waiting(task),
                    CommandState::Finished(response) => self.start_response(&response),
                },
                Err(Rejection(status, reason)) => {
                    let body = json!({"error": reason});
                    self.state = State::Responding(http::response(status, &body), 0);
                }
            }
        }
    }

    /// Polls the connection's pending command, and starts the response if the command has finished.
    fn advance(&mut self, live: &mut Live<'_>, now: Time, tree: &Nodes) {
        match std::mem::replace(&mut self.state, State::Receiving(Vec::new())) {
            State::Waiting(task) => match task.advance(live, now, tree) {
                CommandState::Pending(task) => self.state = State::Waiting(task),
                CommandState::Finished(response) => self.start_response(&response),
            },
            state => self.state = state,
        }
    }

    fn start_response(&mut self, response: &Response) {
        let status = if response.is_ok { 200 } else { 400 };
        self.since = clock::now();
        self.state = State::Responding(http::response(status, &response.body), 0);
    }

    /// Writes the response, if there is one. Returns false if the connection should be dropped.
    fn write(&mut self) -> bool {
        let State::Responding(bytes, written) = &mut self.state else {
            return true;
        };
        let Ok(count) = nonblocking::write(&mut self.socket, &bytes[*written..]) else {
            return false;
        };
        *written += count;
        // Close only the write half. The client closes the connection after it has read everything.
        *written < bytes.len() || self.socket.shutdown(Shutdown::Write).is_ok()
    }
}
