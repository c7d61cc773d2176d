//! Sequence names: under one parent, sequence numbers are unique and increase in zxid order.
//!
//! The check covers the sequential nodes returned to clients, and allows 32-bit wraparound. It does
//! not use the reference model. The `linearizable-writes` check verifies the exact numbers.
//!
//! A recreated parent restarts its numbers at 0, so each *incarnation* of a parent is checked
//! separately. The check finds the incarnations in the log. Without a log, it uses the completed
//! requests, and skips any parent that a request with an unknown outcome may have created or
//! deleted.
//!
//! Source: ZooKeeper's sequence nodes (`PrepRequestProcessor`, the parent's `cversion`);
//! ZOOKEEPER-1046.

use super::linearizable_writes::describe_call;
use crate::checks::replay::history::{Call, Outcome};
use crate::checks::replay::prefetch;
use crate::checks::{Check, Evidence, Finding, Skipped};
use crate::committed_log::{TxnKind, sequence_of};
use crate::reference::rewinds_to;
use zabsim_collections::{CompactSort, Lookup, LookupSet};
use zabsim_types::{Op, Reply, Zxid, diagnosis, parent_of};

pub(crate) const CHECK: Check = Check {
    name: "sequence-names",
    about: "The sequence numbers under one parent are unique and increasing.",
    run,
};

/// A sequential node, as returned to its client.
struct SequentialNode<'a> {
    /// The transaction that created the node.
    zxid: Zxid,
    /// The create's index within a multi, or 0.
    part: usize,
    call: &'a Call<'a>,
    path: &'a str,
    /// The sequence number at the end of `path`.
    number: i32,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut nodes = Vec::new();
    let answered = history
        .answered
        .iter()
        .map(|at| &history.calls[*at as usize]);
    let create_calls: Vec<&Call<'_>> = answered
        .filter(|call| call.is_sequential() || call.is_multi())
        .collect();
    let batch = create_calls.chunks(prefetch::BATCH_SIZE);
    let prefetched = batch.inspect(|batch| prefetch::calls(batch.iter().copied()));
    for call in prefetched.flatten().copied() {
        each_create(call, &mut |part, requested, path| {
            if let Some(number) = sequence_of(path, requested) {
                nodes.push(SequentialNode {
                    zxid: call.zxid,
                    part,
                    call,
                    path,
                    number,
                });
            }
        });
    }
    if nodes.is_empty() {
        return Ok(evidence.finding().with_detail("no sequential nodes".into()));
    }
    nodes.compact_sort_by_key(|node| (node.zxid, node.part));
    let mut parents = Parents::default();
    let parent_indexes: Vec<usize> = nodes
        .iter()
        .map(|node| parents.add(parent(node.path)))
        .collect();
    let creations = incarnations(evidence, &parents);
    let mut finding = evidence.finding();
    // For each parent, the incarnation of its latest sequential child, and that child.
    let mut latest_children: Vec<Option<(usize, &SequentialNode<'_>)>> =
        vec![None; creations.len()];
    let mut incarnation_count = 0;
    for (node, parent_index) in nodes.iter().zip(parent_indexes) {
        let Some(creations) = &creations[parent_index] else {
            continue;
        };
        finding.examined += 1;
        let incarnation = creations.partition_point(|creation| *creation < (node.zxid, node.part));
        let previous = latest_children[parent_index].replace((incarnation, node));
        let Some((_, previous)) = previous.filter(|(other, _)| *other == incarnation) else {
            incarnation_count += 1;
            continue;
        };
        if node.number.wrapping_sub(previous.number) <= 0 {
            finding.fail_with_events(
                history.time(node.call.done),
                &[previous.call.done, node.call.done],
                || {
                    diagnosis!(
                        SequenceNotIncreasing,
                        "{} created {} at {}, after {} was created at {}",
                        describe_call(node.call),
                        node.path,
                        node.zxid,
                        previous.path,
                        previous.zxid
                    )
                    .about((
                        node.call,
                        &node.path,
                        node.zxid,
                        &previous.path,
                        previous.zxid,
                    ))
                },
            );
        }
    }
    Ok(finding.with_detail(format!(
        "sequential nodes under {incarnation_count} parents"
    )))
}

/// Calls `visit` for each successful sequential create in `call`, with the create's index in the
/// multi (or 0), the requested path and the created path.
fn each_create<'a>(call: &Call<'a>, visit: &mut impl FnMut(usize, &'a str, &'a str)) {
    let mut visit_if_sequential = |part, op: &'a Op, reply: &'a Reply| {
        if let (Op::Create { path, mode, .. }, Reply::Created { path: created, .. }) = (op, reply)
            && mode.is_sequential()
        {
            visit(part, path, created);
        }
    };
    match (call.op(), call.outcome()) {
        (Op::Multi { ops }, Outcome::Ok(Reply::Multi { results })) => {
            for (part, (op, reply)) in ops.iter().zip(results).enumerate() {
                visit_if_sequential(part, op, reply);
            }
        }
        (op, Outcome::Ok(reply)) => visit_if_sequential(0, op, reply),
        _ => {}
    }
}

fn parent(path: &str) -> &str {
    parent_of(path).unwrap_or("/")
}

