//! Rewinding a node: the one operation that zabsim's servers have and ZooKeeper does not.
//!
//! Test fixtures must reset the root's versions and sequence counter to give each test the same
//! tree. No ZooKeeper request does that, and the root cannot be deleted. A `setACL` with the list
//! from [`rewind_acl`] makes a node open to everyone, sets both of its versions to 0, and sets its
//! sequence counter. Like any `setACL`, it needs the `ADMIN` permission.

use zabsim_types::{Acl, Perms};

/// The ACL scheme that marks a `setACL` as a rewind. The entry's ID is the next sequence number.
const SCHEME: &str = "zabsim-rewind";

/// The ACL that rewinds a node, so that its next sequential child gets the number `next_sequence`.
pub fn rewind_acl(next_sequence: i32) -> Acl {
    Acl::one(Perms::ALL, SCHEME, &next_sequence.to_string())
}

/// The sequence counter that `acl` rewinds a node to, or `None` for an ordinary ACL.
pub(crate) fn rewinds_to(acl: &Acl) -> Option<i32> {
    match acl.entries() {
        [entry] if &*entry.id.scheme == SCHEME => entry.id.id.parse().ok(),
        _ => None,
    }
}
