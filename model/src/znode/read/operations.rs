//! Parses the requests, replies and claims in a history that a third-party recorder wrote alongside
//! real ZooKeeper clients.

use super::fields::{Fields, brief};
use crate::intake::InputError;
use serde_json::Value;
use std::sync::Arc;
use zabsim_collections::CompactSort;
use zabsim_types::{
    Acl, AclEntry, AddWatchMode, ClaimEvent, CreateMode, Data, ErrorCode, Id, Op, OpResult, Perms,
    ProcessId, Reply, SessionId, Stat, SyncMode, WatchKind, WatcherType, ZPath,
};

/// The supported operation names, for error messages.
const OPERATIONS: &str = "create, create2, createContainer, createTTL, delete, deleteContainer, setData, getData, exists, \
     getChildren, getChildren2, getAllChildrenNumber, getEphemerals, sync, check, multi, multiRead, closeSession, getACL, \
     setACL, addWatch, removeWatches, checkWatches, auth, whoAmI, reconfig";

/// Parses a line in which a process claims or releases a resource.
pub(crate) fn parse_claim(
    fields: &Fields<'_>,
    process: ProcessId,
) -> Result<ClaimEvent, InputError> {
    if fields.get("held").is_none() {
        return fields.fail("`held` is missing; expected true (acquired) or false (released)");
    }
    let who = match fields.get("who") {
        Some(_) => fields.text("who")?.into(),
        None => format!("client {}", process.0).into(),
    };
    let lasts_ms = fields.get("lasts").map(|_| fields.u64("lasts"));
    Ok(ClaimEvent {
        what: fields.text("what")?.into(),
        who,
        held: fields.flag("held")?,
        lasts_us: lasts_ms.transpose()?.map(|ms| ms.saturating_mul(1_000)),
        grace_us: None,
        line: None,
    })
}

/// Parses the operation of an invocation.
pub(crate) fn parse_op(fields: &Fields<'_>) -> Result<Op, InputError> {
    parse_op_or_part(fields, false)
}

