//! Snapshot reads: a read returns the state at exactly the zxid in its response header.
//!
//! The response must equal the reference model's response after the committed log has been replayed
//! up to that zxid. The comparison covers data, children, every `Stat` field, and the node's
//! absence.
//!
//! Source: ZooKeeper's guarantee of atomicity. The header carries the last applied zxid
//! (`FinalRequestProcessor`), and no write applies during a read (`CommitProcessor`).

use super::linearizable_writes::describe_call;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::diagnosis;

pub(crate) const CHECK: Check = Check {
    name: "snapshot-reads",
    about: "A read returns the state at exactly the zxid in its reply header.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.replay.as_ref().ok_or(Skipped::NoCommittedLog)?;
    let history = &evidence.history;
    let mut finding = Finding {
        examined: replay.reads,
        ..evidence.finding()
    };
    for wrong in &replay.wrong_reads {
        let Some(call) = wrong.call.map(|at| &history.calls[at as usize]) else {
            continue;
        };
        finding.fail_with_events(history.time(call.done), &[call.done], || {
            diagnosis!(
                WrongResult,
                "{} at zxid {} returned {}; expected {}",
                describe_call(call),
                wrong.zxid,
                wrong.observed,
                wrong.expected
            )
            .about((call, wrong.zxid, &*wrong.facts))
            .with("expected", wrong.kinds.0)
            .with("observed", wrong.kinds.1)
        });
    }
    Ok(finding.with_detail("reads".into()))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, report};
    use zabsim_types::{HistoryKind, Reply};

    const NAME: &str = "snapshot-reads";

    #[test]
    fn a_stale_value_is_found() {
        let mut run = TestEnsemble::sample_run();
        let good = report(&run, NAME);
        assert!(good.ok() && good.examined > 5, "{}", good.detail);
        let reads = run.history.iter_mut().rev();
        let data = reads.filter_map(|event| match &mut event.kind {
            HistoryKind::Ok {
                result: Reply::Data { data, .. },
                ..
            } => Some(data),
            _ => None,
        });
        *data.last().expect("the history has a matching read") = Some(b"stale".as_slice().into());
        assert!(report(&run, NAME).detail.contains("; expected "));
    }

    #[test]
    fn a_missing_child_is_found() {
        let mut run = TestEnsemble::sample_run();
        let names = run
            .history
            .iter_mut()
            .find_map(|event| match &mut event.kind {
                HistoryKind::Ok {
                    result: Reply::Children { names, .. },
                    ..
                } if !names.is_empty() => Some(names),
                _ => None,
            });
        names.expect("a reply lists children").pop();
        assert!(!report(&run, NAME).ok());
    }
}
