//! Documents: no update to a document is lost, and no deleted document returns.
//!
//! The application stores documents outside ZooKeeper. A stored document never reverts to an older
//! version. A deletion counts as a version. If the run ended with a fault-free period
//! (`Options::quiet_end`), each document has the version of its last change in the committed log.
//!
//! Clients submit each change as an element of a ZooKeeper queue. The element's data starts with
//! the document's path, which is a child of the queue's path. The zxid that created the element is
//! the document's new version.
//!
//! A queue element may exist before the log's first transaction. Its change need not be stored,
//! because the history does not show whether a client had already stored that change.
//!
//! Source: Elasticsearch's resiliency page, on deleted documents that return and on lost updates;
//! its external versioning.

use crate::TxnKind;
use crate::checks::replay::history::{At, NEVER};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::{ProcessId, RecipeStep, Zxid, diagnosis, parent_of};

pub(super) const CHECK: Check = Check {
    name: "documents",
    about: "A stored document never reverts to an older version, and eventually has the latest.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    // Each document's version and the event that stored it.
    let mut stored: Lookup<&str, (Zxid, At)> = Lookup::new();
    for record in &history.recipes {
        let RecipeStep::Stored { version } = record.step else {
            continue;
        };
        finding.examined += 1;
        let document = history.objects[record.object as usize];
        let before = stored.insert(document, (version, record.at));
        if let Some((newest, stored_at)) = before
            && version < newest
        {
            finding.fail_with_events(history.time(record.at), &[stored_at, record.at], || {
                let client = history.clients()[record.client as usize].0;
                diagnosis!(
                    StoredOlderVersion,
                    "client {client} stored {document} at version {version}, overwriting the \
                     newer version {newest}"
                )
                .about((ProcessId(client), document, version, newest))
            });
        }
    }
    if stored.is_empty() || !evidence.options.quiet_end {
        return Ok(finding.with_detail("stored versions".into()));
    }
    let replay = evidence.completed_replay()?;
    let mut latest_versions: Lookup<&str, Zxid> = Lookup::new();
    for txn in &replay.witness.txns {
        if let TxnKind::Create { path, data, .. } = &txn.what
            && let Some(document) = changed_document(path, data.as_deref().unwrap_or_default())
        {
            latest_versions.insert(document, txn.zxid);
        }
    }
    let end = history.time(NEVER);
    for (document, version) in latest_versions.in_order() {
        let (newest, _) = stored.get(document).copied().unwrap_or_default();
        if newest < *version {
            finding.fail(end, || {
                diagnosis!(
                    DocumentStaleAtEnd,
                    "{document} is stored at version {newest}, but its latest version is {version}"
                )
                .about((document, newest, version))
            });
        }
    }
    Ok(finding.with_detail(format!(
        "stored versions of {} documents",
        latest_versions.len()
    )))
}

/// The path of the document that a queue element changes, or `None` if the node at `element` with
/// this `data` is not a document change.
fn changed_document<'a>(element: &str, data: &'a [u8]) -> Option<&'a str> {
    let document = std::str::from_utf8(data).ok()?.split(' ').next()?;
    let queue = parent_of(element).filter(|queue| *queue != "/")?;
    (parent_of(document) == Some(queue)).then_some(document)
}

#[cfg(test)]
mod tests {
    use crate::applications::testing::{Run, TestEnsemble, create, report};
    use zabsim_types::{CreateMode, Op, RecipeStep, Zxid};

    fn enqueue_change(ensemble: &mut TestEnsemble, element: &str, data: &str) -> Zxid {
        let mut op = create(element);
        if let Op::Create {
            data: op_data,
            mode,
            ..
        } = &mut op
        {
            *op_data = Some(data.as_bytes().into());
            *mode = CreateMode::Persistent;
        }
        ensemble.execute(1, op)
    }

    fn record_stored_version(ensemble: &mut TestEnsemble, version: Zxid) {
        ensemble.step(1, "/shard/doc", RecipeStep::Stored { version });
    }

    /// Marks `run` as ending with a fault-free period. Returns whether the check passes, and the
    /// report's detail.
    fn run_check(mut run: Run) -> (bool, String) {
        run.options.quiet_end = true;
        let report = report(&run, "documents");
        (report.ok(), report.detail)
    }

    #[test]
    fn resurrected_documents_and_lost_updates_are_found() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/shard"));
        let first = enqueue_change(&mut ensemble, "/shard/a", "/shard/doc put");
        record_stored_version(&mut ensemble, first);
        assert!(run_check(ensemble.clone().finish()).0);
        let second = enqueue_change(&mut ensemble, "/shard/b", "/shard/doc delete");
        let (_, lost) = run_check(ensemble.clone().finish());
        assert!(lost.contains("but its latest version is"), "{lost}");
        record_stored_version(&mut ensemble, second);
        assert!(run_check(ensemble.clone().finish()).0);
        record_stored_version(&mut ensemble, first);
        let (_, reverted) = run_check(ensemble.finish());
        assert!(
            reverted.contains("client 1 stored /shard/doc at version"),
            "{reverted}"
        );
    }
}