/// Parses an operation, which is inside a multi if `is_part`.
fn parse_op_or_part(fields: &Fields<'_>, is_part: bool) -> Result<Op, InputError> {
    let name = fields.text("op")?;
    let watch = || fields.flag("watch");
    Ok(match name {
        "create" | "create2" | "createContainer" | "createTTL" => {
            let mode = parse_create_mode(fields, name, is_part)?;
            Op::Create {
                path: fields.path("path")?,
                data: parse_data(fields)?,
                mode,
                // A plain create of a container inside a multi also returns a stat.
                with_stat: name != "create" || mode.replies_with_stat(),
                acl: parse_acl(fields)?.unwrap_or(Acl::OPEN),
            }
        }
        "delete" => Op::Delete {
            path: fields.path("path")?,
            version: fields.i32("version")?,
        },
        "deleteContainer" => Op::DeleteContainer {
            path: fields.path("path")?,
        },
        "setData" => Op::SetData {
            path: fields.path("path")?,
            data: parse_data(fields)?,
            version: fields.i32("version")?,
        },
        "getData" => Op::GetData {
            path: fields.path("path")?,
            watch: watch()?,
        },
        "exists" => Op::Exists {
            path: fields.path("path")?,
            watch: watch()?,
        },
        "getChildren" | "getChildren2" => Op::GetChildren {
            path: fields.path("path")?,
            watch: watch()?,
            with_stat: name == "getChildren2",
        },
        "getAllChildrenNumber" => Op::GetAllChildrenNumber {
            path: fields.path("path")?,
        },
        "getEphemerals" => Op::GetEphemerals {
            prefix: fields.path_or_null("path")?,
        },
        "sync" => Op::Sync {
            path: fields.path_or_null("path")?,
            mode: SyncMode::Leader,
        },
        "check" => Op::Check {
            path: fields.path("path")?,
            version: fields.i32("version")?,
        },
        "multi" => Op::Multi {
            ops: parse_ops(fields)?,
        },
        "multiRead" => Op::MultiRead {
            ops: parse_ops(fields)?,
        },
        "closeSession" => Op::CloseSession,
        "getACL" => Op::GetAcl {
            path: fields.path("path")?,
        },
        "setACL" => Op::SetAcl {
            path: fields.path("path")?,
            acl: match parse_acl(fields)? {
                Some(acl) => acl,
                None if fields.is_null("acl") => Acl::new(Vec::new()),
                None => return fields.fail("setACL has no `acl`"),
            },
            version: fields.i32("version")?,
        },
        "addWatch" => Op::AddWatch {
            path: fields.path_or_null("path")?,
            mode: match fields.text("mode")? {
                "persistent" => AddWatchMode::Persistent,
                "persistentRecursive" => AddWatchMode::PersistentRecursive,
                other => {
                    return fields.fail(format!(
                        "unknown addWatch mode `{other}`; expected persistent or \
                         persistentRecursive"
                    ));
                }
            },
        },
        "removeWatches" | "checkWatches" => {
            let kind = match fields.text("kind")? {
                "children" => WatcherType::Children,
                "data" => WatcherType::Data,
                "any" => WatcherType::Any,
                "persistent" => WatcherType::Persistent,
                "persistentRecursive" => WatcherType::PersistentRecursive,
                other => {
                    return fields.fail(format!(
                        "unknown watcher type `{other}` for {name}; expected one of children, \
                         data, any, persistent, persistentRecursive"
                    ));
                }
            };
            let path = fields.path("path")?;
            if name == "removeWatches" {
                Op::RemoveWatches { path, kind }
            } else {
                Op::CheckWatches { path, kind }
            }
        }
        "auth" => Op::AddAuth {
            scheme: fields.text("scheme")?.into(),
            auth: fields.text("auth")?.into(),
        },
        "whoAmI" => Op::WhoAmI,
        "reconfig" => {
            let optional_text = |name: &str| match fields.get(name) {
                None => Ok(None),
                Some(_) => fields.text(name).map(|text| Some(Arc::from(text))),
            };
            Op::Reconfig {
                joining: optional_text("joining")?,
                leaving: optional_text("leaving")?,
                new_members: optional_text("newMembers")?,
                from_config: match fields.get("configId") {
                    None => -1,
                    Some(_) => fields.i64("configId")?,
                },
            }
        }
        other => {
            return fields.fail(format!(
                "unknown operation `{other}`; expected one of {OPERATIONS}"
            ));
        }
    })
}

/// Parses the operations of a multi or multiRead.
fn parse_ops(fields: &Fields<'_>) -> Result<Vec<Op>, InputError> {
    let parts = fields.list("ops")?.iter();
    parts
        .map(|part| parse_op_or_part(&fields.element(part)?, true))
        .collect()
}

/// Parses `data`: a string, `{"hex": …}` or null.
fn parse_data(fields: &Fields<'_>) -> Result<Data, InputError> {
    match fields.get("data") {
        None => Ok(None),
        Some(Value::String(text)) => Ok(Some(text.as_bytes().into())),
        Some(value) => match value["hex"].as_str().and_then(bytes_of_hex) {
            Some(bytes) => Ok(Some(bytes.into())),
            None => fields.fail(format!(
                "`data` is {}; expected a string, {{\"hex\": …}} or null",
                brief(value)
            )),
        },
    }
}

fn bytes_of_hex(hex: &str) -> Option<Vec<u8>> {
    let digits: Vec<u32> = hex.chars().map(|c| c.to_digit(16)).collect::<Option<_>>()?;
    let pairs = digits.chunks(2);
    digits
        .len()
        .is_multiple_of(2)
        .then(|| pairs.map(|pair| (pair[0] * 16 + pair[1]) as u8).collect())
}

