//! The model of quotas.
//!
//! If a path has a `zookeeper_limits` node under `/zookeeper/quota`, the server counts the nodes
//! and bytes in the path's subtree. It writes the counts to the sibling node `zookeeper_stats`,
//! without changing that node's version. If `enforce_quota` is set, the server also rejects writes
//! that exceed a hard limit.
//!
//! Source: ZooKeeper 3.9 `DataTree.updateQuotaStat`, `StatsTrack`, `ZooKeeperServer.checkQuota`.

use super::model::{Model, Undo};
use std::sync::Arc;
use zabsim_types::release::Change;
use zabsim_types::{Data, ErrorCode, ZPath, Zxid, parent_of};

/// The root of the tree that holds all quota nodes.
const QUOTA: &str = "/zookeeper/quota";
/// The name of the node that holds a path's limits.
const LIMITS: &str = "zookeeper_limits";
/// The name of the node that holds a path's current usage.
const STATS: &str = "zookeeper_stats";

/// The number of changes to a quota's usage that a leader may have yet to apply. It is the default
/// of `zookeeper.globalOutstandingLimit`.
const FORMER_USAGES_MAX: usize = 1_000;

/// The values in a stats or limits node, such as `count=2,bytes=10`. Limits may append
/// `=;byteHardLimit=…;countHardLimit=…`. A missing value reads as −1.
struct QuotaValues(Vec<(String, i64)>);

impl QuotaValues {
    fn read(data: &Data) -> QuotaValues {
        let text = String::from_utf8_lossy(data.as_deref().unwrap_or_default()).into_owned();
        let pairs = text.split([',', ';']).filter(|pair| !pair.is_empty());
        QuotaValues(
            pairs
                .map(|pair| {
                    let mut fields = pair.split('=').filter(|field| !field.is_empty());
                    let key = fields.next().unwrap_or_default().to_owned();
                    let value = fields.next().and_then(|field| field.parse().ok());
                    (key, value.unwrap_or(-1))
                })
                .collect(),
        )
    }

    fn get(&self, key: &str) -> i64 {
        let found = self.0.iter().find(|(name, _)| name == key);
        found.map_or(-1, |(_, value)| *value)
    }

    /// Formats the values as node data, with `count` and `bytes` replaced.
    fn write(&self, count: i64, bytes: i64) -> Data {
        let mut text = format!("count={count},bytes={bytes}");
        let others = self
            .0
            .iter()
            .filter(|(key, _)| key != "count" && key != "bytes");
        for (at, (key, value)) in others.enumerate() {
            // ZooKeeper writes an extra equals sign before the first additional value, so that
            // parsers in older releases ignore the rest.
            text.push_str(if at == 0 { "=;" } else { ";" });
            text.push_str(&format!("{key}={value}"));
        }
        Some(Arc::from(text.into_bytes()))
    }
}

/// Whether `data` is a list of `name=number` pairs, as `StatsTrack.isValidStatsData` reads it. Java
/// drops empty fields only at the end of a split, so a leading separator is an error.
fn is_well_formed(data: &[u8]) -> bool {
    let text = String::from_utf8_lossy(data);
    let text = text.trim_end_matches([',', ';']);
    let is_valid = |pair: &str| match pair.trim_end_matches('=').split_once('=') {
        None | Some(("", _)) => false,
        Some((_, rest)) => {
            let number = rest.split('=').next().unwrap_or_default();
            number.is_empty() || number.parse::<i64>().is_ok()
        }
    };
    let mut pairs = text.split([',', ';']).filter(|pair| !pair.is_empty());
    !text.starts_with([',', ';']) && pairs.all(is_valid)
}

/// The path of the limits or stats node for the quota on `path`. `node` is that node's name.
fn quota_node_path(path: &str, node: &str) -> String {
    format!("{QUOTA}{path}/{node}")
}

/// For a node under `/zookeeper/quota`, the path whose quota it belongs to, and the node's name.
fn split_quota_path(path: &str) -> Option<(&str, &str)> {
    let (subject, name) = path.strip_prefix(QUOTA)?.rsplit_once('/')?;
    (!subject.is_empty()).then_some((subject, name))
}

/// For a limits node, the path that it limits. `None` for any other node.
pub(super) fn limited_path(path: &str) -> Option<&str> {
    let (subject, name) = split_quota_path(path)?;
    (name == LIMITS).then_some(subject)
}

impl Model {
    /// The nearest path at or above `path` that has limits, if any.
    fn quota_root(&self, path: &str) -> Option<ZPath> {
        if self.limited.is_empty() {
            return None;
        }
        let mut at = Some(path);
        while let Some(path) = at.filter(|path| *path != "/") {
            if let Some(found) = self.limited.get(path) {
                return Some(found.clone());
            }
            at = parent_of(path);
        }
        None
    }

    /// Rejects a limits or stats node that belongs to no path, or whose `data` is malformed.
    pub(super) fn validate_quota(&self, path: &str, data: &Data) -> Result<(), ErrorCode> {
        let parts = path
            .strip_prefix(QUOTA)
            .filter(|rest| rest.starts_with('/'));
        match parts.and_then(|rest| rest.rsplit_once('/')) {
            Some((subject, LIMITS | STATS))
                if self.release.has(Change::ValidatesQuotas)
                    && (subject.is_empty() || !data.as_deref().is_some_and(is_well_formed)) =>
            {
                Err(ErrorCode::BadArguments)
            }
            _ => Ok(()),
        }
    }

