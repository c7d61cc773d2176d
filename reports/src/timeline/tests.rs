//! Tests of the timeline. The entries use the wording of older stored runs, so these tests also
//! cover the parser for that wording.

use super::*;
use zabsim_types::recording::Recording;
use zabsim_types::run::{LONE_CHECK, STARTS_AGAIN, Violation};

/// Renders `timeline` for a run with three servers and six clients.
fn lines(
    timeline: &[TimelineEntry],
    detail: Detail<'_>,
    violation: Option<&Violation>,
) -> Vec<String> {
    let mut report = crate::text::tests::report();
    (report.timeline, report.clients) = (timeline.to_vec(), 6);
    report.violation = violation.cloned();
    zabsim_store::run::upgrade(&mut report);
    super::lines(&report, detail, true)
}

fn entry(ms: u64, who: &str, topic: Topic, what: &str) -> TimelineEntry {
    TimelineEntry::from_stored_text(Time::from_ms(ms), who.into(), topic, what.into())
}

/// Returns a timeline with an election, 40 lock acquisitions and a crash of the leader.
fn sample_timeline() -> Vec<TimelineEntry> {
    let mut entries = vec![
        entry(0, "s1", Topic::Recovery, "has read its disk"),
        entry(1, "s2", Topic::Recovery, "has read its disk"),
        entry(400, "s2", Topic::Role, "follows s1"),
        entry(401, "s1", Topic::Role, "is elected"),
        entry(402, "s3", Topic::Role, "follows s1"),
        entry(410, "s1", Topic::Leader, "leads epoch 1"),
    ];
    for n in 0..40 {
        let what = "holds /locks/ledger; for 3 ms";
        entries.push(entry(500 + n, "c1", Topic::Turn, what));
    }
    let lost = |count: &str| format!("loses its connection to s1; {count} unanswered");
    entries.extend([
        entry(900, "", Topic::Fault, "first: crashes s1"),
        entry(900, "s1", Topic::Death, "dies; nothing was unsynced"),
        entry(900, "c1", Topic::Connection, &lost("1 request")),
        entry(900, "c2", Topic::Connection, &lost("2 requests")),
        entry(950, "s2", Topic::Role, "follows s3"),
    ]);
    entries
}

#[test]
fn similar_events_merge_and_acquisitions_are_counted() {
    assert_eq!(
        lines(&sample_timeline(), Detail::Short, None),
        [
            "      0.400s  s2 s3  follow s1",
            "      0.410s  s1     leads epoch 1",
            "      0.900s  fault  first: crashes s1",
            "      0.900s  s1     crashes; nothing was unsynced",
            "      0.900s  c1 c2  lose their connections to s1; 3 requests in flight",
            "      0.950s  s2     follows s3",
            "  not shown: 40 acquisitions; -v shows all",
        ]
    );
}

#[test]
fn long_subject_lists_are_abbreviated() {
    let opens = |n: u64| {
        let who = format!("c{n}");
        entry(n, &who, Topic::Session, "opens its session, at s1")
    };
    let shown = |clients: std::ops::Range<u64>| {
        let entries: Vec<_> = clients.map(opens).collect();
        lines(&entries, Detail::Short, None).remove(0)
    };
    for (clients, who) in [
        (1..6, "c1 c2 c3 c4 c5"),
        (1..7, "all 6 clients"),
        (10..14, "c10 to c13"),
    ] {
        let line = shown(clients);
        assert!(
            line.ends_with(&format!("s  {who}  open sessions on s1")),
            "{line}"
        );
    }
}

