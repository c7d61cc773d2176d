//! Compares the damage budget with a brute-force search for ways to lose history. The budget limits
//! the loss of durable data to what an ensemble can survive. An *owed* transaction is one that must
//! not be lost.

use super::*;
use zab::{Epoch, Note, PeerId};
use zabsim_random::Stream;

/// Returns the zxid with this counter in epoch 1.
fn z(counter: u32) -> Zxid {
    Zxid::new(1, counter)
}

/// Returns a voter whose log ends at the counter `tail` of epoch 1. A `tail` of 0 means an empty
/// log.
fn voter_state(epoch: u32, tail: u32, health: Health) -> VoterState {
    let tail = if tail == 0 { Zxid::ZERO } else { z(tail) };
    VoterState {
        epoch,
        tail,
        health,
    }
}

/// The weights of the voters, in ID order.
type Weights<'a> = &'a [u32];

fn is_weighted_majority(weights: Weights<'_>, set: &BTreeSet<ServerId>) -> bool {
    let total: u32 = weights.iter().sum();
    let has: u32 = set.iter().map(|id| weights[id.0 as usize - 1]).sum();
    2 * has > total
}

/// Returns the budget's decision on `voters`, which are numbered from 1.
fn budget_verdict(voters: &[VoterState], owed: Zxid, weights: Weights<'_>) -> Result<(), Refusal> {
    let voters = (1..).map(ServerId).zip(voters.iter().copied()).collect();
    survivable(&voters, owed, &|set| is_weighted_majority(weights, set))
}

/// Whether some combination of silently truncated logs, quorum and leader loses an owed
/// transaction.
fn something_can_be_lost(voters: &[VoterState], owed: Zxid, weights: Weights<'_>) -> bool {
    // For each voter, the zxids at which its log may end. A voter that cannot vote has none.
    let lengths: Vec<Vec<Zxid>> = voters
        .iter()
        .map(|voter_state| match voter_state.health {
            Health::KnownBad => vec![],
            Health::Intact => vec![voter_state.tail],
            Health::Silent => std::iter::once(Zxid::ZERO)
                .chain((1..=4).map(z))
                .filter(|&cut| cut <= voter_state.tail)
                .collect(),
        })
        .collect();
    (0..1_u32 << voters.len()).any(|members| {
        let quorum: Vec<usize> = (0..voters.len())
            .filter(|i| members >> i & 1 == 1)
            .collect();
        let set = quorum.iter().map(|&i| ServerId(i as u8 + 1)).collect();
        is_weighted_majority(weights, &set)
            && some_truncation_loses_owed(voters, &lengths, &quorum, owed, &mut Vec::new())
    })
}

/// Whether `quorum` can elect a leader whose log ends before `owed`. Tries every log end that
/// `lengths` lists for each member. `votes` holds the choices made so far.
fn some_truncation_loses_owed(
    voters: &[VoterState],
    lengths: &[Vec<Zxid>],
    quorum: &[usize],
    owed: Zxid,
    votes: &mut Vec<Vote>,
) -> bool {
    let Some(&member) = quorum.get(votes.len()) else {
        let best = votes.iter().max().expect("a quorum has members");
        return best.1 < owed;
    };
    lengths[member].iter().any(|&tail| {
        votes.push((voters[member].epoch, tail));
        let lost = some_truncation_loses_owed(voters, lengths, quorum, owed, votes);
        votes.pop();
        lost
    })
}

/// Whether condition 1 of the `damage_budget` module documentation holds.
fn intact_voters_are_quorum(voters: &[VoterState], weights: Weights<'_>) -> bool {
    let damaged = voters.iter().any(|s| s.health != Health::Intact);
    let undamaged = (1..)
        .map(ServerId)
        .zip(voters)
        .filter(|(_, s)| s.health == Health::Intact)
        .map(|(id, _)| id)
        .collect();
    !damaged || is_weighted_majority(weights, &undamaged)
}

