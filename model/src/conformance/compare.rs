//! Compares the replies and watch events of the implementation under test with those recorded from
//! a real ZooKeeper server. Recorded values are JSON, as stored in the conformance cases.
//!
//! Zxids are compared either exactly or *by rank*. By rank, the actual zxids may differ from the
//! recorded ones, but must be in the same order. In every function, the parameter `at` names the
//! field to report in a mismatch.

use super::request::bytes_of_hex;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_types::{
    AclEntry, Data, ErrorCode, Op, OpResult, Reply, SessionId, Stat, WatchEvent, WatchKind, Zxid,
    text,
};

/// A difference between a recorded reply and the actual one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mismatch {
    /// The field that differs, such as `stat.cversion`.
    pub at: String,
    /// The recorded value.
    pub expected: String,
    /// The actual value.
    pub got: String,
}

impl Mismatch {
    /// Creates a mismatch in the field `at`.
    pub fn new(at: &str, expected: impl ToString, got: impl ToString) -> Mismatch {
        Mismatch {
            at: at.to_owned(),
            expected: expected.to_string(),
            got: got.to_string(),
        }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Mismatch { at, expected, got } = self;
        write!(f, "{at}: recorded {expected}, got {got}")
    }
}

impl std::error::Error for Mismatch {}

/// The comparison state of one case, which maps recorded zxids and sessions to actual ones.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// Whether zxids and times must equal the recorded ones. If false, zxids are compared by rank.
    exact: bool,
    /// Whether watch events carry the triggering zxid.
    events_name_changes: bool,
    /// The actual zxid for each recorded zxid compared so far. The mapping is strictly increasing.
    ranks: BTreeMap<u64, Zxid>,
    /// The actual session for each recorded session name, such as `S:A`.
    sessions: Lookup<String, SessionId>,
    /// The time of each transaction, in milliseconds.
    times: Lookup<Zxid, i64>,
}

impl Comparison {
    /// A comparison for the reference model. Zxids must equal the recorded ones, and each timestamp
    /// must be the time that `bind_time` recorded for its transaction.
    pub fn exact() -> Comparison {
        Comparison {
            exact: true,
            events_name_changes: true,
            ranks: BTreeMap::new(),
            sessions: Lookup::new(),
            times: Lookup::from_iter([(Zxid::ZERO, 0)]),
        }
    }

    /// A comparison for an ensemble. Zxids only need to be in the same order as the recorded ones.
    /// Timestamps and the header zxids of reads are ignored.
    pub fn by_rank() -> Comparison {
        Comparison {
            exact: false,
            events_name_changes: true,
            // Zxid 0 denotes the initial tree on every server, so it maps to itself.
            ranks: BTreeMap::from([(0, Zxid::ZERO)]),
            sessions: Lookup::new(),
            times: Lookup::new(),
        }
    }

    /// Accepts watch events without a zxid, as sent by ZooKeeper before 3.9.
    #[must_use]
    pub fn with_unnamed_events(self) -> Comparison {
        Comparison {
            events_name_changes: false,
            ..self
        }
    }

    /// Maps a recorded session name, such as `S:A`, to an actual session.
    pub fn bind_session(&mut self, name: &str, session: SessionId) {
        self.sessions.insert(name.to_owned(), session);
    }

    /// The session bound to `name`, if any.
    pub fn session(&self, name: &str) -> Option<SessionId> {
        self.sessions.get(name).copied()
    }

    /// The actual zxid that corresponds to a recorded one, or `None` if no comparison by rank has
    /// encountered the recorded zxid yet.
    pub fn zxid_for(&self, recorded: u64) -> Option<Zxid> {
        self.ranks.get(&recorded).copied()
    }

    /// Records the time of a transaction, in milliseconds.
    pub fn bind_time(&mut self, zxid: Zxid, time_ms: i64) {
        self.times.insert(zxid, time_ms);
    }

    /// The time bound to a transaction, in milliseconds, if any.
    pub fn time_of(&self, zxid: Zxid) -> Option<i64> {
        self.times.get(&zxid).copied()
    }

