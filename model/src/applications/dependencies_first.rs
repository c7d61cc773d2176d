//! Dependencies first: a task takes effect only after all of its dependencies have taken effect in
//! the same workflow run.
//!
//! Source: Apache Airflow's default trigger rule, `all_success`.

use super::workflows::{Workflows, effects};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::workflow::TaskPath;
use zabsim_types::{ProcessId, diagnosis};

pub(super) const CHECK: Check = Check {
    name: "dependencies-first",
    about: "A workflow task takes effect only after all its dependencies.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let workflows = Workflows::new(evidence)?;
    let history = &evidence.history;
    let mut finding = evidence.finding();
    for (record, _) in effects(&history.recipes) {
        let path = history.objects[record.object as usize];
        let Some(task_path) = TaskPath::parse(path) else {
            continue;
        };
        let Some(workflow) = workflows.definitions.get(task_path.workflow) else {
            continue;
        };
        let mut tasks = workflow.tasks.iter();
        let Some(task) = tasks.find(|task| task.name == task_path.task) else {
            continue;
        };
        for dependency in &task.after {
            finding.examined += 1;
            let dependency_effect = workflows
                .effects
                .get(&*format!("{}/{dependency}", task_path.run));
            if dependency_effect.is_none_or(|dependency_effect| *dependency_effect > record.at) {
                finding.fail_with_events(history.time(record.at), &[record.at], || {
                    let client = history.clients()[record.client as usize].0;
                    diagnosis!(
                        RanBeforeDependency,
                        "client {client} executed {path} before its dependency {dependency}"
                    )
                    .about((ProcessId(client), path))
                });
            }
        }
    }
    Ok(finding.with_detail("task dependencies".into()))
}

#[cfg(test)]
mod tests {
    use crate::applications::testing::{TestEnsemble, create, report, set};
    use zabsim_types::{RecipeStep, Zxid};

    #[test]
    fn a_task_before_its_dependency_is_found() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/etl"));
        ensemble.execute(1, set("/etl", "at *: a; b; c after a b"));
        let effect = RecipeStep::TookEffect { token: Zxid(1) };
        ensemble.step(1, "/etl/0/a", effect);
        let mut early = ensemble.clone();
        ensemble.step(1, "/etl/0/b", effect);
        ensemble.step(1, "/etl/0/c", effect);
        let legal = report(&ensemble.finish(), "dependencies-first");
        assert!(legal.ok() && legal.examined == 2, "{}", legal.detail);
        early.step(1, "/etl/1/b", effect);
        early.step(1, "/etl/0/c", effect);
        early.step(1, "/etl/0/b", effect);
        let detail = report(&early.finish(), "dependencies-first").detail;
        assert!(
            detail.contains("/etl/0/c before its dependency b"),
            "{detail}"
        );
    }
}