/// Calls `visit` with every combination of `epochs`, `tails` and health for `count` voters. `state`
/// holds the voters chosen so far.
fn each_state(
    count: usize,
    epochs: &[u32],
    tails: &[u32],
    state: &mut Vec<VoterState>,
    visit: &mut dyn FnMut(&[VoterState]),
) {
    if state.len() == count {
        return visit(state);
    }
    for &epoch in epochs {
        for &tail in tails {
            for health in [Health::Intact, Health::Silent, Health::KnownBad] {
                state.push(voter_state(epoch, tail, health));
                each_state(count, epochs, tails, state, visit);
                state.pop();
            }
        }
    }
}

/// Asserts that the budget agrees with the brute-force search in every state. Returns the number of
/// survivable cases.
fn assert_matches_brute_force(
    weights: Weights<'_>,
    epochs: &[u32],
    tails: &[u32],
    owed: &[u32],
) -> u32 {
    let mut survivable = 0;
    each_state(
        weights.len(),
        epochs,
        tails,
        &mut Vec::new(),
        &mut |voters| {
            for &owed in owed {
                let expected = intact_voters_are_quorum(voters, weights)
                    && !something_can_be_lost(voters, z(owed), weights);
                let budget_verdict = budget_verdict(voters, z(owed), weights);
                assert_eq!(
                    budget_verdict.is_ok(),
                    expected,
                    "{voters:?}, owed {owed}: {budget_verdict:?}"
                );
                survivable += u32::from(expected);
            }
        },
    );
    survivable
}

#[test]
fn the_budget_matches_brute_force_for_three_voters() {
    let survivable = assert_matches_brute_force(&[1, 1, 1], &[1, 2], &[0, 1, 2, 3], &[1, 2, 3]);
    assert!(survivable > 500, "{survivable}");
}

#[test]
fn the_budget_matches_brute_force_for_four_weighted_voters() {
    for weights in [[1, 1, 1, 1], [2, 1, 1, 1], [3, 1, 1, 1], [2, 2, 1, 0]] {
        let survivable = assert_matches_brute_force(&weights, &[1, 2], &[1, 2], &[2]);
        assert!(survivable > 100, "{weights:?}: {survivable}");
    }
}

#[test]
fn the_budget_matches_brute_force_for_random_states_of_five_voters() {
    let mut stream = Stream::new(1, "judge", 5);
    let mut survivable = 0;
    for _ in 0..20_000 {
        let voters: Vec<VoterState> = (0..5)
            .map(|_| {
                let health = match stream.below(5) {
                    0 => Health::KnownBad,
                    1 => Health::Silent,
                    _ => Health::Intact,
                };
                voter_state(stream.below(2) as u32, 1 + stream.below(3) as u32, health)
            })
            .collect();
        let expected = intact_voters_are_quorum(&voters, &[1; 5])
            && !something_can_be_lost(&voters, z(2), &[1; 5]);
        assert_eq!(
            budget_verdict(&voters, z(2), &[1; 5]).is_ok(),
            expected,
            "{voters:?}"
        );
        survivable += u32::from(expected);
    }
    assert!(survivable > 2_000, "{survivable}");
}

/// With equal epochs, condition 2 of the `damage_budget` module documentation reduces to a simple
/// rule: every electing quorum must contain an intact voter with all owed transactions.
#[test]
fn equal_epochs_require_a_complete_voter_in_every_quorum() {
    each_state(3, &[1], &[0, 1, 2], &mut Vec::new(), &mut |voters| {
        let electable = |i: usize| voters[i].health != Health::KnownBad;
        let holds = |i: usize| voters[i].health == Health::Intact && voters[i].tail >= z(2);
        let simple = (0..8_usize)
            .map(|members| (0..3).filter(move |i| members >> i & 1 == 1).collect())
            .filter(|quorum: &Vec<usize>| quorum.len() >= 2 && quorum.iter().all(|&i| electable(i)))
            .all(|quorum| quorum.iter().any(|&i| holds(i)));
        let expected = simple && intact_voters_are_quorum(voters, &[1; 3]);
        assert_eq!(
            budget_verdict(voters, z(2), &[1; 3]).is_ok(),
            expected,
            "{voters:?}"
        );
    });
}

