//! The fuzz entry point for the parsers of SASL and TLS.

/// Parses the bytes as a JAAS file, a DIGEST-MD5 response and a certificate. Returns whether any
/// parser accepted them.
pub fn credentials(bytes: &[u8]) -> bool {
    zabsim_security::jaas::accounts(&String::from_utf8_lossy(bytes)).is_ok()
        | zabsim_wire::sasl::attempted_login(bytes).is_some()
        | zabsim_security::subject::of(bytes).is_some()
}
