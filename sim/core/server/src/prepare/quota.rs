//! Quotas. The node `/zookeeper/quota/P/zookeeper_limits` sets a quota on path P. Its sibling
//! `zookeeper_stats` (the *stats node*) holds the node and byte counts of the subtree at P.
//! Updating the counts changes neither the version nor the timestamps of the stats node.
//!
//! - A node counts only toward the nearest quota at or above it. Creating `zookeeper_stats`
//!   recounts the whole subtree.
//! - Hard limits are compared with the counts before the transaction, so the operations of a multi
//!   do not see each other's usage.
//!
//! Differs from ZooKeeper: the leader computes the counts and stores them in the transaction, so
//! they are equal on all servers and after any replay. In ZooKeeper, each server counts for itself
//! and recounts when it loads a snapshot. That recount changes the numbers if quotas are nested.
//!
//! Source: ZooKeeper 3.9 `DataTree.updateQuotaStat`, `Quotas`, `StatsTrack`,
//! `ZooKeeperServer.checkQuota`.

use super::Preparing;
use zabsim_collections::{CompactCollect, SortedMap};
use zabsim_types::release::Change;
use zabsim_types::{Data, ErrorCode, ZPath, parent_of};

/// The root of the quota nodes. Its subtree mirrors the paths that have quotas.
pub(crate) const QUOTA_NODE: &str = "/zookeeper/quota";

const LIMITS: &str = "zookeeper_limits";
const STATS: &str = "zookeeper_stats";

/// The path of the node that holds the limits of the quota on `path`.
pub(crate) fn limits_path(path: &str) -> String {
    format!("{QUOTA_NODE}{path}/{LIMITS}")
}

/// The path of the node that holds the counts of the quota on `path`.
pub(crate) fn stats_path(path: &str) -> String {
    format!("{QUOTA_NODE}{path}/{STATS}")
}

/// For a stats node, the path whose usage it counts. `None` for any other node.
pub(crate) fn path_counted_by(path: &str) -> Option<&str> {
    let (quota_path, name) = path.strip_prefix(QUOTA_NODE)?.rsplit_once('/')?;
    (name == STATS && !quota_path.is_empty()).then_some(quota_path)
}

/// A node count and a byte count, as either a total or a delta.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Amount {
    pub(crate) count: i64,
    pub(crate) bytes: i64,
}

impl Amount {
    /// The usage of one node with this data.
    pub(crate) fn of(data: &Data) -> Amount {
        Amount {
            count: 1,
            bytes: len(data),
        }
    }

    pub(crate) fn negative(self) -> Amount {
        Amount {
            count: -self.count,
            bytes: -self.bytes,
        }
    }

    /// Adds two amounts. Clients can write any number to a stats node, so the sums wrap around as
    /// Java's do.
    pub(crate) fn plus(self, other: Amount) -> Amount {
        Amount {
            count: self.count.wrapping_add(other.count),
            bytes: self.bytes.wrapping_add(other.bytes),
        }
    }
}

/// The size of `data` in bytes. Null data has size 0.
pub(crate) fn len(data: &Data) -> i64 {
    data.as_ref().map_or(0, |bytes| bytes.len() as i64)
}

/// The named values in a limits or stats node. A missing or invalid value reads as −1.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct QuotaValues(SortedMap<String, i64>);

impl QuotaValues {
    /// Parses a node's data, such as `count=3,bytes=14=;countHardLimit=5`.
    pub(crate) fn read(data: &Data) -> QuotaValues {
        let text = String::from_utf8_lossy(data.as_deref().unwrap_or_default());
        let pairs = text.split([',', ';']).filter(|pair| !pair.is_empty());
        let number = |pair: &str| {
            // A second `=` ends the number. ZooKeeper uses it to hide later fields from older
            // readers.
            let mut fields = pair.split('=');
            let name = fields.next().unwrap_or_default();
            let value = fields.next().and_then(|word| word.parse().ok());
            (name.to_owned(), value.unwrap_or(-1))
        };
        QuotaValues(
            pairs
                .map(number)
                .filter(|(name, _)| !name.is_empty())
                .compact_collect(),
        )
    }

