//! Fencing: once a resource has accepted a write with a newer lock token, it accepts none with an
//! older one.
//!
//! A resource must accept a write if and only if the write's token is at least the greatest token
//! that the resource has accepted so far. Fencing makes side effects exclusive. A lock alone cannot
//! do that, because a paused client may still assume that it holds the lock.
//!
//! Source: Burrows, "The Chubby lock service" (OSDI'06), sequencers; Kleppmann, "How to do
//! distributed locking" (2016); CURATOR-537.

use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::{ProcessId, RecipeStep, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "fencing",
    about: "A fenced resource rejects a write whose token is older than one that it has accepted.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let mut finding = evidence.finding();
    let history = &evidence.history;
    // The greatest accepted token, indexed by object.
    let mut newest = vec![Zxid::ZERO; history.objects.len()];
    let mut rejected = 0;
    for record in &history.recipes {
        let RecipeStep::FencedWrite { token, accepted } = record.step else {
            continue;
        };
        finding.examined += 1;
        let newest = &mut newest[record.object as usize];
        let is_current = token >= *newest;
        if accepted != is_current {
            finding.fail_with_events(history.time(record.at), &[record.at], || {
                let verb = if accepted { "accepted" } else { "rejected" };
                let object = history.objects[record.object as usize];
                let client = history.clients()[record.client as usize].0;
                diagnosis!(
                    WrongFencingDecision,
                    "{object} {verb} a write from client {client} with fencing token {token}; the \
                     newest token was {newest}"
                )
                .about((object, ProcessId(client), token, *newest))
                .with("write", if accepted { "accepted" } else { "refused" })
            });
        }
        if accepted {
            *newest = token.max(*newest);
        } else {
            rejected += 1;
        }
    }
    Ok(finding.with_detail(format!("writes to fenced resources, {rejected} rejected")))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, report};
    use zabsim_types::{RecipeStep, Zxid};

    fn write(token: u64, accepted: bool) -> RecipeStep {
        RecipeStep::FencedWrite {
            token: Zxid(token),
            accepted,
        }
    }

    #[test]
    fn only_writes_with_an_older_token_are_rejected() {
        for (last, ok) in [
            (write(3, false), true),
            (write(3, true), false),
            (write(5, true), true),
            (write(6, false), false),
        ] {
            let mut ensemble = TestEnsemble::new(2, 1);
            ensemble.step(1, "/lock", write(3, true));
            ensemble.step(2, "/lock", write(5, true));
            ensemble.step(1, "/other", write(1, true));
            ensemble.step(1, "/lock", last);
            let report = report(&ensemble.finish(), "fencing");
            assert_eq!(report.ok(), ok, "{last:?}: {}", report.detail);
            assert_eq!(report.examined, 4);
        }
    }
}