/// Readers need to know which clients were unaffected.
#[test]
fn a_line_for_many_clients_still_identifies_them() {
    let shown = |clients: u32, who: &[u64]| {
        let what = "loses its session to expiry; 0x1";
        let entries = who.iter();
        let entries = entries.map(|n| entry(*n, &format!("c{n}"), Topic::Expiry, what));
        let mut report = crate::text::tests::report();
        (report.timeline, report.violation, report.clients) = (entries.collect(), None, clients);
        let line = super::lines(&report, Detail::Short, true).remove(0);
        line.split_once("s  ")
            .expect("the line starts with a time")
            .1
            .to_string()
    };
    assert_eq!(
        shown(8, &[1, 2, 3, 4, 6, 7, 8]),
        "all but c5  learn that their sessions expired"
    );
    assert_eq!(
        shown(20, &[1, 2, 3, 4, 5, 6, 7]),
        "c1 to c7  learn that their sessions expired"
    );
    assert_eq!(
        shown(12, &[1, 3, 5, 6, 7, 9, 11]),
        "7 clients  learn that their sessions expired (all but c2 c4 c8 c10 c12)"
    );
    assert_eq!(
        shown(40, &[1, 3, 5, 6, 7, 9, 11]),
        "7 clients  learn that their sessions expired (c1, c3, c5 to c7, c9, c11)"
    );
    let odd: Vec<u64> = (0..20).map(|n| 2 * n + 1).collect();
    assert_eq!(
        shown(40, &odd),
        "20 clients  learn that their sessions expired"
    );
}

#[test]
fn restarts_of_two_servers_share_a_line() {
    let mut entries = sample_timeline();
    entries.push(entry(1_500, "s1", Topic::Process, STARTS_AGAIN));
    entries.push(entry(1_600, "s2", Topic::Process, STARTS_AGAIN));
    entries.push(entry(1_700, "s1", Topic::Recovery, "has read its disk"));
    let shown = lines(&entries, Detail::Short, None);
    assert!(
        shown.contains(&"      1.500s  s1 s2  restart".to_string()),
        "{shown:#?}"
    );
}

/// Two connection losses 71 ms apart share a line, which shows the time of the first.
#[test]
fn reconnect_durations_match_the_displayed_times() {
    let lost = "loses its connection to s3";
    let back = |after: u64| format!("is connected again, to s1; after {after} ms");
    let entries = [
        entry(11_925, "c1", Topic::Connection, lost),
        entry(11_996, "c6", Topic::Connection, lost),
        entry(12_035, "c1", Topic::Connection, &back(110)),
        entry(12_736, "c6", Topic::Connection, &back(740)),
    ];
    assert_eq!(
        lines(&entries, Detail::Short, None),
        [
            "     11.925s  c1 c6  lose their connections to s3",
            "     12.035s  c1     reconnects to s1 after 110 ms",
            "     12.736s  c6     reconnects to s1",
        ]
    );
    // A merged line omits durations that differ.
    let mut together = entries.to_vec();
    together[3] = entry(12_104, "c6", Topic::Connection, &back(108));
    assert_eq!(
        lines(&together, Detail::Short, None)[1],
        "     12.035s  c1 c6  reconnect to s1"
    );
}

#[test]
fn skipped_epochs_are_mentioned() {
    let leads = |epoch: u64| {
        let what = format!("leads epoch {epoch}");
        entry(epoch * 1_000, "s1", Topic::Leader, &what)
    };
    assert_eq!(
        lines(&[1, 2, 4, 7].map(leads), Detail::Short, None),
        [
            "      1.000s  s1  leads epoch 1",
            "      2.000s  s1  leads epoch 2",
            "      4.000s  s1  leads epoch 4; epoch 3 had no leader",
            "      7.000s  s1  leads epoch 7; epochs 5 to 6 had no leader",
        ]
    );
}

/// A `check` outside a multi closes the connection. If that happened just before a violation, it
/// would look like the cause.
#[test]
fn a_disconnect_from_a_standalone_check_is_hidden() {
    let mut entries = Vec::new();
    for (at, reason) in [
        (1, ", as does whoever sends a check outside of a multi"),
        (3, ""),
    ] {
        let lost = format!("loses its connection to s1{reason}; 1 request unanswered");
        entries.push(entry(at, "c1", Topic::Connection, &lost));
        let again = "is connected again, to s2; after 1 ms";
        entries.push(entry(at + 1, "c1", Topic::Connection, again));
    }
    assert_eq!(
        lines(&entries, Detail::Short, None),
        [
            "      0.003s  c1  loses its connection to s1; 1 request in flight",
            "      0.004s  c1  reconnects to s2 after 1 ms",
        ]
    );
    // The loss is shown if the client never reconnects.
    entries.truncate(1);
    let shown = lines(&entries, Detail::Short, None);
    assert!(shown[0].contains(LONE_CHECK), "{shown:?}");
}

