//! Configuration forward: the configuration in use never goes back to an older version.
//!
//! A *version* is the zxid of a change to the configuration. A client never switches to an older
//! version. This holds even in a new session, although the servers guarantee monotonic reads only
//! within a session.
//!
//! A scheduler *plans* each workflow run (see `workflows.rs`). The plan must use the version that
//! is newest when the plan is committed. The run's tasks must take effect under that version or a
//! newer one.
//!
//! Source: "monotonic reads" and "writes follow reads" in Terry et al., "Session guarantees for
//! weakly consistent replicated data" (PDIS'94), applied to processes instead of sessions.

use super::workflows::{Plan, Workflows};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::workflow::TaskPath;
use zabsim_types::{ProcessId, RecipeStep, Zxid, diagnosis};

pub(super) const CHECK: Check = Check {
    name: "configuration-forward",
    about: "Neither a client nor a workflow run reverts to an older configuration.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let workflows = Workflows::new(evidence)?;
    let history = &evidence.history;
    let mut finding = evidence.finding();
    // The version that each client uses, by client index. A client follows only one configuration.
    let mut versions_in_use: Lookup<u32, Zxid> = Lookup::new();
    for record in &history.recipes {
        let client = history.clients()[record.client as usize].0;
        let object = history.objects[record.object as usize];
        let in_use = versions_in_use.entry(record.client).or_default();
        match record.step {
            RecipeStep::Follows { change } => {
                finding.examined += 1;
                if change < *in_use {
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        diagnosis!(
                            ConfigurationWentBack,
                            "client {client} uses version {change} of {object} after using the \
                             newer version {in_use}"
                        )
                        .about((
                            ProcessId(client),
                            change,
                            object,
                            *in_use,
                        ))
                    });
                }
                *in_use = change;
            }
            RecipeStep::TookEffect { .. } => {
                let run = TaskPath::parse(object).map(|task_path| task_path.run);
                let Some(plan) = run.and_then(|run| workflows.plans.get(run)) else {
                    continue;
                };
                finding.examined += 1;
                if *in_use < plan.config_used {
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        let config_used = plan.config_used;
                        diagnosis!(
                            RanWithOlderConfiguration,
                            "client {client} executed {object} with configuration {in_use}, but the \
                             run was planned with configuration {config_used}"
                        ).about((ProcessId(client), object, *in_use, config_used))
                    });
                }
            }
            _ => {}
        }
    }
    for (run, plan) in workflows.plans.in_order() {
        let Plan {
            created,
            config_used,
            newest_config,
        } = plan;
        finding.examined += 1;
        if config_used != newest_config {
            finding.fail(evidence.seen(*created), || {
                diagnosis!(
                    PlannedWithOlderConfiguration,
                    "{run} was planned at {created} with configuration {config_used}, but the \
                     latest was {newest_config}"
                )
                .about((run, created, config_used, newest_config))
            });
        }
    }
    Ok(finding.with_detail("uses of a configuration".into()))
}

#[cfg(test)]
mod tests {
    use crate::applications::testing::{TestEnsemble, create, report, set};
    use zabsim_types::{RecipeStep, Zxid};

    const NAME: &str = "configuration-forward";

    fn record_version_in_use(ensemble: &mut TestEnsemble, client: u32, change: u64) {
        let change = Zxid(change);
        ensemble.step(client, "/config", RecipeStep::Follows { change });
    }

    #[test]
    fn reverting_to_an_older_configuration_is_found() {
        let mut ensemble = TestEnsemble::new(2, 1);
        record_version_in_use(&mut ensemble, 1, 5);
        record_version_in_use(&mut ensemble, 2, 4);
        record_version_in_use(&mut ensemble, 1, 6);
        assert!(report(&ensemble.clone().finish(), NAME).ok());
        record_version_in_use(&mut ensemble, 1, 5);
        let detail = report(&ensemble.finish(), NAME).detail;
        assert!(detail.contains("client 1 uses version"), "{detail}");
    }

    /// Returns an ensemble with two clients and one planned run, and the newest configuration's
    /// zxid. The plan uses that configuration if `uses_newest` is set, and otherwise the previous
    /// one.
    fn ensemble_with_planned_run(uses_newest: bool) -> (TestEnsemble, Zxid) {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/etl"));
        ensemble.execute(1, set("/etl", "at *: a"));
        let old = ensemble.execute(1, create("/config"));
        let new = ensemble.execute(1, set("/config", "2"));
        let config_used = if uses_newest { new } else { old };
        ensemble.execute(1, create("/etl/0"));
        ensemble.execute(1, set("/etl/0", &config_used.0.to_string()));
        record_version_in_use(&mut ensemble, 2, old.0);
        (ensemble, new)
    }

    #[test]
    fn a_task_with_an_older_configuration_than_its_plan_is_found() {
        let (mut ensemble, new) = ensemble_with_planned_run(true);
        let effect = RecipeStep::TookEffect { token: Zxid(9) };
        let mut late = ensemble.clone();
        record_version_in_use(&mut ensemble, 2, new.0);
        ensemble.step(2, "/etl/0/a", effect);
        let legal = report(&ensemble.finish(), NAME);
        assert!(legal.ok() && legal.examined == 4, "{}", legal.detail);
        late.step(2, "/etl/0/a", effect);
        let detail = report(&late.finish(), NAME).detail;
        assert!(detail.contains("client 2 executed /etl/0/a"), "{detail}");
    }

    #[test]
    fn a_run_planned_with_a_stale_configuration_is_found() {
        let detail = report(&ensemble_with_planned_run(false).0.finish(), NAME).detail;
        assert!(detail.contains("/etl/0 was planned at"), "{detail}");
    }
}
