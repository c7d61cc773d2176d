//! Finds the workloads that cannot run on a scenario's starting tree. They would test nothing, get
//! stuck, or violate a check although the servers are correct.

use super::Scenario;
use zabsim_model::{InitialNode, InitialTree};
use zabsim_types::{AclEntry, Error, Perms, error};
use zabsim_workloads::WorkloadKind;

impl Scenario {
    /// Returns a message with a hint for each workload that conflicts with `tree`. A fully
    /// generated scenario may use any workload.
    pub fn tree_conflicts(&self, tree: &InitialTree) -> Vec<Error> {
        let is_used = |kind: &&WorkloadKind| {
            self.generate_all || self.workloads.iter().any(|it| it.kind == **kind)
        };
        let kinds = WorkloadKind::ALL.iter().filter(is_used);
        kinds
            .filter_map(|kind| self.tree_conflict(*kind, tree))
            .collect()
    }

    fn tree_conflict(&self, kind: WorkloadKind, tree: &InitialTree) -> Option<Error> {
        use WorkloadKind::{Airflow, Barrier, Beam, Commitment, Members};
        let name = kind.name();
        let root = match kind.root() {
            Some(root) => root.to_string(),
            None if kind == Members => return None,
            None => format!("/{name}"),
        };
        // These workloads and their checks assume that every node below the root is from this run.
        let (is_exclusive, prefix) = (
            matches!(kind, Airflow | Barrier | Beam | Commitment),
            format!("{root}/"),
        );
        if is_exclusive && tree.nodes().iter().any(|it| it.path.starts_with(&prefix)) {
            return Some(error!("the workload {name} needs an empty {root}, but the starting tree has nodes there").hint("use another workload, or a tree without these nodes"));
        }
        let parent = tree.node(&root).or_else(|| tree.node("/"))?;
        (!self.plan.ensemble.skip_acl && !allows_children(parent)).then(|| {
            error!(
                "the workload {name} cannot create its nodes, because the starting tree has an ACL \
                 on {}",
                parent.path
            )
            .hint("set `skip_acl = true`, or use another workload")
        })
    }
}

/// Whether a client that has not authenticated may be able to create children of `node`.
fn allows_children(node: &InitialNode) -> bool {
    let allows = |entry: &AclEntry| {
        entry.perms.allows(Perms::CREATE) && matches!(&*entry.id.scheme, "world" | "ip")
    };
    node.acl.is_open() || node.acl.entries().iter().any(allows)
}
