//! Forwards each client connection to its server, with one thread per direction. Bytes are
//! forwarded as they arrive, and so are closes and resets.

use super::faults::{Command, FaultKind, Faults};
use super::history::Recorder;
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream, ToSocketAddrs};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use zabsim_security::{Relay, Relayed, Stream};
use zabsim_types::ServerId;
use zabsim_wire::Word;

/// The maximum number of bytes forwarded at a time.
const BUFFER_BYTES: usize = 64 * 1024;

/// The maximum number of open connections, each of which uses two threads.
const CONNECTIONS_MAX: usize = 2_000;

/// The timeout for connecting to a server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The time limit for each read of a client's handshake, and for the server's response to it. It
/// exceeds ZooKeeper's default maximum session timeout, so a live client or server gives up first.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(60);

/// The maximum size of a handshake, which normally has about 50 bytes. A longer first frame is
/// forwarded like any other data.
const HANDSHAKE_BYTES: usize = 4_096;

/// The state shared by the threads of a recording.
pub struct Proxy<W: Write> {
    /// The server addresses, as `HOST:PORT`.
    pub targets: Vec<String>,
    pub(crate) faults: Faults,
    /// The keys for reading TLS connections, or `None` to forward them without recording.
    relay: Option<Relay>,
    /// The latest TLS failure, so that a client that keeps retrying causes one warning.
    tls_failure: Mutex<String>,
    /// `None` after shutdown.
    recorder: Mutex<Option<Recorder<W>>>,
    /// Notified when a server sends data or a connection closes.
    server_activity: Condvar,
    /// The open connections, by their ID in the recorder.
    open: Mutex<BTreeMap<u64, SocketPair>>,
    /// Whether each server was unreachable at the last attempt, so that an outage is reported once.
    down: Vec<AtomicBool>,
    /// Whether the connection limit has ever been reached, so that it is reported once.
    is_full: AtomicBool,
    is_over: AtomicBool,
    /// [`HANDSHAKE_TIMEOUT`], except in tests.
    handshake_timeout: Duration,
}

/// Handles to both sockets of a connection, for resetting or closing it.
struct SocketPair {
    /// The server's index in `Proxy::targets`.
    server: usize,
    sockets: [TcpStream; 2],
}