    /// Compares one value. `at` names the field in a mismatch.
    pub fn value(&self, at: &str, recorded: &Value, got: impl Into<Value>) -> Result<(), Mismatch> {
        compare_value(at, recorded, got)
    }

    /// Compares the error, header zxid and body of the reply to `op`.
    pub fn reply(
        &mut self,
        op: &Op,
        recorded: &Value,
        zxid: Zxid,
        got: &OpResult,
    ) -> Result<(), Mismatch> {
        self.compare_error(recorded, got)?;
        if self.exact || op.is_update() {
            self.compare_zxid("zxid", &recorded["zxid"], zxid)?;
        }
        match got {
            Ok(reply) => self.compare_body("", recorded, reply),
            Err(_) => reject_extra_fields(recorded, &["err", "name", "zxid", "kind", "xid", "op"]),
        }
    }

    /// Compares a reply without a body, such as the reply to a ping or `setWatches`.
    pub fn bare_reply(&mut self, recorded: &Value, zxid: Zxid) -> Result<(), Mismatch> {
        compare_value("err", &recorded["err"], 0)?;
        if self.exact {
            self.compare_zxid("zxid", &recorded["zxid"], zxid)?;
        }
        reject_extra_fields(recorded, &["err", "name", "zxid", "kind", "xid", "op"])
    }

    /// Compares the reply to a malformed request. The zxid is compared only in exact mode, because
    /// an ensemble may reject such a request without assigning a zxid.
    pub fn unread(&mut self, recorded: &Value, zxid: Zxid) -> Result<(), Mismatch> {
        self.compare_error(recorded, &Err(ErrorCode::MarshallingError))?;
        if self.exact {
            self.compare_zxid("zxid", &recorded["zxid"], zxid)?;
        }
        reject_extra_fields(recorded, &["err", "name", "zxid", "kind", "xid", "op"])
    }

    /// Compares the type, path and zxid of a watch event. `zxid` is `None` if the event carries
    /// none.
    pub fn event(
        &mut self,
        recorded: &Value,
        zxid: Option<Zxid>,
        got: &WatchEvent,
    ) -> Result<(), Mismatch> {
        let kind = match got.kind {
            WatchKind::NodeCreated => "NodeCreated",
            WatchKind::NodeDeleted => "NodeDeleted",
            WatchKind::NodeDataChanged => "NodeDataChanged",
            WatchKind::NodeChildrenChanged => "NodeChildrenChanged",
            WatchKind::DataWatchRemoved => "DataWatchRemoved",
            WatchKind::ChildWatchRemoved => "ChildWatchRemoved",
            WatchKind::PersistentWatchRemoved => "PersistentWatchRemoved",
        };
        compare_value("event.type", &recorded["type"], kind)?;
        compare_text("event.path", &recorded["path"], &got.path)?;
        match zxid {
            Some(zxid) => self.compare_zxid("event.zxid", &recorded["zxid"], zxid),
            None if !self.events_name_changes => Ok(()),
            // A catch-up event, which `setWatches` sends for a missed change, is recorded with zxid
            // -1.
            None => compare_value("event.zxid", &recorded["zxid"], -1),
        }
    }

    /// Compares all watch events that one connection received in one step. Set `any_order` if a
    /// session ended, because its ephemerals are deleted in unspecified order.
    pub fn events(
        &mut self,
        recorded: &[Value],
        got: &[(Option<Zxid>, WatchEvent)],
        any_order: bool,
    ) -> Result<(), Mismatch> {
        if recorded.len() != got.len() {
            let got = describe_events(got.iter().map(|(_, event)| event));
            return Err(Mismatch::new("events", Value::from(recorded), got));
        }
        let mut unmatched: Vec<_> = got.iter().collect();
        for recorded in recorded {
            let at = if any_order {
                let same_event = |(zxid, event): &&(Option<Zxid>, WatchEvent)| {
                    self.clone().event(recorded, *zxid, event).is_ok()
                };
                unmatched.iter().position(same_event).unwrap_or(0)
            } else {
                0
            };
            let (zxid, event) = unmatched.remove(at);
            self.event(recorded, *zxid, event)?;
        }
        Ok(())
    }

