//! Authentication schemes, permission checks and ACL validation.
//!
//! Source: ZooKeeper 3.9 `ZooKeeperServer.checkACL`, `PrepRequestProcessor.fixupACL`,
//! `DigestAuthenticationProvider`, `IPAuthenticationProvider`, `SASLAuthenticationProvider`,
//! `X509AuthenticationProvider`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha1::{Digest, Sha1};
use std::net::IpAddr;
use zabsim_collections::CompactSort;
use zabsim_types::access::AccessControl;
use zabsim_types::authentication::{
    SASL, VERIFIED_DIGEST, X509, is_distinguished_name, is_principal, verified_identity,
};
use zabsim_types::{Acl, AclEntry, ErrorCode, Id, Perms, Zxid};

/// The context in which a request's permissions are checked.
#[derive(Clone, Copy, Debug, Default)]
pub struct AccessContext<'a> {
    /// The connection's identities. `world:anyone` is implied.
    pub ids: &'a [Id],
    /// The earlier zxid at which to evaluate the request, or `None` for the current state.
    ///
    /// This models a leader that has prepared transactions but not applied them yet. Such a leader
    /// reads ACLs and quotas from its applied tree, and counts a closing session's ephemerals as
    /// children. ZooKeeper's leader tracks all other outstanding changes, so `as_of` affects only
    /// those checks.
    pub as_of: Option<Zxid>,
}

/// Whether `acl` grants any of `wanted` to `ids`. An empty ACL grants everything, although no
/// request can set one.
pub(crate) fn grants(acl: &Acl, wanted: Perms, ids: &[Id], access: AccessControl) -> bool {
    if access.skip_acl || acl.is_open() || acl.entries().is_empty() {
        return true;
    }
    if ids.iter().any(|id| &*id.scheme == SUPER) {
        return true;
    }
    let entries = acl.entries().iter();
    entries
        .filter(|entry| entry.perms.allows(wanted) && !access.lacks_provider(&entry.id.scheme))
        .any(|entry| is_anyone(&entry.id) || ids.iter().any(|id| id_matches(id, &entry.id)))
}

/// The scheme of the super user's identity, which passes every permission check. It is also the
/// SASL user name that matches every SASL entry.
const SUPER: &str = "super";

/// The scheme of the identities that [`missing_provider`] returns.
const MISSING_PROVIDER: &str = "missing-provider";

/// Returns a pseudo-identity that marks a connection whose server has no authentication provider
/// for `scheme`. Such a connection cannot set an ACL with that scheme.
pub(crate) fn missing_provider(scheme: &str) -> Id {
    Id::new(MISSING_PROVIDER, scheme)
}

/// Whether the server of the connection with identities `ids` has a provider for `scheme`.
fn has_provider(scheme: &str, ids: &[Id], access: AccessControl) -> bool {
    !access.lacks_provider(scheme)
        && !(ids.iter()).any(|id| (&*id.scheme, &*id.id) == (MISSING_PROVIDER, scheme))
}

/// Returns the optional providers (`sasl`, `x509`) that `acl` needs. Returns an empty list if any
/// entry fails `is_valid`, because a server could then reject the ACL even if it has those
/// providers.
pub(crate) fn needed_providers(acl: &Acl) -> Vec<&'static str> {
    let ids = || acl.entries().iter().map(|entry| &entry.id);
    let is_needed = |scheme: &&str| ids().all(is_valid) && ids().any(|id| *id.scheme == **scheme);
    [SASL, X509].into_iter().filter(is_needed).collect()
}

/// Whether the client authenticated as this identity. An `auth:` entry expands to all such
/// identities.
fn is_authenticated(id: &Id) -> bool {
    matches!(&*id.scheme, "digest" | SASL | X509)
}

fn is_anyone(id: &Id) -> bool {
    (&*id.scheme, &*id.id) == ("world", "anyone")
}

/// Whether the identity `id` matches the ACL entry `listed`.
fn id_matches(id: &Id, listed: &Id) -> bool {
    id.scheme == listed.scheme
        && match &*id.scheme {
            "digest" | X509 => id.id == listed.id,
            SASL => id.id == listed.id || &*id.id == SUPER,
            "ip" => in_network(&id.id, &listed.id),
            _ => false,
        }
}

