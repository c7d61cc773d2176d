//! Property tests: all checks accept random legal runs, and the appropriate check detects each kind
//! of corruption.

use super::testing::*;
use crate::checks::Pieces;
use proptest::prelude::*;
use std::collections::BTreeSet;
use zabsim_model::Rng;
use zabsim_model::mutate::{Corruption, Mutator};
use zabsim_types::*;

const CLIENTS: u32 = 3;
const REPLICAS: usize = 2;
const PATHS: [&str; 5] = ["/a", "/b", "/a/x", "/a/y", "/b/z"];

/// Decodes a random byte into a request.
fn op(byte: u8) -> Op {
    let path = PATHS[usize::from(byte / 16) % PATHS.len()];
    match byte % 16 {
        0 | 1 => create(path),
        2 => delete(path),
        3 | 4 => set(path, &format!("{byte}")),
        5 => get(path),
        6 => watch(path),
        7 => watch_exists(path),
        8 => watch_children(path),
        9 => list(path),
        10 => sequential(&format!("{path}-")),
        11 => ephemeral(path),
        12 => ephemeral_sequential(&format!("{path}-")),
        13 => sync(if byte < 128 {
            SyncMode::Leader
        } else {
            SyncMode::Quorum
        }),
        14 => multi([set(path, "m"), create("/b"), delete("/a/x")]),
        _ => multi([create(path), set(path, "n")]),
    }
}

/// Generates a run whose requests, proposals, applies, deliveries and connection losses interleave
/// according to `script`.
pub(super) fn generate_run(script: &[(u8, u8)]) -> Run {
    let mut ensemble = TestEnsemble::new(CLIENTS as usize, REPLICAS);
    run_script(&mut ensemble, script);
    ensemble.quiesce_and_finish()
}

/// Executes `script` on `ensemble`. In each pair, the first byte selects the step, and the second
/// byte selects the client and the replica.
fn run_script(ensemble: &mut TestEnsemble, script: &[(u8, u8)]) {
    for (what, arg) in script {
        let client = u32::from(arg % CLIENTS as u8) + 1;
        let replica = usize::from(arg / 8) % REPLICAS;
        if !ensemble.is_connected(client) {
            ensemble.deliver_all(client);
            ensemble.reconnect(client, replica);
            continue;
        }
        match what % 16 {
            // A sync must return the leader's state, so `execute` lets the replica catch up first.
            0..=6 if ensemble.outstanding(client) < 4 => {
                let op = op(what.wrapping_mul(31) ^ arg);
                if matches!(op, Op::Sync { .. }) {
                    ensemble.execute(client, op);
                } else {
                    ensemble.invoke(client, op);
                }
            }
            0..=9 => {
                ensemble.propose(client);
            }
            10..=12 => {
                ensemble.apply_one(replica);
            }
            13 => {
                ensemble.deliver(client);
            }
            14 if arg % 4 == 0 => ensemble.disconnect(client),
            15 if arg % 16 == 0 => {
                ensemble.disconnect(client);
                ensemble.expire(client);
            }
            _ => ensemble.deliver_all(client),
        }
    }
}

