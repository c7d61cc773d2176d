//! Effective once: no external side effect happens twice, even by different clients.
//!
//! A client that takes over from a crashed client cannot learn from ZooKeeper which effects already
//! happened, so it must query the external system.
//!
//! Source: Apache Airflow, "a task instance runs at most once at a time"; Helland, "Idempotence is
//! not a medical condition" (ACM Queue 2012).

use super::workflows::effects;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::{ProcessId, diagnosis};

pub(super) const CHECK: Check = Check {
    name: "effective-once",
    about: "Each side effect outside ZooKeeper happens at most once.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    let mut first = Lookup::new();
    for (record, token) in effects(&history.recipes) {
        finding.examined += 1;
        let (first_record, first_token) = *first.entry(record.object).or_insert((record, token));
        if first_record.at != record.at {
            finding.fail_with_events(history.time(record.at), &[first_record.at, record.at], || {
                let object = history.objects[record.object as usize];
                let client = |index: u32| history.clients()[index as usize].0;
                diagnosis!(
                    EffectiveTwice,
                    "{object} took effect twice: by client {} with token {first_token}, and by client {} with token {token}",
                    client(first_record.client),
                    client(record.client)
                )
                .about((object, ProcessId(client(first_record.client)), first_token))
                .about((ProcessId(client(record.client)), token))
            });
        }
    }
    Ok(finding.with_detail("external side effects".into()))
}

#[cfg(test)]
mod tests {
    use crate::applications::testing::{TestEnsemble, report};
    use zabsim_types::{RecipeStep, Zxid};

    #[test]
    fn a_second_effect_on_the_same_object_is_found() {
        let mut ensemble = TestEnsemble::new(2, 1);
        let effect = |token| RecipeStep::TookEffect { token: Zxid(token) };
        ensemble.step(1, "/etl/0/load", effect(5));
        ensemble.step(2, "/etl/1/load", effect(7));
        let legal = report(&ensemble.clone().finish(), "effective-once");
        assert!(legal.ok() && legal.examined == 2, "{}", legal.detail);
        ensemble.step(2, "/etl/0/load", effect(9));
        let twice = report(&ensemble.finish(), "effective-once").detail;
        assert!(twice.contains("/etl/0/load took effect twice"), "{twice}");
    }
}
