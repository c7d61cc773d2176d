//! Tests each kind of reduction on scenarios parsed from TOML.

use super::{explicit, simplify};
use crate::run::run_scenario;
use zabsim_driver::shrink::shorten;
use zabsim_format::edit::remove;
use zabsim_format::format::Scenario;
use zabsim_format::library;
use zabsim_types::{HistoryEvent, HistoryKind, RecipeStep, Reply};
use zabsim_workloads::WorkloadKind;

fn parsed(text: &str) -> Scenario {
    Scenario::parse("test", text).unwrap_or_else(|error| panic!("{error}"))
}

/// Returns the scenario that most tests reduce. Its four faults form a chain: `b` follows `a`, `c`
/// waits for a message after `b`, and `d` follows `c`.
fn scenario() -> Scenario {
    parsed(
        r#"
        name = "x"
        servers = 5
        observers = 1
        clients = 3
        duration = "10s"
        [[fault]]
        label = "a"
        at = "2s"
        do = { crash = "s5" }
        for = "1s"
        [[fault]]
        label = "b"
        after = "a"
        delay = "500ms"
        do = { client_cut = [2, 3] }
        for = "1s"
        [[fault]]
        label = "c"
        when = { send = "COMMIT", after = "b", nth = 100 }
        do = { pause = ["s6", "random-6"] }
        for = "1s"
        [[fault]]
        label = "d"
        after = "c"
        do = { mark = true }
        [[op]]
        client = 1
        at = "1s"
        do = { create = "/a" }
        [[op]]
        client = 2
        at = "3s"
        do = { set = "/a", data = "x", version = 0 }
        [[op]]
        client = 3
        after = "c"
        do = { get = "/a", watch = true }
        "#,
    )
}

/// Returns the values of `key` in the scenario's TOML, in order.
fn values_of(scenario: &Scenario, key: &str) -> Vec<String> {
    let text = scenario.to_toml();
    let lines = text
        .lines()
        .filter(|line| line.starts_with(&format!("{key} = ")));
    lines
        .map(|line| line[key.len() + 3..].to_string())
        .collect()
}

/// Asserts that the scenario is valid and survives a round trip through TOML.
fn assert_valid(scenario: &Scenario) {
    zabsim_simulator::validate(&scenario.plan).unwrap_or_else(|reason| panic!("{reason}"));
    assert_eq!(parsed(&scenario.to_toml()), *scenario);
}