/// The direction of forwarding.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    ToServer,
    ToClient,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<W: Write + Send> Proxy<W> {
    /// Creates a proxy for the servers in `targets`, each given as `HOST:PORT`.
    pub fn new(targets: Vec<String>, recorder: Recorder<W>) -> Proxy<W> {
        Proxy {
            faults: Faults::new(targets.len()),
            down: targets.iter().map(|_| AtomicBool::default()).collect(),
            targets,
            relay: None,
            tls_failure: Mutex::default(),
            recorder: Mutex::new(Some(recorder)),
            server_activity: Condvar::new(),
            open: Mutex::default(),
            is_full: AtomicBool::new(false),
            is_over: AtomicBool::new(false),
            handshake_timeout: HANDSHAKE_TIMEOUT,
        }
    }

    /// Records TLS connections too, by decrypting them with the keys in `relay`.
    #[must_use]
    pub fn with_tls(mut self, relay: Relay) -> Proxy<W> {
        self.relay = Some(relay);
        self
    }

    /// Returns whether the proxy has been told to shut down.
    pub fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    /// Calls `what` with the recorder, or returns `None` after shutdown.
    pub fn with<T>(&self, what: impl FnOnce(&mut Recorder<W>) -> T) -> Option<T> {
        locked(&self.recorder).as_mut().map(what)
    }

    fn warn(&self, what: String) {
        self.with(|recorder| recorder.queue_warning(what));
    }

    /// Stops recording and closes all connections. Returns the recorder, or `None` if already
    /// ended.
    pub fn end(&self) -> Option<Recorder<W>> {
        let recorder = locked(&self.recorder).take();
        self.is_over.store(true, Ordering::Relaxed);
        for pair in locked(&self.open).values() {
            pair.sockets.iter().for_each(close);
        }
        recorder
    }

    /// Accepts clients for the server with index `server` until shutdown.
    pub fn accept<'scope>(
        &'scope self,
        scope: &'scope std::thread::Scope<'scope, '_>,
        server: usize,
        listener: &TcpListener,
    ) {
        for client in listener.incoming() {
            if self.is_over() {
                return;
            }
            let Ok(client) = client else {
                // The process has probably run out of file descriptors, so wait for a connection to
                // close.
                std::thread::sleep(Duration::from_millis(50));
                continue;
            };
            let is_full = locked(&self.open).len() >= CONNECTIONS_MAX;
            if !is_full {
                scope.spawn(move || self.connect(server, client));
            }
            if is_full && !self.is_full.swap(is_full, Ordering::Relaxed) {
                self.warn(format!(
                    "{CONNECTIONS_MAX} clients are connected, so new connections are rejected"
                ));
            }
        }
    }

    /// Proxies one client connection until it closes.
    fn connect(&self, server: usize, client: TcpStream) {
        let target = connect_to(&self.targets[server]);
        let was_down = self.down[server].swap(target.is_err(), Ordering::Relaxed);
        let target = match target {
            Ok(target) => target,
            Err(error) => {
                if !was_down {
                    let target = &self.targets[server];
                    self.warn(format!(
                        "cannot connect to {target} ({error}), so its clients' connections are \
                         reset"
                    ));
                }
                // The proxy has already accepted the client's connection and can no longer refuse
                // it. A reset is the closest equivalent.
                return reset(&client);
            }
        };
        let _ = (client.set_nodelay(true), target.set_nodelay(true));
        let copies = (client.try_clone(), target.try_clone());
        let (Ok(client_end), Ok(target_end)) = copies else {
            return;
        };
        let Some(id) = self.with(|recorder| recorder.open(ServerId(server as u8 + 1))) else {
            return;
        };
        let pair = SocketPair {
            server,
            sockets: [client_end, target_end],
        };
        locked(&self.open).insert(id, pair);
        if self.is_over() {
            // `end` may have closed all open connections just before this one was added to `open`,
            // so close this one here.
            [&target, &client].into_iter().for_each(close);
        }
        let relayed = match &self.relay {
            Some(relay) => relay.relay(client, target, &self.targets[server]),
            None => Ok(Relayed::plain(client, target)),
        };
        match relayed {
            Ok(relayed) => self.forward_both(id, server, relayed),
            Err(error) => {
                self.warn_about_tls(&error);
                self.with(|recorder| recorder.close(id));
            }
        }
        locked(&self.open).remove(&id);
    }

    /// Queues a warning if a certificate or the TLS protocol caused `error`. Skips the warning if
    /// it equals the previous TLS warning.
    fn warn_about_tls(&self, error: &io::Error) {
        let message = error.to_string();
        if error.kind() == io::ErrorKind::InvalidData
            && std::mem::replace(&mut *locked(&self.tls_failure), message.clone()) != message
        {
            self.warn(format!(
                "{message}\nhint: the --tls directory needs the CA of both sides, and each \
                 client's key store"
            ));
        }
    }

    /// Forwards both directions of a connection until they end.
    fn forward_both(&self, id: u64, server: usize, relayed: Relayed) {
        if let Some(subject) = relayed.subject {
            self.with(|recorder| recorder.set_certificate_subject(id, subject));
        }
        let (client, target) = (&relayed.client, &relayed.server);
        std::thread::scope(|both| {
            both.spawn(|| self.forward_all(id, server, Direction::ToClient, target, client));
            self.forward_all(id, server, Direction::ToServer, client, target);
        });
    }

    /// Forwards one direction of the connection `id` until that direction ends. `server` is the
    /// server's index in `targets`.
    fn forward_all(
        &self,
        id: u64,
        server: usize,
        direction: Direction,
        from: &Stream,
        to: &Stream,
    ) {
        let forwarded = match direction {
            Direction::ToServer => self.forward_handshake(id, server, from, to),
            Direction::ToClient => Ok(()),
        };
        let forwarded = forwarded.and_then(|()| {
            let mut buffer = vec![0; BUFFER_BYTES];
            loop {
                match { from }.read(&mut buffer)? {
                    0 => return Ok(()),
                    bytes => self.forward(id, server, direction, &buffer[..bytes], to)?,
                }
            }
        });
        // Either the server has closed or the client is gone, so the client receives no further
        // responses.
        self.with(|recorder| recorder.close(id));
        self.server_activity.notify_all();
        match forwarded {
            Ok(()) => {
                let _ = to.socket().shutdown(Shutdown::Write);
            }
            Err(error) => {
                self.warn_about_tls(&error);
                [from.socket(), to.socket()].into_iter().for_each(reset);
            }
        }
    }

    /// Records `bytes`, waits for as long as the active faults require, and writes them to `to`.
    fn forward(
        &self,
        id: u64,
        server: usize,
        direction: Direction,
        bytes: &[u8],
        mut to: &Stream,
    ) -> io::Result<()> {
        self.with(|recorder| match direction {
            Direction::ToServer => recorder.on_client_bytes(id, bytes),
            Direction::ToClient => recorder.on_server_bytes(id, bytes),
        });
        if direction == Direction::ToClient {
            self.server_activity.notify_all();
        }
        self.faults.block(server, &|| self.is_over());
        to.write_all(bytes)
    }

    /// Forwards the handshake and waits for its response. Some clients pipeline requests after the
    /// handshake, and those requests cannot be recorded until the response names their session.
    ///
    /// Fails if either side stays silent for too long, because the connection would otherwise count
    /// toward [`CONNECTIONS_MAX`] forever.
    fn forward_handshake(
        &self,
        id: u64,
        server: usize,
        mut from: &Stream,
        to: &Stream,
    ) -> io::Result<()> {
        from.socket()
            .set_read_timeout(Some(self.handshake_timeout))?;
        let mut first = vec![0; 4];
        from.read_exact(&mut first)?;
        let start: [u8; 4] = first[..].try_into().expect("four bytes");
        let length = usize::try_from(i32::from_be_bytes(start)).unwrap_or(usize::MAX);
        if Word::from_bytes(start).is_none() && length <= HANDSHAKE_BYTES {
            first.resize(4 + length, 0);
            from.read_exact(&mut first[4..])?;
        }
        from.socket().set_read_timeout(None)?;
        self.forward(id, server, Direction::ToServer, &first, to)?;
        let is_attaching = |recorder: &mut Option<Recorder<W>>| {
            recorder
                .as_ref()
                .is_some_and(|recorder| recorder.is_attaching(id))
        };
        let (recorder, limit) = (locked(&self.recorder), self.handshake_timeout);
        let waited = self
            .server_activity
            .wait_timeout_while(recorder, limit, is_attaching);
        let (_recorder, wait) = waited.unwrap_or_else(PoisonError::into_inner);
        match wait.timed_out() {
            true => Err(io::ErrorKind::TimedOut.into()),
            false => Ok(()),
        }
    }

    /// Injects a fault and notes it in the history.
    pub fn inject(&self, command: &Command) {
        let word = match command.what {
            FaultKind::Cut => "cut",
            FaultKind::Delay(_) => "delay",
            FaultKind::Reset => "reset",
            FaultKind::Heal => "heal",
        };
        self.with(|recorder| recorder.note(word));
        if command.what == FaultKind::Reset {
            let open = locked(&self.open);
            let open = open.values();
            for pair in open.filter(|pair| command.servers.contains(&pair.server)) {
                pair.sockets.iter().for_each(reset);
            }
        }
        self.faults.inject(command);
    }
}