    fn compare_error(&self, recorded: &Value, got: &OpResult) -> Result<(), Mismatch> {
        let got = match got {
            // A failed multi has no error in its header, only in its results.
            Ok(_) => ErrorCode::Ok,
            Err(code) => *code,
        };
        compare_value("err", &recorded["err"], got.code())?;
        match recorded.get("name") {
            Some(name) if got == ErrorCode::Ok => compare_value("name", name, "OK"),
            Some(name) => compare_value("name", name, got.name()),
            None => Ok(()),
        }
    }

    /// Compares the fields of a successful reply, and fails if the recording has additional fields.
    fn compare_body(&mut self, at: &str, recorded: &Value, reply: &Reply) -> Result<(), Mismatch> {
        // The fields that any recorded reply may have, in addition to those of its body.
        let head = [
            "err", "name", "zxid", "type", "hdr_err", "kind", "xid", "op",
        ];
        let keys: &[&str] = match reply {
            Reply::Created { path, stat } => {
                compare_text(&field_path(at, "path"), &recorded["path"], path)?;
                self.compare_optional_stat(at, recorded, stat.as_ref())?;
                &["path", "stat"]
            }
            Reply::Set { stat } | Reply::AclSet { stat } | Reply::Exists { stat } => {
                self.compare_optional_stat(at, recorded, Some(stat))?;
                &["stat"]
            }
            Reply::Data { data, stat } | Reply::Reconfigured { data, stat } => {
                compare_data(&field_path(at, "data"), &recorded["data"], data)?;
                self.compare_optional_stat(at, recorded, Some(stat))?;
                &["data", "stat"]
            }
            Reply::Children { names, stat } => {
                compare_names(&field_path(at, "children"), &recorded["children"], names)?;
                self.compare_optional_stat(at, recorded, stat.as_ref())?;
                &["children", "stat"]
            }
            Reply::Synced { path } => {
                compare_text(&field_path(at, "path"), &recorded["path"], path)?;
                &["path"]
            }
            Reply::Deleted
            | Reply::Checked
            | Reply::Closed
            | Reply::AuthAdded
            | Reply::WatchesRemoved
            | Reply::WatchesChecked => &[],
            Reply::Acl { acl, stat } => {
                let got: Vec<Value> = acl.entries().iter().map(acl_entry).collect();
                compare_value(&field_path(at, "acl"), &recorded["acl"], got)?;
                self.compare_optional_stat(at, recorded, Some(stat))?;
                &["acl", "stat"]
            }
            Reply::Identities { ids } => {
                // Sort both lists, because ZooKeeper returns identities in hash table order.
                let mut expected = recorded["clientInfo"]
                    .as_array()
                    .cloned()
                    .unwrap_or_default();
                expected.compact_sort_by_key(Value::to_string);
                let mut got: Vec<Value> = ids.iter().map(|id| json!([id.scheme, id.id])).collect();
                got.compact_sort_by_key(Value::to_string);
                compare_value(&field_path(at, "clientInfo"), &Value::from(expected), got)?;
                &["clientInfo"]
            }
            Reply::WatchAdded => {
                compare_value(&field_path(at, "err_body"), &recorded["err_body"], 0)?;
                &["err_body"]
            }
            Reply::Ephemerals { paths } => {
                let mut expected = recorded["ephemerals"]
                    .as_array()
                    .cloned()
                    .unwrap_or_default();
                expected.compact_sort_by_key(Value::to_string);
                let mut got: Vec<Value> = paths.iter().map(|path| json!(path)).collect();
                got.compact_sort_by_key(Value::to_string);
                compare_value(&field_path(at, "ephemerals"), &Value::from(expected), got)?;
                &["ephemerals"]
            }
            Reply::ChildrenNumber { number } => {
                compare_value(
                    &field_path(at, "totalNumber"),
                    &recorded["totalNumber"],
                    *number,
                )?;
                &["totalNumber"]
            }
            Reply::MultiRead { results } => {
                let expected = recorded_results(recorded, results.len())?;
                for (i, (recorded, result)) in expected.iter().zip(results).enumerate() {
                    let at = format!("results[{i}]");
                    match result {
                        Ok(reply) => {
                            compare_value(
                                &field_path(&at, "type"),
                                &recorded["type"],
                                type_of(reply),
                            )?;
                            self.compare_body(&at, recorded, reply)?;
                        }
                        Err(error) => {
                            compare_value(&field_path(&at, "type"), &recorded["type"], "error")?;
                            compare_value(&field_path(&at, "err"), &recorded["err"], error.code())?;
                        }
                    }
                }
                &["results"]
            }
            Reply::Multi { results } => {
                let expected = recorded_results(recorded, results.len())?;
                for (i, (recorded, reply)) in expected.iter().zip(results).enumerate() {
                    let at = format!("results[{i}]");
                    compare_value(&field_path(&at, "type"), &recorded["type"], type_of(reply))?;
                    self.compare_body(&at, recorded, reply)?;
                }
                &["results"]
            }
            Reply::MultiFailed { errors } => {
                let expected = recorded_results(recorded, errors.len())?;
                for (i, (recorded, error)) in expected.iter().zip(errors).enumerate() {
                    let at = format!("results[{i}]");
                    compare_value(&field_path(&at, "type"), &recorded["type"], "error")?;
                    compare_value(&field_path(&at, "err"), &recorded["err"], error.code())?;
                }
                &["results"]
            }
        };
        reject_extra_fields(recorded, &[&head, keys].concat())
    }

