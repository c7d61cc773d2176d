//! The bug catalog. It contains protocol mutations and known bugs of ZooKeeper, Curator and kazoo.
//! Injecting a bug into a run shows whether the checks detect it.
//!
//! Each [`Bug`] breaks one named rule. A crate lists its rules in its `bugs.rs` with
//! [`breakable_rules!`]. When a bug is injected, the code that checks the bug's rule behaves like
//! the faulty implementation. Generators, faults and checks never look at which bugs are injected.
//!
//! **Injection compiles out.** Without the `injected-bugs` feature, [`InjectedBugs`] is always
//! empty and [`InjectedBugs::reach`] is the constant `false`. The test harness enables the feature. A
//! program that uses the `zab` crate on its own does not.
//!
//! Sources: the issue trackers of ZooKeeper, Curator and kazoo. A reported bug has its issue's ID.

mod table;

pub use table::{Bug, Component, Entry, Kind};

#[cfg(feature = "injected-bugs")]
use std::cell::Cell;
use std::fmt;

/// Defines the trait `BreakableRules` for [`InjectedBugs`], with one method per rule. A method
/// returns true unless the rule's bug is injected.
///
/// ```
/// zabsim_bugs::breakable_rules! {
///     /// A follower acknowledges what is durable.
///     acks_only_durable unless AckBeforeFsync;
/// }
/// # fn main() {
/// assert!(zabsim_bugs::InjectedBugs::NONE.acks_only_durable());
/// # }
/// ```
#[macro_export]
macro_rules! breakable_rules {
    ($($(#[$doc:meta])+ $rule:ident unless $bug:ident;)+) => {
        /// The rules that an injected bug can break.
        pub(crate) trait BreakableRules {
            $($(#[$doc])+ fn $rule(self) -> bool;)+
        }

        impl BreakableRules for $crate::InjectedBugs {
            $(#[inline]
            fn $rule(self) -> bool {
                !self.reach($crate::Bug::$bug)
            })+
        }
    };
}

/// The set of bugs injected into one run.
#[derive(Clone, Copy, PartialEq, Eq, Default, Hash)]
pub struct InjectedBugs {
    /// One bit per bug, indexed by the bug's position in the catalog.
    #[cfg(feature = "injected-bugs")]
    set: [u128; 2],
}

impl InjectedBugs {
    /// The empty set.
    pub const NONE: InjectedBugs = InjectedBugs {
        #[cfg(feature = "injected-bugs")]
        set: [0; 2],
    };

    /// Returns the set of `bugs`, or the empty set without the `injected-bugs` feature.
    #[inline]
    pub const fn from_bugs(bugs: &[Bug]) -> InjectedBugs {
        let (mut set, mut at) = (InjectedBugs::NONE, 0);
        while at < bugs.len() {
            set = set.with(bugs[at]);
            at += 1;
        }
        set
    }

    /// Returns this set with `bug` added, or the empty set without the `injected-bugs` feature.
    #[inline]
    #[must_use]
    pub const fn with(self, bug: Bug) -> InjectedBugs {
        #[cfg(feature = "injected-bugs")]
        {
            let mut set = self.set;
            set[bug as usize / 128] |= 1 << (bug as usize % 128);
            InjectedBugs { set }
        }
        #[cfg(not(feature = "injected-bugs"))]
        {
            _ = bug;
            self
        }
    }

    /// Whether no bug is injected.
    pub fn is_empty(self) -> bool {
        self == InjectedBugs::NONE
    }

    /// Whether `bug` is injected. If so, also records it in [`reached_bugs`]. Use this in the code
    /// that implements the bug.
    #[inline]
    pub fn reach(self, bug: Bug) -> bool {
        let has = self.contains(bug);
        #[cfg(feature = "injected-bugs")]
        if has {
            REACHED.with(|seen| seen.set(seen.get().with(bug)));
        }
        has
    }

    /// Whether `bug` is injected, without recording it as reached.
    #[inline]
    pub const fn contains(self, bug: Bug) -> bool {
        self.has_any(InjectedBugs::NONE.with(bug))
    }

    /// Whether any of `bugs` is injected. Records nothing as reached.
    #[inline]
    pub const fn has_any(self, bugs: InjectedBugs) -> bool {
        #[cfg(feature = "injected-bugs")]
        {
            self.set[0] & bugs.set[0] | self.set[1] & bugs.set[1] != 0
        }
        #[cfg(not(feature = "injected-bugs"))]
        {
            _ = bugs;
            false
        }
    }

    /// Iterates over the injected bugs in catalog order.
    pub fn members(self) -> impl Iterator<Item = Bug> {
        let all = Bug::ALL.iter().copied();
        all.filter(move |bug| self.contains(*bug))
    }
}

#[cfg(feature = "injected-bugs")]
thread_local! {
    /// The injected bugs whose code this thread has reached so far.
    static REACHED: Cell<InjectedBugs> = const { Cell::new(InjectedBugs::NONE) };
}

/// Returns the injected bugs whose code this thread has reached through [`InjectedBugs::reach`]. A
/// bug that was never reached had no effect. The result is for reports only, so the code under test
/// must not call this function.
pub fn reached_bugs() -> InjectedBugs {
    #[cfg(feature = "injected-bugs")]
    {
        REACHED.with(Cell::get)
    }
    #[cfg(not(feature = "injected-bugs"))]
    {
        InjectedBugs::NONE
    }
}

/// Formats the bugs' IDs, separated by commas.
impl fmt::Display for InjectedBugs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, bug) in self.members().enumerate() {
            let comma = if index == 0 { "" } else { ", " };
            write!(f, "{comma}{bug}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for InjectedBugs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "InjectedBugs({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::{Bug, InjectedBugs, reached_bugs};
    use std::collections::BTreeSet;

    #[test]
    fn names_are_unique() {
        let names: BTreeSet<&str> = Bug::ALL
            .iter()
            .flat_map(|bug| [bug.entry().id, bug.entry().alias])
            .collect();
        assert_eq!(names.len(), 2 * Bug::ALL.len());
        assert!(Bug::ALL.len() <= 256, "the bit set has room for 256 bugs");
    }

    #[test]
    fn a_bug_is_found_by_its_id_and_by_its_alias() {
        for bug in Bug::ALL {
            let entry = bug.entry();
            assert_eq!(Bug::by_name(entry.id), Some(*bug));
            assert_eq!(Bug::by_name(&entry.id.to_lowercase()), Some(*bug));
            assert_eq!(Bug::by_name(entry.alias), Some(*bug));
        }
        assert_eq!(Bug::by_name("orphans-wait"), Some(Bug::OrphansWait));
        assert_eq!(Bug::by_name("ZOOKEEPER-1"), None);
    }

    #[test]
    #[cfg(feature = "injected-bugs")]
    fn only_injected_bugs_are_enabled() {
        for bug in Bug::ALL {
            let injected = InjectedBugs::from_bugs(&[*bug]);
            assert_eq!(injected.members().collect::<Vec<_>>(), [*bug]);
            assert_eq!(injected.to_string(), bug.entry().id);
        }
        assert_eq!(InjectedBugs::NONE.members().count(), 0);
    }

    #[test]
    #[cfg(feature = "injected-bugs")]
    fn a_bug_is_reached_only_if_enabled_and_queried() {
        std::thread::spawn(|| {
            let injected = InjectedBugs::from_bugs(&[Bug::VoteById, Bug::NotifyOnce]);
            assert!(!injected.reach(Bug::VoteIgnoresZxid));
            assert!(
                injected.contains(Bug::NotifyOnce),
                "`contains` does not mark the bug as reached"
            );
            assert!(injected.has_any(injected));
            assert_eq!(reached_bugs(), InjectedBugs::NONE);
            assert!(injected.reach(Bug::VoteById));
            assert_eq!(reached_bugs(), InjectedBugs::from_bugs(&[Bug::VoteById]));
        })
        .join()
        .expect("the thread does not panic");
        assert_eq!(
            reached_bugs(),
            InjectedBugs::NONE,
            "each thread has its own set"
        );
    }

    #[test]
    #[cfg(not(feature = "injected-bugs"))]
    fn no_bug_can_be_injected() {
        assert_eq!(size_of::<InjectedBugs>(), 0);
        assert!(Bug::ALL.iter().all(|bug| !InjectedBugs::NONE.reach(*bug)));
        assert!(reached_bugs().is_empty());
    }
}