/// Assigns an index to each parent of sequential nodes.
#[derive(Default)]
struct Parents<'a> {
    /// The index of each parent, by path.
    indexes: Lookup<&'a str, usize>,
    /// A filter that lets lookups reject most paths without hashing them. Bit `n` is set if the
    /// length of some parent's path is `n` modulo 64.
    lengths: u64,
}

impl<'a> Parents<'a> {
    /// Returns the index of `path`, and adds the path if it is new.
    fn add(&mut self, path: &'a str) -> usize {
        let next = self.indexes.len();
        self.lengths |= 1 << (path.len() % 64);
        *self.indexes.entry(path).or_insert(next)
    }

    /// The index of `path`, or `None` if it was never added.
    fn index_of(&self, path: &str) -> Option<usize> {
        if self.lengths & 1 << (path.len() % 64) == 0 {
            return None;
        }
        self.indexes.get(path).copied()
    }
}

/// The creations of one parent, or `None` if they are unknown. Each creation is a zxid and the
/// index of the operation within its multi. The index matters because one multi can delete a
/// parent, recreate it and add children.
type Incarnations = Option<Vec<(Zxid, usize)>>;

/// The incarnations of each parent, by parent index.
fn incarnations(evidence: &Evidence<'_>, parents: &Parents<'_>) -> Vec<Incarnations> {
    let mut creations: Vec<Incarnations> = vec![Some(Vec::new()); parents.indexes.len()];
    let mut record_creation = |path: &str, zxid, part| {
        if let Some(parent_index) = parents.index_of(path)
            && let Some(creations) = &mut creations[parent_index]
        {
            creations.push((zxid, part));
        }
    };
    if let Some(replay) = &evidence.replay {
        for txn in &replay.witness.txns {
            let mut part = 0;
            txn.what.each_part(&mut |what| {
                match what {
                    TxnKind::Create { path, .. } => record_creation(path, txn.zxid, part),
                    // A special setACL can rewind a node to an earlier state (see
                    // `reference/rewind.rs`), which resets its sequence numbers. Treat that as a
                    // new incarnation.
                    TxnKind::SetAcl { path, acl } if rewinds_to(acl).is_some() => {
                        record_creation(path, txn.zxid, part);
                    }
                    _ => {}
                }
                part += 1;
            });
        }
        return creations;
    }
    let mut uncertain = LookupSet::new();
    for call in &evidence.history.calls {
        let parts = match call.op() {
            Op::Multi { ops } => ops.as_slice(),
            op => std::slice::from_ref(op),
        };
        for (part, op) in parts.iter().enumerate() {
            let path = match op {
                Op::Create { path, .. } | Op::Delete { path, .. } => path,
                Op::SetAcl { path, acl, .. } if rewinds_to(acl).is_some() => path,
                _ => continue,
            };
            match call.outcome() {
                Outcome::Ok(Reply::MultiFailed { .. }) | Outcome::Fail(_) => {}
                Outcome::Ok(_) => record_creation(path, call.zxid, part),
                Outcome::Unknown => uncertain.extend(parents.index_of(path)),
                Outcome::Refused | Outcome::Unsent => {}
            }
        }
    }
    for (parent_index, creations) in creations.iter_mut().enumerate() {
        match creations {
            Some(_) if uncertain.contains(&parent_index) => *creations = None,
            Some(creations) => creations.compact_sort(),
            None => {}
        }
    }
    creations
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{Run, TestEnsemble, create, delete, report, sequential};
    use crate::checks::{Options, check_all};
    use zabsim_types::{HistoryKind, Reply};

    const NAME: &str = "sequence-names";

    /// A legal run that creates two sequential nodes under one parent.
    fn run() -> Run {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/q"));
        ensemble.execute(1, sequential("/q/n-"));
        ensemble.execute(1, sequential("/q/n-"));
        ensemble.finish()
    }

    #[test]
    fn a_duplicate_number_is_found_with_and_without_a_log() {
        let mut run = run();
        let good = report(&run, NAME);
        assert!(good.ok() && good.examined == 2, "{}", good.detail);
        for event in &mut run.history {
            if let HistoryKind::Ok {
                result: Reply::Created { path, .. },
                ..
            } = &mut event.kind
                && path.ends_with('1')
            {
                *path = "/q/n-0000000000".into();
            }
        }
        assert!(report(&run, NAME).detail.contains("after /q/n-0000000000"));
        let without_log = check_all(&run.history, None, &Options::default());
        assert!(
            without_log
                .iter()
                .any(|report| report.name == NAME && !report.ok())
        );
    }

    #[test]
    fn a_recreated_parent_restarts_its_sequence() {
        let mut ensemble = TestEnsemble::new(1, 1);
        for _ in 0..2 {
            ensemble.execute(1, create("/q"));
            ensemble.execute(1, sequential("/q/n-"));
            ensemble.execute(1, delete("/q/n-0000000000"));
            ensemble.execute(1, delete("/q"));
        }
        let run = ensemble.finish();
        let with_log = report(&run, NAME);
        assert!(
            with_log.ok() && with_log.examined == 2,
            "{}",
            with_log.detail
        );
        let without_log = check_all(&run.history, None, &Options::default());
        assert!(without_log.iter().all(|report| report.ok()));
    }
}
