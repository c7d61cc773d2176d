//! Identifies a check. Only this file builds the stored names of checks, or takes them apart.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Defines [`CheckKind`] with the stored name of each variant.
macro_rules! check_kinds {
    ($($variant:ident = $name:literal,)*) => {
        /// The checks that some rule treats specially.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
        pub enum CheckKind {
            $(#[doc = concat!("The check `", $name, "`.")] $variant,)*
            /// Any other check.
            #[default]
            Other,
        }

        const NAMES: &[(CheckKind, &str)] = &[$((CheckKind::$variant, $name),)*];
    };
}

check_kinds! {
    Assertions = "assertions",
    AtLeastOnce = "at-least-once",
    Command = "check",
    Expectation = "expectation",
    FencingTokens = "fencing-tokens",
    History = "history",
    HistoryLimit = "history-limit",
    Holders = "holders",
    Items = "items",
    KExclusion = "k-exclusion",
    Limitation = "limitation",
    Liveness = "liveness",
    NeverPrints = "never-prints",
    NoHolder = "no-holder",
    NotExercised = "not-exercised",
    OneHolder = "one-holder",
    Prints = "prints",
    Program = "program",
    Record = "record",
    Sanitizers = "sanitizers",
    View = "view",
    Znode = "znode",
}

/// A check, and the program or model to which it applies. It is stored and displayed as its name,
/// such as `prints:worker`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct CheckId {
    name: String,
    /// The kind of the check.
    pub kind: CheckKind,
}

impl CheckId {
    /// Returns the check's name, as reports show it.
    pub fn as_str(&self) -> &str {
        &self.name
    }

    /// Returns the ID of this check for one subject. A second call adds a number or another suffix.
    #[must_use]
    pub fn about(mut self, subject: impl fmt::Display) -> CheckId {
        self.name += &format!(":{subject}");
        self
    }

    /// Returns the name without its subject, as `zabsim list` shows it.
    pub fn family(&self) -> &str {
        self.name.split(':').next().unwrap_or_default()
    }

    /// Returns the program or model to which the check applies, if it has one.
    pub fn subject(&self) -> Option<&str> {
        self.name.split(':').nth(1)
    }

    /// Whether the check detects too many holders.
    pub fn limits_holders(&self) -> bool {
        matches!(self.kind, CheckKind::OneHolder | CheckKind::KExclusion)
    }

    /// Whether each violation of the check is an application's, and not ZooKeeper's.
    pub fn is_applications(&self) -> bool {
        use CheckKind::*;
        self.subject().is_some()
            || matches!(
                self.kind,
                Program | OneHolder | NoHolder | Holders | FencingTokens | Assertions | Sanitizers
            )
    }
}

impl From<CheckKind> for CheckId {
    fn from(kind: CheckKind) -> CheckId {
        let known = NAMES.iter().find(|(known, _)| *known == kind);
        let name = known.map_or("other", |(_, name)| name).into();
        CheckId { name, kind }
    }
}

impl From<String> for CheckId {
    fn from(name: String) -> CheckId {
        let kind = CheckKind::Other;
        let check = CheckId { name, kind };
        let known = NAMES.iter().find(|(_, name)| *name == check.family());
        let kind = known.map_or(kind, |(kind, _)| *kind);
        CheckId { kind, ..check }
    }
}

impl From<&str> for CheckId {
    fn from(name: &str) -> CheckId {
        name.to_string().into()
    }
}

impl From<CheckId> for String {
    fn from(check: CheckId) -> String {
        check.name
    }
}

impl std::ops::Deref for CheckId {
    type Target = str;

    fn deref(&self) -> &str {
        &self.name
    }
}

impl<T: AsRef<str>> PartialEq<T> for CheckId {
    fn eq(&self, name: &T) -> bool {
        self.name == name.as_ref()
    }
}

impl fmt::Display for CheckId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_name_loads_as_the_id_that_wrote_it() {
        for (kind, name) in NAMES {
            let check = CheckId::from(*kind).about("app").about(2);
            let stored = serde_json::to_string(&check).unwrap();
            assert_eq!(stored, format!("\"{name}:app:2\""));
            let loaded: CheckId = serde_json::from_str(&stored).unwrap();
            assert_eq!((loaded.family(), loaded.subject()), (*name, Some("app")));
            assert_eq!(loaded, check);
        }
    }

    #[test]
    fn any_check_with_a_subject_is_an_applications() {
        let check = CheckId::from("durability");
        assert_eq!(check.kind, CheckKind::Other);
        assert!(!check.is_applications());
        assert!(check.about("app").is_applications());
    }
}
