//! SASL and X.509 identities: their syntax in ACLs, and how frames and histories represent them.
//!
//! A SASL or TLS handshake takes place in the connection layer. Its outcome reaches the servers and
//! the history as an `addAuth` request with a reserved scheme, [`VERIFIED_SASL`] or
//! [`VERIFIED_X509`]. The wire codec rejects the reserved schemes, so an external client cannot
//! skip the handshake.

use crate::{Id, Op};

/// The scheme of a user who logged in with SASL.
pub const SASL: &str = "sasl";

/// The scheme of the subject of a TLS client certificate.
pub const X509: &str = "x509";

/// The `addAuth` scheme that reports a SASL login. The credential is the user name.
pub const VERIFIED_SASL: &str = "verified-sasl";

/// The `addAuth` scheme that reports a TLS client certificate. The credential is its subject.
pub const VERIFIED_X509: &str = "verified-x509";

/// The `addAuth` scheme that reports a `digest` login without its password. The credential is the
/// identity as an ACL lists it.
pub const VERIFIED_DIGEST: &str = "verified-digest";

/// The `addAuth` scheme that carries a SASL token to a real server. Histories never contain it.
pub const SASL_TOKEN: &str = "sasl-token";

/// The attribute names that Java's `X500Principal` accepts in addition to numeric OIDs.
const ATTRIBUTES: &str = "C CN DC DNQ DNQUALIFIER EMAIL EMAILADDRESS GENERATION GIVENNAME INITIALS \
                          IP L O OU S SERIALNUMBER ST STREET SURNAME T UID";

/// Whether only zabsim may use `scheme` in an `addAuth` request.
pub fn is_reserved(scheme: &str) -> bool {
    matches!(
        scheme,
        VERIFIED_SASL | VERIFIED_X509 | VERIFIED_DIGEST | SASL_TOKEN
    )
}

/// Returns the request that reports a SASL login as `user`.
pub fn sasl_login(user: &str) -> Op {
    let (scheme, auth) = (VERIFIED_SASL.into(), user.into());
    Op::AddAuth { scheme, auth }
}

/// Returns the request that reports a client certificate with this subject.
pub fn certificate_login(subject: &str) -> Op {
    let (scheme, auth) = (VERIFIED_X509.into(), subject.into());
    Op::AddAuth { scheme, auth }
}

/// Returns the identity that an `addAuth` request reports, or `None` if it reports no handshake.
pub fn verified_identity(scheme: &str, auth: &str) -> Option<Id> {
    match scheme {
        VERIFIED_SASL => Some(Id::new(SASL, auth)),
        VERIFIED_X509 => Some(Id::new(X509, auth)),
        VERIFIED_DIGEST => Some(Id::new("digest", auth)),
        _ => None,
    }
}

/// Whether `name` is valid in a `sasl` ACL: any text without `@`, or `user[/host]@REALM`.
pub fn is_principal(name: &str) -> bool {
    name.split_once('@')
        .is_none_or(|(user, realm)| user.matches('/').count() <= 1 && !realm.contains(['/', '@']))
}

/// Whether `name` is valid in an `x509` ACL, as in `CN=app,O=Example`. The values are not checked.
pub fn is_distinguished_name(name: &str) -> bool {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let is_separator = |letter: char| {
        let is_literal = std::mem::take(&mut is_escaped);
        is_escaped = !is_literal && letter == '\\';
        is_quoted ^= !is_literal && letter == '"';
        !is_literal && !is_quoted && matches!(letter, ',' | ';' | '+')
    };
    let is_pair = |part: &str| {
        part.split_once('=')
            .is_some_and(|(attribute, _)| is_attribute(attribute.trim()))
    };
    name.is_empty() || name.split(is_separator).all(is_pair) && !is_quoted && !is_escaped
}

/// Whether `name` is a known attribute name, in any letter case, or a numeric OID.
fn is_attribute(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    let oid = name.strip_prefix("OID.").unwrap_or(&name);
    ATTRIBUTES.split(' ').any(|known| known == name)
        || oid.contains('.') && oid.split('.').all(|arc| arc.parse::<u64>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_principal_has_at_most_one_host_and_one_realm() {
        for name in [
            "",
            "app",
            "a/b/c",
            "app@EXAMPLE.COM",
            "app/host@EXAMPLE.COM",
        ] {
            assert!(is_principal(name), "{name}");
        }
        for name in ["a@b@c", "a/b/c@d", "a@b/c"] {
            assert!(!is_principal(name), "{name}");
        }
    }

    #[test]
    fn a_distinguished_name_lists_known_attributes() {
        for name in [
            "",
            "CN=app",
            "cn=app, o=Example",
            r"CN=a\,b",
            r#"CN="a,b"+UID=7"#,
            "1.2.840.113549.1.9.1=#160161",
        ] {
            assert!(is_distinguished_name(name), "{name}");
        }
        for name in ["app", "CN=a,b", "CN=a,", "NAME=a", "CN=\"a", r"CN=a\"] {
            assert!(!is_distinguished_name(name), "{name}");
        }
    }
}
