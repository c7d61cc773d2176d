//! Rollout: a client never installs an older release, and eventually installs the newest.
//!
//! Releases are published as versions of a node's data. Each version that a client installs must
//! have a higher zxid than the client's previous version, even if the previous version was
//! installed in an earlier session. If the run ended with a fault-free period
//! (`Options::quiet_end`), each client that exited normally must have installed the node's last
//! version.
//!
//! Source: Terry et al., "Session guarantees for weakly consistent replicated data" (PDIS'94),
//! monotonic reads, applied to processes instead of sessions; Kubernetes' level-triggered
//! controllers, which act on the latest state rather than on each change.

use crate::checks::replay::history::{At, NEVER};
use crate::checks::replay::node_lifetimes::{Change, lifetimes_of};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::{HistoryKind, ProcessId, RecipeStep, SessionChange, Zxid, diagnosis};

pub(super) const CHECK: Check = Check {
    name: "rollout",
    about: "A client never installs an older release, and eventually has the latest.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    let mut finding = evidence.finding();
    // The last installed version and its history position, by client index and node path.
    let mut installed: Lookup<(u32, &str), (Zxid, At)> = Lookup::new();
    for record in &history.recipes {
        let RecipeStep::Installed { change } = record.step else {
            continue;
        };
        finding.examined += 1;
        let object = history.objects[record.object as usize];
        let before = installed.insert((record.client, object), (change, record.at));
        if let Some((before, installed_at)) = before
            && before >= change
        {
            finding.fail_with_events(history.time(record.at), &[installed_at, record.at], || {
                let client = history.clients()[record.client as usize].0;
                diagnosis!(
                    InstalledOlderVersion,
                    "client {client} installed version {change} of {object} after installing \
                     version {before}"
                )
                .about((ProcessId(client), change, object, before))
            });
        }
    }
    if evidence.options.quiet_end && !installed.is_empty() {
        // Only clients that closed their session must be up to date. Killed clients are exempt.
        let mut closed_clients: LookupSet<ProcessId> = LookupSet::new();
        for (_, event) in history.notifications() {
            if let HistoryKind::Session { change } = &event.kind {
                match change {
                    SessionChange::Closed => closed_clients.insert(event.process),
                    _ => closed_clients.remove(&event.process),
                };
            }
        }
        let changes_by_path = lifetimes_of(replay);
        let end = history.time(NEVER);
        for ((client, object), (change, _)) in installed.in_order() {
            let client = history.clients()[*client as usize];
            let last = changes_by_path
                .get(object)
                .and_then(|changes| changes.last());
            if let Some(Change {
                zxid: newest,
                data: Some(_),
            }) = last
                && newest != change
                && closed_clients.contains(&client)
            {
                finding.fail(end, || {
                    let client = client.0;
                    diagnosis!(
                        StaleAtEnd,
                        "client {client} ended with version {change} of {object}, but the latest \
                         is {newest}"
                    )
                    .about((ProcessId(client), change, object, newest))
                });
            }
        }
    }
    Ok(finding.with_detail("installed releases".into()))
}

#[cfg(test)]
mod tests {
    use crate::applications::testing::{Run, TestEnsemble, create, report, set};
    use zabsim_types::{Op, RecipeStep, Zxid};

    fn record_install(ensemble: &mut TestEnsemble, change: Zxid) {
        ensemble.step(2, "/release", RecipeStep::Installed { change });
    }

    /// Closes client 2's session. Returns whether the check passes, and the report's detail.
    fn run_check(ensemble: &TestEnsemble) -> (bool, String) {
        let mut ensemble = ensemble.clone();
        ensemble.execute(2, Op::CloseSession);
        let mut run: Run = ensemble.finish();
        run.options.quiet_end = true;
        let report = report(&run, "rollout");
        (report.ok(), report.detail)
    }

    #[test]
    fn a_missed_release_or_a_downgrade_is_a_violation() {
        let mut ensemble = TestEnsemble::new(2, 1);
        let first = ensemble.execute(1, create("/release"));
        record_install(&mut ensemble, first);
        assert!(run_check(&ensemble).0, "{}", run_check(&ensemble).1);
        let second = ensemble.execute(1, set("/release", "2"));
        let (_, old) = run_check(&ensemble);
        assert!(old.contains("but the latest is"), "{old}");
        record_install(&mut ensemble, second);
        assert!(run_check(&ensemble).0);
        record_install(&mut ensemble, first);
        let (_, back) = run_check(&ensemble);
        assert!(back.contains("after installing version"), "{back}");
    }
}
