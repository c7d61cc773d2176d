//! Tests of how symbolic targets resolve to servers and clients.

use super::*;

/// Returns a nemesis for five voters, two observers, four clients and one fault with this action.
fn nemesis_of(action: Action) -> Nemesis {
    Nemesis::new(&plan(5, 2, 4, vec![fault("f", at_ms(1), action)]), 7)
}

/// Returns the IDs of the servers that `target` selects.
fn resolve(target: &Target, view: &FakeView) -> Vec<u8> {
    let mut nemesis = nemesis_of(Action::Mark);
    let servers = nemesis.resolve(0, target, view, Ends::default());
    servers.into_iter().map(|s| s.0).collect()
}

#[test]
fn targets_resolve_by_current_role() {
    let mut view = FakeView::new(5, 2);
    view.leader = Some(ServerId(3));
    view.synchronizing = vec![ServerId(5)];
    assert_eq!(resolve(&Target::Leader, &view), [3]);
    assert_eq!(resolve(&Target::Follower(2), &view), [2]);
    assert_eq!(resolve(&Target::Follower(3), &view), [4]);
    assert_eq!(resolve(&Target::Observer(2), &view), [7]);
    assert_eq!(resolve(&Target::Learner, &view), [5]);
    assert_eq!(resolve(&Target::Server(ServerId(6)), &view), [6]);
    assert_eq!(resolve(&Target::All, &view), [1, 2, 3, 4, 5, 6, 7]);
    let several = Target::Several(vec![
        Target::Leader,
        Target::Follower(1),
        Target::Server(ServerId(3)),
    ]);
    assert_eq!(
        resolve(&several, &view),
        [3, 1],
        "each server should appear once"
    );
    view.leader = None;
    view.synchronizing.clear();
    assert_eq!(resolve(&Target::Leader, &view), [0_u8; 0]);
    assert_eq!(resolve(&Target::Learner, &view), [0_u8; 0]);
    assert_eq!(resolve(&Target::Sender, &view), [0_u8; 0]);
}

#[test]
fn the_majority_includes_the_leader_and_the_minority_is_the_rest() {
    let mut view = FakeView::new(5, 2);
    view.leader = Some(ServerId(4));
    view.down = [ServerId(1), ServerId(2)].into();
    let majority = resolve(&Target::Majority, &view);
    assert_eq!(majority, [3, 4, 5], "running servers come first");
    assert_eq!(resolve(&Target::Minority, &view), [1, 2]);
    view.down.clear();
    let (majority, minority) = (
        resolve(&Target::Majority, &view),
        resolve(&Target::Minority, &view),
    );
    assert!(majority.len() == 3 && majority.contains(&4));
    assert!(minority.len() == 2 && minority.iter().all(|s| !majority.contains(s)));
}

#[test]
fn random_targets_prefer_running_servers_unless_the_fault_is_a_restart() {
    let mut view = FakeView::new(5, 0);
    view.down = [2, 3].map(ServerId).into();
    for seed in 0..20 {
        let all = |action| Nemesis::new(&plan(5, 0, 0, vec![fault("f", at_ms(1), action)]), seed);
        let two = Target::Random(2);
        let mut pausing = all(Action::Pause {
            target: two.clone(),
        });
        let paused = pausing.resolve(0, &two, &view, Ends::default());
        assert!(paused.iter().all(|s| view.is_up(*s)), "{paused:?}");
        let mut starting = all(Action::Restart {
            target: two.clone(),
        });
        let started = starting.resolve(0, &two, &view, Ends::default());
        assert_eq!(started, [2, 3].map(ServerId));
        let four = pausing.resolve(0, &Target::Random(4), &view, Ends::default());
        assert_eq!(four.len(), 4, "servers that are down count too");
    }
}