/// Parses the create mode. The operation name takes precedence over `mode`.
fn parse_create_mode(
    fields: &Fields<'_>,
    name: &str,
    is_part: bool,
) -> Result<CreateMode, InputError> {
    let mode_name = match fields.get("mode") {
        None => "persistent",
        Some(_) => fields.text("mode")?,
    };
    let ttl = name == "createTTL";
    Ok(match mode_name {
        _ if name == "createContainer" => match mode_name.contains("sequential") {
            true => CreateMode::ContainerSequential,
            false => CreateMode::Container,
        },
        "persistent" | "persistent_with_ttl" | "ttl" if ttl => CreateMode::PersistentWithTtl {
            ttl_ms: fields.i64("ttl")?,
        },
        "persistent_sequential" | "persistent_sequential_with_ttl" | "ttl_sequential" if ttl => {
            CreateMode::PersistentSequentialWithTtl {
                ttl_ms: fields.i64("ttl")?,
            }
        }
        // Outside a multi, the container mode creates a plain node that is never removed
        // automatically.
        "container" if !is_part => CreateMode::Persistent,
        "container" => CreateMode::Container,
        "persistent" => CreateMode::Persistent,
        "ephemeral" => CreateMode::Ephemeral,
        "persistent_sequential" => CreateMode::PersistentSequential,
        "ephemeral_sequential" => CreateMode::EphemeralSequential,
        other => {
            return fields.fail(format!(
                "unknown mode `{other}` for {name}; expected one of persistent, ephemeral, \
                 persistent_sequential, ephemeral_sequential"
            ));
        }
    })
}

/// Parses `acl`, a list of `[permissions, scheme, id]`. Returns `None` if the field is absent or
/// null. A null scheme or ID becomes an empty string.
fn parse_acl(fields: &Fields<'_>) -> Result<Option<Acl>, InputError> {
    if fields.get("acl").is_none() {
        return Ok(None);
    }
    let entry = |value: &Value| {
        let perms = i32::try_from(value[0].as_i64()?).ok()?;
        let text = |value: &Value| match value {
            Value::Null => Some(String::new()),
            _ => value.as_str().map(str::to_owned),
        };
        let id = Id::new(&text(value.get(1)?)?, &text(value.get(2)?)?);
        Some(AclEntry {
            perms: Perms(perms),
            id,
        })
    };
    let entries = fields.list("acl")?.iter().map(|value| match entry(value) {
        Some(entry) => Ok(entry),
        None => fields.fail(format!(
            "invalid `acl` entry {}; expected [permissions, \"scheme\", \"id\"]",
            brief(value)
        )),
    });
    Ok(Some(Acl::new(entries.collect::<Result<_, _>>()?)))
}

/// Whether an ACL in the request or its operations is null or contains null, which servers reject.
pub(crate) fn has_null_acl(fields: &Fields<'_>) -> bool {
    let list = |name| fields.get(name).and_then(Value::as_array).into_iter();
    let has_null = |entry: &Value| entry[1].is_null() || entry[2].is_null();
    let part_has_null_acl =
        |part: &Value| fields.element(part).is_ok_and(|part| has_null_acl(&part));
    fields.is_null("acl")
        || list("acl").flatten().any(has_null)
        || list("ops").flatten().any(part_has_null_acl)
}