    fn compare_optional_stat(
        &mut self,
        at: &str,
        recorded: &Value,
        got: Option<&Stat>,
    ) -> Result<(), Mismatch> {
        let at = field_path(at, "stat");
        match (recorded.get("stat"), got) {
            (None, None) => Ok(()),
            (Some(recorded), Some(got)) => self.compare_stat(&at, recorded, got),
            (recorded, got) => {
                let recorded = recorded.cloned().unwrap_or(Value::Null);
                let got = got.map_or("none".to_owned(), |stat| {
                    serde_json::to_string(stat).expect("numbers serialize to JSON")
                });
                Err(Mismatch::new(&at, recorded, got))
            }
        }
    }

    fn compare_stat(&mut self, at: &str, recorded: &Value, got: &Stat) -> Result<(), Mismatch> {
        for (key, zxid) in [
            ("czxid", got.czxid),
            ("mzxid", got.mzxid),
            ("pzxid", got.pzxid),
        ] {
            self.compare_zxid(&field_path(at, key), &recorded[key], zxid)?;
        }
        for (key, number) in [
            ("version", got.version),
            ("cversion", got.cversion),
            ("aversion", got.aversion),
            ("dataLength", got.data_length),
            ("numChildren", got.num_children),
        ] {
            compare_value(&field_path(at, key), &recorded[key], number)?;
        }
        if self.exact {
            for (key, time) in [("ctime", got.ctime), ("mtime", got.mtime)] {
                self.compare_time(&field_path(at, key), &recorded[key], time)?;
            }
        }
        let owner = &recorded["ephemeralOwner"];
        let expected = match owner.as_str() {
            Some(name) => self.sessions.get(name).copied(),
            None => owner.as_i64().map(SessionId),
        };
        if expected != Some(got.ephemeral_owner) {
            let at = field_path(at, "ephemeralOwner");
            return Err(Mismatch::new(&at, owner.clone(), got.ephemeral_owner));
        }
        Ok(())
    }

