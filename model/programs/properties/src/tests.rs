//! Unit tests for the property checks' exact deadlines and size limits. The acceptance tests cover
//! each property with real programs.
//!
//! All times are in microseconds. An `Unaware` value is a period in which a holder was paused. The
//! last argument of `Holder::new` is the *grace period*, the time that the holder has to react
//! after such a pause. A *cut* line is output that a crash may have truncated.

use crate::claims::{Claims, Holder};
use crate::{
    ClaimOptions, Evaluation, Expectation, Instance, Observed, Poll, PollSource, ViewedPart,
};
use crate::{assertions, expectations};
use regex::Regex;
use zabsim_model::{CommittedLog, CommittedTxn, TxnKind};
use zabsim_types::{SessionId, Time, Unaware, Xid, Zxid};

/// Returns the code of the first failure, or `None` if the property holds.
pub(crate) fn failure_code(result: &Evaluation) -> Option<&str> {
    Some(result.failures.first()?.diagnosis.cause.code.name())
}

/// Returns a fault-free run of 100 microseconds in which one program is still running.
pub(crate) fn one_program<'a>() -> Observed<'a> {
    let mut copy = Instance::new("app".into(), "app".into());
    copy.running_since = Some(Time::ZERO);
    Observed {
        instances: vec![copy],
        healed: Some(Time::ZERO),
        end: Time(100),
        ..Observed::default()
    }
}

#[test]
fn a_view_may_lag_by_less_than_its_deadline() {
    let set = |counter, data: &str| CommittedTxn {
        zxid: Zxid::new(1, counter),
        session: SessionId::NONE,
        cxid: Xid(0),
        time_ms: 0,
        what: TxnKind::SetData {
            path: "/".into(),
            data: Some(data.as_bytes().into()),
        },
    };
    let log = CommittedLog {
        txns: vec![set(1, "old"), set(2, "new")],
    };
    let view = Expectation::View {
        pattern: "(?<view>.+)".into(),
        path: "/".into(),
        of: ViewedPart::Data,
        within_us: 20,
    };
    // The program still shows the old data when the run ends at 100. `changed` is the time at which
    // the new data commits.
    for (changed, expected) in [(81, None), (80, Some("stale-view"))] {
        let mut run = one_program();
        run.log = Some(&log);
        run.commits = vec![
            (Time::ZERO, Zxid::new(1, 1)),
            (Time(changed), Zxid::new(1, 2)),
        ];
        run.output.push(run.line(Time(1), 0, "old".into()));
        let result = expectations::check(&run, "app", &view, |text| Regex::new(text).unwrap());
        assert_eq!(failure_code(&result), expected);
    }
    // A rollback does not excuse a view that was stale for longer than its deadline.
    let log = CommittedLog {
        txns: vec![set(1, "old"), set(2, "new"), set(3, "old")],
    };
    for (restored, expected) in [(45, None), (60, Some("stale-view"))] {
        let mut run = one_program();
        run.log = Some(&log);
        let commits = [0, 30, restored].into_iter().zip(1..);
        run.commits =
            Vec::from_iter(commits.map(|(at, counter)| (Time(at), Zxid::new(1, counter))));
        run.output.push(run.line(Time(1), 0, "old".into()));
        let result = expectations::check(&run, "app", &view, |text| Regex::new(text).unwrap());
        assert_eq!(failure_code(&result), expected);
    }
}

#[test]
fn a_pause_excuses_an_old_token_but_not_a_duplicate() {
    let options = ClaimOptions {
        fencing: true,
        ..ClaimOptions::default()
    };
    let paused = [Unaware {
        who: Some("b".into()),
        from: Time(0),
        until: Time(10),
    }];
    // `a` acquires the lock with tokens 2 and 3, and then `b` acquires it with `token` at time `at`.
    // The grace period of `b` ends at 15.
    for (token, at, is_allowed) in [
        ("1", 14, true),
        ("1", 15, false),
        ("2", 14, false),
        ("3", 14, false),
    ] {
        let mut claims = Claims::default();
        for (who, token, at) in [("a", "2", 1), ("a", "3", 2), ("b", token, at)] {
            claims.acquire(
                Holder::new(who, 0, &options, 5),
                "lock".into(),
                Some(token.into()),
                (Time(at), Time(99)),
            );
        }
        assert_eq!(claims.check_tokens(&paused).failures.is_empty(), is_allowed);
    }
}

