//! Parses the requests in conformance cases. Enumerated arguments, such as the create mode, may be
//! wire numbers or names. An argument may be null wherever ZooKeeper's Java classes allow that.

use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;
use zabsim_types::{
    Acl, AddWatchMode, CreateMode, Data, NamedWatches, Op, SyncMode, WatcherType, ZPath, Zxid,
};

/// A request that a step sends.
#[derive(Clone, PartialEq, Debug)]
pub enum Request {
    /// A regular operation.
    Op(Op),
    /// A session heartbeat.
    Ping,
    /// A re-registration of watches.
    SetWatches(NamedWatches),
    /// A malformed request.
    Unreadable(Unreadable),
}

impl Request {
    /// The fixed xid of pings.
    pub const PING_XID: i32 = -2;
    /// The fixed xid of `addAuth` requests.
    const AUTH_XID: i32 = -4;
    /// The fixed xid of `setWatches` requests.
    pub const SET_WATCHES_XID: i32 = -8;

    /// Returns the request's xid. Unless the protocol fixes that xid, first increments the
    /// connection's counter `last_xid`.
    pub fn assign_xid(&self, last_xid: &mut i32) -> i32 {
        match self {
            Request::Ping => Request::PING_XID,
            Request::Op(Op::AddAuth { .. }) => Request::AUTH_XID,
            Request::SetWatches(_) => Request::SET_WATCHES_XID,
            Request::Op(_) | Request::Unreadable(_) => {
                *last_xid += 1;
                *last_xid
            }
        }
    }

    /// Whether the request is a `closeSession`.
    pub fn closes_session(&self) -> bool {
        matches!(self, Request::Op(Op::CloseSession))
    }

    /// Whether the request is an operation that consumes a zxid.
    pub(super) fn is_update(&self) -> bool {
        matches!(self, Request::Op(op) if op.is_update())
    }
}

/// A request with a null in a field that servers require. [`Op`] cannot represent such a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unreadable {
    /// The operation's name.
    pub name: String,
    /// Whether a real server assigns a zxid before the request fails.
    pub takes_zxid: bool,
}

/// Whether a request is part of a multi. Servers parse some operations differently inside a multi.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Nesting {
    TopLevel,
    InMulti,
}

/// Parses the request of a step or pipeline entry.
pub(super) fn parse_request(name: &str, args: &Value) -> Result<Request, String> {
    if let Some(takes_zxid) = malformed_takes_zxid(name, args) {
        let name = name.to_owned();
        return Ok(Request::Unreadable(Unreadable { name, takes_zxid }));
    }
    let paths = |key: &str| -> Vec<ZPath> {
        let paths = string_list(&args[key]).into_iter();
        paths.map(ZPath::from).collect()
    };
    Ok(match name {
        "ping" => Request::Ping,
        "setWatches" | "setWatches2" => Request::SetWatches(NamedWatches {
            relative: Zxid(
                args["relativeZxid"]
                    .as_u64()
                    .ok_or(format!("{name}: `relativeZxid` is missing"))?,
            ),
            data: paths("data"),
            exists: paths("exist"),
            child: paths("child"),
            persistent: paths("persistent"),
            recursive: paths("persistentRecursive"),
        }),
        _ => Request::Op(parse_op(name, args, Nesting::TopLevel)?),
    })
}

