//! The security settings of a client port, and their loaded form.

use crate::certificates::{self, read_chain, read_key};
use crate::connection::TlsSettings;
use crate::error::read_text;
use crate::{Connection, Error, deterministic, jaas};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::UnixTime;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::time_provider::{DefaultTimeProvider, TimeProvider};
use rustls::{RootCertStore, ServerConfig};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use zabsim_wire::sasl::{Accounts, Sasl};
use zabsim_wire::{Limits, ServerConnection};

/// A security mechanism that every client must use.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Requirement {
    /// A SASL login (`sessionRequireClientSASLAuth`).
    Sasl,
    /// TLS (`secureClientPort`).
    Tls,
    /// TLS with a client certificate (`ssl.clientAuth=need`).
    X509,
}

impl Requirement {
    /// Each requirement, with its name in scenarios and on the command line.
    pub const NAMES: [(&'static str, Requirement); 3] = [
        ("sasl", Requirement::Sasl),
        ("tls", Requirement::Tls),
        ("x509", Requirement::X509),
    ];
}

/// The security settings of a client port. By default it has neither SASL nor TLS.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Settings {
    /// The path of the JAAS file with the SASL accounts, or `None` for no accounts.
    pub jaas: Option<String>,
    /// The directory with `ca.pem` and `server.pem`, or `None` for no TLS.
    pub tls: Option<String>,
    /// The mechanisms that every client must use.
    pub require: Vec<Requirement>,
}

/// The accounts and certificates of a client port.
#[derive(Clone, Debug, Default)]
pub struct Security {
    accounts: Option<Arc<Accounts>>,
    tls: Option<Arc<TlsSettings>>,
    require: Vec<Requirement>,
}

impl Security {
    /// Loads the settings for real sockets.
    ///
    /// # Errors
    /// Fails if a file is unusable, or if a requirement lacks its file.
    pub fn load(settings: &Settings) -> Result<Security, Error> {
        Security::load_with(settings, secure_provider(), Arc::new(DefaultTimeProvider))
    }

    /// Loads the settings for a simulation. TLS is deterministic, and therefore provides no
    /// secrecy. Client certificates must be valid at `unix_time`, unless
    /// [`Connection::set_time`] changes the time.
    ///
    /// # Errors
    /// Fails like [`load`](Self::load).
    pub fn load_simulated(settings: &Settings, unix_time: Duration) -> Result<Security, Error> {
        let time = deterministic::FixedTime(UnixTime::since_unix_epoch(unix_time));
        Security::load_with(settings, deterministic::provider(), Arc::new(time))
    }

    fn load_with(
        settings: &Settings,
        provider: CryptoProvider,
        time: Arc<dyn TimeProvider>,
    ) -> Result<Security, Error> {
        let mut security = Security {
            require: settings.require.clone(),
            ..Security::default()
        };
        if let Some(path) = settings.jaas.as_deref().map(Path::new) {
            let accounts = jaas::accounts(&read_text(path, jaas::HINT)?);
            let accounts =
                accounts.map_err(|error| Error::in_file(path, error.problem, error.hint))?;
            security.accounts = Some(Arc::new(accounts));
        } else if security.require.contains(&Requirement::Sasl) {
            let hint = "specify a JAAS file with --jaas, or with `jaas` in [[program]]";
            return Err(Error::new(
                "SASL is required, but there are no accounts",
                hint,
            ));
        }
        if let Some(directory) = settings.tls.as_deref().map(Path::new) {
            let needs_certificate = security.require.contains(&Requirement::X509);
            let config = server_config(directory, needs_certificate, Arc::new(provider), time)?;
            let chain = read_chain(&directory.join("server.pem"))?;
            security.tls = Some(Arc::new(TlsSettings { config, chain }));
        } else if security.requires_tls() {
            let hint = "specify their directory with --tls, or with `tls` in [[program]]";
            return Err(Error::new(
                "TLS is required, but there are no certificates",
                hint,
            ));
        }
        Ok(security)
    }

    fn requires_tls(&self) -> bool {
        self.require.iter().any(|one| *one != Requirement::Sasl)
    }

    /// Returns the state for a connection on a real socket, with a random SASL nonce.
    pub fn accept(&self, limits: Limits) -> Connection {
        let nonce = self.accounts.as_ref().map_or(0, |_| {
            let random = ring::rand::generate::<[u8; 16]>(&ring::rand::SystemRandom::new());
            u128::from_be_bytes(random.expect("the system has a random source").expose())
        });
        self.accept_with(limits, self.sasl(nonce))
    }

    /// Returns the SASL mode that verifies logins against the accounts, or [`Sasl::Off`] if there
    /// are no accounts. `nonce` is the random part of the challenge.
    pub fn sasl(&self, nonce: u128) -> Sasl {
        self.accounts
            .clone()
            .map_or(Sasl::Off, |accounts| Sasl::Verify {
                accounts,
                nonce,
                is_required: self.require.contains(&Requirement::Sasl),
            })
    }

    /// Returns the state for a connection that handles SASL as `sasl` specifies.
    pub fn accept_with(&self, limits: Limits, sasl: Sasl) -> Connection {
        // With `Sasl::Relay`, the frames go to a real server. The protocol has no request that
        // could report a client's certificate to that server.
        let reports_certificate = !matches!(sasl, Sasl::Relay);
        let codec = ServerConnection::new(limits).with_sasl(sasl);
        Connection::new(
            codec,
            self.tls.clone(),
            self.requires_tls(),
            reports_certificate,
        )
    }
}

/// Loads a server's TLS settings from a certificate directory. If `needs_certificate` is set,
/// clients without a certificate are rejected.
pub(crate) fn server_config(
    directory: &Path,
    needs_certificate: bool,
    provider: Arc<CryptoProvider>,
    time: Arc<dyn TimeProvider>,
) -> Result<ServerConfig, Error> {
    let (authority, server) = (directory.join("ca.pem"), directory.join("server.pem"));
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(read_chain(&authority)?);
    let mut verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone());
    if !needs_certificate {
        verifier = verifier.allow_unauthenticated();
    }
    let verifier = verifier
        .build()
        .map_err(|error| Error::in_file(&authority, error, certificates::HINT))?;
    let mut config = ServerConfig::builder_with_details(provider, time)
        .with_safe_default_protocol_versions()
        .expect("the provider supports TLS 1.2 and 1.3")
        .with_client_cert_verifier(verifier)
        .with_single_cert(read_chain(&server)?, read_key(&server)?)
        .map_err(|error| Error::in_file(&server, error, certificates::HINT))?;
    // Without resumption, no state is shared between connections.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

/// Returns the cryptography for real sockets, which uses the system's randomness.
#[allow(deprecated, reason = "tests need no post-quantum key exchange")]
pub(crate) fn secure_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