/// Parses a successful reply, or the error list of a failed multi.
pub(crate) fn parse_reply(op: &Op, result: &Fields<'_>) -> Result<Reply, InputError> {
    Ok(match op {
        Op::Create {
            with_stat, path, ..
        } => Reply::Created {
            // Real servers also return the path for createTTL and createContainer.
            path: match result.get("path") {
                Some(_) => result.path("path")?,
                None => path.clone(),
            },
            stat: with_stat.then(|| parse_stat(result)).transpose()?,
        },
        Op::Delete { .. } | Op::DeleteContainer { .. } => Reply::Deleted,
        Op::SetData { .. } => Reply::Set {
            stat: parse_stat(result)?,
        },
        Op::GetData { .. } => Reply::Data {
            data: parse_data(result)?,
            stat: parse_stat(result)?,
        },
        Op::Exists { .. } => Reply::Exists {
            stat: parse_stat(result)?,
        },
        Op::GetChildren { with_stat, .. } => Reply::Children {
            names: parse_sorted_strings(result, "children")?,
            stat: with_stat.then(|| parse_stat(result)).transpose()?,
        },
        Op::GetEphemerals { .. } => Reply::Ephemerals {
            paths: parse_sorted_strings(result, "ephemerals")?,
        },
        Op::GetAllChildrenNumber { .. } => Reply::ChildrenNumber {
            number: result.i32("totalNumber")?,
        },
        Op::Sync { path, .. } => {
            let synced = result.path_or_null("path")?;
            if synced != *path {
                return result.fail(format!(
                    "a sync of {path} returned the `path` {synced}; expected the requested path"
                ));
            }
            Reply::Synced { path: synced }
        }
        Op::GetAcl { .. } => Reply::Acl {
            acl: match parse_acl(result)? {
                Some(acl) => acl,
                None => return result.fail("the reply to getACL has no `acl`"),
            },
            stat: parse_stat(result)?,
        },
        Op::SetAcl { .. } => Reply::AclSet {
            stat: parse_stat(result)?,
        },
        Op::AddWatch { .. } => Reply::WatchAdded,
        Op::RemoveWatches { .. } => Reply::WatchesRemoved,
        Op::CheckWatches { .. } => Reply::WatchesChecked,
        Op::Check { .. } => Reply::Checked,
        Op::CloseSession => Reply::Closed,
        Op::Multi { ops } => parse_multi_reply(ops, result)?,
        Op::AddAuth { .. } => Reply::AuthAdded,
        Op::WhoAmI => Reply::Identities {
            ids: parse_identities(result)?,
        },
        Op::MultiRead { ops } => Reply::MultiRead {
            results: parse_multi_read(ops, result)?,
        },
        Op::Reconfig { .. } => Reply::Reconfigured {
            data: parse_data(result)?,
            stat: parse_stat(result)?,
        },
    })
}

/// Parses the reply to a whoAmI.
fn parse_identities(result: &Fields<'_>) -> Result<Vec<Id>, InputError> {
    let one = |value: &Value| match (value[0].as_str(), value[1].as_str()) {
        (Some(scheme), Some(id)) => Ok(Id::new(scheme, id)),
        _ => result.fail(format!(
            "invalid `clientInfo` entry {}; expected [\"scheme\", \"id\"]",
            brief(value)
        )),
    };
    result.list("clientInfo")?.iter().map(one).collect()
}

/// Parses the result or error of each operation in a multiRead. A wrong number of results is left
/// to the checks, because it is a server bug and not a syntax error.
fn parse_multi_read(ops: &[Op], result: &Fields<'_>) -> Result<Vec<OpResult>, InputError> {
    let results = result.list("results")?;
    let part = |(at, part): (usize, &Value)| {
        let part = result.element(part)?;
        check_result_fields(ops.get(at), &part)?;
        Ok(match part.get("err").and_then(Value::as_i64) {
            None | Some(0) => Ok(parse_part_reply(ops.get(at), &part)?),
            Some(_) => Err(parse_error_code(&part)?),
        })
    };
    results.iter().enumerate().map(part).collect()
}

/// Parses one result of a multi or multiRead. `op` is `None` if the reply has more results than the
/// request has operations, and the result's type is then inferred from its fields.
fn parse_part_reply(op: Option<&Op>, part: &Fields<'_>) -> Result<Reply, InputError> {
    match op {
        Some(op) => parse_reply(op, part),
        None if part.get("path").is_some() => Ok(Reply::Created {
            path: part.path("path")?,
            stat: None,
        }),
        None => Ok(Reply::Checked),
    }
}