/// If a null makes the request malformed, returns whether a real server still assigns it a zxid.
/// Returns `None` if it is well-formed.
fn malformed_takes_zxid(name: &str, args: &Value) -> Option<bool> {
    if name == "multi" {
        let parts = args["ops"].as_array()?;
        // A null ACL fails while ZooKeeper parses the multi, before it assigns a zxid.
        if parts
            .iter()
            .any(|part| part.get("acl") == Some(&Value::Null))
        {
            return Some(false);
        }
        let mut parts = parts.iter();
        return parts
            .find_map(|part| malformed_takes_zxid(part["op"].as_str()?, part).map(|_| true));
    }
    let accepts_null_path = matches!(name, "sync" | "getEphemerals" | "addWatch");
    if args.get("path") == Some(&Value::Null) && !accepts_null_path {
        let reads = name.starts_with("get") || name == "exists" || name.ends_with("Watches");
        return Some(!reads);
    }
    let has_null_id = |entry: &Value| {
        let scheme = entry[1].as_str();
        entry[2].is_null() && scheme.is_some_and(|scheme| scheme != "auth")
    };
    let mut entries = args["acl"].as_array().into_iter().flatten();
    entries.any(has_null_id).then_some(true)
}

/// Parses an operation, alone or as part of a multi.
fn parse_op(name: &str, args: &Value, nesting: Nesting) -> Result<Op, String> {
    let watch = args["watch"].as_bool().unwrap_or(false);
    let version = || {
        let version = args["version"].as_i64();
        version
            .and_then(|v| i32::try_from(v).ok())
            .ok_or_else(|| match &args["version"] {
                Value::Null => format!("{name}: `version` is missing"),
                found => format!("{name}: `version` is {found}; expected a 32-bit integer"),
            })
    };
    Ok(match name {
        "create" | "create2" | "createContainer" | "createTTL" => Op::Create {
            path: parse_path(args)?,
            data: parse_data(&args["data"])?,
            mode: parse_create_mode(name, args, nesting)?,
            with_stat: name != "create",
            acl: parse_acl(args)?,
        },
        "deleteContainer" => Op::DeleteContainer {
            path: parse_path(args)?,
        },
        "getACL" => Op::GetAcl {
            path: parse_path(args)?,
        },
        "setACL" => Op::SetAcl {
            path: parse_path(args)?,
            acl: parse_acl(args)?,
            version: version()?,
        },
        "auth" => Op::AddAuth {
            scheme: string_field(args, "scheme")?.into(),
            auth: string_field(args, "auth")?.into(),
        },
        "whoAmI" => Op::WhoAmI,
        "addWatch" => Op::AddWatch {
            path: parse_nullable_path(args, "path")?,
            mode: match args["mode"].as_str() {
                Some("persistent") => AddWatchMode::Persistent,
                Some("persistentRecursive") => AddWatchMode::PersistentRecursive,
                _ => return Err(format!("unknown addWatch mode {}", args["mode"])),
            },
        },
        "removeWatches" => Op::RemoveWatches {
            path: parse_path(args)?,
            kind: watcher_type(&args["type"])?,
        },
        "checkWatches" => Op::CheckWatches {
            path: parse_path(args)?,
            kind: watcher_type(&args["type"])?,
        },
        "getEphemerals" => Op::GetEphemerals {
            prefix: match args.get("prefix") {
                Some(_) => parse_nullable_path(args, "prefix")?,
                None => parse_nullable_path(args, "path")?,
            },
        },
        "getAllChildrenNumber" => Op::GetAllChildrenNumber {
            path: parse_path(args)?,
        },
        "reconfig" => {
            let optional_text = |key: &str| args[key].as_str().map(Arc::from);
            Op::Reconfig {
                joining: optional_text("joining"),
                leaving: optional_text("leaving"),
                new_members: optional_text("newMembers"),
                from_config: args["configId"].as_i64().unwrap_or(-1),
            }
        }
        "delete" => Op::Delete {
            path: parse_path(args)?,
            version: version()?,
        },
        "setData" => Op::SetData {
            path: parse_path(args)?,
            data: parse_data(&args["data"])?,
            version: version()?,
        },
        "check" => Op::Check {
            path: parse_path(args)?,
            version: version()?,
        },
        "getData" => Op::GetData {
            path: parse_path(args)?,
            watch,
        },
        "exists" => Op::Exists {
            path: parse_path(args)?,
            watch,
        },
        "getChildren" | "getChildren2" => Op::GetChildren {
            path: parse_path(args)?,
            watch,
            with_stat: name == "getChildren2",
        },
        "sync" => Op::Sync {
            path: parse_nullable_path(args, "path")?,
            mode: SyncMode::Leader,
        },
        "multi" | "multiRead" => {
            let ops = args["ops"]
                .as_array()
                .ok_or(format!("{name}: `ops` is missing"))?;
            let parts = ops.iter().map(|args| {
                let part = args["op"].as_str().unwrap_or("");
                parse_op(part, args, Nesting::InMulti).map_err(|e| format!("{name}: {e}"))
            });
            let ops = parts.collect::<Result<_, _>>()?;
            match name {
                "multi" => Op::Multi { ops },
                _ => Op::MultiRead { ops },
            }
        }
        "closeSession" => Op::CloseSession,
        other => return Err(format!("unknown operation `{other}`")),
    })
}

