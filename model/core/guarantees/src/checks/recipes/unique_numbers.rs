//! Unique numbers: an ID generator never issues a number twice.
//!
//! Numbers must be unique among all clients that use the same path. A client may run several
//! generators, and the numbers from each generator must increase. Among generators with a block size
//! of 1, a number must also exceed every number that was returned before it was requested.
//!
//! Source: the ticket numbers in Lamport, "A new solution of Dijkstra's concurrent programming
//! problem" (CACM 1974).

use crate::checks::replay::api::time_of;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::api_log::{ApiEvent, CallResult, Method};
use zabsim_types::{ProcessId, RecipeStep, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "unique-numbers",
    about: "Generated IDs are unique, and each client's IDs from one source increase.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    // The client that received each number, by path index and number.
    let mut recipients: Lookup<(u32, i64), u32> = Lookup::new();
    // The last number from each generator, by client index and generator.
    let mut last_numbers: Lookup<(u32, u64), i64> = Lookup::new();
    for record in &history.recipes {
        let RecipeStep::NumberDrawn {
            source: generator,
            number,
        } = record.step
        else {
            continue;
        };
        finding.examined += 1;
        let client_id = |index: u32| history.clients()[index as usize].0;
        let path = history.objects[record.object as usize];
        if let Some(other) = recipients.insert((record.object, number), record.client) {
            finding.fail_with_events(history.time(record.at), &[record.at], || {
                let (client, other) = (client_id(record.client), client_id(other));
                diagnosis!(
                    NumberReused,
                    "client {client} received ID {number} from {path}, which client {other} also \
                     received"
                )
                .about((ProcessId(client), path, ProcessId(other)))
            });
        }
        let previous = last_numbers.insert((record.client, generator), number);
        if let Some(previous) = previous.filter(|previous| *previous > number) {
            finding.fail_with_events(history.time(record.at), &[record.at], || {
                let client = client_id(record.client);
                diagnosis!(
                    NumberDecreased,
                    "client {client} received ID {number} from {path} after receiving {previous}"
                )
                .about((ProcessId(client), path))
            });
        }
    }
    if finding.examined > 0 {
        check_real_time_order(evidence, &mut finding);
    }
    Ok(finding.with_detail("generated IDs".into()))
}

/// Checks the order of the numbers from generators with a block size of 1.
fn check_real_time_order(evidence: &Evidence<'_>, finding: &mut Finding) {
    // The highest number that has been returned, by path.
    let mut highest: Lookup<&str, i64> = Lookup::new();
    // For each call, the highest number of its path when the call began.
    let mut lower_bounds: Vec<Option<i64>> = Vec::new();
    for record in evidence.api.records {
        match record.event {
            ApiEvent::Began { ref object, .. } => {
                lower_bounds.push(highest.get(&&**object).copied())
            }
            ApiEvent::Ended {
                call: id,
                result: CallResult::Id(number),
            } if *evidence.api.calls[id as usize].method == Method::NextId(1) => {
                let (process, path) = (record.process, evidence.api.calls[id as usize].object);
                if let Some(earlier) = lower_bounds[id as usize].filter(|bound| *bound > number) {
                    finding.fail(time_of(record, &evidence.history), || {
                        diagnosis!(
                            NumberOutOfOrder,
                            "client {} received ID {number} from {path}, although ID {earlier} \
                             had been issued before it asked",
                            process.0
                        )
                        .about((process, path))
                    });
                }
                let highest = highest.entry(path).or_insert(number);
                *highest = number.max(*highest);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, report};
    use zabsim_types::RecipeStep;

    const NAME: &str = "unique-numbers";

    #[test]
    fn reused_and_decreasing_numbers_are_violations() {
        let mut ensemble = TestEnsemble::new(2, 1);
        let record_number = |ensemble: &mut TestEnsemble, client, number| {
            // One generator issues the one-digit numbers, and another issues the rest.
            let source = u64::from(number > 9);
            ensemble.step(client, "/ids", RecipeStep::NumberDrawn { source, number });
        };
        record_number(&mut ensemble, 1, 10);
        record_number(&mut ensemble, 2, 3);
        record_number(&mut ensemble, 1, 12);
        record_number(&mut ensemble, 1, 1);
        let legal = report(&ensemble.clone().finish(), NAME);
        assert!(legal.ok() && legal.examined == 4, "{}", legal.detail);
        let mut decreasing = ensemble.clone();
        record_number(&mut decreasing, 1, 11);
        let detail = report(&decreasing.finish(), NAME).detail;
        assert!(detail.contains("after receiving 12"), "{detail}");
        record_number(&mut ensemble, 2, 12);
        assert!(
            report(&ensemble.finish(), NAME)
                .detail
                .contains("which client 1 also received")
        );
    }
}
