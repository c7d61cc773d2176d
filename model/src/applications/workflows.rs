//! Collects the input of the workflow checks: workflow definitions ([`zabsim_types::workflow`]) and
//! plans from the committed log, and the tasks' effects from the history.
//!
//! A *workflow run* is one scheduled execution of a workflow. A scheduler *plans* the run by
//! creating a child of the workflow's node. The child's data is the configuration version to use.
//!
//! The workflow checks examine a run only if the log contains the workflow's definition and, after
//! that, the run's plan. Definitions and plans that existed before the log's first transaction are
//! left out, because the history does not show which of their tasks have already taken effect.

use crate::TxnKind;
use crate::checks::replay::history::{At, RecipeRecord};
use crate::checks::{Evidence, Skipped};
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::workflow::Workflow;
use zabsim_types::{RecipeStep, Zxid, parent_of};

/// All workflows of one simulation.
pub(crate) struct Workflows<'a> {
    /// The latest definition of each workflow, by path.
    pub definitions: Lookup<&'a str, Workflow>,
    /// The plan of each workflow run, by path.
    pub plans: Lookup<&'a str, Plan>,
    /// The history position at which each task first took effect, by the task's path.
    pub effects: Lookup<&'a str, At>,
}

/// How a workflow run was planned.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    /// The transaction that wrote the plan to the run's node.
    pub created: Zxid,
    /// The zxid of the configuration with which the run was planned.
    pub config_used: Zxid,
    /// The zxid of the configuration that was newest when the plan was committed.
    pub newest_config: Zxid,
}

impl<'a> Workflows<'a> {
    /// Collects the workflows. Without a committed log, returns the reason to skip the check.
    pub fn new(evidence: &Evidence<'a>) -> Result<Workflows<'a>, Skipped> {
        let replay = evidence.replay.as_ref().ok_or(Skipped::NoCommittedLog)?;
        let mut workflows = Workflows {
            definitions: Lookup::new(),
            plans: Lookup::new(),
            effects: Lookup::new(),
        };
        let history = &evidence.history;
        for (record, _) in effects(&history.recipes) {
            let task = history.objects[record.object as usize];
            workflows.effects.entry(task).or_insert(record.at);
        }
        // Skip the log if the history has no workflows.
        if !history.recipes.iter().any(is_workflow_step) {
            return Ok(workflows);
        }
        let configurations: LookupSet<&str> = history
            .recipes
            .iter()
            .filter(|record| matches!(record.step, RecipeStep::Follows { .. }))
            .map(|record| history.objects[record.object as usize])
            .collect();
        let starting = replay
            .starting
            .select(&|path| configurations.contains(path));
        let newest_config = starting.iter().map(|node| node.mzxid).max();
        let mut newest_config = newest_config.unwrap_or(Zxid::ZERO);
        for txn in &replay.witness.txns {
            txn.what.each_part(&mut |part| {
                let (TxnKind::Create { path, data, .. } | TxnKind::SetData { path, data }) = part
                else {
                    return;
                };
                let data = data.as_deref().unwrap_or_default();
                if configurations.contains(&**path) {
                    newest_config = txn.zxid;
                } else if let Some(workflow) = Workflow::parse(data) {
                    workflows.definitions.insert(path, workflow);
                } else if parent_of(path)
                    .is_some_and(|parent| workflows.definitions.contains_key(parent))
                {
                    let number = std::str::from_utf8(data).ok();
                    let number = number.and_then(|number| number.parse().ok());
                    let plan = Plan {
                        created: txn.zxid,
                        config_used: Zxid(number.unwrap_or(0)),
                        newest_config,
                    };
                    workflows.plans.insert(path, plan);
                }
            });
        }
        Ok(workflows)
    }
}

/// The steps in which a client reported an external side effect (`TookEffect`), in order. Each
/// comes with its fencing token.
pub(crate) fn effects(records: &[RecipeRecord]) -> impl Iterator<Item = (&RecipeRecord, Zxid)> {
    records.iter().filter_map(|record| match record.step {
        RecipeStep::TookEffect { token } => Some((record, token)),
        _ => None,
    })
}

fn is_workflow_step(record: &RecipeRecord) -> bool {
    matches!(
        record.step,
        RecipeStep::TookEffect { .. } | RecipeStep::Follows { .. }
    )
}
