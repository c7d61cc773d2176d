//! Tests of whole searches on small bounds. The nightly script runs the large ones.

use crate::model::Model;
use crate::search::search;
use crate::step::Step;
use crate::{Bounds, Counterexample, Options, Report, Verdict, Violation, explore};
use serde_json::{Value, json};
use zab::InjectedBugs;
use zabsim_bugs::Bug;

const CACHE_CAPACITY: usize = 1 << 12;

fn options(bounds: Bounds, bugs: &[Bug]) -> Options {
    let bugs = InjectedBugs::from_bugs(bugs);
    Options {
        bugs,
        ..Options::new(bounds)
    }
}

/// Returns the report of a search, and the sum of its final states' hashes.
fn run(options: Options) -> (Report, u128) {
    search(&options, CACHE_CAPACITY, &mut |_| {})
}

fn counterexample(bounds: Bounds, bug: Bug) -> Counterexample {
    match run(options(bounds, &[bug])).0.verdict {
        Verdict::Violated(counterexample) => counterexample,
        other => panic!("{bug}: {other:?}"),
    }
}

/// Returns the file of a counterexample with four steps, after `edit` has changed it.
fn edited_file(edit: impl FnOnce(&mut Value)) -> String {
    let found = counterexample(Bounds::new(0, 0, 0), Bug::EpochPromisedBeforeDurable);
    let mut file: Value = serde_json::from_str(&found.to_json()).expect("valid JSON");
    edit(&mut file);
    file.to_string()
}

/// Checks that the correct protocol passes, and that the reduction skips states but no final state.
fn assert_reduction_is_sound(bounds: Bounds) {
    let reduced = options(bounds, &[]);
    let (full, full_final_states) = run(Options {
        reduction: false,
        ..reduced
    });
    let (reduced, final_states) = run(reduced);
    assert_eq!(full.verdict, Verdict::Complete, "{full}");
    assert_eq!(reduced.verdict, Verdict::Complete, "{reduced}");
    assert!(reduced.states < full.states, "{reduced}{full}");
    assert_eq!(final_states, full_final_states, "{bounds}");
    assert_ne!(final_states, 0);
}

#[test]
fn the_reduction_keeps_the_final_states() {
    let bounds = Bounds::new(1, 0, 0);
    assert_reduction_is_sound(Bounds {
        slow_apply: true,
        ..bounds
    });
    assert_reduction_is_sound(Bounds {
        elections: 1,
        ..Bounds::new(0, 1, 0)
    });
}

#[test]
#[ignore = "takes a minute; the nightly script runs it"]
fn the_reduction_keeps_the_final_states_after_faults() {
    assert_reduction_is_sound(Bounds::new(2, 0, 0));
    assert_reduction_is_sound(Bounds::new(1, 1, 0));
    assert_reduction_is_sound(Bounds::new(1, 0, 1));
    assert_reduction_is_sound(Bounds {
        snapshots: true,
        ..Bounds::new(1, 0, 0)
    });
}

/// Some of these bugs show only if a follower's disk or queue lags, which the reduction could hide.
#[test]
fn bugs_are_found_with_and_without_the_reduction() {
    for (bug, check) in [
        (Bug::LogSyncTxnsAtUptodate, "durability-before-ack"),
        (Bug::AckNewLeaderBeforeFsync, "durability-before-ack"),
        (Bug::EpochBeforeHistory, "durability-before-ack"),
        (Bug::CurrentEpochOnUptodate, "durability-before-ack"),
        (Bug::UptodateBeforeQuorum, "durability-before-ack"),
        (Bug::AckBeforeFsync, "durability-before-ack"),
        (Bug::LeaderCountsUnsynced, "committed-durability"),
        (Bug::AppliesProposals, "integrity"),
        (Bug::DropUncommittedOnNewLeader, "no-illegal-event"),
        (Bug::SyncCommitsOutstanding, "no-illegal-event"),
    ] {
        for reduction in [true, false] {
            let (report, _) = run(Options {
                reduction,
                ..options(Bounds::new(1, 0, 0), &[bug])
            });
            let Verdict::Violated(found) = &report.verdict else {
                panic!("{report}");
            };
            assert_eq!(found.violation().check, check, "{report}");
        }
    }
}

