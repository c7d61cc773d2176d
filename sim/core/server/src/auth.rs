//! Authentication of client connections.
//!
//! A connection's identities are its IP address and the identities that it added with `addAuth`.
//! They accompany each request to the leader, which authorizes updates. A client has the loopback
//! address unless the simulator specifies another one.
//!
//! The scheme `digest` grants the identity `user:base64(SHA1(user:password))`. If that identity
//! equals the configured super digest, it also grants super user rights. The scheme `ip` succeeds
//! but adds nothing, because a connection already has its address. SASL logins and TLS certificates
//! are verified outside this crate, and are reported with the schemes in
//! [`zabsim_types::authentication`].
//!
//! Source: ZooKeeper 3.9 `ServerCnxn.getAuthInfo`, `DigestAuthenticationProvider`,
//! `IPAuthenticationProvider`.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use sha1::{Digest, Sha1};
use std::sync::{Arc, LazyLock};
use zabsim_types::authentication::{VERIFIED_DIGEST, X509, verified_identity};
use zabsim_types::{ErrorCode, Id};

/// The scheme of the super user, who bypasses all ACLs. It is invalid in ACLs and in `addAuth`.
const SUPER: &str = "super";

/// The default IP address of a client.
pub const CLIENT_ADDRESS: &str = "127.0.0.1";

static DEFAULT_ADDRESS_ID: LazyLock<Id> = LazyLock::new(|| Id::new("ip", CLIENT_ADDRESS));

/// The identities of one connection. Clones share the list.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Identities {
    /// The address, if the simulator specified one, and the identities added with `addAuth`. `None`
    /// if there are none, which is the common case.
    authenticated: Option<Arc<[Id]>>,
}

impl Identities {
    pub(crate) fn new(authenticated: Vec<Id>) -> Identities {
        Identities {
            authenticated: (!authenticated.is_empty()).then(|| authenticated.into()),
        }
    }

    /// The stored identities, in the order in which they were added. The default address is not
    /// stored.
    pub(crate) fn authenticated(&self) -> &[Id] {
        self.authenticated.as_deref().unwrap_or_default()
    }

    /// All identities, starting with the address.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Id> {
        let has_address = self
            .authenticated()
            .first()
            .is_some_and(|id| &*id.scheme == "ip");
        (!has_address)
            .then_some(&*DEFAULT_ADDRESS_ID)
            .into_iter()
            .chain(self.authenticated())
    }

    /// The identities of a new connection from `address`. The address is stored as the first
    /// authenticated identity, so that it is forwarded to the leader with each request.
    pub(crate) fn from_address(address: std::net::Ipv4Addr) -> Identities {
        Identities::new(vec![Id::new("ip", &address.to_string())])
    }

    pub(crate) fn is_super(&self) -> bool {
        self.authenticated().iter().any(|id| &*id.scheme == SUPER)
    }

    /// Handles `addAuth`. `super_digest` identifies the super user, if one is configured. On an
    /// error, the caller must close the connection.
    pub(crate) fn authenticate(
        &mut self,
        scheme: &str,
        auth: &str,
        super_digest: Option<&str>,
    ) -> Result<(), ErrorCode> {
        match scheme {
            "digest" => self.authenticate(VERIFIED_DIGEST, &digest(auth), super_digest),
            VERIFIED_DIGEST => {
                if super_digest == Some(auth) {
                    self.add(Id::new(SUPER, ""));
                }
                self.add(Id::new("digest", auth));
                Ok(())
            }
            // The credential is ignored, because the connection already has its address.
            "ip" => Ok(()),
            // The credential is also ignored for `x509`, if the connection has a client
            // certificate.
            X509 if self.iter().any(|id| &*id.scheme == X509) => Ok(()),
            _ => {
                self.add(verified_identity(scheme, auth).ok_or(ErrorCode::AuthFailed)?);
                Ok(())
            }
        }
    }

    fn add(&mut self, id: Id) {
        if !self.authenticated().contains(&id) {
            let old = self.authenticated().iter().cloned();
            self.authenticated = Some(old.chain([id]).collect());
        }
    }

    /// The identities as `whoAmI` returns them, without password hashes.
    pub(crate) fn without_hashes(&self) -> Vec<Id> {
        let without_hash = |id: &Id| match &*id.scheme {
            "digest" => Id::new("digest", user(&id.id)),
            _ => id.clone(),
        };
        self.iter().map(without_hash).collect()
    }
}

/// Converts `user:password` to its ACL form, `user:base64(SHA1(user:password))`.
pub(crate) fn digest(user_and_password: &str) -> String {
    let hash = Sha1::digest(user_and_password.as_bytes());
    let hash = BASE64_STANDARD.encode(hash);
    format!("{}:{hash}", user(user_and_password))
}

/// The user name of a digest ID: the text before the first colon.
pub(crate) fn user(id: &str) -> &str {
    id.split_once(':').map_or(id, |(user, _)| user)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected digest was recorded from a real server.
    #[test]
    fn repeated_authentication_adds_one_identity() {
        let mut ids = Identities::default();
        assert_eq!(ids.authenticate("digest", "me:secret", None), Ok(()));
        assert_eq!(ids.authenticate("digest", "me:secret", None), Ok(()));
        assert_eq!(ids.authenticate("ip", "1.2.3.4", None), Ok(()));
        let me = Id::new("digest", "me:016djjlksVQS5RgX3M7biBGyYwY=");
        assert_eq!(ids.authenticated(), [me]);
        assert_eq!(
            ids.without_hashes(),
            [Id::new("ip", "127.0.0.1"), Id::new("digest", "me")]
        );
    }

    #[test]
    fn only_the_super_users_password_grants_super_rights() {
        let is_super_with = |auth| {
            let mut ids = Identities::default();
            let digest = digest("root:123");
            assert_eq!(ids.authenticate("digest", auth, Some(&digest)), Ok(()));
            ids.is_super()
        };
        assert!(is_super_with("root:123"));
        assert!(!is_super_with("root:124"));
        for scheme in ["super", "world", "auth", "sasl", "x509", "sasl-token", ""] {
            let refused = Identities::default().authenticate(scheme, "", None);
            assert_eq!(refused, Err(ErrorCode::AuthFailed), "{scheme}");
        }
    }
}
