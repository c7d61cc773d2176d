//! Tests of the facts that reports get for the runs of earlier releases.

use crate::text::tests::report;
use zabsim_store::run::upgrade;
use zabsim_types::cause::Cause;
use zabsim_types::facts::ClaimName;
use zabsim_types::facts::Facts;
use zabsim_types::run::{AboutParts, RunReport};
use zabsim_types::run::{TimelineEntry, Topic};
use zabsim_types::timeline::HoldEnd;
use zabsim_types::timeline::{HoldKind, TimelineEvent};
use zabsim_types::{Time, Zxid};

/// A run whose violation names a zxid, a lock and a claim, but not the lock `/l-1`.
fn report_with_names() -> RunReport {
    let mut report = report();
    let violation = report.violation.as_mut().expect("a violation");
    violation.message = "⟨1,7⟩ deleted /l-10/n while c1 held \"the cache\"".into();
    for (kind, object) in [(HoldKind::Lock, "/l-1"), (HoldKind::Claim, "the cache")] {
        let (object, end) = (object.into(), HoldEnd::EndOfRun);
        let event = TimelineEvent::Held { kind, object, end };
        report.timeline.push(TimelineEntry::new(
            Time::ZERO,
            "c1".into(),
            Topic::Turn,
            &event,
        ));
    }
    report
}

#[test]
fn a_stored_run_gets_the_facts_of_its_message_and_keeps_its_fingerprint() {
    let mut with_code = report_with_names();
    with_code.set_cause(Cause::parse("[lost]").expect("a cause"));
    for mut report in [report_with_names(), with_code] {
        let fingerprint = report.fingerprint();
        upgrade(&mut report);
        assert_eq!(
            crate::violation::facts(&report),
            Facts::of((Zxid::new(1, 7), "/l-10/n", ClaimName("the cache")))
        );
        assert_eq!(report.fingerprint(), fingerprint);
    }
}

#[test]
fn the_message_of_a_current_run_is_not_read() {
    let mut report = report_with_names();
    report.set_cause(Cause::new("lost".into()));
    let before = report.clone();
    upgrade(&mut report);
    assert_eq!(report, before);
    assert_eq!(crate::violation::facts(&report), Facts::default());
}

#[test]
fn injected_bugs_are_split_from_the_description() {
    let mut report = report();
    assert_eq!(about_parts(&report), None);
    report.about += " Planted: fear#3, one. Planted: fear#34, setData accepts any version.";
    report.injected_bugs = vec!["fear#3".to_string(), "fear#34".to_string()];
    let parts = Some(AboutParts {
        scenario: "The leader dies.".into(),
        bugs: vec![
            "fear#3, one".into(),
            "fear#34, setData accepts any version".into(),
        ],
    });
    assert_eq!(about_parts(&report), parts);
    report.about = report.about.replace("Planted", "Injected");
    assert_eq!(about_parts(&report), parts);
}

fn about_parts(report: &RunReport) -> Option<AboutParts> {
    let mut report = RunReport::clone(report);
    report.about_parts = None;
    upgrade(&mut report);
    report.about_parts
}