fn parse_error_code(part: &Fields<'_>) -> Result<ErrorCode, InputError> {
    let number = part.i32("err")?;
    match ErrorCode::from_code(number) {
        Some(code) => Ok(code),
        None => part.fail(format!("unknown ZooKeeper error code {number}")),
    }
}

/// Checks that the `err`, `hdr_err`, `name` and `type` fields of one multi result agree with each
/// other and with `op`. Absent fields are not checked.
fn check_result_fields(op: Option<&Op>, part: &Fields<'_>) -> Result<(), InputError> {
    let has_error = part.get("err").is_some();
    let error = match has_error {
        true => parse_error_code(part)?,
        false => ErrorCode::Ok,
    };
    if part.get("hdr_err").is_some() && part.i32("hdr_err")? != error.code() {
        let [header, number] = [part.i32("hdr_err")?, error.code()];
        let what = match has_error {
            true => format!("its `err` is {number}"),
            false => "it has no `err`".to_owned(),
        };
        return part.fail(format!(
            "a multi result has the error {header} in its header (`hdr_err`), but {what}"
        ));
    }
    let name = match error {
        ErrorCode::Ok => "OK",
        error => error.name(),
    };
    if part.get("name").is_some() && part.text("name")? != name {
        return part.fail(format!(
            "a multi result has the error name {}, but code {} is {name}",
            part.text("name")?,
            error.code(),
        ));
    }
    if part.get("type").is_none() {
        return Ok(());
    }
    let found = part.text("type")?;
    let expected_types: &[&str] = match op {
        // Servers use the same reply type for all creates that return a stat.
        Some(Op::Create { with_stat, .. }) if *with_stat => {
            &["create2", "createContainer", "createTTL"]
        }
        Some(Op::Create { .. }) => &["create"],
        Some(Op::Delete { .. }) => &["delete"],
        Some(Op::SetData { .. }) => &["setData"],
        Some(Op::Check { .. }) => &["check"],
        Some(Op::GetData { .. }) => &["getData"],
        Some(Op::GetChildren { .. }) => &["getChildren", "getChildren2"],
        // An invalid or missing operation is left to the checks.
        _ => return Ok(()),
    };
    let is_expected_type = expected_types.contains(&found) && error == ErrorCode::Ok;
    match is_expected_type || (has_error && found == "error") {
        true => Ok(()),
        false => part.fail(format!(
            "a multi result has `type` {found}; {}",
            match error {
                ErrorCode::Ok => format!(
                    "expected {}, because the operation succeeded",
                    expected_types[0]
                ),
                _ => format!("expected error, because the operation failed with {name}"),
            }
        )),
    }
}

/// Clears `with_stat` in each create of a multi whose result has no stat. Before 3.9, servers reply
/// to a create2 inside a multi as if it were a plain create.
pub(crate) fn omit_stats_missing_in_json(ops: &mut [Op], result: &Fields<'_>) {
    let results = result.get("results").and_then(Value::as_array);
    for (op, part) in ops.iter_mut().zip(results.into_iter().flatten()) {
        if part["type"] == "create" && part.get("stat").is_none() {
            omit_stat(op);
        }
    }
}

/// Like `omit_stats_missing_in_json`, for parsed replies.
pub(crate) fn omit_stats_missing_in_replies(ops: &mut [Op], results: &[Reply]) {
    for (op, part) in ops.iter_mut().zip(results) {
        if matches!(part, Reply::Created { stat: None, .. }) {
            omit_stat(op);
        }
    }
}

/// Turns a create2 into a plain create, unless its mode always returns a stat.
fn omit_stat(op: &mut Op) {
    if let Op::Create {
        with_stat, mode, ..
    } = op
        && !mode.replies_with_stat()
    {
        *with_stat = false;
    }
}

