//! TLS for a proxy that must read the traffic between a client and a real server.
//!
//! The proxy ends the client's TLS session and opens its own to the server. It presents the same
//! certificate as the client, so `x509` ACLs behave as they do without the proxy. That requires the
//! client's key, which the certificate directory must contain.

use crate::certificates::{self, read_chain, read_key};
use crate::connection::TLS_HANDSHAKE;
use crate::settings::{secure_provider, server_config};
use crate::stream::HANDSHAKE_TIMEOUT;
use crate::{Error, Stream, subject};
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::time_provider::DefaultTimeProvider;
use rustls::{ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection};
use std::io;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The certificates and keys of a proxy.
#[derive(Debug)]
pub struct Relay {
    /// The settings for sessions with clients.
    server: Arc<ServerConfig>,
    /// The settings for sessions with servers, on behalf of a client without a certificate.
    anonymous: Arc<ClientConfig>,
    /// Each client's certificate and the settings that present it, in order of file name.
    clients: Vec<(CertificateDer<'static>, Arc<ClientConfig>)>,
}

/// Both sides of a proxied connection.
#[derive(Debug)]
#[non_exhaustive]
pub struct Relayed {
    /// The connection to the client.
    pub client: Stream,
    /// The connection to the server.
    pub server: Stream,
    /// The subject of the client's certificate, or `None` if it presented none.
    pub subject: Option<String>,
}

impl Relayed {
    /// A connection whose bytes are forwarded unchanged.
    pub fn plain(client: TcpStream, server: TcpStream) -> Relayed {
        Relayed {
            client: Stream::plain(client),
            server: Stream::plain(server),
            subject: None,
        }
    }
}

impl Relay {
    /// Loads `ca.pem` and `server.pem` from `directory`, and every other PEM file as a client's key
    /// store.
    ///
    /// # Errors
    /// Fails if a file is missing or unusable.
    pub fn load(directory: &Path) -> Result<Relay, Error> {
        let provider = Arc::new(secure_provider());
        let time = Arc::new(DefaultTimeProvider);
        let server = server_config(directory, false, provider.clone(), time)?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(read_chain(&directory.join("ca.pem"))?);
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("the provider supports TLS 1.2 and 1.3")
            .with_root_certificates(roots);
        let finish = |mut config: ClientConfig| {
            config.resumption = Resumption::disabled();
            Arc::new(config)
        };
        let mut clients = Vec::new();
        for path in client_files(directory)? {
            let chain = read_chain(&path)?;
            let certificate = chain[0].clone();
            let config = (builder.clone())
                .with_client_auth_cert(chain, read_key(&path)?)
                .map_err(|error| Error::in_file(&path, error, certificates::HINT))?;
            clients.push((certificate, finish(config)));
        }
        Ok(Relay {
            server: Arc::new(server),
            anonymous: finish(builder.with_no_client_auth()),
            clients,
        })
    }

    /// Completes the handshakes with a client and with its server, whose address is `target`
    /// (`HOST:PORT`). A plaintext client gets a plaintext connection.
    ///
    /// # Errors
    /// Fails with [`io::ErrorKind::InvalidData`] if a certificate or the protocol is at fault. Also
    /// fails if the client sends nothing for 10 seconds, or if a handshake stalls for that long.
    pub fn relay(&self, client: TcpStream, server: TcpStream, target: &str) -> io::Result<Relayed> {
        if !starts_with_tls(&client, HANDSHAKE_TIMEOUT)? {
            return Ok(Relayed::plain(client, server));
        }
        let session = ServerConnection::new(self.server.clone()).map_err(invalid)?;
        let client = Stream::handshake(client, session.into())
            .map_err(|error| with_context("TLS with a client failed", &error))?;
        let certificate = client.peer_certificate();
        let subject = (certificate.as_ref())
            .map(|it| subject::of(it).ok_or_else(|| invalid("a client's subject is malformed")))
            .transpose()?;
        let config = match (&certificate, &subject) {
            (Some(certificate), Some(subject)) => {
                let known = self.clients.iter().find(|(own, _)| own == certificate);
                let missing = || invalid(format!("no key store holds the key of {subject:?}"));
                &known.ok_or_else(missing)?.1
            }
            _ => &self.anonymous,
        };
        Ok(Relayed {
            client,
            server: open(config, server, target)?,
            subject,
        })
    }

    /// Opens the proxy's own TLS session with the server at `target` (`HOST:PORT`). It presents the
    /// first client's certificate, if there is one.
    ///
    /// # Errors
    /// Fails like [`relay`](Self::relay).
    pub fn connect(&self, server: TcpStream, target: &str) -> io::Result<Stream> {
        let first = self.clients.first().map(|(_, config)| config);
        open(first.unwrap_or(&self.anonymous), server, target)
    }
}

/// Whether the first byte from `client` starts a TLS handshake. Leaves that byte unread. Fails if
/// no byte arrives within `timeout`, so that a silent client cannot block the caller forever.
fn starts_with_tls(client: &TcpStream, timeout: Duration) -> io::Result<bool> {
    let previous_timeout = client.read_timeout()?;
    client.set_read_timeout(Some(timeout))?;
    let mut first = [0];
    client.peek(&mut first)?;
    client.set_read_timeout(previous_timeout)?;
    Ok(first == [TLS_HANDSHAKE])
}

/// Completes a handshake with the server, and verifies that its certificate names `target`'s host.
fn open(config: &Arc<ClientConfig>, server: TcpStream, target: &str) -> io::Result<Stream> {
    let host = target.rsplit_once(':').map_or(target, |(host, _)| host);
    let host = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).map_err(invalid)?;
    let session = ClientConnection::new(config.clone(), host).map_err(invalid)?;
    Stream::handshake(server, session.into())
        .map_err(|error| with_context(&format!("TLS with {target} failed"), &error))
}

/// The PEM files in `directory` other than `ca.pem` and `server.pem`, sorted by name.
fn client_files(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    let listed = std::fs::read_dir(directory)
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut paths: Vec<PathBuf> =
        listed.map_err(|error| Error::in_file(directory, error, certificates::HINT))?;
    paths.retain(|path| {
        let is_pem = (path.extension()).is_some_and(|it| it.eq_ignore_ascii_case("pem"));
        is_pem && !path.ends_with("ca.pem") && !path.ends_with("server.pem")
    });
    paths.sort();
    Ok(paths)
}

/// Wraps a certificate or protocol error as `InvalidData`.
fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

fn with_context(context: &str, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{context}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::net::TcpListener;

    /// Returns the client's end and the proxy's end of a new loopback connection.
    fn connected_sockets() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        (client, listener.accept().unwrap().0)
    }

    #[test]
    fn waiting_for_a_silent_client_times_out() {
        let (_client, accepted) = connected_sockets();
        let error = starts_with_tls(&accepted, Duration::from_millis(20)).unwrap_err();
        let timeouts = [io::ErrorKind::WouldBlock, io::ErrorKind::TimedOut];
        assert!(timeouts.contains(&error.kind()), "{error}");
    }

    #[test]
    fn the_first_byte_selects_the_protocol_and_the_timeout_is_then_removed() {
        for (first_byte, is_tls) in [(TLS_HANDSHAKE, true), (0, false)] {
            let (mut client, accepted) = connected_sockets();
            client.write_all(&[first_byte]).unwrap();
            let detected = starts_with_tls(&accepted, HANDSHAKE_TIMEOUT).unwrap();
            assert_eq!(detected, is_tls);
            assert_eq!(accepted.read_timeout().unwrap(), None);
        }
    }
}
