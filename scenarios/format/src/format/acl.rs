//! Parses access control lists, such as `acl = ["world:anyone:r", "digest:me:hash=:cdrwa"]`. Each
//! entry has a scheme, an identity and permissions, as in ZooKeeper's command line. Without the
//! key, a node is open to all.

use super::reader::{FormatError, Value};
use zabsim_types::text::PERMISSIONS;
use zabsim_types::{Acl, AclEntry, Id, Perms, error};

/// Reads the value of an `acl` key. `None`, for a missing key, gives the open ACL.
pub(super) fn read(value: Option<Value<'_>>) -> Result<Acl, FormatError> {
    let Some(value) = value else {
        return Ok(Acl::OPEN);
    };
    let entries = value.list()?;
    let entries = entries.iter().map(read_entry).collect::<Result<_, _>>()?;
    Ok(Acl::new(entries))
}

fn read_entry(value: &Value<'_>) -> Result<AclEntry, FormatError> {
    let text = value.str()?;
    let invalid = |what: &str| {
        value.error(error!("invalid ACL entry {text:?}: {what}").hint(
            "use scheme:id:permissions with the \
             letters c, d, r, w, a, as in \"world:anyone:r\"",
        ))
    };
    // An identity may itself contain colons: `digest:user:hash:cdrwa`.
    let parts = text
        .split_once(':')
        .and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once(':')?)));
    let Some((scheme, (id, letters))) = parts else {
        return Err(invalid("missing colon"));
    };
    let mut perms = Perms::NONE;
    for letter in letters.chars() {
        let known = PERMISSIONS.iter().find(|(known, _)| *known == letter);
        let Some((_, perm)) = known else {
            return Err(invalid(&format!("unknown permission {letter:?}")));
        };
        perms = perms.and(*perm);
    }
    let id = Id::new(scheme, id);
    Ok(AclEntry { perms, id })
}
