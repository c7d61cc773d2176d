//! Formats operations and replies for people. Operations use scenario syntax, so they can be pasted
//! from a message into a scenario.

use crate::{
    Acl, AddWatchMode, ClaimEvent, CreateMode, Data, ErrorCode, Op, OpResult, Perms, RecipeStep,
    Reply, Stat, SyncMode, WatcherType, ZPath,
};
use std::sync::Arc;

/// Shortens client names to their timeline form, so that `client 1 holds "l"` becomes
/// `c1 holds "l"`. Checks write the long form, on which older fingerprints depend.
pub fn by_name(text: &str) -> String {
    const CLIENT: &str = "client ";
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once(CLIENT) {
        out += before;
        let is_word = !out.ends_with(|c: char| c.is_alphanumeric() || "/\"-_".contains(c));
        let is_numbered = after.starts_with(|c: char| c.is_ascii_digit());
        out += if is_word && is_numbered { "c" } else { CLIENT };
        rest = after;
    }
    out + rest
}

/// The names of the create modes. TTLs are 0 here, because scenarios set them with a separate key.
pub const MODES: [(&str, CreateMode); 8] = [
    ("persistent", CreateMode::Persistent),
    ("ephemeral", CreateMode::Ephemeral),
    ("persistent_sequential", CreateMode::PersistentSequential),
    ("ephemeral_sequential", CreateMode::EphemeralSequential),
    ("container", CreateMode::Container),
    ("container_sequential", CreateMode::ContainerSequential),
    (
        "persistent_with_ttl",
        CreateMode::PersistentWithTtl { ttl_ms: 0 },
    ),
    (
        "persistent_sequential_with_ttl",
        CreateMode::PersistentSequentialWithTtl { ttl_ms: 0 },
    ),
];
/// The names of the persistent watch modes.
pub const WATCH_MODES: [(&str, AddWatchMode); 2] = [
    ("persistent", AddWatchMode::Persistent),
    ("persistent_recursive", AddWatchMode::PersistentRecursive),
];
/// The names of the watch types in removeWatches and checkWatches.
pub const WATCHES: [(&str, WatcherType); 5] = [
    ("any", WatcherType::Any),
    ("data", WatcherType::Data),
    ("children", WatcherType::Children),
    ("persistent", WatcherType::Persistent),
    ("persistent_recursive", WatcherType::PersistentRecursive),
];
/// The names of the sync modes.
pub const SYNC_MODES: [(&str, SyncMode); 2] =
    [("leader", SyncMode::Leader), ("quorum", SyncMode::Quorum)];
/// The letters of the ACL permissions, in the order in which they are written.
pub const PERMISSIONS: [(char, Perms); 5] = [
    ('c', Perms::CREATE),
    ('d', Perms::DELETE),
    ('r', Perms::READ),
    ('w', Perms::WRITE),
    ('a', Perms::ADMIN),
];
/// The duration units, each with its length in microseconds.
pub const UNITS: [(&str, u64); 5] = [
    ("us", 1),
    ("ms", 1_000),
    ("s", 1_000_000),
    ("m", 60_000_000),
    ("h", 3_600_000_000),
];

