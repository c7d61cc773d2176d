//! Short descriptions of client operations and their results, for timelines and messages.

use zabsim_types::{Op, Reply};

/// Describes a request in a few words.
pub fn describe_op(op: &Op) -> String {
    match op {
        Op::Create { path, .. } => format!("create {path}"),
        Op::Delete { path, .. } => format!("delete {path}"),
        Op::SetData { path, .. } => format!("set {path}"),
        Op::GetData { path, .. } => format!("get {path}"),
        Op::Exists { path, .. } => format!("exists {path}"),
        Op::GetChildren { path, .. } => format!("children of {path}"),
        Op::Sync { path, .. } => format!("sync {path}"),
        Op::Check { path, .. } => format!("check {path}"),
        Op::Multi { ops } => {
            let parts: Vec<String> = ops.iter().map(describe_op).collect();
            format!("multi ({})", parts.join(", "))
        }
        Op::CloseSession => "close the session".to_string(),
        Op::GetAcl { path } => format!("ACL of {path}"),
        Op::SetAcl { path, .. } => format!("set the ACL of {path}"),
        Op::AddAuth { scheme, .. } => format!("authenticate with {scheme}"),
        Op::WhoAmI => "who am I".to_string(),
        Op::DeleteContainer { path } => format!("delete the container {path}"),
        Op::AddWatch { path, .. } => format!("watch {path}"),
        Op::RemoveWatches { path, .. } => format!("remove watches of {path}"),
        Op::CheckWatches { path, .. } => format!("check watches of {path}"),
        Op::MultiRead { ops } => {
            let parts: Vec<String> = ops.iter().map(describe_op).collect();
            format!("read ({})", parts.join(", "))
        }
        Op::GetEphemerals { prefix } => format!("ephemerals below {prefix}"),
        Op::GetAllChildrenNumber { path } => format!("count descendants of {path}"),
        Op::Reconfig { .. } => "reconfigure".to_string(),
    }
}

pub(crate) fn describe_reply(reply: &Reply) -> String {
    match reply {
        Reply::Created { path, .. } => format!("created {path}"),
        Reply::Deleted => "deleted".to_string(),
        Reply::Set { stat } => format!("set, version {}", stat.version),
        Reply::Data { data, stat } => {
            let shown = match data.as_deref() {
                None => "no data".to_string(),
                Some(bytes) if bytes.len() <= 40 => match std::str::from_utf8(bytes) {
                    Ok(text) => format!("{text:?}"),
                    Err(_) => format!("{} bytes", bytes.len()),
                },
                Some(bytes) => format!("{} bytes", bytes.len()),
            };
            format!("{shown}, version {}", stat.version)
        }
        Reply::Exists { stat } => format!("exists, version {}", stat.version),
        Reply::Children { names, .. } => match names.len() {
            0 => "none".to_string(),
            1..=5 => names.join(" "),
            more => format!("{more} children"),
        },
        Reply::Synced { .. } => "done".to_string(),
        Reply::Checked => "as expected".to_string(),
        Reply::Multi { .. } => "committed".to_string(),
        Reply::MultiFailed { errors } => {
            // Find the part that failed. The others report Ok (0) or RuntimeInconsistency (-2).
            let first_error = errors
                .iter()
                .find(|error| error.code() != 0 && error.code() != -2);
            match first_error {
                Some(error) => format!("aborted ({error})"),
                None => "aborted".to_string(),
            }
        }
        Reply::Closed => "closed".to_string(),
        Reply::Acl { acl, stat } => format!("{acl:?}, version {}", stat.aversion),
        Reply::AclSet { stat } => format!("set, version {}", stat.aversion),
        Reply::Identities { ids } => format!("{ids:?}"),
        Reply::MultiRead { results } => format!("{} results", results.len()),
        Reply::Ephemerals { paths } => format!("{} znodes", paths.len()),
        Reply::ChildrenNumber { number } => number.to_string(),
        _ => "done".to_string(),
    }
}