/// A search gives the same result with and without caches. A cache treats states with equal hashes
/// as equal, so this test fails if a hash omits a field that affects a later step.
#[test]
fn the_caches_do_not_change_the_search() {
    let options = options(Bounds::new(1, 0, 0), &[]);
    assert_eq!(search(&options, 0, &mut |_| {}), run(options));
}

#[test]
#[ignore = "takes half a minute; the nightly script runs it"]
fn the_caches_do_not_change_a_search_with_faults() {
    for bounds in [Bounds::new(0, 1, 0), Bounds::new(1, 0, 1)] {
        let options = options(bounds, &[]);
        assert_eq!(search(&options, 0, &mut |_| {}), run(options));
    }
}

#[test]
fn invalid_options_are_rejected_with_a_hint() {
    for (options, problem) in [
        (options(Bounds::new(10, 0, 0), &[]), "10 transactions"),
        (
            options(Bounds::new(0, 0, 0), &[Bug::SortByString]),
            "recipe",
        ),
    ] {
        let error = explore(&options, &mut |_| {}).expect_err(problem);
        assert!(
            error.to_string().contains(problem) && error.to_string().contains("\nhint: "),
            "{error}"
        );
    }
}

#[test]
fn a_bug_that_needs_a_fault_is_found_only_with_one() {
    let (report, _) = run(options(Bounds::new(0, 0, 0), &[Bug::EpochNotRaised]));
    assert_eq!(report.verdict, Verdict::Complete);
    for bounds in [Bounds::new(0, 1, 0), Bounds::new(0, 0, 1)] {
        let found = counterexample(bounds, Bug::EpochNotRaised);
        assert_eq!(found.violation().check, "epoch-promised-once");
    }
}

#[test]
fn a_crash_loses_or_keeps_unsynced_appends() {
    let mut model = Model::new(Bounds::new(1, 1, 0), InjectedBugs::NONE, 0);
    let mut state = model.initial().expect("the servers boot");
    let (to_leader, to_follower) = (
        Step::Receive { server: 2, from: 1 },
        Step::Receive { server: 1, from: 2 },
    );
    let (leader_disk, follower_disk) = (Step::Disk { server: 2 }, Step::Disk { server: 1 });
    let round = [to_leader, leader_disk, to_follower];
    let rest = [
        to_follower,
        follower_disk,
        to_leader,
        Step::Propose { server: 2 },
    ];
    let election = [Step::Elect { server: 1, with: 2 }];
    for step in [&election[..], &round, &[follower_disk], &round, &rest].concat() {
        let transition = model.step(&state, step).expect("the step is possible");
        state = transition.next.expect("no violation");
    }
    for keeps_unsynced in [false, true] {
        let crash = model.step(
            &state,
            Step::Crash {
                server: 2,
                keeps_unsynced,
            },
        );
        let next = crash.expect("a crash is left").next.expect("no violation");
        let logged = next.node(2).peer.last_logged().counter();
        assert_eq!(logged, u32::from(keeps_unsynced));
    }
}

#[test]
fn only_an_exhausted_space_is_complete() {
    let options = options(Bounds::new(0, 0, 0), &[]);
    let (all, _) = run(options);
    let with_limit = |states_max| {
        run(Options {
            states_max,
            ..options
        })
        .0
    };
    assert_eq!(with_limit(all.states), all);
    assert!(
        all.to_string()
            .ends_with("\ncomplete: no violation within the bounds\n")
    );
    let stopped = with_limit(all.states - 1);
    assert_eq!(
        (&stopped.verdict, stopped.states),
        (&Verdict::StateLimit, all.states - 1)
    );
    assert_eq!((all.exit_code(), stopped.exit_code()), (0, 6));
    let text = stopped.to_string();
    assert!(
        text.contains("\nundecided: ") && text.contains("\nhint: ") && !text.contains("complete")
    );
}

#[test]
fn a_search_without_any_leader_has_a_warning() {
    let (report, _) = run(options(Bounds::new(1, 0, 0), &[Bug::NotifyOnce]));
    assert!(
        report.to_string().contains("\nwarning: no leader"),
        "{report}"
    );
}