/// Connects to the first address of `target` that accepts.
fn connect_to(target: &str) -> io::Result<TcpStream> {
    let mut last = io::Error::from(io::ErrorKind::NotFound);
    for address in target.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
            Ok(socket) => return Ok(socket),
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// Closes a socket with a TCP reset.
fn reset(socket: &TcpStream) {
    let _ = socket2::SockRef::from(socket).set_linger(Some(Duration::ZERO));
    close(socket);
}

fn close(socket: &TcpStream) {
    let _ = socket.shutdown(Shutdown::Both);
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_model::Options;
    use zabsim_model::znode::Writer;
    use zabsim_types::{ClientFrame, ConnectRequest, SessionId, Zxid};
    use zabsim_wire::ClientConnection;

    const TIMEOUT: Duration = Duration::from_millis(50);

    /// Sends `bytes` through a proxy to a server that never responds. Returns whether the proxy
    /// ends the connection within `patience`.
    fn is_closed_after(bytes: &[u8], patience: Duration) -> bool {
        let bind = || TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let address = |listener: &TcpListener| listener.local_addr().expect("the port is bound");
        let (server, listener) = (bind(), bind());
        let writer = Writer::begin(Vec::<u8>::new(), &Options::default(), None);
        let recorder = Recorder::new(writer.expect("the write succeeds"));
        let mut proxy = Proxy::new(vec![address(&server).to_string()], recorder);
        proxy.handshake_timeout = TIMEOUT;
        let mut client = TcpStream::connect(address(&listener)).expect("the port is open");
        client.write_all(bytes).expect("the write succeeds");
        client
            .set_read_timeout(Some(patience))
            .expect("the timeout is valid");
        let (accepted, _) = listener.accept().expect("the client has connected");
        std::thread::scope(|scope| {
            scope.spawn(|| proxy.connect(0, accepted));
            let read = client.read(&mut [0]).map_err(|error| error.kind());
            proxy.end();
            matches!(read, Ok(0) | Err(io::ErrorKind::ConnectionReset))
        })
    }

    #[test]
    fn a_stalled_handshake_ends_its_connection() {
        let mut connection = ClientConnection::new(ServerId(1));
        let request = ClientFrame::Connect(ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 4_000,
            session: SessionId::NONE,
            password: [0; 16],
            read_only: false,
        });
        connection.send(&request).expect("the frame can be encoded");
        let handshake = connection.take_output();
        for length in [0, 6, handshake.len()] {
            let is_closed = is_closed_after(&handshake[..length], Duration::from_secs(10));
            assert!(is_closed, "{length} bytes");
        }
    }

    /// A four-letter word takes the place of the handshake, and needs no response.
    #[test]
    fn the_timeout_does_not_apply_after_the_handshake() {
        assert!(!is_closed_after(b"ruok", 4 * TIMEOUT));
    }
}