#[test]
fn session_expiries_by_one_leader_share_a_line() {
    let expires = |n, who: &str| {
        let what = format!("expires the session of {who}; 0x300000f44d10001");
        entry(n, "s3", Topic::Session, &what)
    };
    assert_eq!(
        lines(&[expires(1, "c1")], Detail::Short, None),
        ["      0.001s  s3  expires the session of c1"]
    );
    assert_eq!(
        lines(&[expires(1, "c1"), expires(2, "c2")], Detail::Short, None),
        ["      0.001s  s3  expires the sessions of c1 c2"]
    );
    // Previous and current sessions do not share a line.
    let former = |n, who: &str| {
        let what = format!("expires the former session of {who}; 0x300000f44d10001");
        entry(n, "s3", Topic::Session, &what)
    };
    assert_eq!(
        lines(
            &[expires(1, "c1"), former(2, "c2"), former(3, "c3")],
            Detail::Short,
            None
        ),
        [
            "      0.001s  s3  expires the session of c1",
            "      0.002s  s3  expires the previous sessions of c2 c3",
        ]
    );
}

/// Routine session churn must not hide a mass expiry and the recovery from it.
#[test]
fn new_sessions_after_a_mass_expiry_are_shown() {
    let mut entries = Vec::new();
    let opens = |at, who: &str| entry(at, who, Topic::Session, "opens a new session, at s1");
    for n in 0..50 {
        entries.push(opens(n * 1_000, "c1"));
    }
    for who in ["c1", "c2"] {
        let what = "loses its session to expiry; 0x1";
        entries.push(entry(60_000, who, Topic::Expiry, what));
    }
    entries.extend([opens(64_000, "c1"), opens(64_001, "c2")]);
    entries.extend((0..50).map(|n| opens(66_000 + n * 1_000, "c2")));
    assert_eq!(
        lines(&entries, Detail::Short, None),
        [
            "     60.000s  c1 c2  learn that their sessions expired",
            "     64.000s  c1 c2  open new sessions",
            "  not shown: 100 sessions; -v shows all",
        ]
    );
}

/// Two crashes merge into `s1 s2  crash; …`, with no space before the semicolon.
#[test]
fn merged_crashes_use_the_plural() {
    let crash = |n, who| entry(n, who, Topic::Death, "dies; nothing was unsynced");
    assert_eq!(
        lines(&[crash(1, "s1"), crash(2, "s2")], Detail::Short, None),
        ["      0.001s  s1 s2  crash; nothing was unsynced"]
    );
}

#[test]
fn the_full_timeline_has_one_line_per_entry() {
    let entries = sample_timeline();
    let full = lines(&entries, Detail::Full(&Recording::default()), None);
    assert_eq!(full.len(), entries.len() + 1, "one line is the header");
    for (line, entry) in full[1..].iter().zip(&entries) {
        assert!(line.contains(&entry.at.to_string()), "{line}");
        assert!(line.ends_with(&entry.text()), "{line}");
    }
}

/// Routine events are omitted first, then role changes, and faults last.
#[test]
fn a_long_timeline_omits_the_least_important_events_first() {
    let mut entries = Vec::new();
    for n in 0..30 {
        let at = n * 2_000;
        entries.push(entry(
            at,
            "",
            Topic::Fault,
            &format!("fault-{n}: crashes s1"),
        ));
        entries.push(entry(at, "s1", Topic::Role, &format!("follows s{n}")));
        entries.push(entry(at + 9, "s1", Topic::Recovery, "has read its disk"));
        entries.push(entry(at + 10, "c1", Topic::Turn, "holds /locks/ledger"));
    }
    let short = lines(&entries, Detail::Short, None);
    assert_eq!(short.len(), 31);
    assert!(
        short
            .iter()
            .take(30)
            .all(|line| line.contains("crashes s1"))
    );
    assert_eq!(
        short[30],
        "  not shown: 30 role changes, 30 acquisitions; -v shows all"
    );
    for n in 30..60 {
        let fault = format!("fault-{n}: crashes s1");
        entries.push(entry(n * 2_000, "", Topic::Fault, &fault));
    }
    let short = lines(&entries, Detail::Short, None);
    assert_eq!(short.len(), 41);
    assert!(short[40].contains("20 faults"), "{}", short[40]);
}

