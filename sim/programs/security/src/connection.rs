//! The server's end of a connection that may use TLS.

use crate::deterministic::FixedTime;
use crate::jaas::KERBEROS_HINT;
use crate::{subject, validity};
use rustls::ServerConfig;
use rustls::pki_types::{CertificateDer, UnixTime};
use std::io::{Read, Write};
use std::sync::Arc;
use std::time::Duration;
use zabsim_wire::sasl::SaslProblem;
use zabsim_wire::{Closed, Ending, Event, Refusal, ServerConnection};

/// The first byte of a TLS handshake. No valid frame or four-letter word starts with it.
pub(crate) const TLS_HANDSHAKE: u8 = 0x16;

/// A TLS record with the fatal alert `certificate_expired` (RFC 8446, section 6).
const EXPIRED_ALERT: [u8; 7] = [0x15, 3, 3, 0, 2, 2, 45];

/// Why a client's authentication failed. It displays as one line that includes the fix.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Problem {
    /// The client did not get a SASL identity.
    #[error("SASL login failed: {0}{hint}", hint = sasl_hint(.0))]
    Sasl(SaslProblem),
    /// The TLS session failed with this error.
    #[error("TLS failed: {0}; check the client's key store and trust store")]
    Tls(String),
    /// The client uses TLS, but the port has no certificates.
    #[error(
        "a client uses TLS, but the servers have no certificates; set --tls, or `tls` in [[program]]"
    )]
    NoCertificates,
    /// The client uses plaintext, but the port requires TLS.
    #[error("a client uses plaintext, but the servers require TLS; enable TLS in the client")]
    Plaintext,
    /// A certificate has expired or is not yet valid. The text names it and the date.
    #[error("TLS failed: {0}; check the clock, or issue a new certificate")]
    Validity(String),
}

fn sasl_hint(problem: &SaslProblem) -> String {
    match problem {
        SaslProblem::Kerberos => format!("; {KERBEROS_HINT}"),
        SaslProblem::NoAccounts => "; set --jaas, or `jaas` in [[program]]".to_string(),
        _ => String::new(),
    }
}

/// The TLS settings of a port.
#[derive(Debug)]
pub(crate) struct TlsSettings {
    pub(crate) config: ServerConfig,
    /// The server's certificates.
    pub(crate) chain: Vec<CertificateDer<'static>>,
}

/// A [`ServerConnection`] with an optional TLS layer. Drive it in the same way, but pass bytes and
/// take events only through the methods of this type.
#[derive(Debug)]
pub struct Connection {
    /// The codec for the plaintext.
    pub codec: ServerConnection,
    /// The TLS settings. `None` if the port has no certificates.
    settings: Option<Arc<TlsSettings>>,
    /// The simulated wall clock, or `None` to use the clock of `settings`.
    time: Option<UnixTime>,
    /// Whether a handshake fails as if the client's certificate had expired.
    is_expired: bool,
    requires_tls: bool,
    /// Whether a client certificate has yet to be passed to the codec.
    reports_certificate: bool,
    /// Whether the first byte has arrived. That byte selects TLS or plaintext.
    has_received: bool,
    /// The TLS session, or `None` if the client has not started one.
    tls: Option<Box<rustls::ServerConnection>>,
    /// Whether the TLS session failed, or the client used plaintext although TLS is required.
    has_failed: bool,
    /// Whether `poll_event` has yet to report that failure as a closed connection.
    owes_event: bool,
    /// TLS records that the caller has not written to the socket yet.
    records: Vec<u8>,
    /// The problem that `take_problem` has not returned yet, if any.
    problem: Option<Problem>,
}

impl Connection {
    /// Creates the state of an accepted socket. If `requires_tls` is set, a plaintext client is
    /// rejected. If `reports_certificate` is set, the codec receives the subject of the client's
    /// certificate.
    pub(crate) fn new(
        codec: ServerConnection,
        settings: Option<Arc<TlsSettings>>,
        requires_tls: bool,
        reports_certificate: bool,
    ) -> Connection {
        Connection {
            codec,
            settings,
            time: None,
            is_expired: false,
            requires_tls,
            reports_certificate,
            has_received: false,
            tls: None,
            has_failed: false,
            owes_event: false,
            records: Vec::new(),
            problem: None,
        }
    }

