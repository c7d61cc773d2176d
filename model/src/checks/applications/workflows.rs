//! What the log says of workflows ([`zabsim_types::workflow`]), and the history of their tasks: shared by the checks of workflows.

use crate::checks::replay::history::{At, Deed};
use crate::checks::{Evidence, NO_WITNESS};
use crate::committed_log::TxnKind;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::workflow::Workflow;
use zabsim_types::{RecipeStep, Zxid, parent_of};

/// The workflows of a run.
pub(crate) struct Workflows<'a> {
    /// As each was told last, by its path.
    pub known: Lookup<&'a str, Workflow>,
    /// By the path of a run.
    pub plans: Lookup<&'a str, Plan>,
    /// By the path of a task, when it took effect first.
    pub effects: Lookup<&'a str, At>,
}

/// How a run came to be.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    /// The transaction that made its node.
    pub made: Zxid,
    /// That of the configuration which it was planned by.
    pub by: Zxid,
    /// That of the newest configuration then.
    pub newest: Zxid,
}

impl<'a> Workflows<'a> {
    pub fn new(evidence: &Evidence<'a>) -> Result<Workflows<'a>, &'static str> {
        let replay = evidence.replay.as_ref().ok_or(NO_WITNESS)?;
        let mut all = Workflows {
            known: Lookup::new(),
            plans: Lookup::new(),
            effects: Lookup::new(),
        };
        let history = &evidence.history;
        for (deed, _) in effects(&history.recipes) {
            let task = history.objects[deed.object as usize];
            all.effects.entry(task).or_insert(deed.at);
        }
        // The log need not be read where nobody runs workflows.
        if !history.recipes.iter().any(is_of_workflows) {
            return Ok(all);
        }
        let configurations: LookupSet<&str> = history
            .recipes
            .iter()
            .filter(|deed| matches!(deed.step, RecipeStep::Follows { .. }))
            .map(|deed| history.objects[deed.object as usize])
            .collect();
        let mut newest = Zxid::ZERO;
        for txn in &replay.witness.txns {
            txn.what.each_part(&mut |part| {
                let (TxnKind::Create { path, data, .. } | TxnKind::SetData { path, data }) = part
                else {
                    return;
                };
                let data = data.as_deref().unwrap_or_default();
                if configurations.contains(&**path) {
                    newest = txn.zxid;
                } else if let Some(workflow) = Workflow::parse(data) {
                    all.known.insert(path, workflow);
                } else if parent_of(path).is_some_and(|above| all.known.contains_key(above)) {
                    let number = std::str::from_utf8(data).ok();
                    let number = number.and_then(|number| number.parse().ok());
                    let plan = Plan {
                        made: txn.zxid,
                        by: Zxid(number.unwrap_or(0)),
                        newest,
                    };
                    all.plans.insert(path, plan);
                }
            });
        }
        Ok(all)
    }
}

/// What took effect, in order, with the token by which it was let in.
pub(crate) fn effects(deeds: &[Deed]) -> impl Iterator<Item = (&Deed, Zxid)> {
    deeds.iter().filter_map(|deed| match deed.step {
        RecipeStep::TookEffect { token } => Some((deed, token)),
        _ => None,
    })
}

fn is_of_workflows(deed: &Deed) -> bool {
    matches!(
        deed.step,
        RecipeStep::TookEffect { .. } | RecipeStep::Follows { .. }
    )
}