/// A hundred fenced writes become one line, and the timeline ends at the violation.
#[test]
fn frequent_events_do_not_hide_the_violation() {
    let mut entries = sample_timeline();
    for n in 0..100 {
        let late = "writes too late to what /locks/ledger guards: refused, by its token";
        entries.push(entry(1_000 + n, "c1", Topic::RecipeLoss, late));
    }
    entries.push(entry(2_000, "", Topic::Violation, "fencing is violated"));
    entries.push(entry(3_000, "s1", Topic::Leader, "leads epoch 2"));
    let mut violation = Violation {
        check: "fencing".into(),
        at_ms: 2_000,
        message: "an earlier token was accepted".to_string(),
    };
    let short = lines(&entries, Detail::Short, Some(&violation));
    let end = &short[short.len() - 4..];
    assert_eq!(
        end,
        [
            "      2.000s         fencing is violated",
            "  100 writes with stale fencing tokens were rejected",
            "  1 event after the violation",
            "  not shown: 40 acquisitions; -v shows all",
        ]
    );
    assert!(short.iter().all(|line| !line.contains("is rejected")));
    // The last holders of the resource in the violation are still shown.
    violation.message = "2 hold /locks/ledger at once".to_string();
    let short = lines(&entries, Detail::Short, Some(&violation));
    let holds = short
        .iter()
        .filter(|line| line.contains("holds /locks/ledger"));
    assert_eq!(holds.count(), RELATED_MAX);
}

/// A fault with a generated label is identified by its action.
#[test]
fn an_unlabeled_fault_shows_its_action() {
    let timeline = [
        entry(10, "", Topic::Fault, "fault-1: pauses c1"),
        entry(
            20,
            "",
            Topic::Fault,
            "random-delay-2: delays s1 – s2 by 5 ms (it had waited for a target since 0.015s)",
        ),
        entry(30, "", Topic::Fault, "sleep-1: pauses c2"),
        entry(40, "", Topic::FaultOver, "fault-1 is over"),
        entry(50, "", Topic::FaultOver, "random-delay-2 is over"),
        entry(60, "", Topic::FaultOver, "sleep-1 is over"),
        entry(
            70,
            "",
            Topic::Fault,
            "random-cut-3 never found a target: it waited since 0.065s",
        ),
    ];
    assert_eq!(
        lines(&timeline, Detail::Short, None),
        [
            "      0.010s  fault  pauses c1",
            "      0.020s  fault  delays s1 – s2 by 5 ms (due at 0.015s, but had no target then)",
            "      0.030s  fault  sleep-1: pauses c2",
            "      0.040s  fault  end of the fault that pauses c1",
            "      0.050s  fault  end of the fault that delays s1 – s2 by 5 ms",
            "      0.060s  fault  fault ended: sleep-1",
            "      0.070s  fault  random-cut-3 never found a target: it waited since 0.065s",
        ]
    );
}

/// s1's crash must not merge with s3's earlier crash, because it would then appear before s1 starts
/// its election.
#[test]
fn merging_preserves_each_subjects_order() {
    let looking = "looks for a leader again: the link to the leader broke";
    let timeline = [
        entry(10, "s3", Topic::Death, "dies"),
        entry(10, "s1", Topic::Role, looking),
        entry(10, "s2", Topic::Role, looking),
        entry(11, "s1", Topic::Death, "dies"),
        entry(12, "s2", Topic::Death, "dies"),
    ];
    assert_eq!(
        lines(&timeline, Detail::Short, None),
        [
            "      0.010s  s3     crashes",
            "      0.010s  s1 s2  start an election: the link to the leader broke",
            "      0.011s  s1 s2  crash",
        ]
    );
}