    /// Whether ZooKeeper accepts `data` for a limits or stats node.
    fn is_valid(data: &Data) -> bool {
        let Some(bytes) = data else {
            return false;
        };
        let text = String::from_utf8_lossy(bytes);
        let mut pairs = text
            .split([',', ';'])
            .filter(|pair| !pair.is_empty())
            .peekable();
        // In Java, a leading separator yields an empty pair, unless nothing else follows.
        if text.starts_with([',', ';']) && pairs.peek().is_some() {
            return false;
        }
        pairs.all(|pair| {
            let fields = Vec::from_iter(pair.trim_end_matches('=').split('='));
            matches!(fields[..], [name, number, ..]
                if !name.is_empty() && (number.is_empty() || number.parse::<i64>().is_ok()))
        })
    }

    fn get(&self, name: &str) -> i64 {
        self.0.get(name).copied().unwrap_or(-1)
    }

    /// The `count` and `bytes` values: the usage in a stats node, or the soft limits in a limits
    /// node.
    pub(crate) fn amount(&self) -> Amount {
        Amount {
            count: self.get("count"),
            bytes: self.get("bytes"),
        }
    }

    /// Whether adding `delta` to `usage` exceeds one of these hard limits.
    pub(crate) fn would_exceed(&self, usage: Amount, delta: Amount) -> bool {
        let total = usage.plus(delta);
        let exceeds =
            |limit: i64, total: i64, delta: i64| limit > -1 && delta != 0 && total > limit;
        exceeds(self.get("countHardLimit"), total.count, delta.count)
            || exceeds(self.get("byteHardLimit"), total.bytes, delta.bytes)
    }

    /// Serializes these values, with the counts replaced by `amount`.
    pub(crate) fn write(&self, amount: Amount) -> Data {
        let mut text = format!("count={},bytes={}", amount.count, amount.bytes);
        let others = self.0.iter();
        let others = others.filter(|(name, _)| !matches!(name.as_str(), "count" | "bytes"));
        for (at, (name, value)) in others.enumerate() {
            text += if at == 0 { "=;" } else { ";" };
            text += &format!("{name}={value}");
        }
        Some(text.into_bytes().into())
    }
}

