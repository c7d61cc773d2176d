//! Access control lists (ACLs): permission checks, validation and masking.
//!
//! - An ACL grants the union of its entries. Children do not inherit it.
//! - When an ACL is set, an `auth:` entry expands to the caller's authenticated identities.
//!
//! Source: ZooKeeper 3.9 `ZooKeeperServer.checkACL`, `PrepRequestProcessor.fixupACL`,
//! `FinalRequestProcessor` (getACL).

use crate::auth::{Identities, user};
use std::net::IpAddr;
use zabsim_types::access::AccessControl;
use zabsim_types::authentication::{SASL, X509, is_distinguished_name, is_principal};
use zabsim_types::{Acl, AclEntry, ErrorCode, Id, Perms};

/// Whether `acl` grants at least one of the permissions in `required` to `ids`.
pub(crate) fn allows(acl: &Acl, required: Perms, ids: &Identities, access: AccessControl) -> bool {
    if access.skip_acl || acl.is_open() || ids.is_super() {
        return true;
    }
    let granting = acl
        .entries()
        .iter()
        .filter(|entry| entry.perms.allows(required) && !access.lacks_provider(&entry.id.scheme));
    let mut grantees = granting.map(|entry| &entry.id);
    grantees.any(|listed| is_anyone(listed) || ids.iter().any(|id| matches_entry(id, listed)))
}

/// Like [`allows`], but returns `NoAuth` if the permission is missing.
pub(crate) fn check(
    acl: &Acl,
    required: Perms,
    ids: &Identities,
    access: AccessControl,
) -> Result<(), ErrorCode> {
    match allows(acl, required, ids, access) {
        true => Ok(()),
        false => Err(ErrorCode::NoAuth),
    }
}

fn is_anyone(id: &Id) -> bool {
    &*id.scheme == "world" && &*id.id == "anyone"
}

/// Whether a client's identity `id` matches the identity `listed` in an ACL entry.
fn matches_entry(id: &Id, listed: &Id) -> bool {
    match &*listed.scheme {
        "digest" | X509 => id == listed,
        // The SASL user `super` matches every `sasl` entry.
        SASL => &*id.scheme == SASL && (id.id == listed.id || &*id.id == "super"),
        "ip" => {
            &*id.scheme == "ip" && Network::parse(&listed.id).is_some_and(|n| n.contains(&id.id))
        }
        _ => false,
    }
}

/// Validates a requested ACL, removes duplicates and expands `auth:` entries.
pub(crate) fn normalize(
    requested: &Acl,
    ids: &Identities,
    access: AccessControl,
) -> Result<Acl, ErrorCode> {
    if requested.is_open() {
        return Ok(Acl::OPEN);
    }
    let mut normalized = Vec::new();
    for (at, entry) in requested.entries().iter().enumerate() {
        if requested.entries()[..at].contains(entry) {
            continue;
        }
        if &*entry.id.scheme != "auth" {
            if !is_valid(&entry.id) || access.lacks_provider(&entry.id.scheme) {
                return Err(ErrorCode::InvalidACL);
            }
            normalized.push(entry.clone());
            continue;
        }
        // `auth:` expands only to identities that a login proved. That excludes the IP address and
        // the super user.
        let mut authenticated = ids
            .authenticated()
            .iter()
            .filter(|id| matches!(&*id.scheme, "digest" | SASL | X509))
            .filter(|id| !access.lacks_provider(&id.scheme));
        let first = authenticated.next().ok_or(ErrorCode::InvalidACL)?;
        normalized.extend(
            std::iter::once(first)
                .chain(authenticated)
                .map(|id| AclEntry {
                    perms: entry.perms,
                    id: id.clone(),
                }),
        );
    }
    match normalized.is_empty() {
        true => Err(ErrorCode::InvalidACL),
        false => Ok(Acl::new(normalized)),
    }
}

/// Whether `id` is well formed and has a scheme that an ACL may name.
fn is_valid(id: &Id) -> bool {
    match &*id.scheme {
        "world" => is_anyone(id),
        // Require exactly one colon. Trailing colons are ignored, as by Java's `split`.
        "digest" => id.id.trim_end_matches(':').matches(':').count() == 1,
        "ip" => Network::parse(&id.id).is_some(),
        SASL => is_principal(&id.id),
        X509 => is_distinguished_name(&id.id),
        _ => false,
    }
}

/// Returns `acl` with its password hashes hidden. A client without the ADMIN permission gets this
/// form, because the hashes could be cracked.
pub(crate) fn masked(acl: &Acl) -> Acl {
    let mask = |entry: &AclEntry| match &*entry.id.scheme {
        "digest" => AclEntry {
            perms: entry.perms,
            id: Id::new("digest", &format!("{}:x", user(&entry.id.id))),
        },
        _ => entry.clone(),
    };
    Acl::new(acl.entries().iter().map(mask).collect())
}

/// A CIDR range such as `10.0.0.0/8`, or a single address such as `10.1.2.3`.
struct Network {
    address: IpAddr,
    prefix_len: u32,
}