/// A poll result may be stale when it arrives, so it confirms a claim only until its query started.
/// The second query of `a` starts at 10 and returns at 50. The claim of `b` therefore conflicts
/// only if it starts before 10.
#[test]
fn a_slow_poll_counts_only_until_its_query_started() {
    let poll = Some(Poll {
        source: PollSource::Http(String::new()),
        every_us: 10,
    });
    let options = ClaimOptions {
        poll,
        ..ClaimOptions::default()
    };
    for (elected, expected) in [(10, None), (9, Some("too-many-holders"))] {
        let mut claims = Claims::default();
        for (who, at) in [("a", 0), ("b", elected), ("b", 20), ("a", 50)] {
            claims.acquire(
                Holder::new(who, 0, &options, 0),
                "lock".into(),
                None,
                (Time(at), Time(99)),
            );
        }
        assert_eq!(failure_code(&claims.check_holders(&[])), expected);
    }
}

#[test]
fn the_number_of_distinct_assertions_is_limited() {
    for (count, expected) in [(5_000, None), (5_001, Some("too-many-assertions"))] {
        let mut run = one_program();
        for number in 0..count {
            let record = serde_json::json!({ "antithesis_assert": {
                "assert_type": "sometimes", "message": number.to_string(),
                "hit": true, "must_hit": true, "condition": true,
            }});
            run.assertions
                .push(run.line(Time::ZERO, 0, record.to_string()));
        }
        assert_eq!(failure_code(&assertions::check(&run).0), expected);
    }
}

#[test]
fn assertion_messages_are_neither_rewritten_nor_merged() {
    let mut run = one_program();
    let long = "x".repeat(300);
    for (kind, message, condition) in [
        ("sometimes", format!("{long}a"), true),
        ("sometimes", format!("{long}b"), false),
        ("always", r#"not \"NaN\""#.into(), false),
    ] {
        let record = format!(
            r#"{{"antithesis_assert": {{"assert_type": "{kind}", "message": "{message}",
            "hit": true, "must_hit": true, "condition": {condition},
            "details": [NaN, -Infinity]}}}}"#
        );
        run.assertions.push(run.line(Time::ZERO, 0, record));
    }
    let (result, marks) = assertions::check(&run);
    assert_eq!(marks.values().filter(|hits| **hits == 0).count(), 1);
    assert_eq!(
        result.failures[0].diagnosis.message,
        r#"app failed the assertion always "not \"NaN\""; details: ["NaN","-Infinity"]"#
    );
}

#[test]
fn a_cut_line_yields_only_complete_captures() {
    let pattern = Regex::new(r"did (?<item>\d+)").unwrap();
    for (text, expected) in [("did 1", None), ("did 1 i", Some("1"))] {
        let line = one_program().line(Time::ZERO, 0, text.into()).cut_if(true);
        assert_eq!(line.capture(&pattern, "item"), expected);
    }
}

#[test]
fn a_node_must_return_within_its_deadline_and_exist_at_the_end() {
    let expectation = Expectation::Znode {
        path: "/a".into(),
        children: None,
        within_us: 20,
    };
    let missing = Some("missing-znode");
    // The node is alternately written and deleted at these times.
    for (times, expected) in [
        (&[20][..], None),
        (&[21], missing),
        (&[1, 19, 22], None),
        (&[1, 30, 51], missing),
        (&[1, 90], missing),
    ] {
        let (mut run, mut txns) = (one_program(), Vec::new());
        run.commits.push((Time::ZERO, Zxid::ZERO));
        for (counter, at) in (1..).zip(times) {
            let (zxid, path) = (Zxid::new(1, counter), "/a".into());
            let what = match counter % 2 {
                1 => TxnKind::SetData { path, data: None },
                _ => TxnKind::Delete { path },
            };
            txns.push(CommittedTxn {
                zxid,
                session: SessionId::NONE,
                cxid: Xid(0),
                time_ms: 0,
                what,
            });
            run.commits.push((Time(*at), zxid));
        }
        let log = CommittedLog { txns };
        run.log = Some(&log);
        let result =
            expectations::check(&run, "app", &expectation, |text| Regex::new(text).unwrap());
        assert_eq!(failure_code(&result), expected, "{times:?}");
    }
}