/// Formats an operation in scenario syntax, as in `{ set = "/a", data = "x" }`. Binary data
/// (`data_hex`) and `delete_container` use a similar syntax, which scenarios do not accept.
pub fn op(op: &Op) -> String {
    let flag = |on: bool, key: &str| on.then(|| format!("{key} = true"));
    let data = |data: &Data| {
        data.as_ref().map(|bytes| match std::str::from_utf8(bytes) {
            Ok(text) => format!("data = {}", quoted(text)),
            Err(_) => format!("data_hex = \"{}\"", hex(bytes)),
        })
    };
    let version = |version: i32| (version != -1).then(|| format!("version = {version}"));
    let string_entry = |op: &str, path: &ZPath| Some(format!("{op} = {}", quoted(path)));
    let keys = match op {
        Op::Create {
            path,
            data: d,
            mode,
            with_stat,
            acl,
        } => {
            let ttl = mode.ttl_ms().map(|ms| {
                format!(
                    "ttl = \"{}\"",
                    duration((ms.max(0) as u64).saturating_mul(1_000))
                )
            });
            vec![
                string_entry("create", path),
                data(d),
                mode_name(*mode).map(|word| format!("mode = \"{word}\"")),
                ttl,
                flag(*with_stat, "with_stat"),
                (!acl.is_open()).then(|| self::acl(acl)),
            ]
        }
        Op::Delete { path, version: v } => vec![string_entry("delete", path), version(*v)],
        Op::SetData {
            path,
            data: d,
            version: v,
        } => vec![string_entry("set", path), data(d), version(*v)],
        Op::GetData { path, watch } => vec![string_entry("get", path), flag(*watch, "watch")],
        Op::Exists { path, watch } => vec![string_entry("exists", path), flag(*watch, "watch")],
        Op::GetChildren {
            path,
            watch,
            with_stat,
        } => {
            vec![
                string_entry("children", path),
                flag(*watch, "watch"),
                flag(*with_stat, "with_stat"),
            ]
        }
        Op::Sync { path, mode } => {
            vec![
                string_entry("sync", path),
                (*mode == SyncMode::Quorum).then(|| "mode = \"quorum\"".into()),
            ]
        }
        Op::Check { path, version: v } => vec![string_entry("check", path), version(*v)],
        Op::Multi { ops } => vec![format_op_list("multi", ops)],
        Op::MultiRead { ops } => vec![format_op_list("multi_read", ops)],
        Op::CloseSession => vec![flag(true, "close_session")],
        Op::GetAcl { path } => vec![string_entry("get_acl", path)],
        Op::SetAcl {
            path,
            acl,
            version: v,
        } => vec![
            string_entry("set_acl", path),
            Some(self::acl(acl)),
            version(*v),
        ],
        Op::AddAuth { scheme, auth } => {
            vec![string_entry("add_auth", scheme), string_entry("auth", auth)]
        }
        Op::WhoAmI => vec![flag(true, "who_am_i")],
        Op::AddWatch { path, mode } => vec![
            string_entry("add_watch", path),
            (*mode != AddWatchMode::Persistent)
                .then(|| format!("mode = \"{}\"", name_of(&WATCH_MODES, *mode))),
        ],
        Op::RemoveWatches { path, kind } => vec![
            string_entry("remove_watches", path),
            format_watch_kind(*kind),
        ],
        Op::CheckWatches { path, kind } => vec![
            string_entry("check_watches", path),
            format_watch_kind(*kind),
        ],
        Op::GetEphemerals { prefix } => vec![string_entry("ephemerals", prefix)],
        Op::GetAllChildrenNumber { path } => vec![string_entry("all_children_number", path)],
        Op::Reconfig {
            joining,
            leaving,
            new_members,
            from_config,
        } => {
            let text = |key: &str, text: &Option<Arc<str>>| {
                text.as_ref().and_then(|t| string_entry(key, t))
            };
            let keys = [
                text("joining", joining),
                text("leaving", leaving),
                text("new_members", new_members),
                (*from_config != -1).then(|| format!("from_config = {from_config}")),
            ];
            vec![Some(format!("reconfig = {}", inline_table(keys)))]
        }
        Op::DeleteContainer { path } => vec![string_entry("delete_container", path)],
    };
    inline_table(keys)
}

/// Joins the `key = value` entries that are present into a TOML inline table.
fn inline_table(keys: impl IntoIterator<Item = Option<String>>) -> String {
    let keys: Vec<String> = keys.into_iter().flatten().collect();
    format!("{{ {} }}", keys.join(", "))
}

fn format_op_list(key: &str, ops: &[Op]) -> Option<String> {
    let ops: Vec<String> = ops.iter().map(op).collect();
    Some(format!("{key} = [{}]", ops.join(", ")))
}

/// The name of a create mode, ignoring its TTL. `None` for the default or an invalid mode.
fn mode_name(mode: CreateMode) -> Option<&'static str> {
    let same = |other: CreateMode| std::mem::discriminant(&other) == std::mem::discriminant(&mode);
    let (word, mode) = MODES.iter().find(|(_, other)| same(*other))?;
    (*mode != CreateMode::Persistent).then_some(*word)
}

/// Formats the `kind` entry of a watch request. Returns `None` for the default, `Any`.
fn format_watch_kind(kind: WatcherType) -> Option<String> {
    (kind != WatcherType::Any).then(|| format!("kind = \"{}\"", name_of(&WATCHES, kind)))
}

