//! Tests fingerprints against a complete run. A fingerprint identifies a failure independently of
//! the seed. `zabsim_types::fingerprint` implements fingerprints.

use super::fingerprint::EnsemblePhase;
use super::run_scenario;
use zabsim_format::library;
use zabsim_types::Time;
use zabsim_types::run::{Class, Finding, TimelineEntry, Topic, Verdict};

#[test]
fn the_most_advanced_server_determines_the_phase() {
    let scenario = library::find("leader-crash").expect("the scenario is in the library");
    let report = run_scenario(&scenario, "leader-crash", 1, false).report;
    assert_eq!(report.fingerprint(), None, "the run passes");
    let first = |topic: Topic, what: &str| {
        let line = |line: &&TimelineEntry| line.topic == topic && line.text().contains(what);
        let found = report.timeline.iter().find(line);
        found.expect("the timeline has this event").at.as_ms()
    };
    let elected = first(Topic::Role, "is elected");
    let (leads, crashes) = (
        first(Topic::Leader, "leads"),
        first(Topic::Death, "crashes"),
    );
    let phase = |at_ms| {
        let mut failed = report.clone();
        let found = zabsim_types::diagnosis!(Unknown, "");
        let finding = Finding::new("a-check", Class::Safety, Time::from_ms(at_ms), found);
        failed.decide(vec![finding], Verdict::Pass);
        failed.fingerprint().map(|of| of.phase)
    };
    assert_eq!(phase(elected - 1), Some(EnsemblePhase::Election));
    assert_eq!(phase(elected), Some(EnsemblePhase::Synchronization));
    assert_eq!(phase(leads), Some(EnsemblePhase::Broadcast));
    assert_eq!(phase(crashes - 1), Some(EnsemblePhase::Broadcast));
    assert_eq!(phase(crashes), Some(EnsemblePhase::Election));
    assert_eq!(phase(report.virtual_ms), Some(EnsemblePhase::Broadcast));
}