/// Simulates two tests of a suite that share connected clients. A violation in the first test must
/// not fail the second test, and a violation in the second test must still be detected.
#[test]
fn violations_before_the_checked_period_are_ignored() {
    let mut kinds = BTreeSet::new();
    for seed in 0..60 {
        let mut rng = Rng(seed);
        let mut script = || -> Vec<(u8, u8)> {
            let bytes = std::iter::repeat_with(|| rng.next_u64().to_le_bytes());
            bytes.map(|bytes| (bytes[0], bytes[1])).take(150).collect()
        };
        let mut ensemble = TestEnsemble::new(CLIENTS as usize, REPLICAS);
        run_script(&mut ensemble, &script());
        ensemble.quiesce();
        // Let each client see the first test's result before that test ends.
        for client in 1..=CLIENTS {
            ensemble.execute(client, get("/a"));
        }
        let first = ensemble.clone().finish().history;
        ensemble.pause(10);
        run_script(&mut ensemble, &script());
        let run = ensemble.quiesce_and_finish();
        let second = &run.history[first.len()..];
        let since = Time(first.last().expect("the history is not empty").time.0 + 1);
        let violated = |events: &[HistoryEvent], since| {
            let (log, options) = (&run.witness, &run.options);
            let (reports, _) = Pieces::default().check(events, log, options, since, true);
            let violated = reports.into_iter().filter(|report| !report.ok());
            let violated = violated.map(|report| format!("{}: {}", report.name, report.detail));
            violated.collect::<Vec<String>>()
        };
        let stale = second.iter().rposition(|event| {
            let HistoryKind::Ok { result, .. } = &event.kind else {
                return false;
            };
            matches!(result, Reply::Data { .. })
        });
        for corruption in Corruption::ALL {
            let mutator = Mutator::new(&first).expect("completions match invocations");
            let Some(corrupted) = mutator.corrupt(corruption, seed) else {
                continue;
            };
            let mut events = corrupted.events;
            let length = events.len();
            events.extend_from_slice(second);
            if violated(&events, Time::ZERO).is_empty() {
                continue;
            }
            kinds.insert(corruption);
            let later = violated(&events, since);
            assert!(
                later.is_empty(),
                "{corruption:?}, {}: {later:#?}",
                corrupted.what
            );
            let Some(at) = stale else { continue };
            if let HistoryKind::Ok {
                result: Reply::Data { data, .. },
                ..
            } = &mut events[length + at].kind
            {
                *data = Some(b"stale".as_slice().into());
            }
            let later = violated(&events, since);
            assert!(
                later
                    .iter()
                    .any(|reason| reason.starts_with("snapshot-reads")),
                "{later:?}"
            );
        }
    }
    assert!(kinds.len() >= 19, "{kinds:?}");
}

/// Generates random scripts with a length in `len..2 * len`.
pub(super) fn script(len: usize) -> impl Strategy<Value = Vec<(u8, u8)>> {
    prop::collection::vec(any::<(u8, u8)>(), len..len * 2)
}

/// The names of the checks that report a violation in `run`.
fn failed_checks(run: &Run) -> Vec<&'static str> {
    let reports = run.reports();
    let failing = reports.iter().filter(|report| !report.ok());
    failing.map(|report| report.name).collect()
}

/// The positions of the replies that satisfy `predicate`.
fn reply_positions(run: &Run, predicate: impl Fn(&Reply) -> bool) -> Vec<usize> {
    let matching = run.history.iter().enumerate().filter(
        |(_, event)| matches!(&event.kind, HistoryKind::Ok { result, .. } if predicate(result)),
    );
    matching.map(|(at, _)| at).collect()
}