/// Validates a requested ACL, removes duplicates and expands `auth:` to the connection's proven
/// identities.
pub(super) fn normalize_acl(
    requested: &Acl,
    ids: &[Id],
    access: AccessControl,
) -> Result<Acl, ErrorCode> {
    if requested.is_open() {
        return Ok(Acl::OPEN);
    }
    let mut distinct: Vec<&AclEntry> = Vec::new();
    for entry in requested.entries() {
        if !distinct.contains(&entry) {
            distinct.push(entry);
        }
    }
    if distinct.is_empty() {
        return Err(ErrorCode::InvalidACL);
    }
    let mut normalized = Vec::with_capacity(distinct.len());
    for entry in distinct {
        match &*entry.id.scheme {
            "auth" => {
                let before = normalized.len();
                // An IP address does not count as authenticated.
                let authenticated = (ids.iter())
                    .filter(|id| is_authenticated(id) && has_provider(&id.scheme, ids, access));
                normalized.extend(authenticated.map(|id| AclEntry {
                    perms: entry.perms,
                    id: id.clone(),
                }));
                if normalized.len() == before {
                    return Err(ErrorCode::InvalidACL);
                }
            }
            scheme if is_valid(&entry.id) && has_provider(scheme, ids, access) => {
                normalized.push(entry.clone())
            }
            _ => return Err(ErrorCode::InvalidACL),
        }
    }
    Ok(Acl::new(normalized))
}

/// Whether two ACLs are equal, ignoring the order of identities expanded from `auth:`. That order
/// is unspecified, because ZooKeeper keeps identities in a hash table.
pub(super) fn is_same(one: &Acl, other: &Acl) -> bool {
    let in_order = |acl: &Acl| {
        let mut entries = acl.entries().to_vec();
        let are_from_one_expansion = |a: &AclEntry, b: &AclEntry| {
            a.perms == b.perms && is_authenticated(&a.id) && is_authenticated(&b.id)
        };
        for identities in entries.chunk_by_mut(are_from_one_expansion) {
            identities.compact_sort_by(|a, b| a.id.cmp(&b.id));
        }
        entries
    };
    one == other || in_order(one) == in_order(other)
}

/// Whether `id` has a known scheme and is well formed for use in an ACL.
fn is_valid(id: &Id) -> bool {
    match &*id.scheme {
        "world" => is_anyone(id),
        // As in Java's `split`, trailing empty fields are ignored.
        "digest" => id.id.trim_end_matches(':').split(':').count() == 2,
        "ip" => parse_network(&id.id).is_some(),
        SASL => is_principal(&id.id),
        X509 => is_distinguished_name(&id.id),
        _ => false,
    }
}

/// Whether the model implements this scheme of ACLs or of `addAuth`. These are the schemes of
/// `is_valid`, and `auth`, which stands for the caller's identities.
pub fn is_known_scheme(scheme: &str) -> bool {
    matches!(scheme, "auth" | "world" | "digest" | "ip" | SASL | X509)
}

/// Replaces each password hash with `x`, as getACL does for a client without the ADMIN permission.
pub(super) fn masked(acl: &Acl) -> Acl {
    let entries = acl.entries().iter();
    let masked = entries.map(|entry| match &*entry.id.scheme {
        "digest" => AclEntry {
            perms: entry.perms,
            id: Id::new("digest", &format!("{}:x", user_of(&entry.id.id))),
        },
        _ => entry.clone(),
    });
    Acl::new(masked.collect())
}

/// The user name in `user:password` or `user:hash`.
fn user_of(id: &str) -> &str {
    id.split(':').next().unwrap_or(id)
}

/// The identities as `whoAmI` returns them, without password hashes.
pub(super) fn who_am_i(ids: &[Id]) -> Vec<Id> {
    let without_hash = |id: &Id| match &*id.scheme {
        MISSING_PROVIDER => None,
        "digest" => Some(Id::new("digest", user_of(&id.id))),
        _ => Some(id.clone()),
    };
    ids.iter().filter_map(without_hash).collect()
}

