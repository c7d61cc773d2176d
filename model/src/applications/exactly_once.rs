//! Exactly once: a pipeline's results equal those of a sequential execution.
//!
//! A pipeline aggregates input elements into time windows, and records its progress in a
//! checkpoint. The check reads the pipeline's nodes ([`zabsim_types::pipeline`]) from the committed
//! log. Whenever the checkpoint moves, each window's result must aggregate the elements before the
//! checkpoint, in order and once each. If the run ended with a fault-free period
//! (`Options::quiet_end`), the checkpoint must be past all elements, and the final results must
//! still be right.
//!
//! A pipeline may exist before the log's first transaction. Such a pipeline is checked only if the
//! log writes one of its elements, results or checkpoints. Otherwise, the log does not show that
//! any client runs the pipeline.
//!
//! Source: Akidau et al., "The dataflow model" (VLDB 2015), and "MillWheel" (VLDB 2013) on
//! checkpoints and exactly-once delivery.

use crate::TxnKind;
use crate::checks::replay::history::NEVER;
use crate::checks::replay::starting_nodes::StartingNodes;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::{Lookup, SortedMap};
use zabsim_types::cause::Diagnosis;
use zabsim_types::pipeline::{Aggregate, Checkpoint, Element};
use zabsim_types::{diagnosis, parent_of};

pub(super) const CHECK: Check = Check {
    name: "exactly-once",
    about: "A pipeline's results match a sequential run: each element counts exactly once, in one \
            window.",
    run,
};

/// The state of one pipeline at the current position in the log.
#[derive(Default)]
struct Pipeline {
    /// The input elements, in log order.
    elements: Vec<Element>,
    /// The result that the pipeline wrote for each window, by window number.
    results: SortedMap<u64, Aggregate>,
    /// The result that a sequential execution produces for each window, up to the checkpoint.
    expected: SortedMap<u64, Aggregate>,
    /// The number of elements before the checkpoint.
    processed_count: usize,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let mut finding = evidence.finding();
    let mut pipelines: Lookup<&str, Pipeline> = Lookup::new();
    let at_start = |root: &str| Pipeline::at_start(&replay.starting, root);
    for txn in &replay.witness.txns {
        let mut new_checkpoint = None;
        txn.what.each_part(&mut |part| {
            let (TxnKind::Create { path, data, .. } | TxnKind::SetData { path, data }) = part
            else {
                return;
            };
            let data = data.as_deref().unwrap_or_default();
            let Some((parent, name)) = path.rsplit_once('/') else {
                return;
            };
            if let Some(element) = Element::parse(data) {
                let root = parent_of(parent).unwrap_or(parent);
                let pipeline = pipelines.entry(root).or_insert_with(|| at_start(root));
                pipeline.elements.push(element);
            } else if let Some(checkpoint) = Checkpoint::parse(data) {
                new_checkpoint = Some((parent, checkpoint));
            } else if let Some(result) = Aggregate::parse(data)
                && let Some(window) = window_number(name)
            {
                let pipeline = pipelines.entry(parent).or_insert_with(|| at_start(parent));
                pipeline.results.insert(window, result);
            }
        });
        let Some((path, checkpoint)) = new_checkpoint else {
            continue;
        };
        let pipeline = pipelines.entry(path).or_insert_with(|| at_start(path));
        finding.examined += checkpoint
            .next
            .saturating_sub(pipeline.processed_count as u64);
        if let Some(reason) = pipeline.advance_to(checkpoint) {
            finding.fail(evidence.seen(txn.zxid), || {
                reason
                    .map_message(|reason| {
                        format!(
                            "{path} has the checkpoint \"{checkpoint}\" at {}, but {reason}",
                            txn.zxid
                        )
                    })
                    .about((path, txn.zxid))
            });
        }
    }
    if evidence.options.quiet_end {
        let end = evidence.history.time(NEVER);
        for (path, pipeline) in pipelines.in_order() {
            let (processed_count, count) = (pipeline.processed_count, pipeline.elements.len());
            if processed_count < count {
                finding.fail(end, || {
                    diagnosis!(
                        ElementsUnprocessed,
                        "{path} has {count} elements, of which only {processed_count} are in its \
                         results"
                    )
                    .about(path)
                });
            } else if let Some(reason) = pipeline.wrong_result().filter(|_| count > 0) {
                finding.fail(end, || {
                    let at_end =
                        |reason: &str| format!("{path} has processed all elements, but {reason}");
                    reason.map_message(at_end).about(path)
                });
            }
        }
    }
    Ok(finding.with_detail(format!("elements of {} pipelines", pipelines.len())))
}

/// The number of the window whose result the node `name` holds, or `None` for any other node.
fn window_number(name: &str) -> Option<u64> {
    name.strip_prefix("window-")?.parse().ok()
}