proptest! {
    #![proptest_config(ProptestConfig {
        failure_persistence: None,
        // With a high PROPTEST_CASES, proptest rejects many runs that have nothing to corrupt.
        max_global_rejects: 1_000_000,
        ..ProptestConfig::default()
    })]

    #[test]
    fn legal_runs_are_accepted(script in script(200)) {
        let run = generate_run(&script);
        for report in run.reports() {
            prop_assert!(report.ok(), "{}: {}", report.name, report.detail);
        }
        prop_assert!(report(&run, "linearizable-writes").examined > 0);
    }

    #[test]
    fn legal_runs_are_accepted_without_their_log(script in script(200)) {
        let run = generate_run(&script);
        for report in super::check_all(&run.history, None, &run.options) {
            prop_assert!(report.ok(), "{}: {}", report.name, report.detail);
        }
    }

    #[test]
    fn a_stale_value_is_found(script in script(200), pick in any::<prop::sample::Index>()) {
        let mut run = generate_run(&script);
        let reads = reply_positions(&run, |reply| matches!(reply, Reply::Data { .. } | Reply::Children { stat: Some(_), .. }));
        prop_assume!(!reads.is_empty());
        let at = reads[pick.index(reads.len())];
        if let HistoryKind::Ok { result, .. } = &mut run.history[at].kind {
            match result {
                Reply::Data { data, .. } => *data = Some(b"stale".as_slice().into()),
                Reply::Children { names, .. } => names.push("ghost".into()),
                _ => {}
            }
        }
        prop_assert!(failed_checks(&run).contains(&"snapshot-reads"));
    }

    /// Two updates swap their log positions and their responses' zxids.
    #[test]
    fn swapped_zxids_are_found(script in script(200), pick in any::<prop::sample::Index>()) {
        let mut run = generate_run(&script);
        // Find pairs of updates where the first completed before the second was invoked.
        let mut last_done = None;
        let mut pairs = Vec::new();
        let mut calls = std::collections::BTreeMap::new();
        for (at, event) in run.history.iter().enumerate() {
            match &event.kind {
                HistoryKind::Invoke { id, request } if request.is_update() => {
                    calls.insert(*id, last_done);
                }
                HistoryKind::Ok { id, zxid, .. } if calls.contains_key(id) => {
                    if let Some(before) = calls[id] {
                        pairs.push((before, *zxid));
                    }
                    last_done = Some(*zxid);
                }
                _ => {}
            }
            let _ = at;
        }
        prop_assume!(!pairs.is_empty());
        let (one, other): (Zxid, Zxid) = pairs[pick.index(pairs.len())];
        for event in &mut run.history {
            if let HistoryKind::Ok { zxid, .. } = &mut event.kind {
                if *zxid == one { *zxid = other } else if *zxid == other { *zxid = one }
            }
        }
        let place = |zxid, run: &Run| run.witness.position(zxid).expect("the update was committed");
        let (a, b) = (place(one, &run), place(other, &run));
        run.witness.txns.swap(a, b);
        run.witness.txns[a].zxid = one;
        run.witness.txns[b].zxid = other;
        let failed = failed_checks(&run);
        prop_assert!(failed.contains(&"linearizable-writes"), "{:?}", failed);
    }

    #[test]
    fn a_write_applied_twice_is_found(script in script(200), pick in any::<prop::sample::Index>()) {
        let mut run = generate_run(&script);
        let set = |what: &crate::TxnKind| matches!(what, crate::TxnKind::SetData { .. });
        let sets: Vec<_> = run.witness.txns.iter().filter(|txn| set(&txn.what)).cloned().collect();
        prop_assume!(!sets.is_empty());
        let mut again = sets[pick.index(sets.len())].clone();
        // Skip runs with a second, identical request. If that request got no response, it could
        // legally have caused the duplicate transaction.
        let same = |event: &&HistoryEvent| event.session == again.session
            && matches!(&event.kind, HistoryKind::Invoke { request, .. } if again.what.is_effect_of(request));
        prop_assume!(run.history.iter().filter(same).count() == 1);
        again.zxid = Zxid(run.witness.txns.last().expect("the log is not empty").zxid.0 + 1);
        run.witness.txns.push(again);
        let failing = failed_checks(&run);
        let expected_checks = ["linearizable-writes", "unknown-outcomes", "sessions"];
        prop_assert!(failing.iter().any(|name| expected_checks.contains(name)), "{failing:?}");
    }

    #[test]
    fn a_dropped_event_is_found(script in script(300), pick in any::<prop::sample::Index>()) {
        let mut run = generate_run(&script);
        // Choose an event that is followed by a response on the same connection.
        let mut events = Vec::new();
        for (at, event) in run.history.iter().enumerate() {
            let HistoryKind::Watch { zxid: Some(_), .. } = &event.kind else { continue };
            let mut later = run.history[at + 1..].iter().filter(|other| other.process == event.process);
            if later.find_map(|other| match &other.kind {
                HistoryKind::Ok { .. } | HistoryKind::Fail { .. } => Some(true),
                HistoryKind::Session { .. } => Some(false),
                _ => None,
            }) == Some(true) {
                events.push(at);
            }
        }
        prop_assume!(!events.is_empty());
        run.history.remove(events[pick.index(events.len())]);
        prop_assert!(failed_checks(&run).contains(&"watches"), "{:?}", run.reports());
    }

    #[test]
    fn a_read_before_ones_own_write_is_found(script in script(200), pick in any::<prop::sample::Index>()) {
        let mut run = generate_run(&script);
        let mut written = std::collections::BTreeMap::new();
        let mut updates = std::collections::BTreeSet::new();
        let mut reads = Vec::new();
        for (at, event) in run.history.iter().enumerate() {
            match &event.kind {
                HistoryKind::Invoke { id, request } if request.is_update() => {
                    updates.insert(*id);
                }
                HistoryKind::Ok { id, zxid, .. } if updates.contains(id) => {
                    written.insert(event.session, *zxid);
                }
                HistoryKind::Ok { result: Reply::Data { .. } | Reply::Exists { .. } | Reply::Children { .. }, .. } => {
                    if let Some(zxid) = written.get(&event.session) {
                        reads.push((at, *zxid));
                    }
                }
                _ => {}
            }
        }
        prop_assume!(!reads.is_empty());
        let (at, own) = reads[pick.index(reads.len())];
        if let HistoryKind::Ok { zxid, .. } = &mut run.history[at].kind {
            *zxid = Zxid(own.0 - 1);
        }
        prop_assert!(failed_checks(&run).contains(&"fifo-client-order"));
    }
}