fn parse_path(args: &Value) -> Result<ZPath, String> {
    parse_path_field(args, "path")
}

/// Parses a path that may be null, which is equivalent to the empty string.
fn parse_nullable_path(args: &Value, key: &str) -> Result<ZPath, String> {
    match &args[key] {
        Value::Null => Ok("".into()),
        _ => parse_path_field(args, key),
    }
}

/// Parses the path in `args[key]`: a string, or `{"prefix", "repeat", "n"}` for a long path that
/// consists of a prefix and `n` repetitions of a string.
fn parse_path_field(args: &Value, key: &str) -> Result<ZPath, String> {
    match &args[key] {
        Value::String(path) => Ok(path.as_str().into()),
        Value::Object(spec) => {
            let part = |key: &str| spec.get(key).and_then(Value::as_str).unwrap_or("");
            let n = spec.get("n").and_then(Value::as_u64).unwrap_or(0) as usize;
            Ok(format!("{}{}", part("prefix"), part("repeat").repeat(n)).into())
        }
        other => Err(format!("{key} {other}")),
    }
}

/// The flags of `org.apache.zookeeper.CreateMode` by their names.
const FLAGS: [(&str, i32); 9] = [
    ("persistent", 0),
    ("ephemeral", 1),
    ("persistent_sequential", 2),
    ("ephemeral_sequential", 3),
    ("container", 4),
    ("ttl", 5),
    ("persistent_with_ttl", 5),
    ("ttl_sequential", 6),
    ("persistent_sequential_with_ttl", 6),
];

/// Parses a create mode, given by name or number, into its flags. Returns `None` if it is absent.
fn parse_create_flags(mode: &Value) -> Result<Option<i32>, String> {
    let unknown = || format!("unknown create mode {mode}");
    match mode {
        Value::Null => Ok(None),
        Value::String(mode_name) => {
            let named = FLAGS.iter().find(|(name, _)| name == mode_name);
            named.map(|(_, flags)| Some(*flags)).ok_or_else(unknown)
        }
        _ => {
            let flags = mode.as_i64().and_then(|flags| i32::try_from(flags).ok());
            flags.map(Some).ok_or_else(unknown)
        }
    }
}

