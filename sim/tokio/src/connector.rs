//! The settings of a client, and its first connection.

use crate::driver::{Driver, LastProblem, Observer, Parts};
use crate::link::Tls;
use crate::protocol::{SASL_SCHEME, Settings};
use crate::{address, clock};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use zabsim_client::{Client, ClientError, Config, Either, Port, Session, SessionState, select};
use zabsim_types::{ErrorCode, ServerId, Time};

/// The range of the first delay between two connection attempts, in microseconds. Each client
/// chooses its own, so that the clients of a failed server do not return together.
const RECONNECT_US: (u64, u64) = (20_000, 100_000);

/// The longest delay between two connection attempts, in microseconds.
const RECONNECT_US_MAX: u64 = 1_000_000;

/// The minimum number of connection attempts that fit into the session timeout. One name can stand
/// for several servers.
const ATTEMPTS_MIN: usize = 3;

/// Connects to an ensemble with the default settings of [`Connector`], and opens a session.
///
/// `servers` lists `host:port` pairs and may end with a chroot, as in `zk1:2181,zk2:2181/app`.
///
/// # Panics
/// Outside a tokio runtime that has I/O and time enabled.
pub async fn connect(servers: &str) -> Result<Client, ConnectError> {
    Connector::new().connect(servers).await
}

/// The settings of a client.
#[derive(Clone)]
#[must_use]
pub struct Connector {
    session_timeout: Duration,
    connect_timeout: Duration,
    reply_bytes_max: usize,
    /// The `user:password` pairs of the digest scheme.
    digests: Vec<String>,
    account: Option<(String, String)>,
    tls: Option<Tls>,
}

impl Default for Connector {
    fn default() -> Connector {
        Connector::new()
    }
}

impl Connector {
    /// Returns the default settings.
    pub fn new() -> Connector {
        Connector {
            session_timeout: Duration::from_secs(10),
            connect_timeout: Duration::from_secs(30),
            reply_bytes_max: 16 << 20,
            digests: Vec::new(),
            account: None,
            tls: None,
        }
    }

    /// Sets the session timeout to request. The default is 10 s. Servers limit it to between 2 and
    /// 20 of their ticks.
    pub fn session_timeout(self, session_timeout: Duration) -> Connector {
        Connector {
            session_timeout,
            ..self
        }
    }

    /// Sets how long [`connect`](Self::connect) tries to open the first session. The default is 30 s.
    pub fn connect_timeout(self, connect_timeout: Duration) -> Connector {
        Connector {
            connect_timeout,
            ..self
        }
    }

    /// Sets the size in bytes above which a reply breaks the connection. The default is 16 MiB.
    pub fn reply_bytes_max(self, reply_bytes_max: usize) -> Connector {
        Connector {
            reply_bytes_max,
            ..self
        }
    }

    /// Adds credentials of the `digest` scheme. They are sent in clear text, unless you use TLS.
    pub fn digest(mut self, user: &str, password: &str) -> Connector {
        self.digests.push(format!("{user}:{password}"));
        self
    }

    /// Logs in with SASL DIGEST-MD5 on every connection. Kerberos is not supported.
    pub fn sasl(self, user: &str, password: &str) -> Connector {
        Connector {
            account: Some((user.into(), password.into())),
            ..self
        }
    }

    /// Uses TLS. A server's certificate must list its name in the connection string.
    #[cfg(feature = "tls")]
    pub fn tls(self, config: Arc<crate::rustls::ClientConfig>) -> Connector {
        Connector {
            tls: Some(config.into()),
            ..self
        }
    }

    /// Like the function [`connect`], with these settings.
    pub async fn connect(&self, servers: &str) -> Result<Client, ConnectError> {
        let (port, last_problem) = self.start(servers, clock::now, None)?;
        let client = port.client();
        let open = async {
            loop {
                client.open().await;
                // The reply follows those to the credentials.
                match client.exists("/").await {
                    Ok(Some(_)) | Err(ClientError::Service(ErrorCode::NoAuth)) => return Ok(()),
                    Ok(None) => return Err(ConnectError::MissingChroot),
                    Err(ClientError::ConnectionLoss { .. } | ClientError::SessionExpired) => {}
                    Err(error) => return Err(ConnectError::Rejected(error)),
                }
            }
        };
        let rejected = client.until(|state| state == SessionState::AuthFailed);
        match tokio::time::timeout(self.connect_timeout, select(rejected, open)).await {
            Ok(Either::First(_)) => Err(ConnectError::Rejected(ClientError::AuthFailed)),
            Ok(Either::Second(result)) => result.map(|()| client.clone()),
            Err(_) => Err(ConnectError::Unreachable {
                waited: self.connect_timeout,
                last_problem: last_problem
                    .lock()
                    .ok()
                    .and_then(|mut problem| problem.take()),
            }),
        }
    }

