//! No lost update: a counter equals the sum of its increments, each applied once.
//!
//! A client announces each increment in the history before it writes the counter. Every change to
//! the counter in the committed log must match an announcement by the writing client, and each
//! announcement may be used only once. A client that reports a completed increment must have
//! produced the reported value, with a change that it has not reported before. A client may have
//! several increments in flight.
//!
//! Source: Berenson et al., "A critique of ANSI SQL isolation levels" (SIGMOD'95), phenomenon P4;
//! Curator's `DistributedAtomicLong`.

use crate::checks::replay::TxnOrigin;
use crate::checks::replay::history::At;
use crate::checks::{Check, Evidence, Finding, Skipped};
use crate::committed_log::TxnKind;
use zabsim_collections::Lookup;
use zabsim_types::cause::Diagnosis;
use zabsim_types::{Data, ProcessId, RecipeStep, ZPath, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "no-lost-update",
    about: "A counter equals the sum of its increments, each applied exactly once.",
    run,
};

/// An increment that a client announced.
struct Increment {
    /// The history position of the announcement.
    at: At,
    /// The amount to add.
    amount: i64,
    /// The counter's value after the increment, or `None` if it has not been applied.
    result: Option<i64>,
    /// Whether the client has reported this increment as completed.
    is_reported: bool,
}

/// A counter at the current position in the log.
struct Counter {
    /// The counter's index in the history's objects.
    object: u32,
    value: i64,
    /// The history position of the request that last changed the counter, if any.
    last_changed_at: Option<At>,
}

/// Announced increments in order, keyed by client and counter.
type Increments = Lookup<(u32, u32), Vec<Increment>>;

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    let mut increments: Increments = Lookup::new();
    let mut counters: Lookup<&str, Counter> = Lookup::new();
    for record in &history.recipes {
        if let RecipeStep::AddWanted { by: amount } = record.step {
            let (at, result) = (record.at, None);
            let client_increments = increments
                .entry((record.client, record.object))
                .or_default();
            client_increments.push(Increment {
                at,
                amount,
                result,
                is_reported: false,
            });
            let counter = Counter {
                object: record.object,
                value: 0,
                last_changed_at: None,
            };
            counters.insert(history.objects[record.object as usize], counter);
        }
    }
    let mut finding = evidence.finding();
    if counters.is_empty() {
        return Ok(finding.with_detail("counter updates".into()));
    }
    for node in replay.starting.in_any_order() {
        if let Some(counter) = counters.get_mut(&*node.path) {
            counter.value = parse_counter(&node.data);
        }
    }
    for (position, txn) in replay.witness.txns.iter().enumerate() {
        let Some((path, data)) = written_data(&txn.what) else {
            continue;
        };
        let Some(counter) = counters.get_mut(&**path) else {
            continue;
        };
        let new_value = parse_counter(data);
        let old_value = std::mem::replace(&mut counter.value, new_value);
        // Skip transactions without a known call. Creating the node is not an increment.
        let TxnOrigin::Call(call) = replay.origins[position] else {
            continue;
        };
        if let TxnKind::Create { .. } = txn.what {
            continue;
        }
        finding.examined += 1;
        let call = &history.calls[call as usize];
        let client = history.clients()[call.client as usize].0;
        let previous_change = counter.last_changed_at.replace(call.invoked);
        let about: Vec<At> = previous_change.into_iter().chain([call.invoked]).collect();
        let mut fail =
            |reason: Diagnosis| {
                finding.fail_with_events(history.time(call.invoked), &about, || {
                    reason.map_message(|reason| {
                    format!("client {client} set {path} from {old_value} to {new_value}, {reason}")
                }).about((ProcessId(client), path))
                });
            };
        let client_increments = increments.get_mut(&(call.client, counter.object));
        let client_increments = client_increments.map_or(&mut [][..], |increments| {
            let count = increments.partition_point(|increment| increment.at < call.invoked);
            &mut increments[..count]
        });
        let amount = new_value.wrapping_sub(old_value);
        let is_unapplied = |increment: &Increment| increment.result.is_none();
        let exact_match = client_increments
            .iter()
            .rposition(|increment| is_unapplied(increment) && increment.amount == amount);
        let increment = exact_match.or_else(|| client_increments.iter().rposition(is_unapplied));
        match (increment, client_increments.last().map(|last| last.amount)) {
            (_, None) => fail(diagnosis!(
                UnannouncedUpdate,
                "but it had no increment in progress"
            )),
            (None, Some(amount)) => fail(diagnosis!(
                UpdateAppliedTwice,
                "but it had already added {amount}"
            )),
            (Some(at), _) => {
                let increment = &mut client_increments[at];
                increment.result = Some(new_value);
                if increment.amount != amount {
                    fail(diagnosis!(
                        WrongIncrement,
                        "but it intended to add {}",
                        increment.amount
                    ));
                }
            }
        }
    }
    for record in &history.recipes {
        let RecipeStep::Added { to } = record.step else {
            continue;
        };
        let client_increments = increments.get_mut(&(record.client, record.object));
        let has_added = client_increments.is_some_and(|increments| {
            let count = increments.partition_point(|increment| increment.at < record.at);
            let mut earlier = increments[..count].iter_mut();
            let increment = earlier.find(|one| !one.is_reported && one.result == Some(to));
            increment.map(|one| one.is_reported = true).is_some()
        });
        if !has_added {
            finding.fail_with_events(history.time(record.at), &[record.at], || {
                let client = history.clients()[record.client as usize].0;
                let counter = history.objects[record.object as usize];
                diagnosis!(
                    UpdateNotInLog,
                    "client {client} reported updating {counter} to {to}, but it committed no \
                     such update"
                )
                .about((ProcessId(client), counter))
            });
        }
    }
    Ok(finding.with_detail(format!("updates of {} counters", counters.len())))
}