fn name_of<T: PartialEq>(words: &[(&'static str, T)], value: T) -> &'static str {
    let found = words.iter().find(|(_, of)| *of == value);
    found.expect("every value has a name").0
}

/// Formats an ACL in scenario syntax, as in `acl = ["world:anyone:cdrwa"]`.
pub fn acl(acl: &Acl) -> String {
    let entries = acl.entries().iter().map(|entry| {
        let permissions: String = PERMISSIONS
            .iter()
            .filter(|(_, perm)| entry.perms.allows(*perm))
            .map(|(letter, _)| *letter)
            .collect();
        quoted(&format!("{}:{permissions}", entry.id))
    });
    let entries: Vec<String> = entries.collect();
    format!("acl = [{}]", entries.join(", "))
}

/// Formats a duration in microseconds for a reader, rounded down: `40 µs`, `12 ms` or `1.5 s`.
pub fn rounded_duration(us: u64) -> String {
    match us {
        0..1_000 => format!("{us} µs"),
        1_000..1_000_000 => format!("{} ms", us / 1_000),
        _ => format!("{}.{} s", us / 1_000_000, us % 1_000_000 / 100_000),
    }
}

/// Parses a duration such as `250ms`, `1.5s` or `1m30s` into microseconds. Rounds to the nearest
/// microsecond, but not to zero, and saturates on overflow. Returns `None` if the text is invalid.
pub fn parse_duration(text: &str) -> Option<u64> {
    let is_numeric = |letter: char| letter.is_ascii_digit() || letter == '.';
    let (mut rest, mut total_us) = (text.strip_prefix('+').unwrap_or(text), 0.0);
    loop {
        let (number, tail) = rest.split_at(rest.find(|letter| !is_numeric(letter))?);
        let (unit, tail) = tail.split_at(tail.find(is_numeric).unwrap_or(tail.len()));
        let unit_us = match unit {
            // Go and Compose also have these units.
            "ns" => 1e-3,
            "\u{b5}s" | "\u{3bc}s" => 1.0,
            "d" => 86_400e6,
            "w" => 604_800e6,
            _ => UNITS.iter().find(|(name, _)| *name == unit)?.1 as f64,
        };
        // A whole number of microseconds is exact up to 285 years.
        total_us += number.parse::<f64>().ok()? * unit_us;
        if tail.is_empty() {
            return Some((total_us.round() as u64).max(u64::from(total_us > 0.0)));
        }
        rest = tail;
    }
}

/// Formats microseconds in the largest unit that represents them exactly.
pub fn duration(us: u64) -> String {
    let (name, factor) = UNITS
        .iter()
        .rev()
        .find(|(_, factor)| us.is_multiple_of(*factor))
        .unwrap_or(&UNITS[0]);
    if us == 0 {
        "0s".into()
    } else {
        format!("{}{name}", us / factor)
    }
}

/// Quotes text as a TOML basic string.
pub fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' | '\\' => {
                out.push('\\');
                out.push(c);
            }
            c if c.is_control() => out.push_str(&format!("\\u{:04X}", c as u32)),
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Truncates text to `chars_max` characters, adding an ellipsis if it was longer.
pub fn short(text: String, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Formats node data as quoted text if it is printable, and otherwise in hexadecimal.
pub fn data(data: &Data) -> String {
    match data.as_deref() {
        None => "no data".to_owned(),
        Some(bytes) => match std::str::from_utf8(bytes) {
            Ok(text) if !text.chars().any(char::is_control) => quoted(text),
            _ => format!("0x{}", hex(bytes)),
        },
    }
}

fn format_names(names: &[Arc<str>]) -> String {
    let names: Vec<String> = names.iter().map(|name| quoted(name)).collect();
    format!("[{}]", names.join(", "))
}

/// Summarizes a reply. Shows only the version from a `Stat`.
pub fn reply(reply: &Reply) -> String {
    match reply {
        Reply::Created { path, .. } => format!("created {}", quoted(path)),
        Reply::Deleted => "deleted".to_owned(),
        Reply::Set { stat } => format!("set, version {}", stat.version),
        Reply::Exists { stat } => format!("a node with version {}", stat.version),
        Reply::Data { data: d, stat } => format!("{}, version {}", data(d), stat.version),
        Reply::Children { names: all, .. } => format_names(all),
        Reply::ChildrenNumber { number } => format!("{number} nodes"),
        Reply::Ephemerals { paths } => format_names(paths),
        Reply::Synced { .. } => "synced".to_owned(),
        Reply::Acl { acl: list, .. } => acl(list),
        Reply::AclSet { stat } => format!("set, ACL version {}", stat.aversion),
        Reply::WatchAdded => "watch added".to_owned(),
        Reply::WatchesRemoved => "watches removed".to_owned(),
        Reply::WatchesChecked => "watches exist".to_owned(),
        Reply::Checked => "checked".to_owned(),
        Reply::Closed => "closed".to_owned(),
        Reply::AuthAdded => "authenticated".to_owned(),
        Reply::Identities { ids } => {
            let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
            ids.join(", ")
        }
        Reply::Reconfigured { data: d, .. } => data(d),
        Reply::Multi { results } => {
            let parts: Vec<String> = results.iter().map(self::reply).collect();
            format!("[{}]", parts.join("; "))
        }
        Reply::MultiFailed { errors } => {
            let errors: Vec<&str> = errors.iter().map(|error| error.name()).collect();
            format!("failed: [{}]", errors.join(", "))
        }
        Reply::MultiRead { results } => {
            let parts: Vec<String> = results.iter().map(|part| result(part.as_ref())).collect();
            format!("[{}]", parts.join("; "))
        }
    }
}

/// Describes a claim, as in `holds "l"`. The caller prepends the holder's name.
pub fn claim(claim: &ClaimEvent) -> String {
    let what = quoted(&claim.what);
    match (claim.held, claim.lasts_us) {
        (false, _) => format!("releases {what}"),
        (true, None) => format!("holds {what}"),
        (true, Some(us)) => format!("holds {what} for {}", duration(us)),
    }
}

/// Describes a recipe step, as in `requests the lock`. The caller appends the object's path.
pub fn step(step: &RecipeStep) -> String {
    step.description()
}

/// Summarizes a reply or an error.
pub fn result(result: Result<&Reply, &ErrorCode>) -> String {
    match result {
        Ok(answer) => reply(answer),
        Err(error) => error.name().to_owned(),
    }
}

/// A field in which two results differ: its name, the actual value and the expected value. The name
/// `answer` denotes the whole result.
pub type Difference = (String, String, String);

/// Lists the fields in which two results differ. The list is empty if the results are equal.
pub fn differences(actual: Result<&Reply, ErrorCode>, expected: &OpResult) -> Vec<Difference> {
    let mut all = Vec::new();
    collect_differences(
        actual,
        expected.as_ref().map_err(|error| *error),
        "",
        &mut all,
    );
    all
}

/// Formats differences as a pair of comma-separated lists: the actual values and the expected
/// values.
pub fn contrast(differences: &[Difference]) -> (String, String) {
    let one = |(what, value): (&String, &String)| match what.as_str() {
        "answer" => value.clone(),
        what => format!("{what} {value}"),
    };
    let join = |all: Vec<String>| all.join(", ");
    (
        join(
            differences
                .iter()
                .map(|(what, actual, _)| one((what, actual)))
                .collect(),
        ),
        join(
            differences
                .iter()
                .map(|(what, _, expected)| one((what, expected)))
                .collect(),
        ),
    )
}

/// Appends the differing fields to `all`, with `prefix` before each field's name. If no single
/// field explains the difference, appends the two whole results.
fn collect_differences(
    actual: Result<&Reply, ErrorCode>,
    expected: Result<&Reply, ErrorCode>,
    prefix: &str,
    all: &mut Vec<Difference>,
) {
    let before = all.len();
    let mut differ = |what: &str, actual: String, expected: String| {
        if actual != expected {
            all.push((format!("{prefix}{what}"), actual, expected));
        }
    };
    match (actual, expected) {
        _ if actual == expected => return,
        (Ok(Reply::Multi { results: actual }), Ok(Reply::Multi { results: expected }))
            if actual.len() == expected.len() =>
        {
            for (at, (actual, expected)) in actual.iter().zip(expected).enumerate() {
                collect_differences(Ok(actual), Ok(expected), &format!("part {}: ", at + 1), all);
            }
        }
        (Ok(Reply::MultiRead { results: actual }), Ok(Reply::MultiRead { results: expected }))
            if actual.len() == expected.len() =>
        {
            for (at, (actual, expected)) in actual.iter().zip(expected).enumerate() {
                let actual = actual.as_ref().map_err(|error| *error);
                let expected = expected.as_ref().map_err(|error| *error);
                collect_differences(actual, expected, &format!("part {}: ", at + 1), all);
            }
        }
        (Ok(actual), Ok(expected)) => {
            match (actual, expected) {
                (Reply::Created { path: actual, .. }, Reply::Created { path: expected, .. }) => {
                    differ("path", quoted(actual), quoted(expected));
                }
                (Reply::Data { data: actual, .. }, Reply::Data { data: expected, .. }) => {
                    differ("data", data(actual), data(expected));
                }
                (
                    Reply::Children { names: actual, .. },
                    Reply::Children {
                        names: expected, ..
                    },
                ) => {
                    let without = |some: &[Arc<str>], others: &[Arc<str>]| {
                        let left = some.iter().filter(|name| !others.contains(name));
                        left.cloned().collect::<Vec<_>>()
                    };
                    let (more, fewer) = (without(actual, expected), without(expected, actual));
                    if !more.is_empty() || !fewer.is_empty() {
                        differ(
                            "children besides the others",
                            format_names(&more),
                            format_names(&fewer),
                        );
                    }
                }
                (Reply::Acl { acl: actual, .. }, Reply::Acl { acl: expected, .. }) => {
                    differ("list", acl(actual), acl(expected));
                }
                _ => {}
            }
            if let (Some(actual), Some(expected)) = (actual.stat(), expected.stat()) {
                for ((name, actual), (_, expected)) in
                    stat_fields(actual).into_iter().zip(stat_fields(expected))
                {
                    differ(name, actual, expected);
                }
            }
        }
        _ => {}
    }
    if all.len() == before {
        let text = |result: Result<&Reply, ErrorCode>| match result {
            Ok(answer) => reply(answer),
            Err(error) => error.name().to_owned(),
        };
        all.push((format!("{prefix}answer"), text(actual), text(expected)));
    }
}

fn stat_fields(stat: &Stat) -> [(&'static str, String); 11] {
    [
        ("czxid", stat.czxid.to_string()),
        ("mzxid", stat.mzxid.to_string()),
        ("pzxid", stat.pzxid.to_string()),
        ("version", stat.version.to_string()),
        ("cversion", stat.cversion.to_string()),
        ("aversion", stat.aversion.to_string()),
        ("numChildren", stat.num_children.to_string()),
        ("dataLength", stat.data_length.to_string()),
        ("ephemeralOwner", stat.ephemeral_owner.to_string()),
        ("ctime", stat.ctime.to_string()),
        ("mtime", stat.mtime.to_string()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Zxid;

    #[test]
    fn client_names_are_shortened_outside_quotes() {
        for (written, shortened) in [
            (
                "client 1 and client 12 hold \"office\": client 1 since 0.4s",
                "c1 and c12 hold \"office\": c1 since 0.4s",
            ),
            ("a client holds \"client 1\"", "a client holds \"client 1\""),
        ] {
            assert_eq!(by_name(written), shortened);
        }
    }

    #[test]
    fn durations_may_have_fractions_and_several_units() {
        for text in ["90s", "1m30s", "1.5m", ".025h", "+90000ms", "89s1000000us"] {
            assert_eq!(parse_duration(text), Some(90_000_000), "{text}");
        }
        for (text, us) in [("1ns", 1), ("0s", 0), ("1500ns", 2), ("1d", 86_400_000_000)] {
            assert_eq!(parse_duration(text), Some(us), "{text}");
        }
        assert_eq!(parse_duration("99999999999999999999s"), Some(u64::MAX));
        for text in [
            "", "90", "1.5", "s", "1m30", "-1s", "1 s", "1..5s", "1.+5s", "1e3s", "5sec",
        ] {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }

    #[test]
    fn an_operation_is_written_as_in_a_scenario() {
        let set = Op::SetData {
            path: "/a".into(),
            data: Some(b"say \"x\"".as_slice().into()),
            version: 3,
        };
        assert_eq!(
            op(&set),
            r#"{ set = "/a", data = "say \"x\"", version = 3 }"#
        );
        let bytes = Op::SetData {
            path: "/a".into(),
            data: Some([0xff, 0].as_slice().into()),
            version: -1,
        };
        assert_eq!(op(&bytes), r#"{ set = "/a", data_hex = "ff00" }"#);
    }

    #[test]
    fn only_differing_fields_are_listed() {
        let stat = Stat {
            version: 4,
            mzxid: Zxid::new(1, 9),
            ..Stat::default()
        };
        let data = |text: &str, stat: Stat| Reply::Data {
            data: Some(text.as_bytes().into()),
            stat,
        };
        let older = Stat {
            version: 3,
            mzxid: Zxid::new(1, 7),
            ..stat
        };
        let found = differences(Ok(&data("x", older)), &Ok(data("y", stat)));
        let found: Vec<[&str; 3]> = found.iter().map(|(a, b, c)| [&**a, &**b, &**c]).collect();
        assert_eq!(
            found,
            [
                ["data", "\"x\"", "\"y\""],
                ["mzxid", "⟨1,7⟩", "⟨1,9⟩"],
                ["version", "3", "4"]
            ]
        );
        let gone = differences(Err(ErrorCode::NoNode), &Ok(data("y", stat)));
        assert_eq!(
            gone,
            [(
                "answer".to_owned(),
                "NoNode".to_owned(),
                "\"y\", version 4".to_owned()
            )]
        );
    }
}