#[test]
fn dependents_inherit_the_trigger_of_a_removed_fault() {
    let without_a = remove::without_faults(&scenario(), 0..1);
    assert_valid(&without_a);
    assert_eq!(
        values_of(&without_a, "label"),
        [r#""b""#, r#""c""#, r#""d""#]
    );
    assert_eq!(
        values_of(&without_a, "at")[2],
        r#""2500ms""#,
        "b fires at its original time"
    );

    let without_b = remove::without_faults(&scenario(), 1..2);
    assert_valid(&without_b);
    assert!(values_of(&without_b, "when")[0].contains(r#"after = "a""#));

    // An event trigger cannot be inherited, so everything scheduled after that fault is removed
    // too.
    let without_c = remove::without_faults(&scenario(), 2..3);
    assert_valid(&without_c);
    assert_eq!(values_of(&without_c, "label"), [r#""a""#, r#""b""#]);
    assert_eq!(without_c.plan.ops.len(), 2);

    assert!(
        remove::without_faults(&scenario(), 0..4)
            .plan
            .faults
            .is_empty()
    );
}

/// The range covers `c` and `d`. Removing `c` already removes `d`, which waits for it. That must
/// not cause the next fault, `a`, to be removed in place of `d`.
#[test]
fn a_fault_after_the_removed_range_stays() {
    let mut scenario = scenario();
    scenario.plan.faults.rotate_left(2);
    let remaining = remove::without_faults(&scenario, 0..2);
    assert_eq!(values_of(&remaining, "label"), [r#""a""#, r#""b""#]);
}

/// A claim moves with its operation, and removing the claim also removes references to it.
#[test]
fn claims_stay_with_their_operations() {
    let text = r#"
        name = "x"
        clients = 2
        [[op]]
        client = 1
        at = "1s"
        do = { get = "/" }
        [[op]]
        client = 2
        at = "1s"
        do = { create = "/a" }
        claims = "a"
        [[op]]
        client = 2
        at = "2s"
        do = { delete = "/a" }
        releases = "a"
        "#;
    let without_first = remove::without_ops(&parsed(text), 0..1);
    assert_valid(&without_first);
    assert_eq!(values_of(&without_first, "claims"), [r#""a""#]);
    assert_eq!(values_of(&without_first, "releases"), [r#""a""#]);
    let without_claim = remove::without_ops(&parsed(text), 1..2);
    assert_valid(&without_claim);
    assert!(without_claim.op_claims.is_empty());
    let only_2 = remove::without_clients(&parsed(text), 0..1);
    assert_valid(&only_2);
    assert_eq!(only_2.op_claims.len(), 2);
}

#[test]
fn remaining_clients_are_renumbered() {
    let without_2 = remove::without_clients(&scenario(), 1..2);
    assert_valid(&without_2);
    assert_eq!(without_2.plan.clients, 2);
    assert_eq!(values_of(&without_2, "client"), ["1", "2"]);
    assert!(
        values_of(&without_2, "do")
            .iter()
            .any(|action| action.contains("client_cut = [2]"))
    );
    // A fault is removed with its last client, but the faults that waited for it stay.
    let only_1 = remove::without_clients(&scenario(), 1..3);
    assert_valid(&only_1);
    assert_eq!(values_of(&only_1, "label"), [r#""a""#, r#""c""#, r#""d""#]);
    assert_eq!(values_of(&only_1, "client"), ["1"]);
    let no_clients = remove::without_clients(&scenario(), 0..3);
    assert_valid(&no_clients);
    assert!(no_clients.plan.ops.is_empty());
}

#[test]
fn targets_stay_valid_with_fewer_servers() {
    let sizes = remove::fewer_servers(&scenario().plan);
    assert_eq!(sizes.first(), Some(&(1, 0)), "the smallest first");
    assert!(sizes.contains(&(4, 1)) && sizes.contains(&(5, 0)));
    for size in sizes {
        assert_valid(&remove::with_servers(&scenario(), size));
    }
}

#[test]
fn removing_operations_reduces_trigger_counts() {
    let fewer = remove::without_ops_and_events(&scenario(), 0..2);
    assert_valid(&fewer);
    assert!(
        values_of(&fewer, "when")[0].contains("nth = 33"),
        "{:?}",
        values_of(&fewer, "when")
    );
    let mut counts_nothing = scenario();
    counts_nothing.plan.faults.clear();
    counts_nothing.plan.ops.pop();
    let same = remove::without_ops_and_events(&counts_nothing, 0..1);
    assert_eq!(
        same, counts_nothing,
        "this is tried by `without_ops` already"
    );
}

#[test]
fn operations_move_to_lower_numbered_clients() {
    let pairs = (0..).map_while(|pair| remove::with_client_reassigned(&scenario(), pair));
    let clients: Vec<Vec<String>> = pairs.map(|s| values_of(&s, "client")).collect();
    assert!(clients.contains(&vec!["1".into(), "1".into(), "3".into()]));
    assert!(clients.contains(&vec!["1".into(), "2".into(), "2".into()]));
    assert!(clients.iter().all(|clients| clients[0] == "1"));
}

#[test]
fn shortening_a_gap_makes_later_events_earlier() {
    assert_eq!(
        shorten::scheduled_times(&scenario()),
        [1_000_000, 2_000_000, 3_000_000, 10_000_000]
    );
    let earlier = shorten::halve_gap(&scenario(), 1).expect("a gap of one second can be halved");
    assert_valid(&earlier);
    assert_eq!(
        shorten::scheduled_times(&earlier),
        [1_000_000, 1_500_000, 2_500_000, 9_500_000]
    );
    let half = shorten::halve_all_times(&scenario()).expect("the times can be halved");
    assert_eq!(
        shorten::scheduled_times(&half),
        [500_000, 1_000_000, 1_500_000, 5_000_000]
    );

    let ended =
        shorten::truncate_at(&scenario(), 2_000_000).expect("the scenario lasts longer than 2 s");
    assert_valid(&ended);
    assert_eq!(
        (values_of(&ended, "duration"), ended.plan.ops.len()),
        (vec![r#""2s""#.into()], 2)
    );
    assert_eq!(shorten::truncate_at(&ended, 2_000_000), None);
}

#[test]
fn halving_and_rounding_terminate() {
    let mut scenario = scenario();
    let mut steps = 0;
    let next = |scenario: &Scenario| {
        let halved = (0..shorten::duration_count(scenario))
            .find_map(|at| shorten::halve_duration(scenario, at));
        let roundings = 0..shorten::rounding_count(scenario);
        let rounded = || roundings.filter_map(|at| shorten::round_down(scenario, at));
        halved
            .or_else(|| rounded().find(|rounded| zabsim_simulator::validate(&rounded.plan).is_ok()))
    };
    while let Some(shorter) = next(&scenario) {
        assert_valid(&shorter);
        scenario = shorter;
        steps += 1;
        assert!(steps < 1_000, "{}", scenario.to_toml());
    }
    assert!(steps > 20, "{steps}");
}

#[test]
fn simplifying_terminates_with_named_servers_and_plain_operations() {
    let mut scenario = scenario();
    scenario.plan.ensemble.snap_count = 77;
    let mut steps = 0;
    loop {
        let candidates = simplify::simplifications(&scenario)
            .into_iter()
            .map(|change| {
                let mut out = scenario.clone();
                change(&mut out);
                out
            });
        let mut other = candidates.filter(|other| *other != scenario);
        let Some(simpler) = other.find(|other| zabsim_simulator::validate(&other.plan).is_ok())
        else {
            break;
        };
        scenario = simpler;
        steps += 1;
        assert!(steps < 1_000, "{}", scenario.to_toml());
    }
    assert_valid(&scenario);
    let text = scenario.to_toml();
    for removed in [
        "random-",
        "version = ",
        "watch = ",
        "snap_count = 77",
        "nth = ",
    ] {
        assert!(!text.contains(removed), "{removed} in {text}");
    }
}

#[test]
fn explicit_operations_reproduce_the_requests_of_a_workload() {
    let scenario = library::find("wiped-follower").expect("the scenario is in the library");
    assert_same_requests_when_explicit(&scenario, 500);
}

/// The permission to reconfigure must survive when the operator workload becomes explicit
/// operations.
#[test]
fn explicit_operations_keep_the_permission_to_reconfigure() {
    let mut scenario = library::find("reconfig-random").expect("the scenario is in the library");
    scenario
        .workloads
        .retain(|workload| workload.kind == WorkloadKind::Members);
    let history = assert_same_requests_when_explicit(&scenario, 10);
    let reconfigured = history.iter().filter(|event| {
        let result = match &event.kind {
            HistoryKind::Ok { result, .. } => result,
            _ => return false,
        };
        matches!(result, Reply::Reconfigured { .. })
    });
    assert!(reconfigured.count() > 0, "{history:?}");
}

/// Asserts that a scenario issues more than `min_requests` requests, and the same ones once its
/// workloads become explicit operations. Returns the history of the explicit run.
fn assert_same_requests_when_explicit(
    scenario: &Scenario,
    min_requests: usize,
) -> Vec<HistoryEvent> {
    let requests = |history: &[HistoryEvent]| -> Vec<_> {
        let end = scenario.plan.safety_us;
        let before_heal = history.iter().filter(|event| event.time.0 < end);
        before_heal
            .filter_map(|event| match &event.kind {
                HistoryKind::Invoke { request, .. } => {
                    Some((event.time, event.process, request.clone()))
                }
                _ => None,
            })
            .collect()
    };
    let first = run_scenario(scenario, "as programs", 3, false);
    let mut generated = first.generated;
    // The runner derives this setting for workloads that reconfigure the ensemble. The file format
    // does not store the setting, so it would break the round trip below.
    generated.plan.ensemble.rules.first_configuration = None;
    let written = explicit::explicit_candidates(&generated, &first.history);
    let [written] = written.as_slice() else {
        panic!("expected one candidate for a scenario without recipes")
    };
    assert!(written.workloads.is_empty());
    assert_valid(written);
    let second = run_scenario(written, "written", 3, false);
    assert!(requests(&first.history).len() > min_requests);
    assert_eq!(requests(&second.history), requests(&first.history));
    second.history
}

#[test]
fn a_recipe_may_stay_when_other_workloads_become_explicit() {
    let scenario = library::find("standard").expect("the scenario is in the library");
    let run = run_scenario(&scenario, "standard", 3, false);
    let written = explicit::explicit_candidates(&run.generated, &run.history);
    let kinds: Vec<Vec<&str>> = written
        .iter()
        .map(|s| {
            s.workloads
                .iter()
                .map(|workload| workload.kind.name())
                .collect()
        })
        .collect();
    assert_eq!(kinds[..2], [Vec::<&str>::new(), Vec::new()]);
    assert!(kinds[2].contains(&"lock"), "{kinds:?}");
    let has_locks = |s: &Scenario| s.to_toml().contains("create = \"/locks/l");
    assert!(has_locks(&written[0]) && !has_locks(&written[2]));

    // The middle candidate has holds instead of lock operations.
    let held = &written[1];
    assert_valid(held);
    assert!(held.holds.len() > 50 && !has_locks(held));
    let taken = |history: &[HistoryEvent]| {
        let is_taken = |event: &&HistoryEvent| match &event.kind {
            HistoryKind::Recipe(recipe) => matches!(
                recipe.step,
                RecipeStep::LockAcquired { .. } | RecipeStep::LeaderElected { .. }
            ),
            _ => false,
        };
        history.iter().filter(is_taken).count()
    };
    let again = run_scenario(held, "held", 3, false);
    assert_eq!(
        again.report.verdict.word(),
        "pass",
        "{:?}",
        again.report.violation
    );
    let (before, after) = (taken(&run.history), taken(&again.history));
    // Require only 40% of the original acquisitions. Faults delay the lock queue differently in
    // this run, so some holds are granted late or never.
    assert!(after * 5 > before * 2, "{after} of {before}");
    assert!(
        again
            .report
            .checks
            .iter()
            .any(|check| check.name == "mutual-exclusion" && check.examined > 0)
    );

    // Holds are removed like operations, and together with their clients.
    let count = held.holds.len();
    let fewer = remove::without_holds(held, 0..count / 2);
    assert_eq!(fewer.holds.len(), count - count / 2);
    let without_1 = remove::without_clients(held, 0..1);
    assert_valid(&without_1);
    let of_1 = held.holds.iter().filter(|hold| hold.client == 1).count();
    assert!(of_1 > 0);
    assert_eq!(without_1.holds.len(), count - of_1);
    assert_valid(&shorten::halve_all_times(held).expect("the times can be halved"));
}

/// Faults that name a removed copy are dropped, and a renamed copy is renamed in its faults.
#[test]
fn copies_are_removed_but_the_program_stays() {
    let scenario = parsed(
        r#"
        name = "x"
        [[program]]
        name = "worker"
        run = ["a"]
        copies = 4
        [[fault]]
        at = "1s"
        do = { client_pause = ["worker-1", "worker-4"] }
        [[fault]]
        at = "2s"
        do = { client_crash = "worker-2" }
        "#,
    );
    let fewer = |at| remove::with_fewer_copies(&scenario, at);
    let actions = |at| {
        values_of(
            &fewer(at).flatten().expect("the candidate has fewer copies"),
            "do",
        )
    };
    assert_eq!(actions(0), ["{ client_pause = [\"worker\"] }"]);
    assert_eq!(
        actions(1),
        [
            "{ client_pause = [\"worker-1\"] }",
            "{ client_crash = [\"worker-2\"] }"
        ]
    );
    assert_eq!(
        values_of(
            &fewer(2).flatten().expect("a candidate with three copies"),
            "copies"
        ),
        ["3"]
    );
    assert_eq!(fewer(3), None);
}

#[test]
fn simplification_keeps_real_servers() {
    let text = "name = \"real\"\n[server]\nzookeeper = \"apache-zookeeper-3.9.5-bin\"\n";
    let scenario = Scenario::parse("real.toml", text).expect("valid input");
    assert!(scenario.plan.ensemble.real_servers.is_some());
    for change in simplify::simplifications(&scenario) {
        let mut candidate = scenario.clone();
        change(&mut candidate);
        assert_eq!(
            candidate.plan.ensemble.real_servers,
            scenario.plan.ensemble.real_servers
        );
    }
}