/// The path and data that a create or setData writes.
fn written_data(what: &TxnKind) -> Option<(&ZPath, &Data)> {
    match what {
        TxnKind::Create { path, data, .. } | TxnKind::SetData { path, data } => Some((path, data)),
        _ => None,
    }
}

/// Parses the number at the start of `data`, and returns 0 if there is none. A tag that identifies
/// the writer may follow the number.
fn parse_counter(data: &Data) -> i64 {
    let text = std::str::from_utf8(data.as_deref().unwrap_or_default()).unwrap_or_default();
    let number = text.split(' ').next().unwrap_or_default();
    number.parse().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, report, set};
    use zabsim_types::RecipeStep;

    const NAME: &str = "no-lost-update";

    fn announce_increment(ensemble: &mut TestEnsemble, client: u32, by: i64) {
        ensemble.step(client, "/count", RecipeStep::AddWanted { by });
    }

    /// An ensemble with two clients, in which client 1 has added 3 to the counter.
    fn counter_at_three() -> TestEnsemble {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/count"));
        announce_increment(&mut ensemble, 1, 3);
        ensemble.execute(1, set("/count", "3 one"));
        ensemble
    }

    fn detail(ensemble: TestEnsemble) -> String {
        report(&ensemble.finish(), NAME).detail
    }

    #[test]
    fn a_counter_that_sums_its_increments_is_legal() {
        let mut ensemble = counter_at_three();
        ensemble.step(1, "/count", RecipeStep::Added { to: 3 });
        announce_increment(&mut ensemble, 2, -5);
        ensemble.execute(2, set("/count", "-2 two"));
        let report = report(&ensemble.finish(), NAME);
        assert!(report.ok() && report.examined == 2, "{}", report.detail);
    }

    /// One client has two concurrent increments, which apply in reverse order.
    #[test]
    fn a_client_may_have_concurrent_increments() {
        let mut ensemble = counter_at_three();
        announce_increment(&mut ensemble, 1, 5);
        announce_increment(&mut ensemble, 1, 1);
        ensemble.execute(1, set("/count", "4 one"));
        ensemble.execute(1, set("/count", "9 one"));
        ensemble.step(1, "/count", RecipeStep::Added { to: 4 });
        ensemble.step(1, "/count", RecipeStep::Added { to: 9 });
        let report = report(&ensemble.finish(), NAME);
        assert!(report.ok() && report.examined == 3, "{}", report.detail);
    }

    #[test]
    fn an_update_that_was_lost_is_found() {
        let mut ensemble = counter_at_three();
        announce_increment(&mut ensemble, 2, 1);
        ensemble.execute(2, set("/count", "1 two"));
        assert!(detail(ensemble).contains("set /count from 3 to 1, but it intended to add 1"));
    }

    #[test]
    fn an_increment_applied_twice_is_found() {
        let mut ensemble = counter_at_three();
        ensemble.execute(1, set("/count", "6 one"));
        assert!(detail(ensemble).contains("but it had already added 3"));
    }

    #[test]
    fn a_reported_increment_must_be_in_the_log() {
        let mut ensemble = counter_at_three();
        ensemble.step(1, "/count", RecipeStep::Added { to: 4 });
        assert!(detail(ensemble).contains("no such update"));
    }
}
