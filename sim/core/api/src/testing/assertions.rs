//! Detects tests that check nothing about their clients, so that zabsim can warn about them.
//!
//! A passing assertion leaves no trace at run time, so this module reads the test's source file.

use std::fs;
use std::panic::Location;
use zabsim_types::{HistoryEvent, HistoryKind};

/// The source text that counts as an assertion. `unwrap` and `expect` do not count, because they
/// only show that a call succeeded.
const ASSERTIONS: [&str; 5] = [
    "assert",
    "panic!",
    "unreachable!",
    "expect_err",
    "unwrap_err",
];

/// Reads the file that contains a test, or returns `None` if it cannot be found.
///
/// The file name in `test` is relative to the workspace root, which is an ancestor of the working
/// directory.
pub(super) fn source(test: &Location<'_>) -> Option<String> {
    let here = std::env::current_dir().ok()?;
    let mut candidates = here.ancestors().map(|ancestor| ancestor.join(test.file()));
    fs::read_to_string(candidates.find(|path| path.is_file())?).ok()
}

/// Whether `source` has an assertion outside its comments.
pub(super) fn has_assertion(source: &str) -> bool {
    let mut code = source
        .lines()
        .map(str::trim_start)
        .filter(|line| !line.starts_with("//"));
    code.any(|line| ASSERTIONS.iter().any(|assertion| line.contains(assertion)))
}

/// Whether a test checks nothing about its clients: its `source` has no assertion, and its
/// `history` has no use of a recipe and no claim. A claim is a client's declaration that it holds a
/// resource exclusively.
///
/// The whole file is searched, because a test may assert in a helper function.
pub(super) fn checks_no_client(source: &str, history: &[HistoryEvent]) -> bool {
    let mut events = history.iter();
    !has_assertion(source)
        && !events.any(|event| matches!(event.kind, HistoryKind::Recipe(_) | HistoryKind::Claim(_)))
}

#[cfg(test)]
mod tests {
    use super::super::ensemble;
    use super::*;
    use zabsim_types::CreateMode;

    #[test]
    fn assertions_and_claims_count_as_checks() {
        let history = |claims: bool| {
            let outcome = ensemble(1).outcome(1, move |sim| async move {
                let client = sim.connect().await;
                let _held = claims.then(|| client.claim("office"));
                let created = client.create("/a", "", CreateMode::Persistent).await;
                created.expect("create succeeds");
            });
            outcome.history
        };
        let without_assertion = "// nothing to assert\nclient.create(\"/a\").await.unwrap();";
        assert!(checks_no_client(without_assertion, &history(false)));
        assert!(!checks_no_client(without_assertion, &history(true)));
        let asserting = format!("{without_assertion}\n    assert_eq!(data, \"x\");");
        assert!(!checks_no_client(&asserting, &history(false)));
    }

    #[test]
    fn the_source_of_a_test_is_found() {
        let source = source(Location::caller()).expect("the source is in the workspace");
        assert!(source.contains("the_source_of_a_test_is_found"));
    }
}