    /// Compares a zxid, exactly or by rank. By rank, a recorded zxid that is new is mapped to
    /// `got`, provided that this keeps the mapping in order.
    fn compare_zxid(&mut self, at: &str, recorded: &Value, got: Zxid) -> Result<(), Mismatch> {
        let fail = |why: &str| Err(Mismatch::new(at, recorded.clone(), format!("{got}{why}")));
        if got == Zxid::NO_STATE || recorded == -1 {
            let both = got == Zxid::NO_STATE && recorded == -1;
            return if both { Ok(()) } else { fail("") };
        }
        let Some(expected) = recorded.as_u64() else {
            return fail("");
        };
        if self.exact {
            return if expected == got.0 { Ok(()) } else { fail("") };
        }
        if let Some(known) = self.ranks.get(&expected) {
            return if *known == got {
                Ok(())
            } else {
                fail(&format!(
                    ", but the recorded zxid was already mapped to {known}"
                ))
            };
        }
        let below = self.ranks.range(..expected).next_back();
        let above = self.ranks.range(expected..).next();
        if let Some((number, zxid)) = below.filter(|(_, zxid)| **zxid >= got) {
            return fail(&format!(
                ", which is not above {zxid} (recorded as {number})"
            ));
        }
        if let Some((number, zxid)) = above.filter(|(_, zxid)| **zxid <= got) {
            return fail(&format!(
                ", which is not below {zxid} (recorded as {number})"
            ));
        }
        self.ranks.insert(expected, got);
        Ok(())
    }

    /// Compares a timestamp. The recorded form `t@z` means the time of transaction z.
    fn compare_time(&self, at: &str, recorded: &Value, got: i64) -> Result<(), Mismatch> {
        let expected = match recorded.as_str().and_then(|t| t.strip_prefix("t@")) {
            Some(zxid) => {
                let zxid = zxid.parse().ok().map(Zxid);
                zxid.and_then(|zxid| self.times.get(&zxid).copied())
            }
            None => recorded.as_i64(),
        };
        if expected == Some(got) {
            Ok(())
        } else {
            Err(Mismatch::new(at, recorded.clone(), got))
        }
    }
}

/// The recorded `type` of a result inside a multi or multiRead.
fn type_of(reply: &Reply) -> &'static str {
    match reply {
        Reply::Created { stat: None, .. } => "create",
        Reply::Created { .. } => "create2",
        Reply::Deleted => "delete",
        Reply::Set { .. } => "setData",
        Reply::Checked => "check",
        Reply::Data { .. } => "getData",
        Reply::Children { .. } => "getChildren",
        _ => "other",
    }
}

/// Converts an ACL entry to its recorded form, `[permissions, scheme, id]`.
fn acl_entry(entry: &AclEntry) -> Value {
    json!([entry.perms.0, entry.id.scheme, entry.id.id])
}

/// The recorded results of a multi or multiRead. Fails unless there are exactly `got` of them.
fn recorded_results(recorded: &Value, got: usize) -> Result<&Vec<Value>, Mismatch> {
    match recorded["results"].as_array() {
        Some(results) if results.len() == got => Ok(results),
        _ => Err(Mismatch::new(
            "results",
            recorded["results"].clone(),
            format!("{got} results"),
        )),
    }
}

/// Fails if the recorded reply has a field outside `keys`.
fn reject_extra_fields(recorded: &Value, keys: &[&str]) -> Result<(), Mismatch> {
    let extra = recorded
        .as_object()
        .and_then(|all| all.iter().find(|(key, _)| !keys.contains(&key.as_str())));
    match extra {
        Some((key, value)) => Err(Mismatch::new(key, value.clone(), "nothing")),
        None => Ok(()),
    }
}

fn compare_value<T: Into<Value>>(at: &str, recorded: &Value, got: T) -> Result<(), Mismatch> {
    let got = got.into();
    if *recorded == got {
        Ok(())
    } else {
        Err(Mismatch::new(at, recorded.clone(), got))
    }
}

