//! Explains a TLS handshake that failed because a certificate is outside its validity period.

use chrono::DateTime;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};

/// Describes the expiry or the start of validity that `error` is about. Returns `None` for any
/// other error.
pub(crate) fn describe(error: &Error) -> Option<String> {
    let (problem, limit) = match error {
        Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. }) => {
            ("expired at", not_after)
        }
        Error::InvalidCertificate(CertificateError::NotValidYetContext { not_before, .. }) => {
            ("is not yet valid, and becomes valid at", not_before)
        }
        _ => return None,
    };
    let limit = DateTime::from_timestamp(limit.as_secs().try_into().ok()?, 0)?;
    Some(format!("certificate {problem} {limit:?}"))
}

/// Like [`describe`], if `certificate` is outside its validity period at `now`.
pub(crate) fn check(certificate: &CertificateDer<'_>, now: UnixTime) -> Option<String> {
    // The verifier checks the dates before it looks for an issuer, so it needs no roots.
    let (parsed, roots) = (
        ParsedCertificate::try_from(certificate).ok()?,
        RootCertStore::empty(),
    );
    describe(&verify_server_cert_signed_by_trust_anchor(&parsed, &roots, &[], now, &[]).err()?)
}
