//! Tests the progress checks. A tick lasts one second, initLimit is 10 and syncLimit is 5.

use super::clients::{CONN, attach, observe_client};
use super::*;
use crate::{Conditions, ProgressEvent, Search, Timing};
use zab::{Configuration, PeerId, QuorumConfig};
use zabsim_types::{ProcessId, ServerFrame, ServerId, Time, WatchEvent, WatchKind};

const TIMING: Timing = Timing {
    servers: 3,
    tick_us: 1_000_000,
    init_limit: 10,
    sync_limit: 5,
    finalize_wait_us: 200_000,
    notify_us: (200_000, 30_000_000),
    link_us: 1_000,
    work_us: 3_000,
    drift_ppm: 0,
    reconnect_us: 100_000,
};

/// Three servers that look for a leader from time zero.
fn looking(timing: Timing) -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    ensemble.checks.expect_progress(timing);
    for server in [S1, S2, S3] {
        ensemble.set_role(server, PeerState::Looking, Phase::Election, 0, None);
    }
    ensemble
}

/// s1 leads s2 from about time zero, and s3 is down.
fn serving() -> TestEnsemble {
    let mut ensemble = looking(TIMING);
    ensemble.crash(S3);
    ensemble.elect(S1, S2, 1);
    ensemble
}

fn report(ensemble: &mut TestEnsemble, at_ms: u64, event: ProgressEvent<'_>) {
    ensemble.now_us = at_ms * 1_000;
    (ensemble.checks).observe_progress(Time::from_ms(at_ms), event);
}

/// Looks for overdue waits while the paths from the first to the second server of `cuts` are cut.
fn sample(ensemble: &mut TestEnsemble, at_ms: u64, cuts: &[(ServerId, ServerId)]) {
    let peers = [1, 2, 3].map(PeerId);
    let conditions = Conditions {
        config: &Configuration::new(Zxid::ZERO, QuorumConfig::majority(peers)),
        intact: peers.into_iter().collect(),
        clear_since: &|from, to| (!cuts.contains(&(from, to))).then_some(Time::ZERO),
    };
    report(ensemble, at_ms, ProgressEvent::Sample(conditions));
}

/// Like [`sample`], just after s1 and s2 have exchanged a ping.
fn ping_and_sample(ensemble: &mut TestEnsemble, at_ms: u64, cuts: &[(ServerId, ServerId)]) {
    report(ensemble, at_ms, ProgressEvent::Hears(S1, S2));
    report(ensemble, at_ms, ProgressEvent::Hears(S2, S1));
    sample(ensemble, at_ms, cuts);
}

fn notify(ensemble: &mut TestEnsemble, zxid: Zxid) {
    let (kind, path) = (WatchKind::NodeDeleted, "/a".into());
    let frame = ServerFrame::Event {
        zxid: Some(zabsim_types::Zxid(zxid.0)),
        event: WatchEvent { kind, path },
    };
    observe_client(ensemble, S2, ClientEvent::Answers(CONN, &frame));
}

fn search(ensemble: &mut TestEnsemble, at_ms: u64, step: Search) {
    report(ensemble, at_ms, ProgressEvent::Client(ProcessId(1), step));
}

/// A correct run in which s3 starts late, and a client connects and is notified.
pub(super) fn correct_run() -> TestEnsemble {
    let mut ensemble = looking(TIMING);
    sample(&mut ensemble, 100, &[]);
    ensemble.elect(S1, S2, 1);
    ping_and_sample(&mut ensemble, 1_000, &[]);
    search(&mut ensemble, 1_000, Search::Tries(S2, 6_000));
    attach(&mut ensemble, S2, 7);
    ensemble.write(S1, S2, z(1, 1));
    notify(&mut ensemble, z(1, 1));
    ensemble
}

#[test]
fn detects_a_notification_after_the_step_that_applied_its_change() {
    let mut ensemble = correct_run();
    ensemble.checks.steps(S2, zab::Time(1));
    notify(&mut ensemble, z(1, 1));
    ensemble.assert_violates("prompt-notifications", "sends the event only now");
    assert!(ensemble.checks.must_halt());
}

