//! Tests the exemptions in the checks of recipes.

use super::*;

#[test]
fn an_abandoned_node_may_block_waiters_only_while_its_owner_is_disconnected() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/lock"));
    ensemble.execute(1, ephemeral_sequential("/lock/x-"));
    ensemble.execute(2, ephemeral_sequential("/lock/x-"));
    ensemble.step(2, "/lock", RecipeStep::LockWanted);
    ensemble.disconnect(1);
    for is_disconnected in [true, false] {
        let mut run = ensemble.clone().finish();
        run.options.quiet_end = true;
        assert_verdict(&run, "no-lost-wakeup", is_disconnected);
        ensemble.reconnect(1, 0);
    }
}

#[test]
fn a_participant_counts_as_crashed_only_once_the_leaver_has_seen_its_expiry() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/start"));
    let tokens = [1, 2].map(|client| ensemble.execute(client, ephemeral_sequential("/start/x-")));
    for (client, token) in [1, 2].into_iter().zip(tokens) {
        ensemble.execute(client, list("/start"));
        let (size, round) = (2, 1);
        let entered = RecipeStep::BarrierEntered { token, size, round };
        ensemble.step(client, "/start", entered);
    }
    let token = tokens[0];
    ensemble.step(1, "/start", RecipeStep::BarrierDone { token });
    ensemble.disconnect(2);
    ensemble.expire(2);
    for has_seen_expiry in [false, true] {
        let mut left = ensemble.clone();
        left.step(1, "/start", RecipeStep::BarrierLeft { token });
        assert_verdict(&left.finish(), "barrier", has_seen_expiry);
        ensemble.execute(1, list("/start"));
    }
}

#[test]
fn an_expired_holder_counts_until_its_successor_has_seen_the_expiry() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/lock"));
    let tokens = [1, 2].map(|client| ensemble.execute(client, ephemeral_sequential("/lock/x-")));
    let hold = |ensemble: &mut TestEnsemble, client: u32| {
        let (token, most) = (tokens[client as usize - 1], Some(1));
        ensemble.step(client, "/lock", RecipeStep::ShareHeld { token, most });
        ensemble.step(client, "/lock", RecipeStep::LockAcquired { token });
    };
    hold(&mut ensemble, 1);
    ensemble.disconnect(1);
    ensemble.expire(1);
    for has_seen_expiry in [false, true] {
        let mut next = ensemble.clone();
        hold(&mut next, 2);
        let run = next.finish();
        assert_verdict(&run, "k-exclusion", has_seen_expiry);
        assert_verdict(&run, "mutual-exclusion", has_seen_expiry);
        ensemble.execute(2, list("/lock"));
    }
}

#[test]
fn a_leader_may_repeat_its_term_but_not_return_to_an_earlier_one() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, create("/vote"));
    let first = ensemble.execute(1, ephemeral_sequential("/vote/x-"));
    ensemble.execute(1, delete("/vote/x-0000000000"));
    let second = ensemble.execute(1, ephemeral_sequential("/vote/x-"));
    for term in [second, second] {
        ensemble.step(1, "/vote", RecipeStep::LeaderElected { term });
    }
    assert_verdict(&ensemble.clone().finish(), "one-leader-per-term", true);
    ensemble.step(1, "/vote", RecipeStep::LeaderResigned { term: second });
    ensemble.step(1, "/vote", RecipeStep::LeaderElected { term: first });
    // Expect two violations: the term decreased, and the earlier term's node no longer exists.
    let detail = report(&ensemble.finish(), "one-leader-per-term").detail;
    assert!(detail.ends_with("(2 violations)"), "{detail}");
}

#[test]
fn a_gate_must_be_open_during_the_visit_and_not_just_before_or_after() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/gate"));
    ensemble.execute(1, set("/gate", GATE_CLOSED));
    let (visit, closed) = (1, false);
    ensemble.step(2, "/gate", RecipeStep::GateReached { visit });
    ensemble.step(2, "/gate", RecipeStep::GateFound { visit, closed });
    ensemble.execute(1, set("/gate", "open"));
    assert_verdict(&ensemble.finish(), "gate", false);
}

#[test]
fn a_fresh_view_may_lack_a_node_only_if_a_client_has_seen_its_deletion() {
    let mut ensemble = TestEnsemble::new(2, 1);
    ensemble.execute(1, create("/a"));
    let (view, levels) = (1, 0);
    ensemble.step(2, "/a", RecipeStep::ViewBegun { view, levels });
    ensemble.step(2, "/a", RecipeStep::ViewAsked { view });
    ensemble.invoke(1, delete("/a"));
    ensemble.propose(1);
    for is_seen in [false, true] {
        let mut fresh = ensemble.clone();
        fresh.step(2, "/a", RecipeStep::ViewFresh { view });
        assert_verdict(&fresh.finish(), "convergence", is_seen);
        ensemble.settle();
    }
}