/// The example from the `damage_budget` module documentation: data is lost although the electing
/// quorum contains an intact, complete voter.
#[test]
fn a_complete_voter_in_an_older_epoch_does_not_prevent_loss() {
    use Health::{Intact, Silent};
    let mut voters = [
        voter_state(3, 5, Silent),
        voter_state(2, 5, Intact),
        voter_state(3, 5, Intact),
    ];
    assert_eq!(
        budget_verdict(&voters, z(5), &[1; 3])
            .unwrap_err()
            .to_string(),
        "would exceed the ensemble's fault tolerance: s1 could lead s1, s2 in an epoch after 3 \
         with a log that ends before ⟨1,5⟩"
    );
    voters[1].epoch = 3;
    assert_eq!(budget_verdict(&voters, z(5), &[1; 3]), Ok(()));
}

#[test]
fn excess_damage_is_refused_with_a_reason() {
    use Health::{Intact, KnownBad};
    let voters = [
        voter_state(1, 1, KnownBad),
        voter_state(1, 1, KnownBad),
        voter_state(1, 1, Intact),
    ];
    assert_eq!(
        budget_verdict(&voters, z(1), &[1; 3])
            .unwrap_err()
            .to_string(),
        "would exceed the ensemble's fault tolerance: s1, s2 would be damaged at the same time, \
         and s3 alone is not a quorum"
    );
}

/// Returns a budget for three voters that have committed ⟨1,1⟩ to ⟨1,5⟩ under one leader.
fn healthy_budget() -> DamageBudget {
    let mut budget = DamageBudget::new(QuorumConfig::majority([1, 2, 3].map(PeerId)), [], false);
    for server in (1..=3).map(ServerId) {
        budget.observe(server, &Note::CurrentEpoch(Epoch(1)));
        observe_logged(&mut budget, server, 5);
    }
    let established = Note::Established {
        epoch: Epoch(1),
        history: zab::Zxid::ZERO,
    };
    budget.observe(ServerId(1), &established);
    observe_committed(&mut budget, 5);
    budget
}

fn observe_logged(budget: &mut DamageBudget, server: ServerId, counter: u32) {
    let zxid = zab::Zxid::new(Epoch(1), counter);
    budget.observe(server, &Note::Logged { zxid });
}

fn observe_committed(budget: &mut DamageBudget, counter: u32) {
    let zxid = zab::Zxid::new(Epoch(1), counter);
    budget.observe(ServerId(1), &Note::Committed { zxid });
}

/// Requests damage to `server` as fault 7, while no disk has a flipped bit. `up` is whether the
/// server is running.
fn decide(budget: &mut DamageBudget, server: u8, damage: Damage, up: bool) -> Decision {
    budget.decide(7, ServerId(server), damage, up, &|_| false)
}

fn is_refused(decision: &Decision) -> bool {
    matches!(decision, Decision::Refused(_))
}

#[test]
fn a_second_wipe_waits_until_the_first_server_is_resynchronized() {
    let mut budget = healthy_budget();
    assert_eq!(decide(&mut budget, 2, Damage::Wipe, true), Decision::Inject);
    assert!(budget.is_damaged(ServerId(2)));
    assert!(is_refused(&decide(&mut budget, 3, Damage::Wipe, true)));
    assert!(
        !budget.is_damaged(ServerId(3)),
        "rejected damage is not recorded"
    );
    assert_eq!(
        decide(&mut budget, 2, Damage::Wipe, true),
        Decision::Inject,
        "the server is already damaged"
    );

    let learner = PeerId(2);
    budget.observe(ServerId(1), &Note::LearnerUpToDate { learner });
    budget.observe(ServerId(2), &Note::Mark("blank-ready"));
    assert_eq!(decide(&mut budget, 3, Damage::Wipe, true), Decision::Inject);
    assert!(!budget.is_damaged(ServerId(2)));
}

