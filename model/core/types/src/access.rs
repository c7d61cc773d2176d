//! The server settings that decide whether ACLs are enforced, and which schemes they may use.
//!
//! Source: ZooKeeper 3.9 `ZooKeeperServer.checkACL` and `ProviderRegistry`.

use crate::authentication::{SASL, X509};
use serde::{Deserialize, Serialize};

/// The scheme and Java class of each authentication provider that ZooKeeper loads only on request.
pub const OPTIONAL_PROVIDERS: [(&str, &str); 2] = [
    (
        SASL,
        "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
    ),
    (
        X509,
        "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
    ),
];

/// The access control settings of all servers. By default, they enforce ACLs and have every
/// provider.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccessControl {
    /// Whether every permission check passes (`skipACL`), including those of watch events,
    /// reconfigurations and password hashes. The servers still validate and store ACLs.
    pub skip_acl: bool,
    /// Whether the servers have the provider for the scheme `sasl`.
    pub sasl: bool,
    /// Whether the servers have the provider for the scheme `x509`.
    pub x509: bool,
}

impl AccessControl {
    /// The settings of a ZooKeeper server whose configuration does not mention access control.
    pub const ZOOKEEPER: AccessControl = AccessControl {
        skip_acl: false,
        sasl: false,
        x509: false,
    };

    /// Whether `scheme` needs a provider that the servers lack. Such a scheme is invalid in a new
    /// ACL, and grants nothing in an existing one.
    pub fn lacks_provider(self, scheme: &str) -> bool {
        scheme == SASL && !self.sasl || scheme == X509 && !self.x509
    }

    /// Applies a line of a `zoo.cfg`. Returns `false` if the line is not about access control, or
    /// names an unknown provider.
    pub fn configure(&mut self, key: &str, value: &str) -> bool {
        let [(_, sasl), (_, x509)] = OPTIONAL_PROVIDERS;
        let is_provider = key.starts_with("authProvider.");
        match key {
            "skipACL" => self.skip_acl = value == "yes",
            // A TLS port makes the server load the provider for certificates.
            "secureClientPort" => self.x509 = true,
            _ if is_provider && value == sasl => self.sasl = true,
            _ if is_provider && value == x509 => self.x509 = true,
            _ => return false,
        }
        true
    }
}

impl Default for AccessControl {
    fn default() -> AccessControl {
        AccessControl {
            skip_acl: false,
            sasl: true,
            x509: true,
        }
    }
}
