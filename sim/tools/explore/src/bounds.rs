//! The limits that make the state space finite.

use serde::{Deserialize, Serialize};
use std::fmt;
use zabsim_types::{Error, error};

/// The limits of one execution. The search covers every execution within them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Bounds {
    /// The number of proposals, over all leaders.
    pub transactions: u8,
    /// The number of crashes, over all servers. A crashed server restarts.
    pub crashes: u8,
    /// The number of links that fail while both ends are open.
    pub link_failures: u8,
    /// The number of times that each server may start to lead or follow.
    pub elections: u8,
    /// Whether servers take a snapshot after every transaction and keep no committed log in memory,
    /// so that a lagging follower receives SNAP instead of DIFF.
    pub snapshots: bool,
    /// Whether applying a transaction is a step of its own, so that the application can lag.
    pub slow_apply: bool,
}

impl Bounds {
    /// The maximum of each numeric bound. It limits the depth of the search's recursion.
    pub const MAX: u8 = 9;

    /// Returns bounds that allow each server one election, and one more for each fault.
    pub const fn new(transactions: u8, crashes: u8, link_failures: u8) -> Bounds {
        let elections = crashes.saturating_add(link_failures).saturating_add(1);
        Bounds {
            transactions,
            crashes,
            link_failures,
            elections: if elections < Bounds::MAX {
                elections
            } else {
                Bounds::MAX
            },
            snapshots: false,
            slow_apply: false,
        }
    }

    /// Returns each numeric bound with the singular and plural name of what it counts.
    fn numbers(&self) -> [(u8, &'static str, &'static str); 4] {
        [
            (self.transactions, "transaction", "transactions"),
            (self.crashes, "crash", "crashes"),
            (self.link_failures, "link failure", "link failures"),
            (
                self.elections,
                "election per server",
                "elections per server",
            ),
        ]
    }

    /// Fails if a numeric bound exceeds [`Bounds::MAX`], or if no election is allowed.
    pub(crate) fn validate(&self) -> Result<(), Error> {
        let too_large = |(number, ..): &(u8, _, _)| *number > Bounds::MAX;
        if let Some((number, _, plural)) = self.numbers().into_iter().find(too_large) {
            return Err(error!("invalid bound of {number} {plural}")
                .hint(format!("use at most {}", Bounds::MAX)));
        }
        if self.elections == 0 {
            return Err(error!("invalid bound of 0 elections per server")
                .hint("use at least 1, because the servers start without a leader"));
        }
        Ok(())
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("3 servers")?;
        for (number, singular, plural) in self.numbers() {
            write!(
                f,
                ", {number} {}",
                if number == 1 { singular } else { plural }
            )?;
        }
        if self.snapshots {
            f.write_str(", snapshots")?;
        }
        if self.slow_apply {
            f.write_str(", slow apply")?;
        }
        Ok(())
    }
}
