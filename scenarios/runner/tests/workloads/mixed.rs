//! Tests that the `mixed` workload issues only the configured operations.

use std::collections::BTreeSet;
use zabsim_format::format::Scenario;
use zabsim_runner::run::run_scenario;
use zabsim_types::{HistoryKind, Op, OpKind};

/// The client must not even authenticate unless `ops` allows that, because a failed authentication
/// would end the session. The client may always create the workload's parent nodes.
#[test]
fn a_client_issues_only_the_configured_operations() {
    for (ops, kinds) in [
        (r#"["get"]"#, &[OpKind::GetData][..]),
        (
            r#"["exists", "children"]"#,
            &[OpKind::Exists, OpKind::GetChildren],
        ),
    ] {
        let text = format!(
            "name = \"some\"\n\
             clients = 1\n\
             duration = \"10s\"\n\
             [[workload]]\n\
             kind = \"mixed\"\n\
             ops = {ops}\n\
             think = \"10ms\"\n"
        );
        let scenario = Scenario::parse("some", &text).expect("the input is valid");
        let history = run_scenario(&scenario, "some", 1, false).history;
        let requests = history.iter().filter_map(|event| match &event.kind {
            HistoryKind::Invoke { request, .. } => Some(request),
            _ => None,
        });
        let is_setup_or_close = |request: &&Op| match request {
            Op::Create { path, .. } => ["/mixed", "/mixed/seq"].contains(&&**path),
            Op::CloseSession => true,
            _ => false,
        };
        let requests = requests.filter(|request| !is_setup_or_close(request));
        let requests: BTreeSet<OpKind> = requests.map(Op::kind).collect();
        assert_eq!(requests, kinds.iter().copied().collect(), "{ops}");
    }
}