#[test]
fn one_committed_increment_justifies_one_report() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, create("/count"));
    ensemble.step(1, "/count", RecipeStep::AddWanted { by: 1 });
    ensemble.execute(1, set("/count", "1"));
    ensemble.step(1, "/count", RecipeStep::Added { to: 1 });
    assert_verdict(&ensemble.clone().finish(), "no-lost-update", true);
    // The client mistakes its earlier write for this one, so the increment is lost.
    ensemble.step(1, "/count", RecipeStep::AddWanted { by: 1 });
    ensemble.step(1, "/count", RecipeStep::Added { to: 1 });
    assert_verdict(&ensemble.finish(), "no-lost-update", false);
}

#[test]
fn a_repeated_or_negative_vote_does_not_count_toward_a_commit() {
    for (voter, yes, is_legal) in [
        ("/sale/two", true, true),
        ("/sale/two", false, false),
        ("/sale/one", true, false),
    ] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.step(1, "/sale/one", RecipeStep::VoteCast { yes: true });
        ensemble.step(1, voter, RecipeStep::VoteCast { yes });
        let (committed, of) = (true, 2);
        ensemble.step(1, "/sale", RecipeStep::OutcomeLearned { committed, of });
        assert_verdict(&ensemble.finish(), "atomic-commitment", is_legal);
    }
}

#[test]
fn an_element_must_be_done_before_its_delete_is_sent() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, create("/queue"));
    let item = ensemble.execute(1, create("/queue/a"));
    ensemble.invoke(1, delete("/queue/a"));
    ensemble.step(1, "/queue", RecipeStep::ItemDone { item });
    assert_verdict(&ensemble.quiesce_and_finish(), "at-least-once", false);
}

#[test]
fn a_claim_that_is_never_released_may_outlast_a_disconnect_only_by_a_crash() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, create("/lock"));
    let token = ensemble.execute(1, ephemeral_sequential("/lock/x-"));
    ensemble.step(1, "/lock", RecipeStep::LockAcquired { token });
    ensemble.disconnect(1);
    assert_verdict(&ensemble.clone().finish(), "mutual-exclusion", true);
    ensemble.reconnect(1, 0);
    assert_verdict(&ensemble.finish(), "mutual-exclusion", false);
}

#[test]
fn a_leader_must_resign_before_it_deletes_its_node() {
    for resigns_first in [true, false] {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/vote"));
        let terms = [1, 2].map(|client| ensemble.execute(client, ephemeral_sequential("/vote/x-")));
        ensemble.step(1, "/vote", RecipeStep::LeaderElected { term: terms[0] });
        if resigns_first {
            ensemble.step(1, "/vote", RecipeStep::LeaderResigned { term: terms[0] });
        }
        ensemble.execute(1, delete("/vote/x-0000000000"));
        ensemble.execute(2, list("/vote"));
        ensemble.step(2, "/vote", RecipeStep::LeaderElected { term: terms[1] });
        assert_verdict(&ensemble.finish(), "one-leader-per-term", resigns_first);
    }
}

#[test]
fn a_view_may_drop_only_a_deleted_node_and_must_not_restore_it() {
    let mut ensemble = TestEnsemble::new(1, 1);
    let first = ensemble.execute(1, create("/a"));
    let second = ensemble.execute(1, set("/a", "second"));
    let (view, levels) = (1, 0);
    ensemble.step(1, "/a", RecipeStep::ViewBegun { view, levels });
    for version in [first, Zxid::ZERO] {
        ensemble.step(1, "/a", RecipeStep::ViewShown { view, version });
    }
    assert_verdict(&ensemble.clone().finish(), "convergence", false);
    ensemble.execute(1, delete("/a"));
    let recreated = ensemble.execute(1, create("/a"));
    for (version, is_legal) in [(recreated, true), (second, false)] {
        let mut restored = ensemble.clone();
        restored.step(1, "/a", RecipeStep::ViewShown { view, version });
        assert_verdict(&restored.finish(), "convergence", is_legal);
    }
}

#[test]
fn an_admitted_participant_counts_for_its_own_round_even_if_it_never_reports() {
    for (listed_round, is_legal) in [(2, true), (1, false)] {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/start"));
        ensemble.execute(1, ephemeral("/start/silent"));
        let token = ensemble.execute(2, ephemeral("/start/late"));
        let admitted = format!("2\n{listed_round} silent\n2 late");
        ensemble.execute(2, set("/start", &admitted));
        let (size, round) = (2, 2);
        ensemble.step(
            2,
            "/start",
            RecipeStep::BarrierEntered { token, size, round },
        );
        assert_verdict(&ensemble.finish(), "barrier", is_legal);
    }
}