/// Encodes text as ZooKeeper does: each UTF-16 unit separately, so a character above U+FFFF takes
/// six bytes.
fn encode_wire_text(text: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len());
    for unit in text.encode_utf16() {
        let (high, middle, low) = (unit >> 12, unit >> 6 & 0x3f, unit & 0x3f);
        match unit {
            0..0x80 => bytes.push(unit as u8),
            0x80..0x800 => bytes.extend([0xc0 | (unit >> 6) as u8, 0x80 | low as u8]),
            _ => bytes.extend([0xe0 | high as u8, 0x80 | middle as u8, 0x80 | low as u8]),
        }
    }
    bytes
}

/// Whether `got` matches its recorded form. That form is a string, or a length and prefix for long
/// text, or hexadecimal bytes for text that is not valid UTF-8 on the wire.
fn text_matches(recorded: &Value, got: &str) -> bool {
    match recorded {
        Value::String(text) => text == got,
        // Null and empty strings are not distinguished.
        Value::Null => got.is_empty(),
        Value::Object(spec) => {
            if let Some(hex) = spec.get("hex").and_then(Value::as_str) {
                return bytes_of_hex(hex).is_ok_and(|bytes| bytes == encode_wire_text(got));
            }
            let len = spec.get("len").and_then(Value::as_u64);
            let head = spec.get("head").and_then(Value::as_str);
            len == Some(got.len() as u64) && head.is_some_and(|head| got.starts_with(head))
        }
        _ => false,
    }
}

fn compare_text(at: &str, recorded: &Value, got: &str) -> Result<(), Mismatch> {
    if text_matches(recorded, got) {
        Ok(())
    } else {
        Err(Mismatch::new(at, recorded, Value::from(got).to_string()))
    }
}

/// Compares lists of names, ignoring order.
fn compare_names(at: &str, recorded: &Value, got: &[Arc<str>]) -> Result<(), Mismatch> {
    let expected = recorded.as_array().map_or(&[][..], Vec::as_slice);
    let mut unmatched: Vec<&Arc<str>> = got.iter().collect();
    let all_found = expected.iter().all(|name| {
        let found = unmatched.iter().position(|other| text_matches(name, other));
        found.map(|at| unmatched.swap_remove(at)).is_some()
    });
    if all_found && unmatched.is_empty() {
        Ok(())
    } else {
        let got: Vec<&str> = got.iter().map(|name| &**name).collect();
        Err(Mismatch::new(at, recorded, Value::from(got).to_string()))
    }
}

/// Describes watch events for a message.
pub(super) fn describe_events<'e>(events: impl Iterator<Item = &'e WatchEvent>) -> String {
    let each = events.map(|event| format!("{} {}", event.kind, text::quoted(&event.path)));
    let each: Vec<String> = each.collect();
    match each.is_empty() {
        true => "none".to_owned(),
        false => each.join(", "),
    }
}

/// Compares node data with its recorded form: null, a string, hexadecimal bytes, or a length and
/// prefix.
fn compare_data(at: &str, recorded: &Value, got: &Data) -> Result<(), Mismatch> {
    let bytes: &[u8] = got.as_deref().unwrap_or_default();
    let is_match = match recorded {
        Value::Null => got.is_none(),
        Value::String(text) => got.is_some() && text.as_bytes() == bytes,
        Value::Object(spec) => {
            let hex = spec.get("hex").and_then(Value::as_str);
            let head = spec.get("head").and_then(Value::as_str);
            match (hex, head, spec.get("len").and_then(Value::as_u64)) {
                (Some(hex), _, _) => bytes_of_hex(hex).is_ok_and(|expected| expected == bytes),
                (_, Some(head), Some(len)) => {
                    bytes.len() as u64 == len && bytes.starts_with(head.as_bytes())
                }
                _ => false,
            }
        }
        _ => false,
    };
    if is_match {
        Ok(())
    } else {
        Err(Mismatch::new(at, recorded.clone(), text::data(got)))
    }
}

/// The name of the field `key` inside the field `at`, such as `stat.czxid`.
fn field_path(at: &str, key: &str) -> String {
    if at.is_empty() {
        key.to_owned()
    } else {
        format!("{at}.{key}")
    }
}

#[cfg(test)]
mod tests;
