//! Access control lists (ACLs), identities and permissions (`org.apache.zookeeper.data.ACL`, `Id`,
//! `ZooDefs.Perms`).

use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::{Arc, LazyLock};

/// A bit set of permissions.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Perms(pub i32);

impl Perms {
    /// No permissions.
    pub const NONE: Perms = Perms(0);
    /// Read the data and list the children.
    pub const READ: Perms = Perms(1);
    /// Set the data.
    pub const WRITE: Perms = Perms(2);
    /// Create children.
    pub const CREATE: Perms = Perms(4);
    /// Delete children.
    pub const DELETE: Perms = Perms(8);
    /// Set the node's ACL.
    pub const ADMIN: Perms = Perms(16);
    /// All permissions.
    pub const ALL: Perms = Perms(31);

    /// Whether this set contains at least one permission of `other`.
    pub const fn allows(self, other: Perms) -> bool {
        self.0 & other.0 != 0
    }

    /// The union of this set and `other`.
    pub const fn and(self, other: Perms) -> Perms {
        Perms(self.0 | other.0)
    }
}

/// An identity, such as `world:anyone`, `digest:user:hash` or `ip:10.0.0.0/8`. In a request's ACL,
/// `auth:` stands for the caller's identities.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(from = "(Arc<str>, Arc<str>)", into = "(Arc<str>, Arc<str>)")]
pub struct Id {
    /// The authentication scheme, which determines the format of `id`.
    pub scheme: Arc<str>,
    /// The identity within the scheme.
    pub id: Arc<str>,
}

impl Id {
    /// Creates the identity `scheme:id`.
    pub fn new(scheme: &str, id: &str) -> Id {
        let (scheme, id) = (scheme.into(), id.into());
        Id { scheme, id }
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.scheme, self.id)
    }
}

impl From<(Arc<str>, Arc<str>)> for Id {
    fn from((scheme, id): (Arc<str>, Arc<str>)) -> Id {
        Id { scheme, id }
    }
}

impl From<Id> for (Arc<str>, Arc<str>) {
    fn from(id: Id) -> Self {
        (id.scheme, id.id)
    }
}

/// One entry of an ACL. It serializes as `[31, "world", "anyone"]`, as in recorded histories.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(
    from = "(Perms, Arc<str>, Arc<str>)",
    into = "(Perms, Arc<str>, Arc<str>)"
)]
pub struct AclEntry {
    /// The permissions granted.
    pub perms: Perms,
    /// The identity that receives them.
    pub id: Id,
}

impl From<(Perms, Arc<str>, Arc<str>)> for AclEntry {
    fn from((perms, scheme, id): (Perms, Arc<str>, Arc<str>)) -> AclEntry {
        let id = Id { scheme, id };
        AclEntry { perms, id }
    }
}

impl From<AclEntry> for (Perms, Arc<str>, Arc<str>) {
    fn from(entry: AclEntry) -> Self {
        (entry.perms, entry.id.scheme, entry.id.id)
    }
}

/// The entries of the open ACL, which `Acl` represents as `None`.
static OPEN: LazyLock<[AclEntry; 1]> = LazyLock::new(|| {
    [AclEntry {
        perms: Perms::ALL,
        id: Id::new("world", "anyone"),
    }]
});

/// A node's access control list. Clones share the entries.
///
/// The default is the open ACL (`OPEN_ACL_UNSAFE`), which needs no allocation. An ACL in a request
/// may be invalid, for example empty or with an unknown scheme.
#[derive(Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[serde(from = "Vec<AclEntry>", into = "Vec<AclEntry>")]
pub struct Acl(Option<Arc<[AclEntry]>>);

impl Acl {
    /// The ACL that grants all permissions to `world:anyone`.
    pub const OPEN: Acl = Acl(None);

    /// Creates an ACL with these entries, in order.
    pub fn new(entries: Vec<AclEntry>) -> Acl {
        // Always represent the open ACL as `Acl::OPEN`, so that ACLs with equal entries compare
        // equal.
        if entries == *OPEN {
            Acl::OPEN
        } else {
            Acl(Some(entries.into()))
        }
    }

    /// Creates an ACL with a single entry.
    pub fn one(perms: Perms, scheme: &str, id: &str) -> Acl {
        let id = Id::new(scheme, id);
        Acl::new(vec![AclEntry { perms, id }])
    }

    /// Whether this is [`Acl::OPEN`].
    pub const fn is_open(&self) -> bool {
        self.0.is_none()
    }

    /// The entries, in order.
    pub fn entries(&self) -> &[AclEntry] {
        self.0.as_deref().unwrap_or(&*OPEN)
    }
}

impl From<Vec<AclEntry>> for Acl {
    fn from(entries: Vec<AclEntry>) -> Acl {
        Acl::new(entries)
    }
}

impl From<Acl> for Vec<AclEntry> {
    fn from(acl: Acl) -> Self {
        acl.entries().to_vec()
    }
}

impl fmt::Debug for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_open() {
            return write!(f, "open");
        }
        let acl_entries = self.entries().iter();
        f.debug_list()
            .entries(acl_entries.map(|entry| format!("{}:{}", entry.id, entry.perms.0)))
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_open_acl_has_one_representation() {
        let explicit = Acl::one(Perms::ALL, "world", "anyone");
        assert!(explicit.is_open() && explicit == Acl::OPEN);
        assert_eq!(Acl::OPEN.entries().len(), 1);
        let read_only = Acl::one(Perms::READ, "world", "anyone");
        assert!(!read_only.is_open() && read_only != Acl::OPEN);
        assert_ne!(Acl::new(vec![]), Acl::OPEN);
    }

    #[test]
    fn permissions_are_bits() {
        assert!(Perms::ALL.allows(Perms::ADMIN));
        assert!(!Perms::READ.and(Perms::WRITE).allows(Perms::CREATE));
        assert!(Perms::READ.allows(Perms::READ.and(Perms::ADMIN)));
    }
}