impl Preparing<'_> {
    /// The nearest path at or above `path` that has a quota, if any.
    pub(super) fn nearest_quota_path(&self, path: &str) -> Option<String> {
        let quotas = self.node(QUOTA_NODE)?;
        if quotas.children == 0 {
            return None;
        }
        let mut at = Some(path);
        while let Some(path) = at.filter(|path| *path != "/") {
            if self.node(&limits_path(path)).is_some() {
                return Some(path.to_owned());
            }
            at = parent_of(path);
        }
        None
    }

    /// Rejects malformed data for a limits or stats node, and such a node for the empty path.
    pub(super) fn validate_quota(&self, path: &str, data: &Data) -> Result<(), ErrorCode> {
        let Some(below) = path
            .strip_prefix(QUOTA_NODE)
            .and_then(|rest| rest.strip_prefix('/'))
        else {
            return Ok(());
        };
        let is_checked = matches!(below.rsplit('/').next(), Some(LIMITS | STATS))
            && self.rules.release.has(Change::ValidatesQuotas);
        match !is_checked || below.contains('/') && QuotaValues::is_valid(data) {
            true => Ok(()),
            false => Err(ErrorCode::BadArguments),
        }
    }

    /// Checks that adding `delta` at `path` stays within the hard limits.
    pub(super) fn check_quota(&self, path: &str, delta: Amount) -> Result<(), ErrorCode> {
        if !self.rules.enforce_quota {
            return Ok(());
        }
        let Some(quota_path) = self.nearest_quota_path(path) else {
            return Ok(());
        };
        let stats = stats_path(&quota_path);
        let limits = self.node(&limits_path(&quota_path));
        let (Some(limits), Some(current)) = (limits, self.node(&stats)) else {
            return Ok(());
        };
        let current = self
            .original_quota_stats
            .get(&*stats)
            .unwrap_or(&current.data);
        match QuotaValues::read(&limits.data)
            .would_exceed(QuotaValues::read(current).amount(), delta)
        {
            true => Err(ErrorCode::QuotaExceeded),
            false => Ok(()),
        }
    }

    /// Adds `delta` to the usage of the quota that covers `path`.
    pub(super) fn add_usage(&mut self, path: &str, delta: Amount) {
        if let Some(quota_path) = self.nearest_quota_path(path) {
            self.update_usage(&quota_path, |current| current.plus(delta));
        }
    }

    /// Applies `change` to the usage of the quota on `quota_path`, if it has a stats node.
    pub(super) fn update_usage(&mut self, quota_path: &str, change: impl FnOnce(Amount) -> Amount) {
        let stats: ZPath = stats_path(quota_path).into();
        let Some(mut node) = self.node(&stats) else {
            return;
        };
        let values = QuotaValues::read(&node.data);
        let new_data = values.write(change(values.amount()));
        let old = std::mem::replace(&mut node.data, new_data);
        self.original_quota_stats
            .entry(stats.clone())
            .or_insert(old);
        self.overlay.put(self.zxid, stats, Some(node));
    }

    /// The final data of the stats nodes that this request changed.
    pub(super) fn changed_quota_stats(&self) -> Vec<(ZPath, Data)> {
        let paths = self.original_quota_stats.keys();
        paths
            .filter_map(|path| Some((path.clone(), self.node(path)?.data)))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn data(text: &str) -> Data {
        Some(text.as_bytes().into())
    }

    #[test]
    fn numbers_are_read_and_written_as_zookeeper_does() {
        let text = "count=-1,bytes=-1=;byteHardLimit=7;countHardLimit=2";
        let limits = QuotaValues::read(&data(text));
        assert_eq!(limits.get("countHardLimit"), 2);
        assert_eq!(limits.get("byteHardLimit"), 7);
        let unset = Amount {
            count: -1,
            bytes: -1,
        };
        assert_eq!(limits.amount(), unset);
        assert_eq!(limits.write(unset), data(text));
        for malformed in ["", "count", "=3", "count=many,bytes", ",;="] {
            assert_eq!(
                QuotaValues::read(&data(malformed)).amount(),
                unset,
                "{malformed}"
            );
        }
        let usage = Amount {
            count: 3,
            bytes: 14,
        };
        assert_eq!(
            QuotaValues::read(&None).write(usage),
            data("count=3,bytes=14")
        );
    }

    #[test]
    fn only_hard_limits_on_the_changed_amount_are_enforced() {
        let limits = |text| QuotaValues::read(&data(text));
        let usage = Amount { count: 2, bytes: 9 };
        let node = Amount { count: 1, bytes: 0 };
        let data = Amount { count: 0, bytes: 1 };
        assert!(limits("count=-1,bytes=-1=;countHardLimit=2").would_exceed(usage, node));
        assert!(!limits("count=-1,bytes=-1=;countHardLimit=3").would_exceed(usage, node));
        assert!(!limits("count=2,bytes=9").would_exceed(usage, node.plus(data)));
        assert!(!limits("countHardLimit=1").would_exceed(usage, data));
        assert!(limits("byteHardLimit=9").would_exceed(usage, data));
        assert!(!limits("byteHardLimit=9").would_exceed(usage, node));
    }

    #[test]
    fn a_count_wraps_around_on_overflow() {
        let usage = QuotaValues::read(&data("count=9223372036854775807,bytes=0")).amount();
        let node = Amount::of(&None);
        assert_eq!(usage.plus(node).count, i64::MIN);
        assert!(!QuotaValues::read(&data("countHardLimit=1")).would_exceed(usage, node));
    }

    #[test]
    fn quota_nodes_map_to_their_path() {
        assert_eq!(stats_path("/a/b"), "/zookeeper/quota/a/b/zookeeper_stats");
        assert_eq!(
            path_counted_by("/zookeeper/quota/a/b/zookeeper_stats"),
            Some("/a/b")
        );
        assert_eq!(
            path_counted_by("/zookeeper/quota/a/b/zookeeper_limits"),
            None
        );
        assert_eq!(path_counted_by("/zookeeper/quota/zookeeper_stats"), None);
        assert_eq!(path_counted_by("/a/zookeeper_stats"), None);
    }
}