/// The effective create mode. The operation's name takes precedence over its flags.
fn parse_create_mode(name: &str, args: &Value, nesting: Nesting) -> Result<CreateMode, String> {
    let flags = parse_create_flags(&args["mode"])?;
    let invalid = |flags, ttl_ms| CreateMode::Invalid { flags, ttl_ms };
    Ok(match (name, flags) {
        // A container is never ephemeral, regardless of the flags.
        ("createContainer", None | Some(0 | 1 | 4)) => CreateMode::Container,
        ("createContainer", Some(2 | 3)) => CreateMode::ContainerSequential,
        ("createTTL", flags) => {
            let ttl_ms = args["ttl"].as_i64().ok_or("createTTL: `ttl` is missing")?;
            match flags {
                None | Some(5) => CreateMode::PersistentWithTtl { ttl_ms },
                Some(6) => CreateMode::PersistentSequentialWithTtl { ttl_ms },
                Some(flags) => invalid(flags, Some(ttl_ms)),
            }
        }
        (_, None | Some(0)) => CreateMode::Persistent,
        (_, Some(1)) => CreateMode::Ephemeral,
        (_, Some(2)) => CreateMode::PersistentSequential,
        (_, Some(3)) => CreateMode::EphemeralSequential,
        // Outside a multi, the container flag creates a plain persistent node.
        (_, Some(4)) if nesting == Nesting::TopLevel => CreateMode::Persistent,
        (_, Some(4)) => CreateMode::Container,
        (_, Some(flags)) => invalid(flags, None),
    })
}

/// Parses an ACL such as `[[31, "world", "anyone"]]`, which is also the default. A null list
/// becomes an empty list, and a null field becomes an empty string, because servers reject the null
/// and the empty form in the same way.
fn parse_acl(args: &Value) -> Result<Acl, String> {
    let list = match args.get("acl") {
        None => return Ok(Acl::OPEN),
        Some(Value::Null) => return Ok(Acl::new(Vec::new())),
        Some(list) => list,
    };
    let mut list = list.clone();
    for entry in list.as_array_mut().into_iter().flatten() {
        let fields = entry.as_array_mut().into_iter().flatten();
        fields
            .filter(|field| field.is_null())
            .for_each(|field| *field = "".into());
    }
    Acl::deserialize(list).map_err(|e| format!("invalid `acl`: {e}"))
}

fn watcher_type(value: &Value) -> Result<WatcherType, String> {
    match value.as_i64() {
        Some(1) => Ok(WatcherType::Children),
        Some(2) => Ok(WatcherType::Data),
        Some(3) => Ok(WatcherType::Any),
        Some(4) => Ok(WatcherType::Persistent),
        Some(5) => Ok(WatcherType::PersistentRecursive),
        _ => WatcherType::deserialize(value)
            .map_err(|e| format!("invalid watcher type {value}: {e}")),
    }
}

/// The data that a request carries: text, bytes in hexadecimal, a repetition, or null.
fn parse_data(value: &Value) -> Result<Data, String> {
    match value {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text.as_bytes().into())),
        Value::Object(spec) => {
            if let Some(hex) = spec.get("hex").and_then(Value::as_str) {
                return Ok(Some(bytes_of_hex(hex)?.into()));
            }
            let repeat = spec.get("repeat").and_then(Value::as_str);
            let n = spec.get("n").and_then(Value::as_u64);
            match (repeat, n) {
                (Some(text), Some(n)) => Ok(Some(text.repeat(n as usize).into_bytes().into())),
                _ => Err(format!("invalid data {value}")),
            }
        }
        other => Err(format!("invalid data {other}")),
    }
}

pub(super) fn bytes_of_hex(hex: &str) -> Result<Vec<u8>, String> {
    let digits: Option<Vec<u32>> = hex.chars().map(|c| c.to_digit(16)).collect();
    match digits {
        Some(digits) if digits.len() % 2 == 0 => Ok(digits
            .chunks(2)
            .map(|pair| (pair[0] * 16 + pair[1]) as u8)
            .collect()),
        _ => Err(format!("invalid hexadecimal string `{hex}`")),
    }
}

/// The strings in a JSON list. Ignores other elements, and returns nothing if `value` is not a
/// list.
pub(super) fn string_list(value: &Value) -> Vec<String> {
    let texts = value.as_array().into_iter().flatten();
    texts.filter_map(Value::as_str).map(str::to_owned).collect()
}

pub(super) fn string_field(value: &Value, key: &str) -> Result<String, String> {
    value[key]
        .as_str()
        .map(str::to_owned)
        .ok_or(format!("`{key}` must be a string"))
}