impl Pipeline {
    /// The state of the pipeline at `root` before the first transaction of the log.
    fn at_start(starting: &StartingNodes, root: &str) -> Pipeline {
        let (mut pipeline, mut last_checkpoint) = (Pipeline::default(), None);
        for node in starting.select(&|path| path.starts_with(root)) {
            let data = node.data.as_deref().unwrap_or_default();
            let Some((parent, name)) = node.path.rsplit_once('/') else {
                continue;
            };
            if parent_of(parent) == Some(root) {
                pipeline.elements.extend(Element::parse(data));
            } else if parent == root {
                last_checkpoint = Checkpoint::parse(data).or(last_checkpoint);
                let result = window_number(name).zip(Aggregate::parse(data));
                pipeline.results.extend(result);
            }
        }
        if let Some(checkpoint) = last_checkpoint {
            // A result that is already wrong is reported when the checkpoint next moves.
            pipeline.advance_to(checkpoint);
        }
        pipeline
    }

    /// Advances to `checkpoint`, and returns a violation if the results are wrong.
    fn advance_to(&mut self, checkpoint: Checkpoint) -> Option<Diagnosis> {
        let to = checkpoint.next as usize;
        if to < self.processed_count || to > self.elements.len() {
            let (from, count) = (self.processed_count, self.elements.len());
            return Some(diagnosis!(
                CheckpointOutOfRange,
                "the previous checkpoint was at {from} and the input has {count} elements"
            ));
        }
        for element in &self.elements[self.processed_count..to] {
            let window = self.expected.entry(element.window(checkpoint.window_ms));
            let expected = window.or_default();
            *expected = expected.with(element);
        }
        self.processed_count = to;
        self.wrong_result()
    }

    /// Returns a violation if the results differ from those of a sequential execution.
    fn wrong_result(&self) -> Option<Diagnosis> {
        let windows = self.expected.keys().chain(self.results.keys());
        let mut wrong =
            windows.filter(|window| self.expected.get(window) != self.results.get(window));
        let window = wrong.next()?;
        let format_result = |result: Option<&Aggregate>| match result {
            Some(result) => result.to_string(),
            None => "nothing".to_owned(),
        };
        let (actual, expected) = (self.results.get(window), self.expected.get(window));
        Some(
            diagnosis!(
                WrongWindowResult,
                "the result of window {window} is {}; a sequential run produces {}",
                format_result(actual),
                format_result(expected)
            )
            .with(
                "result",
                if actual.is_some() {
                    "present"
                } else {
                    "missing"
                },
            ),
        )
    }
}

#[cfg(test)]
mod tests {
    use crate::applications::testing::{Run, TestEnsemble, create, report, set};

    /// Checks a pipeline of three elements in 100 ms windows, after writing `sets` (node name and
    /// data) in order. Returns whether the check passes, and the report's detail.
    fn run_check(sets: &[(&str, &str)]) -> (bool, String) {
        let mut ensemble = TestEnsemble::new(1, 1);
        for node in ["/beam", "/beam/source", "/beam/window-0", "/beam/window-1"] {
            ensemble.execute(1, create(node));
        }
        ensemble.execute(1, create("/beam/checkpoint"));
        for (node, data) in [
            ("a", "5 at 10 ms"),
            ("b", "6 at 120 ms"),
            ("c", "7 at 90 ms"),
        ] {
            let path = format!("/beam/source/{node}");
            ensemble.execute(1, create(&path));
            ensemble.execute(1, set(&path, data));
        }
        for (node, data) in sets {
            ensemble.execute(1, set(&format!("/beam/{node}"), data));
        }
        let mut run: Run = ensemble.finish();
        run.options.quiet_end = true;
        let report = report(&run, "exactly-once");
        (report.ok(), report.detail)
    }

    /// The nodes and data that a correct pipeline writes after processing the first two elements.
    const WRITES_FOR_TWO_ELEMENTS: [(&str, &str); 3] = [
        ("window-0", "5 of 1"),
        ("window-1", "6 of 1"),
        ("checkpoint", "up to 2 in windows of 100 ms"),
    ];

    #[test]
    fn each_element_counts_once_in_its_window() {
        let last = ("checkpoint", "up to 3 in windows of 100 ms");
        let all = |result| {
            run_check(&[&WRITES_FOR_TWO_ELEMENTS[..], &[("window-0", result), last]].concat())
        };
        assert!(all("12 of 2").0, "{}", all("12 of 2").1);
        let (_, twice) = all("17 of 3");
        assert!(
            twice.contains("window 0 is 17 of 3; a sequential run produces 12 of 2"),
            "{twice}"
        );
        assert!(!all("5 of 1").0, "the result omits an element");
    }

    #[test]
    fn a_result_that_is_rewritten_after_the_last_checkpoint_is_found() {
        let rest = [
            ("window-0", "12 of 2"),
            ("checkpoint", "up to 3 in windows of 100 ms"),
            ("window-0", "17 of 3"),
        ];
        let (_, late) = run_check(&[&WRITES_FOR_TWO_ELEMENTS[..], &rest].concat());
        assert!(
            late.contains("all elements, but the result of window 0"),
            "{late}"
        );
    }

    #[test]
    fn an_element_that_is_left_over_is_found() {
        let (_, left) = run_check(&WRITES_FOR_TWO_ELEMENTS);
        assert!(left.contains("3 elements, of which only 2"), "{left}");
        let (_, back) = run_check(
            &[
                &WRITES_FOR_TWO_ELEMENTS[..],
                &[("checkpoint", "up to 1 in windows of 100 ms")],
            ]
            .concat(),
        );
        assert!(back.contains("the previous checkpoint was at 2"), "{back}");
    }
}