/// Whether two `whoAmI` responses are equal. If there is a SASL or X.509 identity, the order is
/// ignored, because ZooKeeper's hash set may list that identity before or after the IP address.
pub(super) fn is_same_identities(expected: &[Id], observed: &[Id]) -> bool {
    let sorted = |ids: &[Id]| {
        let mut ids = ids.to_vec();
        ids.compact_sort_by(Id::cmp);
        ids
    };
    let is_unordered = expected.iter().any(|id| matches!(&*id.scheme, SASL | X509));
    expected == observed || is_unordered && sorted(expected) == sorted(observed)
}

/// The identities that an `addAuth` request adds to a connection that has `ids`. On an error, the
/// server also closes the connection.
pub(super) fn authenticate(
    scheme: &str,
    auth: &str,
    ids: &[Id],
    super_digest: Option<&str>,
) -> Result<Vec<Id>, ErrorCode> {
    match scheme {
        "digest" => authenticate(VERIFIED_DIGEST, &digest(auth), ids, super_digest),
        VERIFIED_DIGEST => {
            let mut added = Vec::new();
            if Some(auth) == super_digest {
                added.push(Id::new(SUPER, ""));
            }
            added.push(Id::new("digest", auth));
            Ok(added)
        }
        // Every connection already has its IP address as an identity, so this scheme adds nothing.
        "ip" => Ok(vec![]),
        X509 if ids.iter().any(|id| &*id.scheme == X509) => Ok(vec![]),
        _ => verified_identity(scheme, auth)
            .map(|id| vec![id])
            .ok_or(ErrorCode::AuthFailed),
    }
}

/// Converts `user:password` to its ACL form, `user:base64(SHA1(user:password))`.
pub fn digest(user_and_password: &str) -> String {
    let hash = Sha1::digest(user_and_password.as_bytes());
    format!("{}:{}", user_of(user_and_password), STANDARD.encode(hash))
}

/// Parses `address` or `address/bits` into bytes and a prefix length.
fn parse_network(id: &str) -> Option<(Vec<u8>, usize)> {
    let (address, bits) = match id.split_once('/') {
        Some((address, bits)) => (address, Some(bits)),
        None => (id, None),
    };
    let address = parse_address(address)?;
    let bits_max = address.len() * 8;
    match bits {
        None => Some((address, bits_max)),
        Some(bits) => {
            let bits = bits.parse().ok().filter(|bits| *bits <= bits_max)?;
            Some((address, bits))
        }
    }
}

/// Parses an IPv4 or IPv6 address into its 4 or 16 bytes.
fn parse_address(address: &str) -> Option<Vec<u8>> {
    Some(match address.parse().ok()? {
        IpAddr::V4(v4) => v4.octets().to_vec(),
        IpAddr::V6(v6) => v6.octets().to_vec(),
    })
}