    /// Handles bytes from the socket.
    pub fn receive(&mut self, bytes: &[u8]) {
        if let Some(first) = bytes.first()
            && !std::mem::replace(&mut self.has_received, true)
        {
            match (*first == TLS_HANDSHAKE, self.config()) {
                (true, Some(config)) => match rustls::ServerConnection::new(Arc::new(config)) {
                    Ok(tls) => {
                        self.tls = Some(Box::new(tls));
                        if self.is_expired {
                            self.records.extend(EXPIRED_ALERT);
                            self.close();
                        }
                    }
                    Err(error) => self.fail(Problem::Tls(error.to_string())),
                },
                (true, None) => self.problem = Some(Problem::NoCertificates),
                (false, _) if self.requires_tls => self.fail(Problem::Plaintext),
                (false, _) => {}
            }
        }
        if !self.has_failed
            && let Err(error) = self.decrypt(bytes)
        {
            let dates = error.downcast_ref().and_then(|it| self.invalid_dates(it));
            self.fail(dates.map_or_else(|| Problem::Tls(error.to_string()), Problem::Validity));
        }
    }

    /// Sets the simulated wall clock. A handshake verifies certificates at the time of its first
    /// byte.
    pub fn set_time(&mut self, unix_time: Duration) {
        self.time = Some(UnixTime::since_unix_epoch(unix_time));
    }

    /// Sets whether a handshake that begins now fails as if the client's certificate had expired.
    pub fn set_expired(&mut self, is_expired: bool) {
        self.is_expired = is_expired;
    }

    /// Returns the configuration for a handshake that begins now, or `None` without certificates.
    fn config(&self) -> Option<ServerConfig> {
        let mut config = self.settings.as_ref()?.config.clone();
        if let Some(time) = self.time {
            config.time_provider = Arc::new(FixedTime(time));
        }
        Some(config)
    }

    /// Describes the certificate whose validity period explains `error`, if there is one.
    fn invalid_dates(&self, error: &rustls::Error) -> Option<String> {
        if let Some(problem) = validity::describe(error) {
            return Some(format!("the client's {problem}"));
        }
        // A client that rejects the server's certificate reports no dates.
        if !matches!(error, rustls::Error::AlertReceived(_)) {
            return None;
        }
        let now = self.config()?.time_provider.current_time()?;
        let mut chain = self.settings.as_ref()?.chain.iter();
        let problem = chain.find_map(|certificate| validity::check(certificate, now))?;
        Some(format!("the server's {problem}"))
    }

    /// Passes `bytes` to the codec, and decrypts them first if the connection uses TLS.
    fn decrypt(&mut self, mut bytes: &[u8]) -> Result<(), Box<dyn std::error::Error>> {
        let Some(tls) = &mut self.tls else {
            self.codec.receive(bytes);
            return Ok(());
        };
        // `read_tls` returns 0 after the client's `close_notify`.
        while !bytes.is_empty() && tls.read_tls(&mut bytes)? > 0 {
            let mut plaintext = vec![0; tls.process_new_packets()?.plaintext_bytes_to_read()];
            tls.reader().read_exact(&mut plaintext)?;
            if !tls.is_handshaking()
                && std::mem::take(&mut self.reports_certificate)
                && let Some([certificate, ..]) = tls.peer_certificates()
            {
                let subject =
                    subject::of(certificate).ok_or("the client's subject is malformed")?;
                self.codec.set_certificate_subject(&subject);
            }
            self.codec.receive(&plaintext);
        }
        Ok(())
    }

    /// Closes the connection because of `problem`.
    fn fail(&mut self, problem: Problem) {
        self.problem = Some(problem);
        self.close();
    }

    fn close(&mut self) {
        self.owes_event = self.codec.ending().is_none();
        self.has_failed = true;
        self.codec.close();
    }

    /// Returns the next event, if any.
    pub fn poll_event(&mut self) -> Option<Event> {
        match std::mem::take(&mut self.owes_event) {
            true => Some(Event::Closed(Closed::Refused(Refusal::Closed))),
            false => self.codec.poll_event(),
        }
    }

    /// Takes the latest authentication problem, for a warning.
    pub fn take_problem(&mut self) -> Option<Problem> {
        let problem = self.problem.take();
        problem.or_else(|| self.codec.take_sasl_problem().map(Problem::Sasl))
    }

    /// Returns the bytes to write to the socket. Report the number written with
    /// [`wrote`](Self::wrote).
    pub fn output(&mut self) -> &[u8] {
        let Some(tls) = &mut self.tls else {
            return self.codec.output();
        };
        if self.codec.ending() == Some(Ending::Reset) {
            self.records.clear();
        } else if self.records.is_empty() {
            if !self.has_failed {
                let taken = tls.writer().write(self.codec.output()).unwrap_or(0);
                self.codec.wrote(taken);
                if self.codec.ending().is_some() && self.codec.output().is_empty() {
                    tls.send_close_notify();
                }
            }
            while tls.wants_write() && tls.write_tls(&mut self.records).is_ok() {}
        }
        &self.records
    }

    /// Consumes the first `bytes` bytes of [`output`](Self::output).
    pub fn wrote(&mut self, bytes: usize) {
        match self.tls {
            Some(_) => drop(self.records.drain(..bytes)),
            None => self.codec.wrote(bytes),
        }
    }
}