impl Network {
    fn parse(text: &str) -> Option<Network> {
        let (address, prefix_len) = match text.split_once('/') {
            Some((address, prefix_len)) => (address, Some(prefix_len)),
            None => (text, None),
        };
        let address: IpAddr = address.parse().ok()?;
        let address_bits = match address {
            IpAddr::V4(_) => 32,
            IpAddr::V6(_) => 128,
        };
        let prefix_len = match prefix_len {
            Some(prefix_len) => prefix_len
                .parse()
                .ok()
                .filter(|prefix_len| *prefix_len <= address_bits)?,
            None => address_bits,
        };
        Some(Network {
            address,
            prefix_len,
        })
    }

    fn contains(&self, address: &str) -> bool {
        match (self.address, address.parse()) {
            (IpAddr::V4(network), Ok(IpAddr::V4(client))) => {
                let differing = network.to_bits() ^ client.to_bits();
                differing.leading_zeros() >= self.prefix_len
            }
            (IpAddr::V6(network), Ok(IpAddr::V6(client))) => {
                let differing = network.to_bits() ^ client.to_bits();
                differing.leading_zeros() >= self.prefix_len
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::digest;

    fn allows(acl: &Acl, required: Perms, ids: &Identities) -> bool {
        super::allows(acl, required, ids, AccessControl::default())
    }

    fn normalize(requested: &Acl, ids: &Identities) -> Result<Acl, ErrorCode> {
        super::normalize(requested, ids, AccessControl::default())
    }

    fn my_identities() -> Identities {
        Identities::new(vec![Id::new("digest", &digest("me:secret"))])
    }

    fn acl_of(entries: &[(Perms, &str, &str)]) -> Acl {
        let entry = |(perms, scheme, id): &(Perms, &str, &str)| AclEntry {
            perms: *perms,
            id: Id::new(scheme, id),
        };
        Acl::new(entries.iter().map(entry).collect())
    }

    #[test]
    fn each_entry_grants_its_permissions_to_its_identity() {
        let own_digest = digest("me:secret");
        let acl = acl_of(&[
            (Perms::READ, "world", "anyone"),
            (Perms::WRITE, "digest", &own_digest),
        ]);
        let anonymous = Identities::default();
        assert!(allows(&acl, Perms::READ, &anonymous));
        assert!(!allows(&acl, Perms::WRITE, &anonymous));
        assert!(allows(&acl, Perms::WRITE, &my_identities()));
        assert!(!allows(&acl, Perms::ADMIN, &my_identities()));
        let any_of = Perms::READ.and(Perms::ADMIN);
        assert!(
            allows(&acl, any_of, &anonymous),
            "any one permission is enough"
        );
        assert!(!allows(&acl_of(&[]), Perms::READ, &anonymous));
    }

    #[test]
    fn the_super_user_bypasses_acls() {
        let mut ids = Identities::default();
        let digest = digest("root:x");
        ids.authenticate("digest", "root:x", Some(&digest)).unwrap();
        assert!(allows(
            &acl_of(&[(Perms::NONE, "world", "anyone")]),
            Perms::ADMIN,
            &ids
        ));
    }

    #[test]
    fn an_ip_entry_matches_addresses_in_its_network() {
        let allows_loopback = |network| {
            let acl = Acl::one(Perms::READ, "ip", network);
            allows(&acl, Perms::READ, &Identities::default())
        };
        for matching in [
            "127.0.0.1",
            "127.0.0.1/32",
            "127.0.0.0/31",
            "127.255.1.2/8",
            "1.2.3.4/0",
        ] {
            assert!(allows_loopback(matching), "{matching}");
        }
        for not_matching in [
            "127.0.0.0/32",
            "127.0.0.2",
            "127.0.0.3/31",
            "::1",
            "::1/0",
            "10.0.0.0/8",
        ] {
            assert!(!allows_loopback(not_matching), "{not_matching}");
        }
    }

    #[test]
    fn acls_with_invalid_identities_are_rejected() {
        let refused =
            |acl: &Acl, ids: &Identities| normalize(acl, ids) == Err(ErrorCode::InvalidACL);
        assert!(refused(&Acl::new(vec![]), &my_identities()));
        for (scheme, id) in [
            ("world", "someone"),
            ("digest", "me"),
            ("digest", "me:"),
            ("digest", "a:b:c"),
            ("ip", "10.0.0"),
            ("ip", "10.0.0.0/33"),
            ("ip", "10.0.0.0/-1"),
            ("super", ""),
            ("bogus", "x"),
        ] {
            assert!(
                refused(&Acl::one(Perms::ALL, scheme, id), &my_identities()),
                "{scheme}:{id}"
            );
        }
        assert!(refused(
            &Acl::one(Perms::ALL, "auth", ""),
            &Identities::default()
        ));
        assert!(normalize(&Acl::one(Perms::ALL, "digest", ":x"), &my_identities()).is_ok());
    }

    #[test]
    fn duplicates_are_removed_and_auth_entries_expand() {
        let requested = acl_of(&[
            (Perms::READ, "world", "anyone"),
            (Perms::ALL, "auth", "ignored"),
            (Perms::READ, "world", "anyone"),
        ]);
        let own_digest = digest("me:secret");
        let normalized = acl_of(&[
            (Perms::READ, "world", "anyone"),
            (Perms::ALL, "digest", &own_digest),
        ]);
        assert_eq!(
            normalize(&requested, &my_identities()),
            Ok(normalized.clone())
        );
        let shown = acl_of(&[
            (Perms::READ, "world", "anyone"),
            (Perms::ALL, "digest", "me:x"),
        ]);
        assert_eq!(masked(&normalized), shown);
    }
}
