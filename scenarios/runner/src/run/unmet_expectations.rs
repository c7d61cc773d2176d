//! Describes the expectations that a run did not meet. These include scripted faults that never
//! fired, because a run without them does not test the intended situation.

use super::queue_duplicates::Processed;
use super::znodes::znodes_after;
use zabsim_format::format::{Expect, ExpectedNode, FaultOutcome, HoldOutcome};
use zabsim_model::{CommittedLog, InitialTree};
use zabsim_simulator::spec::Plan;
use zabsim_types::cause::Diagnosis;
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::text::{self, quoted};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, HistoryKind, Zxid, diagnosis};
use zabsim_workloads::{Hold, HoldRecord, Spans};

/// Describes the faults that had to be triggered and were not.
pub(crate) fn untriggered_faults(expect: &Expect, report: &RunReport) -> Vec<Diagnosis> {
    let outcome = |label: &String| expect.faults.get(label).copied();
    let missing = report.untriggered.iter();
    let missing = missing.filter(|label| outcome(label) != Some(FaultOutcome::Never));
    let mut unmet = Vec::new();
    let labels: Vec<&str> = missing.clone().map(String::as_str).collect();
    if expect.every_trigger && !labels.is_empty() {
        unmet.push(
            diagnosis!(
                FaultsNotTriggered,
                "never triggered: `{}`",
                labels.join("`, `")
            )
            .with("faults", labels.join(", ")),
        );
    }
    for label in missing.filter(|label| outcome(label).is_some()) {
        unmet.push(
            diagnosis!(
                FaultNotTriggered,
                "`{label}` was never triggered, but is expected to trigger in every run"
            )
            .with("fault", label),
        );
    }
    unmet
}

/// Describes the faults that were triggered despite `expect = "never"`.
pub(crate) fn forbidden_faults(expect: &Expect, plan: &Plan, report: &RunReport) -> Vec<Diagnosis> {
    let labels = plan.faults.iter().map(|fault| &fault.label);
    let forbidden = labels.filter(|label| expect.faults.get(*label) == Some(&FaultOutcome::Never));
    let triggered = forbidden.filter(|label| !report.untriggered.contains(label));
    let describe = |label: &String| {
        let mut lines = report.timeline.iter();
        let line = lines.find(|line| {
            matches!(line.topic, Topic::Fault | Topic::Mark) && matches!(line.event(), TimelineEvent::FaultInjected { label: other, .. } if other == *label)
        });
        let at = line.map_or(String::new(), |line| format!(" at {}", line.at));
        diagnosis!(
            ForbiddenFaultTriggered,
            "`{label}` was triggered{at}, but is expected never to trigger"
        )
        .with("fault", label)
    };
    triggered.map(describe).collect()
}

/// Describes the holds (`[[hold]]` tables) whose outcome differs from their `expect` key.
/// `hold_records` has what happened to each of `holds`.
pub(crate) fn wrong_hold_outcomes(
    expect: &Expect,
    holds: &[Hold],
    hold_records: &[HoldRecord],
) -> Vec<Diagnosis> {
    let wrong = expect.holds.iter().filter_map(|(index, allowed)| {
        let (hold, spans) = (holds.get(*index)?, hold_records.get(*index)?.spans());
        let found = HoldOutcome::of(&spans);
        if allowed.contains(&found) {
            return None;
        }
        let allowed: Vec<String> = allowed.iter().map(HoldOutcome::to_string).collect();
        Some(
            diagnosis!(
                WrongHoldOutcome,
                "hold-{} (client {}, {} {}, for {}) ended as {found}{}, expected {}",
                index + 1,
                hold.client,
                hold.recipe.word(),
                hold.path,
                text::duration(hold.for_us),
                format_spans(&spans),
                allowed.join(" or ")
            )
            .about(&hold.path)
            .with("path", &hold.path)
            .with("outcome", found),
        )
    });
    wrong.collect()
}

/// Lists the periods of a hold in parentheses, or returns an empty string if there are none.
fn format_spans(spans: &Spans) -> String {
    let spans = spans.held.iter().map(|(from, until, _)| match until {
        Some(until) => format!("from {from} to {until}"),
        None => format!("from {from} onward"),
    });
    match spans.collect::<Vec<_>>().join(", ") {
        spans if spans.is_empty() => spans,
        spans => format!(" ({spans})"),
    }
}

