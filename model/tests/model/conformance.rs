//! Tests the reference model against the recorded responses of a real server.

use std::path::Path;
use zabsim_model::conformance::{parse, run_on_model};
use zabsim_model::znode::{self, Settings};
use zabsim_types::run::Verdict;

/// The name, content and number of cases of each recorded file.
const FILES: [(&str, &str, usize); 3] = [
    (
        "cases",
        include_str!("../../../tests/data/conformance/cases.jsonl"),
        183,
    ),
    (
        "random",
        include_str!("../../../tests/data/conformance/random.jsonl"),
        60,
    ),
    (
        "gaps",
        include_str!("../../../tests/data/conformance/gaps.jsonl"),
        35,
    ),
];

/// The model matches every recorded case exactly, including watch events and their order.
#[test]
fn the_model_matches_every_recorded_case() {
    let mut wrong = Vec::new();
    for (file, text, count) in FILES {
        let cases = parse(text).expect("the recorded cases parse");
        assert_eq!(cases.len(), count, "{file}");
        for case in &cases {
            let outcome = run_on_model(case);
            assert_eq!(outcome.steps, case.steps.len());
            let differences = outcome.differences.iter();
            wrong.extend(differences.map(|difference| format!("{}: {difference}", case.id)));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// A client deletes a node just after the session that owns the node's ephemeral child is closed.
/// The delete may fail with `NotEmpty` if the leader has not applied the close yet.
#[test]
fn a_parent_may_be_nonempty_just_after_its_childs_session_closes() {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/histories-close-delete");
    for number in 1..=5 {
        let file = data.join(format!("close-delete-0{number}.jsonl"));
        let judged = znode::check_file(&file, &Settings::default(), &mut |_| {});
        let judged = judged.expect("the history is valid");
        assert_eq!(judged.verdict(), Verdict::Pass, "{number}: {judged:?}");
    }
}
