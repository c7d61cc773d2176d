//! Every due run: a workflow eventually executes exactly its scheduled runs, including those that
//! came due while no scheduler was active.
//!
//! A *date* is a scheduled time, in seconds since the simulation started. A scheduler *plans* a
//! workflow run by creating the run's node. It must not plan a run for a date outside the schedule,
//! or before that date arrives.
//!
//! A workflow may have an end time. Every task that was due by then must have taken effect. This
//! rule applies only if the simulation ended with a fault-free period (`Options::quiet_end`).
//!
//! Source: Apache Airflow's `catchup`, which creates a run for each interval that has none.

use super::workflows::Workflows;
use crate::checks::replay::history::NEVER;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::{diagnosis, parent_of};

pub(super) const CHECK: Check = Check {
    name: "every-due-run",
    about: "A workflow runs only when it is due, and every due run eventually completes all its \
            tasks.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let workflows = Workflows::new(evidence)?;
    let mut finding = evidence.finding();
    for (run, plan) in workflows.plans.in_order() {
        let definition = parent_of(run).and_then(|parent| workflows.definitions.get(parent));
        let date = run
            .rsplit('/')
            .next()
            .and_then(|date| date.parse::<u64>().ok());
        let (Some(workflow), Some(date)) = (definition, date) else {
            continue;
        };
        finding.examined += 1;
        let planned = evidence.seen(plan.created);
        if !workflow.schedule.has(date) || planned.as_ms() < date * 1_000 {
            finding.fail(planned, || {
                let created = plan.created;
                diagnosis!(
                    PlannedForUnknownWorkflow,
                    "{run} was planned at {created}, which does not match its workflow \
                     \"{workflow}\""
                )
                .about((run, created))
            });
        }
    }
    let end = evidence.history.time(NEVER);
    for (path, workflow) in workflows.definitions.in_order() {
        let Some(until_ms) = workflow.until_ms.filter(|_| evidence.options.quiet_end) else {
            continue;
        };
        for date in workflow.due_times(until_ms) {
            finding.examined += 1;
            let run = format!("{path}/{date}");
            let is_missing =
                |name: &&str| !workflows.effects.contains_key(&*format!("{run}/{name}"));
            let names = workflow.tasks.iter().map(|task| &*task.name);
            let missing: Vec<&str> = names.filter(is_missing).collect();
            if missing.is_empty() {
                continue;
            }
            finding.fail(end, || {
                let reason = match workflows.plans.contains_key(&*run) {
                    true => {
                        diagnosis!(DueRunIncomplete, "{} never took effect", missing.join(", "))
                    }
                    false => diagnosis!(DueRunNeverPlanned, "no client planned it"),
                };
                reason
                    .map_message(|reason| {
                        format!("{run} was due {date} s after the start, but {reason}")
                    })
                    .about(&run)
            });
        }
    }
    Ok(finding.with_detail(format!(
        "planned or due runs of {} workflows",
        workflows.definitions.len()
    )))
}

#[cfg(test)]
mod tests {
    use crate::applications::testing::{TestEnsemble, create, report, set};
    use zabsim_types::{RecipeStep, Zxid};

    #[test]
    fn a_skipped_date_and_a_skipped_task_are_found() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/etl"));
        ensemble.execute(1, set("/etl", "at * until 1500 ms: a; b"));
        ensemble.execute(1, create("/etl/0"));
        let record_effect = |ensemble: &mut TestEnsemble, task| {
            ensemble.step(1, task, RecipeStep::TookEffect { token: Zxid(1) });
        };
        let detail = |ensemble: &TestEnsemble| {
            let mut run = ensemble.clone().finish();
            let early = report(&run, "every-due-run");
            assert!(
                early.ok() && early.examined == 1,
                "the run is not quiescent yet"
            );
            run.options.quiet_end = true;
            let report = report(&run, "every-due-run");
            assert_eq!(report.examined, 3);
            (report.ok(), report.detail)
        };
        record_effect(&mut ensemble, "/etl/0/a");
        assert!(
            detail(&ensemble)
                .1
                .contains("/etl/0 was due 0 s after the start, but b never")
        );
        record_effect(&mut ensemble, "/etl/0/b");
        let never = detail(&ensemble).1;
        assert!(
            never.contains("/etl/1 was due 1 s after the start, but no client"),
            "{never}"
        );
        record_effect(&mut ensemble, "/etl/1/a");
        record_effect(&mut ensemble, "/etl/1/b");
        assert!(detail(&ensemble).0);
    }

    #[test]
    fn a_run_that_is_not_due_is_found() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/etl"));
        ensemble.execute(1, set("/etl", "at 0: a"));
        ensemble.execute(1, create("/etl/0"));
        ensemble.step(1, "/etl/0/a", RecipeStep::TookEffect { token: Zxid(1) });
        assert!(report(&ensemble.clone().finish(), "every-due-run").ok());
        for date in ["/etl/7", "/etl/60"] {
            let mut ensemble = ensemble.clone();
            ensemble.execute(1, create(date));
            let detail = report(&ensemble.finish(), "every-due-run").detail;
            assert!(detail.contains(date), "{detail}");
        }
    }
}