/// Nodes that exist from the start, so that no transaction creates them.
const BUILT_IN_NODES: [&str; 4] = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

/// Describes the nodes whose final state differs from `expect.tree`.
pub(crate) fn wrong_final_nodes(
    expect: &Expect,
    history: &[HistoryEvent],
    start: Option<&InitialTree>,
    log: &CommittedLog,
) -> Vec<Diagnosis> {
    if expect.tree.is_empty() {
        return Vec::new();
    }
    let nodes = znodes_after(start, log, |path| expect.tree.contains_key(path));
    let wrong = expect.tree.iter().filter_map(|(path, expected)| {
        match (BUILT_IN_NODES.contains(&path.as_str()), expected) {
            (true, ExpectedNode::There) => return None,
            (true, ExpectedNode::Gone) => {
                return Some(
                    diagnosis!(
                        WrongFinalNode,
                        "in the final tree, {path} exists, expected absent"
                    )
                    .about(path)
                    .with("path", path),
                );
            }
            _ => {}
        }
        let mut incarnations = nodes.iter().rev().filter(|node| *node.path == **path);
        let last = incarnations.next();
        let existing = last.filter(|node| node.deleted.is_none());
        let (value, found) = match (expected, existing) {
            (ExpectedNode::There, Some(_)) | (ExpectedNode::Gone, None) => return None,
            (ExpectedNode::There, None) => ("present", None),
            (ExpectedNode::Gone, Some(_)) => ("absent", existing),
            (ExpectedNode::With(text), Some(node)) => {
                let (_, data) = node.values.last()?;
                if data.as_deref().unwrap_or_default() == text.as_bytes() {
                    return None;
                }
                (text.as_str(), existing)
            }
            (ExpectedNode::With(text), None) => (text.as_str(), None),
        };
        let expected = match expected {
            ExpectedNode::With(_) => quoted(value),
            _ => value.to_string(),
        };
        // Put the node's state into the fingerprint. Otherwise the shrinker could turn a failure in
        // which a node was lost into one in which no client creates the node.
        let state = match (found, last) {
            (Some(_), _) => "present",
            (None, Some(_)) => "deleted",
            (None, None) => "never-created",
        };
        let found = match (found, last) {
            (Some(node), _) => {
                let (zxid, data) = node.values.last()?;
                format!(
                    "has {}{}",
                    text::data(data),
                    describe_writer(*zxid, history)
                )
            }
            (None, Some(node)) => {
                let by = node
                    .deleted
                    .map_or(String::new(), |zxid| describe_writer(zxid, history));
                format!("was deleted{by}")
            }
            (None, None) => "was never created".to_string(),
        };
        Some(
            diagnosis!(
                WrongFinalNode,
                "in the final tree, {path} {found}, expected {expected}"
            )
            .about(path)
            .with("path", path)
            .with("state", state),
        )
    });
    wrong.collect()
}

/// Names the client that wrote `zxid` and the time of its response. Returns an empty string if no
/// client received a response to that write.
fn describe_writer(zxid: Zxid, history: &[HistoryEvent]) -> String {
    let mut responses = history.iter().filter_map(|event| match &event.kind {
        HistoryKind::Ok { id, zxid: at, .. } if *at == zxid => Some((event, *id)),
        _ => None,
    });
    let is_update_call = |id| {
        history.iter().any(|event| {
            matches!(&event.kind, HistoryKind::Invoke { id: invoked, request } if *invoked == id && request.kind().is_update())
        })
    };
    let writer = responses.find(|(_, id)| is_update_call(*id));
    writer.map_or(String::new(), |(event, _)| {
        format!(", by client {} at {}", event.process.0, event.time)
    })
}

/// Describes the queue elements that were processed twice, if `worked_on_once` forbids that.
pub(crate) fn duplicate_elements(expect: &Expect, processed: &Processed) -> Option<Diagnosis> {
    let first = processed.twice.first().filter(|_| expect.worked_on_once)?;
    Some(diagnosis!(
        ElementProcessedTwice,
        "{} of {} elements were processed twice, expected none: {first}",
        processed.twice.len(),
        processed.elements
    ))
}