    /// Iterates over the latest changes to the usage of the quota that covers `path`, the oldest
    /// first. Each has the usage before it.
    pub(super) fn former_usages(&self, path: &str) -> impl Iterator<Item = &(Zxid, Data)> {
        let changes = self
            .quota_root(path)
            .and_then(|limited| self.former_counts.get(&limited));
        changes.into_iter().flatten()
    }

    /// Checks that adding `bytes` and `count` at `path` exceeds no hard limit. The check uses the
    /// counts before the transaction, so the operations of a multi do not see each other's usage.
    /// With `as_of`, it uses the counts after that transaction.
    pub(super) fn check_quota(
        &self,
        path: &str,
        bytes: i64,
        count: i64,
        as_of: Option<Zxid>,
    ) -> Result<(), ErrorCode> {
        if !self.settings.enforce_quota {
            return Ok(());
        }
        let Some(limited) = self.quota_root(path) else {
            return Ok(());
        };
        let (Some(limits), Some(stats)) = (
            self.nodes.get(&*quota_node_path(&limited, LIMITS)),
            self.nodes.get(&*quota_node_path(&limited, STATS)),
        ) else {
            return Ok(());
        };
        let limits = QuotaValues::read(&limits.data);
        let former = as_of.and_then(|as_of| {
            self.former_usages(path)
                .find(|(changed, _)| *changed > as_of)
        });
        let counts = former
            .map(|(_, counts)| counts)
            .or(self.counts_before.get(&limited));
        let now = QuotaValues::read(counts.unwrap_or(&stats.data));
        let exceeds = |hard: &str, key: &str, added: i64| {
            let limit = limits.get(hard);
            added != 0 && limit > -1 && now.get(key) + added > limit
        };
        if exceeds("countHardLimit", "count", count) || exceeds("byteHardLimit", "bytes", bytes) {
            return Err(ErrorCode::QuotaExceeded);
        }
        Ok(())
    }

    /// Updates quotas after a create. The new node may itself be a limits or stats node.
    pub(super) fn update_quota_on_create(&mut self, path: &str, bytes: i64) {
        match split_quota_path(path) {
            Some((subject, LIMITS)) => {
                self.limited.insert(subject.into());
                self.undo.push(Undo::QuotaAdded(subject.into()));
            }
            Some((subject, STATS)) => {
                let (count, bytes) = self.subtree_usage(subject);
                self.set_counts(subject, |_| (count, bytes));
            }
            _ => {}
        }
        self.add_quota_usage(path, bytes, 1);
    }

    /// Updates quotas after a delete.
    pub(super) fn update_quota_on_delete(&mut self, path: &str, bytes: i64) {
        if let Some((subject, LIMITS)) = split_quota_path(path)
            && self.limited.remove(subject)
        {
            self.undo.push(Undo::QuotaRemoved(subject.into()));
        }
        self.add_quota_usage(path, -bytes, -1);
    }

    /// Adds `bytes` and `count` to the quota that covers `path`.
    pub(super) fn add_quota_usage(&mut self, path: &str, bytes: i64, count: i64) {
        if let Some(limited) = self.quota_root(path) {
            self.set_counts(&limited, |old| {
                (old.get("count") + count, old.get("bytes") + bytes)
            });
        }
    }

    /// Updates the stats node of the quota on `subject`, if that node exists. `change` maps the old
    /// values to the new node count and byte count.
    fn set_counts(&mut self, subject: &str, change: impl FnOnce(&QuotaValues) -> (i64, i64)) {
        let stats: ZPath = quota_node_path(subject, STATS).into();
        let Some(node) = self.nodes.get_mut(&stats) else {
            return;
        };
        let old = node.data.clone();
        let values = QuotaValues::read(&old);
        let (count, bytes) = change(&values);
        node.data = values.write(count, bytes);
        let before = self.counts_before.entry(subject.into());
        let before = before.or_insert_with(|| old.clone());
        if self.may_lag && self.settings.enforce_quota {
            let changes = self.former_counts.entry(subject.into()).or_default();
            // Any entry from this zxid on belongs to an attempt that was rolled back.
            changes.truncate(changes.partition_point(|(changed, _)| *changed < self.last_zxid));
            changes.push_back((self.last_zxid, before.clone()));
            changes.drain(..changes.len().saturating_sub(FORMER_USAGES_MAX));
            self.has_former_states = true;
        }
        self.undo.push(Undo::QuotaCounts {
            path: stats,
            data: old,
        });
    }

    /// The node count and data size of the subtree at `path`.
    fn subtree_usage(&self, path: &str) -> (i64, i64) {
        let (mut count, mut bytes) = (0, 0);
        self.each_at_or_below(path, |node| {
            count += 1;
            bytes += node.data.as_ref().map_or(0, |data| data.len() as i64);
        });
        (count, bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_read_and_counts_written_as_zookeeper_does() {
        let data = |text: &str| -> Data { Some(Arc::from(text.as_bytes())) };
        let limits =
            QuotaValues::read(&data("count=-1,bytes=-1=;byteHardLimit=7;countHardLimit=2"));
        assert_eq!(limits.get("countHardLimit"), 2);
        assert_eq!(limits.get("byteHardLimit"), 7);
        assert_eq!(limits.get("count"), -1);
        assert_eq!(QuotaValues::read(&None).get("count"), -1);
        let counts = QuotaValues::read(&data("count=0,bytes=0"));
        assert_eq!(counts.write(3, 14), data("count=3,bytes=14"));
        let text = "count=1,bytes=2=;byteHardLimit=7;countHardLimit=2";
        assert_eq!(limits.write(1, 2), data(text));
    }
}
