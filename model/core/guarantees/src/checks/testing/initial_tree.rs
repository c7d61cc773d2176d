//! Checks test histories that start from existing nodes and sessions.

use super::TestEnsemble;
use crate::checks::{Check, diagnose_from};
use crate::{InitialNode, InitialTree};
use std::collections::BTreeMap;
use zabsim_types::{Acl, SessionId, Stat, Zxid};

/// The session that owns the initial tree's ephemeral nodes, which are those named `ephemeral`.
pub(crate) const OWNER: SessionId = SessionId(0x77);

/// The zxid that created the initial node with this index.
pub(crate) fn zxid_of(index: usize) -> Zxid {
    Zxid::new(1, index as u32 + 1)
}

/// Starts one client on a tree with these paths and data, and runs `steps`. Returns the code of the
/// violation of `check`, or `None` if the check passes.
pub(crate) fn violation_on_tree(
    applications: &'static [Check],
    check: &str,
    nodes: &[(&str, &str)],
    steps: impl FnOnce(&mut TestEnsemble),
) -> Option<String> {
    let nodes = nodes.iter().enumerate().map(|(index, &(path, data))| {
        let stat = Stat {
            czxid: zxid_of(index),
            mzxid: zxid_of(index),
            pzxid: zxid_of(index),
            ephemeral_owner: match path.ends_with("/ephemeral") {
                true => OWNER,
                false => SessionId::NONE,
            },
            ..Stat::default()
        };
        InitialNode::new(path.into(), Some(data.as_bytes().into()), Acl::OPEN, &stat)
    });
    let sessions = BTreeMap::from([(OWNER, 4_000)]);
    let tree = InitialTree::new(Zxid::ZERO, sessions, nodes.collect()).expect("the tree is valid");
    let mut ensemble = TestEnsemble::starting_from(&tree, 1);
    steps(&mut ensemble);
    let mut run = ensemble.finish();
    run.options.quiet_end = true;
    run.options.applications = applications;
    let all = diagnose_from(Some(&tree), &run.history, Some(&run.witness), &run.options);
    let found = all.into_iter().find(|one| one.report.name == check);
    let found = found.expect("the check exists");
    assert!(found.report.examined > 0, "{}", found.report.detail);
    found.cause.map(|cause| cause.code.to_string())
}