/// Evaluates `expectation` for the program `app`.
fn check_expectation(run: &Observed<'_>, expectation: &Expectation) -> Evaluation {
    expectations::check(run, "app", expectation, |text| Regex::new(text).unwrap())
}

#[test]
fn a_pause_excuses_an_extra_holder_until_its_grace_period_ends() {
    let options = ClaimOptions::default();
    for (paused, released, expected) in [
        ("a", 15, None),
        ("a", 16, Some("too-many-holders")),
        ("c", 15, Some("too-many-holders")),
    ] {
        let holder = |who| Holder::new(who, 0, &options, 5);
        let mut claims = Claims::default();
        claims.acquire(holder("a"), "lock".into(), None, (Time(0), Time(99)));
        claims.acquire(holder("b"), "lock".into(), None, (Time(5), Time(99)));
        claims.release(holder("a"), "lock".into(), Time(released));
        let (who, from, until) = (Some(paused.into()), Time(1), Time(10));
        let result = claims.check_holders(&[Unaware { who, from, until }]);
        assert_eq!(failure_code(&result), expected);
    }
}

/// A *declaration* is a record with `hit: false`. It announces an assertion without evaluating it.
#[test]
fn only_a_declaration_or_a_cut_line_excuses_a_false_assertion() {
    let record = |hit: bool| {
        let assertion = serde_json::json!({ "antithesis_assert": {
            "assert_type": "always", "message": "safe",
            "hit": hit, "must_hit": true, "condition": false,
        }});
        assertion.to_string()
    };
    let truncated = || record(true)[..30].to_owned();
    for (text, is_cut, expected) in [
        (record(false), false, None),
        (record(true), false, Some("assertion-failed")),
        (record(true), true, Some("assertion-failed")),
        (truncated(), true, None),
        (truncated(), false, Some("unreadable")),
    ] {
        let mut run = one_program();
        let line = run.line(Time::ZERO, 0, text).cut_if(is_cut);
        run.assertions.push(line);
        assert_eq!(failure_code(&assertions::check(&run).0), expected);
    }
}

#[test]
fn a_line_must_recur_within_each_fault_free_period() {
    let expectation = Expectation::Prints {
        pattern: "tick".into(),
        each: false,
        every_us: Some(20),
    };
    // The program prints only at time 0.
    for (fault_free_until, is_healed, expected) in [
        (69, true, None),
        (70, true, Some("no-progress")),
        (70, false, None),
    ] {
        let mut run = one_program();
        run.output.push(run.line(Time::ZERO, 0, "tick".into()));
        run.fault_free = vec![(Time(50), Time(fault_free_until))];
        run.healed = run.healed.filter(|_| is_healed);
        let result = check_expectation(&run, &expectation);
        assert_eq!(failure_code(&result), expected);
    }
}

#[test]
fn a_forbidden_line_counts_even_if_the_faults_never_end() {
    let mut run = one_program();
    run.healed = None;
    run.output.push(run.line(Time(1), 0, "fatal".into()));
    let result = check_expectation(&run, &Expectation::NeverPrints("fatal".into()));
    assert_eq!(failure_code(&result), Some("forbidden-line"));
}

#[test]
fn an_item_may_stay_pending_only_within_its_deadline() {
    let expectation = Expectation::Items {
        submitted: r"put (?<item>\d)".into(),
        processed: r"did (?<item>\d)".into(),
        processed_by: None,
        exactly_once: false,
        within_us: 20,
    };
    let lost = Some("never-processed");
    for (submitted_at, has_exited, expected) in
        [(81, false, None), (80, false, lost), (81, true, lost)]
    {
        let mut run = one_program();
        if has_exited {
            let copy = &mut run.instances[0];
            (copy.running_since, copy.exited_at) = (None, Some(run.end));
        }
        let line = run.line(Time(submitted_at), 0, "put 1".into());
        run.output.push(line);
        let result = check_expectation(&run, &expectation);
        assert_eq!(failure_code(&result), expected);
    }
}