/// Whether `address` is in the network `listed`, which has the form `address` or `address/bits`.
fn in_network(address: &str, listed: &str) -> bool {
    let (Some(address), Some((network, bits))) = (parse_address(address), parse_network(listed))
    else {
        return false;
    };
    let bit = |bytes: &[u8], at: usize| bytes[at / 8] >> (7 - at % 8) & 1;
    address.len() == network.len() && (0..bits).all(|at| bit(&address, at) == bit(&network, at))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grants(acl: &Acl, wanted: Perms, ids: &[Id]) -> bool {
        super::grants(acl, wanted, ids, AccessControl::default())
    }

    fn normalize_acl(requested: &Acl, ids: &[Id]) -> Result<Acl, ErrorCode> {
        super::normalize_acl(requested, ids, AccessControl::default())
    }

    fn me() -> Id {
        Id::new("digest", &digest("me:secret"))
    }

    #[test]
    fn a_password_is_hashed_as_zookeeper_does() {
        assert_eq!(digest("me:secret"), "me:016djjlksVQS5RgX3M7biBGyYwY=");
        assert_eq!(digest("justuser"), "justuser:xdZzNV02KKoq8JIIa7iCf+BNTgY=");
    }

    #[test]
    fn an_entry_must_match_both_permission_and_identity() {
        let acl = Acl::new(vec![
            AclEntry {
                perms: Perms::READ,
                id: Id::new("world", "anyone"),
            },
            AclEntry {
                perms: Perms::ALL,
                id: me(),
            },
        ]);
        assert!(grants(&acl, Perms::READ, &[]));
        assert!(!grants(&acl, Perms::WRITE, &[]));
        assert!(grants(&acl, Perms::WRITE, &[me()]));
        let other = Id::new("digest", &digest("me:guess"));
        assert!(!grants(&acl, Perms::WRITE, &[other]));
        assert!(grants(&acl, Perms::WRITE, &[Id::new(SUPER, "")]));
    }

    #[test]
    fn ip_entries_match_by_prefix_length() {
        let from = |address: &str| [Id::new("ip", address)];
        let near = Acl::one(Perms::ALL, "ip", "10.1.0.0/15");
        assert!(grants(&near, Perms::READ, &from("10.0.255.1")));
        assert!(!grants(&near, Perms::READ, &from("10.2.0.1")));
        let one = Acl::one(Perms::ALL, "ip", "10.1.2.3");
        assert!(grants(&one, Perms::READ, &from("10.1.2.3")));
        assert!(!grants(&one, Perms::READ, &from("10.1.2.2")));
        assert!(!grants(&one, Perms::READ, &from("::1")));
    }

    #[test]
    fn invalid_acls_are_rejected() {
        let invalid = |scheme, id, ids: &[Id]| {
            normalize_acl(&Acl::one(Perms::ALL, scheme, id), ids) == Err(ErrorCode::InvalidACL)
        };
        for (scheme, id) in [
            ("world", "me"),
            ("bogus", "x"),
            ("digest", "me"),
            ("digest", "me:"),
            ("digest", "a:b:c"),
            ("ip", "10.0.0"),
            ("ip", "10.0.0.0/33"),
            ("auth", ""),
        ] {
            assert!(invalid(scheme, id, &[]), "{scheme}:{id}");
        }
        assert!(invalid("auth", "", &[Id::new("ip", "10.0.0.1")]));
        assert!(!invalid("auth", "", &[me()]));
        assert!(!invalid("ip", "10.0.0.0/8", &[]));
        assert_eq!(
            normalize_acl(&Acl::new(vec![]), &[]),
            Err(ErrorCode::InvalidACL)
        );
    }

    #[test]
    fn only_expanded_auth_entries_may_be_reordered() {
        let entry = |perms, scheme, id| AclEntry {
            perms,
            id: Id::new(scheme, id),
        };
        let first = entry(Perms::ALL, "digest", "a:x");
        for (second, is_accepted) in [
            (entry(Perms::ALL, "digest", "b:x"), true),
            (entry(Perms::READ, "digest", "b:x"), false),
            (entry(Perms::ALL, "world", "anyone"), false),
        ] {
            let one = Acl::new(vec![first.clone(), second.clone()]);
            assert_eq!(
                is_same(&one, &Acl::new(vec![second, first.clone()])),
                is_accepted
            );
            assert!(!is_same(
                &one,
                &Acl::new(vec![first.clone(), first.clone()])
            ));
        }
    }

    #[test]
    fn auth_entries_expand_and_duplicates_are_removed() {
        let entry = |perms, id| AclEntry { perms, id };
        let anyone = entry(Perms::READ, Id::new("world", "anyone"));
        let requested = Acl::new(vec![
            anyone.clone(),
            entry(Perms::ALL, Id::new("auth", "ignored")),
            anyone.clone(),
        ]);
        let normalized = normalize_acl(&requested, &[Id::new("ip", "10.0.0.1"), me()]);
        let expected = Acl::new(vec![anyone, entry(Perms::ALL, me())]);
        assert_eq!(normalized, Ok(expected.clone()));
        assert_eq!(&*masked(&expected).entries()[1].id.id, "me:x");
    }
}