#[test]
fn detects_a_server_that_serves_without_contact() {
    for (hears, from, fragment) in [(S1, S2, "s2 still serves"), (S2, S1, "s1 still serves")] {
        let mut ensemble = serving();
        ping_and_sample(&mut ensemble, 1_000, &[]);
        report(&mut ensemble, 8_000, ProgressEvent::Hears(hears, from));
        sample(&mut ensemble, 8_000, &[]);
        ensemble.assert_no_violation();
        sample(&mut ensemble, 8_001, &[]);
        ensemble.assert_violates("failure-detection", fragment);
    }
}

#[test]
fn detects_an_election_that_waits_for_a_crashed_voter() {
    let mut ensemble = looking(TIMING);
    ensemble.crash(S3);
    sample(&mut ensemble, 1_000, &[]);
    ensemble.assert_no_violation();
    sample(&mut ensemble, 1_100, &[]);
    ensemble.assert_violates("timely-election", "(s1, s2) has been voting");
    assert!(!ensemble.checks.must_halt());
}

#[test]
fn detects_elections_that_never_establish_a_leader() {
    let mut ensemble = looking(TIMING);
    ensemble.crash(S3);
    ensemble.set_role(S1, PeerState::Following, Phase::Discovery, 0, Some(S3));
    sample(&mut ensemble, 54_000, &[]);
    ensemble.assert_no_violation();
    sample(&mut ensemble, 55_000, &[]);
    ensemble.assert_violates("timely-election", "(s1, s2) has had no leader");
}

#[test]
fn no_election_is_due_unless_its_preconditions_hold() {
    let excuses: [fn(&mut TestEnsemble); 5] = [
        |it| it.observe(S2, Observed::Paused(true)),
        |it| report(it, 99_900, ProgressEvent::Hears(S1, S3)),
        |it| report(it, 99_900, ProgressEvent::ClockChanges(S2)),
        |it| report(it, 1, ProgressEvent::Works(S2, Time::from_ms(99_900))),
        |it| {
            let link_us = 60_000;
            *it = looking(Timing { link_us, ..TIMING });
        },
    ];
    let without_s3 = [(S1, S3), (S2, S3)];
    for excuse in excuses {
        let mut ensemble = looking(TIMING);
        sample(&mut ensemble, 100_000, &[(S1, S2), (S1, S3), (S2, S3)]);
        excuse(&mut ensemble);
        sample(&mut ensemble, 100_000, &without_s3);
        ensemble.assert_no_violation();
    }
}

#[test]
fn detects_a_failed_first_attempt_to_join() {
    let mut ensemble = serving();
    ping_and_sample(&mut ensemble, 1_000, &[]);
    ensemble.boot(S3);
    ensemble.set_role(S3, PeerState::Looking, Phase::Election, 0, None);
    ping_and_sample(&mut ensemble, 4_000, &[]);
    ping_and_sample(&mut ensemble, 4_100, &[(S2, S3)]);
    ensemble.assert_no_violation();
    ping_and_sample(&mut ensemble, 4_100, &[]);
    ensemble.assert_violates("timely-join", "joining takes at most 3000 ms");
}

#[test]
fn a_server_that_looked_before_the_leader_served_may_fail_to_join_once() {
    let mut ensemble = looking(TIMING);
    ensemble.elect(S1, S2, 1);
    ping_and_sample(&mut ensemble, 19_000, &[]);
    ensemble.assert_no_violation();
    ping_and_sample(&mut ensemble, 20_000, &[]);
    ensemble.assert_violates("timely-join", "s3 does not serve");
}

#[test]
fn detects_a_client_that_stays_too_long_with_one_server() {
    let mut ensemble = serving();
    search(&mut ensemble, 1_000, Search::Begins);
    search(&mut ensemble, 1_100, Search::Tries(S3, 6_000));
    sample(&mut ensemble, 3_200, &[]);
    ensemble.assert_no_violation();
    sample(&mut ensemble, 3_201, &[]);
    ensemble.assert_violates("timely-reconnect", "should have tried the next server");
}

#[test]
fn detects_a_client_that_skips_a_server() {
    let mut ensemble = serving();
    for server in [S1, S2, S3, S1, S2] {
        search(&mut ensemble, 1_000, Search::Tries(server, 6_000));
    }
    ensemble.assert_no_violation();
    search(&mut ensemble, 1_000, Search::Tries(S1, 6_000));
    ensemble.assert_violates("timely-reconnect", "tries s1 again");
}