/// Returns the note of a server that has recovered its log up to ⟨1,5⟩. `blank` is whether its disk
/// is still not marked as fit to vote.
fn recovered_note(blank: bool) -> Note {
    Note::Recovered {
        last: zab::Zxid::new(Epoch(1), 5),
        accepted: Epoch(1),
        current: Epoch(1),
        torn_bytes: 0,
        blank,
    }
}

/// If the leader crashes after UPTODATE but before the server marks its disk, the server has all
/// data but still cannot vote.
#[test]
fn a_blank_disk_counts_as_damaged_until_it_is_marked_as_fit_to_vote() {
    let learner = PeerId(2);
    let mut budget = healthy_budget();
    assert_eq!(decide(&mut budget, 2, Damage::Wipe, true), Decision::Inject);
    budget.observe(ServerId(2), &recovered_note(true));
    budget.observe(ServerId(1), &Note::LearnerUpToDate { learner });
    assert!(is_refused(&decide(&mut budget, 3, Damage::Wipe, true)));
    // The server restarts and finds its disk still unmarked.
    budget.observe(ServerId(2), &recovered_note(true));
    assert!(is_refused(&decide(&mut budget, 3, Damage::Wipe, true)));
    // The disk was durably marked as fit to vote, but the server crashed before it reported that.
    budget.observe(ServerId(2), &recovered_note(false));
    assert_eq!(decide(&mut budget, 3, Damage::Wipe, true), Decision::Inject);
}

/// Wiping the disk of a voter with silent damage keeps a survivable state survivable, so such a
/// wipe needs no budget check.
#[test]
fn replacing_a_damaged_disk_stays_within_the_budget() {
    each_state(3, &[1, 2], &[0, 1, 2], &mut Vec::new(), &mut |voters| {
        if budget_verdict(voters, z(2), &[1; 3]).is_err() {
            return;
        }
        for i in (0..3).filter(|&i| voters[i].health == Health::Silent) {
            let mut after = voters.to_vec();
            after[i].health = Health::KnownBad;
            assert_eq!(budget_verdict(&after, z(2), &[1; 3]), Ok(()), "{voters:?}");
        }
    });
}

#[test]
fn a_remaining_flipped_bit_counts_as_damage() {
    let mut budget = healthy_budget();
    assert_eq!(decide(&mut budget, 2, Damage::Rot, false), Decision::Inject);
    let learner = PeerId(2);
    budget.observe(ServerId(1), &Note::LearnerUpToDate { learner });
    let decision = budget.decide(7, ServerId(3), Damage::Wipe, true, &|s| s == ServerId(2));
    assert!(is_refused(&decision), "an old snapshot may yet be needed");
    assert_eq!(decide(&mut budget, 3, Damage::Wipe, true), Decision::Inject);
}

#[test]
fn bit_rot_on_a_running_server_is_deferred_until_it_crashes() {
    let mut budget = healthy_budget();
    assert_eq!(
        decide(&mut budget, 2, Damage::Rot, true),
        Decision::AtNextCrash
    );
    assert!(!budget.is_damaged(ServerId(2)));
    // s1 and s2 commit without s3, so silent damage to s2 is no longer survivable.
    for server in [1, 2] {
        observe_logged(&mut budget, ServerId(server), 9);
    }
    observe_committed(&mut budget, 9);
    assert_eq!(budget.crashed(ServerId(2)), [7]);
    assert_eq!(budget.crashed(ServerId(2)), [0; 0]);
    assert!(is_refused(&decide(&mut budget, 2, Damage::Rot, false)));
    // A wipe is survivable, because s2 detects it and leaves the election to s1 and s3.
    assert_eq!(
        decide(&mut budget, 2, Damage::Wipe, false),
        Decision::Inject
    );
}