/// Parses the reply to a multi. If the list mixes successes with errors or has empty results, keeps
/// only the successes. The reply then has too few results, which the checks report.
fn parse_multi_reply(ops: &[Op], result: &Fields<'_>) -> Result<Reply, InputError> {
    let results = result.list("results")?.iter().enumerate();
    let non_null = results.filter(|(_, part)| !part.is_null());
    let parts = non_null.map(|(at, part)| {
        let part = result.element(part)?;
        check_result_fields(ops.get(at), &part)?;
        Ok((at, part))
    });
    let parts: Vec<(usize, Fields<'_>)> = parts.collect::<Result<_, _>>()?;
    let (failures, successes): (Vec<_>, Vec<_>) = (parts.into_iter())
        .filter(|(at, part)| !lacks_result_fields(ops.get(*at), part))
        .partition(|(_, part)| part.get("err").is_some());
    let errors = failures.iter().map(|(_, part)| parse_error_code(part));
    let errors: Vec<ErrorCode> = errors.collect::<Result<_, _>>()?;
    if successes.is_empty() && !errors.is_empty() {
        return Ok(Reply::MultiFailed { errors });
    }
    let successes = successes
        .iter()
        .map(|(at, part)| parse_part_reply(ops.get(*at), part));
    Ok(Reply::Multi {
        results: successes.collect::<Result<_, _>>()?,
    })
}

/// Whether a result lacks all the fields that its operation returns.
fn lacks_result_fields(op: Option<&Op>, part: &Fields<'_>) -> bool {
    let lacks_error_and_stat = part.get("err").is_none() && part.get("stat").is_none();
    match op {
        Some(Op::SetData { .. }) => lacks_error_and_stat,
        Some(Op::Create { .. }) => lacks_error_and_stat && part.get("path").is_none(),
        _ => false,
    }
}

fn parse_sorted_strings<T: From<ZPath> + Ord>(
    result: &Fields<'_>,
    name: &str,
) -> Result<Vec<T>, InputError> {
    let texts = result.list(name)?.iter().map(|value| match value {
        Value::String(text) => Ok(T::from(Arc::from(text.as_str()))),
        other => result.fail(format!(
            "invalid `{name}` entry {}; expected a string",
            brief(other)
        )),
    });
    let mut all: Vec<T> = texts.collect::<Result<_, _>>()?;
    all.compact_sort();
    Ok(all)
}

fn parse_stat(result: &Fields<'_>) -> Result<Stat, InputError> {
    let stat = result.object("stat")?;
    Ok(Stat {
        czxid: stat.zxid("czxid")?,
        mzxid: stat.zxid("mzxid")?,
        ctime: stat.i64("ctime")?,
        mtime: stat.i64("mtime")?,
        version: stat.i32("version")?,
        cversion: stat.i32("cversion")?,
        aversion: stat.i32("aversion")?,
        ephemeral_owner: SessionId(stat.i64("ephemeralOwner")?),
        data_length: stat.i32("dataLength")?,
        num_children: stat.i32("numChildren")?,
        pzxid: stat.zxid("pzxid")?,
    })
}

/// The connection state that servers put in every notification. Events with other states come from
/// client libraries.
pub(crate) const WATCH_STATE: &str = "SyncConnected";

/// Parses the type of a watch event.
pub(crate) fn parse_watch_kind(fields: &Fields<'_>) -> Result<WatchKind, InputError> {
    Ok(match fields.text("event")? {
        "NodeCreated" => WatchKind::NodeCreated,
        "NodeDeleted" => WatchKind::NodeDeleted,
        "NodeDataChanged" => WatchKind::NodeDataChanged,
        "NodeChildrenChanged" => WatchKind::NodeChildrenChanged,
        other => {
            return fields.fail(format!(
                "unknown watch event `{}`; expected one of NodeCreated, NodeDeleted, \
                 NodeDataChanged, NodeChildrenChanged",
                brief(&Value::from(other))
            ));
        }
    })
}