#[test]
fn partition_groups_are_disjoint_and_rest_selects_the_others() {
    let view = FakeView::new(5, 2);
    for seed in 0..50 {
        let mut nemesis = Nemesis::new(
            &plan(5, 2, 0, vec![fault("f", at_ms(1), Action::Mark)]),
            seed,
        );
        let mut split =
            |groups: &[Vec<Target>]| nemesis.resolve_groups(0, groups, &view, Ends::default());
        let leader = split(&[vec![Target::Leader], vec![Target::Rest]]);
        assert_eq!(leader, [vec![ServerId(1)], (2..=7).map(ServerId).collect()]);
        let generated = split(&[
            vec![Target::Random(2)],
            vec![Target::Leader],
            vec![Target::Rest],
        ]);
        assert_eq!(
            generated.iter().map(Vec::len).collect::<Vec<_>>(),
            [2, 1, 4]
        );
        assert!(
            !generated[0].contains(&ServerId(1)),
            "the random group should not include s1, which another group names"
        );
        let halves = split(&[vec![Target::Minority], vec![Target::Majority]]);
        assert!(halves[0].iter().all(|s| !halves[1].contains(s)));
        let bridge = split(&[
            vec![Target::Server(ServerId(2)), Target::Leader],
            vec![Target::Server(ServerId(2)), Target::Rest],
        ]);
        assert_eq!(bridge[0], [2, 1].map(ServerId));
        assert_eq!(bridge[1], [2, 3, 4, 5, 6, 7].map(ServerId));
    }
}

#[test]
fn the_ends_of_a_link_are_distinct() {
    let view = FakeView::new(3, 0);
    for seed in 0..50 {
        let mut nemesis = Nemesis::new(
            &plan(3, 0, 0, vec![fault("f", at_ms(1), Action::Mark)]),
            seed,
        );
        let mut ends = |a, b| nemesis.resolve_ends(0, &a, &b, &view, Ends::default());
        let one = || Target::Random(1);
        let (a, b) = ends(one(), one());
        assert!(a.len() == 1 && b.len() == 1 && a != b);
        let (a, b) = ends(one(), Target::Leader);
        assert!(a.len() == 1 && a != [ServerId(1)] && b == [ServerId(1)]);
        let (a, b) = ends(Target::Leader, Target::All);
        assert_eq!((a, b), (vec![ServerId(1)], vec![ServerId(2), ServerId(3)]));
        let (a, b) = ends(one(), Target::All);
        assert!(a.len() == 1 && b.len() == 2);
    }
}

#[test]
fn a_client_crash_defaults_to_one_client_and_a_cut_to_all_clients() {
    let none = Vec::new;
    let generated = nemesis_of(Action::ClientCrash { clients: none() }).clients(0);
    assert!(generated.len() == 1 && (1..=4).contains(&generated[0]));
    assert_eq!(
        nemesis_of(Action::ClientCut { clients: none() }).clients(0),
        [1, 2, 3, 4]
    );
    let moved = Action::ClientMove {
        clients: vec![2],
        to: None,
    };
    assert_eq!(nemesis_of(moved).clients(0), [2]);
    assert!(nemesis_of(Action::Mark).clients(0).is_empty());
}

/// Shrinking a failing scenario removes faults one by one, and depends on this property.
#[test]
fn removing_a_fault_does_not_affect_the_others() {
    let view = FakeView::new(5, 2);
    let names = ["a", "b", "c", "d"];
    let faults = |left_out: Option<&str>| -> Vec<Fault> {
        let kept = names.iter().filter(|name| Some(**name) != left_out);
        kept.map(|name| fault(name, at_ms(1), Action::Mark))
            .collect()
    };
    let samples = |left_out: Option<&str>| -> BTreeMap<String, Vec<Vec<ServerId>>> {
        let plan = plan(5, 2, 0, faults(left_out));
        let mut nemesis = Nemesis::new(&plan, 3);
        let mut samples = BTreeMap::new();
        for index in (0..plan.faults.len()).rev() {
            let targets = [Target::Random(3), Target::Majority, Target::AnyFollower];
            let resolved = targets.map(|t| nemesis.resolve(index, &t, &view, Ends::default()));
            samples.insert(nemesis.fault(index).label.clone(), resolved.into());
        }
        samples
    };
    let mut all = samples(None);
    let without = samples(Some("b"));
    all.remove("b");
    assert_eq!(without, all);
    let different: BTreeSet<_> = all.values().collect();
    assert!(different.len() > 1, "each fault has its own random stream");
}

#[test]
fn no_generated_fault_selects_the_clients_of_a_test() {
    let cut = |label| fault(label, at_ms(1), Action::ClientCut { clients: vec![] });
    let mut faults = vec![cut("generated"), cut("scripted")];
    faults[0].generated = true;
    let mut nemesis = Nemesis::new(&plan(3, 0, 2, faults), 1);
    nemesis.add_test_client(4);
    let unplanned = nemesis.add(cut("test-1"), 1);
    assert_eq!(nemesis.clients(1), [1, 2, 4]);
    assert_eq!(nemesis.clients(0), [1, 2]);
    assert_eq!(nemesis.clients(unplanned), [1, 2, 4]);
}