#[test]
fn a_transaction_with_an_in_flight_ack_must_not_be_lost() {
    let mut budget = healthy_budget();
    for server in [1, 2] {
        observe_logged(&mut budget, ServerId(server), 6);
    }
    // ⟨1,6⟩ is uncommitted, but s2's in-flight ACK may still commit it. After the damage, s2 and s3
    // could elect a leader that lacks ⟨1,6⟩.
    assert!(is_refused(&decide(&mut budget, 2, Damage::Rot, false)));
    let established = Note::Established {
        epoch: Epoch(2),
        history: zab::Zxid::new(Epoch(1), 5),
    };
    budget.observe(ServerId(3), &established);
    assert_eq!(
        decide(&mut budget, 2, Damage::Rot, false),
        Decision::Inject,
        "the new epoch discarded the uncommitted transaction"
    );
}

#[test]
fn a_server_that_stops_on_a_damaged_disk_counts_as_known_bad() {
    let mut budget = healthy_budget();
    assert_eq!(
        decide(&mut budget, 2, Damage::BadRead, false),
        Decision::Inject
    );
    budget.fatal(ServerId(2));
    assert_eq!(budget.servers[&ServerId(2)].health, Health::KnownBad);
    budget.observe(ServerId(2), &recovered_note(false));
    assert_eq!(budget.servers[&ServerId(2)].health, Health::Silent);
    budget.fatal(ServerId(3));
    assert!(
        !budget.is_damaged(ServerId(3)),
        "a fatal error on an intact disk is not damage"
    );
}

#[test]
fn the_budget_exempts_observers_and_expected_data_loss() {
    let mut budget = healthy_budget();
    assert_eq!(decide(&mut budget, 9, Damage::Wipe, true), Decision::Inject);
    budget.data_loss_allowed = true;
    for server in 1..=3 {
        assert_eq!(
            decide(&mut budget, server, Damage::Rot, true),
            Decision::Inject
        );
    }
}

/// Returns a majority configuration of `voters` whose version is the zxid ⟨1,`counter`⟩.
fn config(counter: u32, voters: &[u8]) -> std::sync::Arc<zab::Configuration> {
    let quorum = QuorumConfig::majority(voters.iter().map(|id| PeerId(*id)));
    let version = zab::Zxid::new(Epoch(1), counter);
    std::sync::Arc::new(zab::Configuration::new(version, quorum))
}

/// Servers that missed a reconfiguration still need the servers that it removed. A joiner counts as
/// damaged until its disk is marked as fit to vote.
#[test]
fn damage_must_be_survivable_in_every_configuration() {
    let mut budget = healthy_budget();
    let first = QuorumConfig::majority([1, 2, 3].map(PeerId));
    let mut blank = DamageBudget::new(first, [4, 5].map(ServerId), false).servers;
    blank.retain(|server, _| server.0 > 3);
    budget.servers.extend(blank);
    budget.not_fit_to_vote.extend([4, 5].map(ServerId));
    let next = config(6, &[3, 4, 5]);
    budget.observe(ServerId(1), &Note::ConfigurationPending(next.clone()));
    assert!(
        is_refused(&decide(&mut budget, 3, Damage::Wipe, true)),
        "the joiners are blank"
    );
    for joiner in [4, 5] {
        let learner = PeerId(joiner);
        budget.observe(ServerId(1), &Note::LearnerUpToDate { learner });
        budget.observe(ServerId(joiner), &Note::Mark("blank-ready"));
        observe_logged(&mut budget, ServerId(joiner), 6);
    }
    // The leader and s3, which is in both configurations, are a quorum of the old one.
    observe_logged(&mut budget, ServerId(1), 6);
    observe_logged(&mut budget, ServerId(3), 6);
    observe_committed(&mut budget, 6);
    budget.observe(ServerId(1), &Note::ConfigurationActive(next));
    assert_eq!(decide(&mut budget, 1, Damage::Wipe, true), Decision::Inject);
    assert!(
        is_refused(&decide(&mut budget, 2, Damage::Wipe, true)),
        "the old configuration still needs an intact quorum"
    );
    assert_eq!(decide(&mut budget, 4, Damage::Wipe, true), Decision::Inject);
}
