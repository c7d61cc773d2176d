//! Summarizes the `k-exclusion` and stale-write messages of earlier releases.

use zabsim_types::simplify::without_call_ids;

/// Rewrites the message as a sentence that explains the violation. Returns `None` if it has neither
/// of the two known forms.
pub fn summary(message: &str) -> Option<String> {
    too_many_holders(message).or_else(|| stale_write(&without_call_ids(message)))
}

/// Simplifies a `k-exclusion` message.
fn too_many_holders(message: &str) -> Option<String> {
    let (headline, client_list) = message.split_once("; clients ")?;
    let (clients, _) = client_list.split_once(", whose sessions all live at ")?;
    let (holders, limit) = headline.rsplit_once(" at once, and ")?;
    let (_, object) = holders.split_once(" hold ")?;
    let limit = limit.strip_suffix(" may")?;
    let names: Vec<String> = clients.split(", ").map(|id| format!("c{id}")).collect();
    let (last, others) = names.split_last()?;
    let sessions = match others {
        [_] => "both sessions are",
        _ => "all their sessions are",
    };
    let limit = match limit {
        "1" => String::new(),
        limit => format!(" (the limit is {limit})"),
    };
    let others = others.join(", ");
    Some(format!(
        "{others} and {last} hold {object} concurrently{limit}, and {sessions} alive"
    ))
}

/// Simplifies the message for a conditional write that succeeded despite a version mismatch. The
/// node's previous version is inferred from the result.
fn stale_write(message: &str) -> Option<String> {
    let (_, write) = message
        .strip_prefix("transaction ")?
        .split_once(" (client ")?;
    let (client, write) = write.split_once(": set ")?;
    let (write, new_version) =
        write.split_once("): the model says BadVersion, but it was set, version ")?;
    let (write, expected_version) = write.rsplit_once(", version = ")?;
    let path = write
        .split_once(", data = ")
        .map_or(write, |(path, _)| path);
    let (expected_version, new_version): (i64, i64) =
        (expected_version.parse().ok()?, new_version.parse().ok()?);
    let old_version = new_version - 1;
    (old_version != expected_version).then(|| {
        format!(
            "c{client} set {path} with expected version {expected_version}, but the version was \
             {old_version}. The write succeeded instead of returning BadVersion"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_holders_are_named() {
        let simplified = |clients, limit| {
            summary(&format!(
                "2 hold /l at once, and {limit} may; clients {clients}, whose sessions all live at ⟨1,68⟩"
            )).expect("a known form")
        };
        assert_eq!(
            simplified("5, 1", 1),
            "c5 and c1 hold /l concurrently, and both sessions are alive"
        );
        assert_eq!(
            simplified("1, 2, 3", 2),
            "c1, c2 and c3 hold /l concurrently (the limit is 2), and all their sessions are \
             alive"
        );
    }

    #[test]
    fn a_stale_write_reports_both_versions() {
        let message = |version| {
            format!(
                "transaction ⟨1,68⟩ (call 7 of client 1 ({{ set = \"/r\", data = \"1.1\", version = 0 }})): \
                 the model says BadVersion, but it was set, version {version}"
            )
        };
        let simplified = |version| summary(&message(version)).expect("a known form");
        assert_eq!(
            simplified(2),
            "c1 set /r with expected version 0, but the version was 1. The write succeeded \
             instead of returning BadVersion"
        );
        // The server's version matched the request, so only the model's version differed.
        assert_eq!(summary(&message(1)), None);
    }
}