#[test]
fn a_violation_is_printed_with_its_steps() {
    let bugs = [Bug::EpochPromisedBeforeDurable];
    assert_eq!(
        run(options(Bounds::new(2, 1, 0), &bugs)).0.to_string(),
        "\
bounds: 3 servers, 2 transactions, 1 crash, 0 link failures, 2 elections per server
injected: fear#6
states: 4, transitions: 4, depth: 3, highest epoch: 0
   1. s1 and s2 hold an election: s1 follows s2, s1 sends FOLLOWERINFO to s2
   2. s2 receives FOLLOWERINFO from s1: starts writing acceptedEpoch
   3. s2 finishes writing acceptedEpoch: sends LEADERINFO(1) to s1
   4. s1 receives LEADERINFO(1) from s2: starts writing acceptedEpoch, sends ACKEPOCH ⟨0,0⟩ to s2
violated: durability-before-ack: s1 sends ACKEPOCH to s2, which offered 1, while its \
acceptedEpoch on disk is 0 and another is being written
"
    );
}

#[test]
fn a_saved_counterexample_is_shrunk_and_reproduces() {
    let (report, _) = run(options(Bounds::new(2, 1, 0), &[Bug::EpochNotRaised]));
    let Verdict::Violated(found) = report.verdict else {
        panic!("{report}");
    };
    assert!(
        found.to_string().lines().count() < report.depth / 2,
        "{found}"
    );
    let read = Counterexample::from_json(&found.to_json()).expect("the file is valid");
    assert_eq!(read, found);
    let replay = read.replay();
    assert_eq!(replay.reproduced(), Some(found.violation()));
    assert_eq!(replay.exit_code(), 1);
    assert!(replay.to_string().contains(&format!("{found}reproduced: ")));
}

#[test]
fn a_replay_that_differs_from_its_file_diverges() {
    let last_line = |edit: fn(&mut Value)| {
        let file = Counterexample::from_json(&edited_file(edit));
        let replay = file.expect("the file is valid").replay();
        assert_eq!((replay.reproduced(), replay.exit_code()), (None, 4));
        replay
            .to_string()
            .lines()
            .last()
            .map(str::to_owned)
            .unwrap_or_default()
    };
    let recorded = "diverged: the file records a violation of durability-before-ack";
    assert!(last_line(|file| file["bugs"] = json!([])).starts_with(recorded));
    assert!(last_line(|file| file["violation"]["code"] = json!("other")).starts_with(recorded));
    assert_eq!(
        last_line(|file| file["steps"][2]["server"] = json!(3)),
        "diverged: step 3 of 4 is not possible"
    );
}

#[test]
fn invalid_files_are_rejected_with_a_hint() {
    for (text, problem) in [
        ("[".to_owned(), "line 1"),
        (edited_file(|file| file["schema"] = json!(2)), "schema 2"),
        (edited_file(|file| file["schema"] = json!(0)), "schema 0"),
        (
            edited_file(|file| file["bugs"][0] = json!("x")),
            "unknown bug \"x\"",
        ),
        (
            edited_file(|file| file["steps"][1]["from"] = json!(0)),
            "step 2",
        ),
        (
            edited_file(|file| file["steps"][1]["step"] = json!("x")),
            "unknown variant",
        ),
        (
            edited_file(|file| file["bounds"]["crashes"] = json!(10)),
            "10 crashes",
        ),
        (
            edited_file(|file| file["bounds"]["elections"] = json!(0)),
            "0 elections",
        ),
    ] {
        let error = Counterexample::from_json(&text).expect_err(problem);
        assert!(
            error.to_string().contains(problem) && error.to_string().contains("\nhint: "),
            "{error}"
        );
    }
}

#[test]
fn a_panic_is_a_violation() {
    let found = counterexample(Bounds::new(1, 1, 0), Bug::ReplayStopsEarly);
    assert_eq!(found.violation().check, Violation::PANIC, "{found}");
    assert!(found.violation().message.contains("existing segments"));
    assert_eq!(found.replay().exit_code(), 5);
}