    /// Starts a client without a session, whose history goes to `observer`.
    #[doc(hidden)]
    pub fn observed(
        &self,
        servers: &str,
        clock: fn() -> Time,
        observer: Box<dyn Observer>,
    ) -> Result<Port, ConnectError> {
        Ok(self.start(servers, clock, Some(observer))?.0)
    }

    fn start(
        &self,
        servers: &str,
        clock: fn() -> Time,
        observer: Option<Box<dyn Observer>>,
    ) -> Result<(Port, LastProblem), ConnectError> {
        let (hosts, root) =
            address::parse(servers).map_err(|part| ConnectError::InvalidAddress(part.into()))?;
        let mut order = Vec::from_iter((1..=hosts.len() as u8).map(ServerId));
        clock::shuffle(&mut order);
        let (guid_seed, timeout_ms) = (
            clock::random(),
            self.session_timeout.as_millis().clamp(1, i32::MAX as u128) as u32,
        );
        let config = Config {
            servers: order.repeat(ATTEMPTS_MIN.div_ceil(order.len())),
            timeout_ms,
            reconnect_us: RECONNECT_US.0 + clock::random() % (RECONNECT_US.1 - RECONNECT_US.0),
            guid_seed,
            read_only: false,
            bugs: Default::default(),
        };
        // The client must be able to try each server before its session expires.
        let delay_us_max = u64::from(timeout_ms) * 1_000 / (2 * config.servers.len() as u64);
        let mut session = Session::new(config)
            .with_frame_bytes_max(self.reply_bytes_max)
            .with_backoff(delay_us_max.min(RECONNECT_US_MAX));
        session.abandon_after_lost_close();
        if let Some((user, _)) = &self.account {
            session.add_credentials(SASL_SCHEME.into(), user.as_str().into());
        }
        for digest in &self.digests {
            session.add_credentials("digest".into(), digest.as_str().into());
        }
        let (port, last_problem) = (Port::new(guid_seed), LastProblem::default());
        port.use_real_time(clock, observer.is_some());
        let settings = Settings {
            root,
            account: self.account.clone(),
            reply_bytes_max: self.reply_bytes_max,
        };
        tokio::spawn(Driver::new(Parts {
            port: port.clone(),
            session,
            hosts,
            tls: Option::clone(&self.tls),
            settings: Arc::new(settings),
            clock,
            observer,
            last_problem: last_problem.clone(),
        }));
        Ok((port, last_problem))
    }
}

/// Why a client has no first session.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ConnectError {
    /// This part of the connection string is invalid.
    InvalidAddress(String),
    /// No server granted a session in time.
    Unreachable {
        /// How long the client has tried.
        waited: Duration,
        /// The server and the error of the last failed connection, or `None` if all timed out.
        last_problem: Option<String>,
    },
    /// A server rejected the credentials, or the first request.
    Rejected(ClientError),
    /// The node of the connection string's chroot does not exist.
    MissingChroot,
}

impl fmt::Display for ConnectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConnectError::InvalidAddress(part) => {
                write!(f, "invalid connection string at {part:?}; write it like \"zk1:2181,zk2:2181/app\"")
            }
            ConnectError::Unreachable { waited, last_problem } => write!(
                f,
                "no ZooKeeper server granted a session within {waited:?} ({}); check the addresses, \
                 TLS, and that the ensemble has a quorum",
                last_problem.as_deref().unwrap_or("none responded")
            ),
            ConnectError::Rejected(error) => write!(f, "ZooKeeper rejected the client: {error}; check the credentials"),
            ConnectError::MissingChroot => {
                f.write_str("the chroot of the connection string does not exist; create it with a client that has none")
            }
        }
    }
}

impl std::error::Error for ConnectError {}
