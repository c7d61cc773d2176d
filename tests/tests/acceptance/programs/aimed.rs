//! The faults that `standard` aims at programs, the `site` trigger, and the reported coverage.

use super::cluster::{Outcome, fault, python, shell};
use super::{path_str, run};
use std::collections::BTreeSet;
use std::fs;
use zabsim_format::format::Scenario;
use zabsim_runner::run::{Finished, InputSource, RunSettings, run_as, run_scenario};
use zabsim_simulator::AIMED_KINDS;
use zabsim_simulator::spec::{Action, Fault, Trigger, Unsynced};
use zabsim_tests::zabsim;

const STANDARD: &str = "[random]\nprofile = 'standard'\n";
const LEADERS: &str = "copies = 2\nclaims = { what = 'leader', from = 'leads', until = 'expired' }";

/// Returns the program `app`, which runs `tests/data/raw_client.py`.
fn client(mode: &str, timeout_ms: u32, keys: &str) -> String {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/data/raw_client.py");
    let run = format!("['python3', '-BS', '{script}', '{{servers}}', '{mode}', '{timeout_ms}']");
    format!("[[program]]\nname = 'app'\nrun = {run}\n{keys}\n")
}

/// Returns two hosts that exchange TCP and UDP traffic and sync a file.
fn replicas() -> String {
    let script = "s = create_server(('', 80), backlog=999)
peer = 'db-2' if gethostname() == 'db-1' else 'db-1'
while not time.sleep(1):
    try:
        with open('wal.1', 'ab', 0) as file: file.write(b'x'); os.fsync(file)
        socket(type=SOCK_DGRAM).sendto(b'x', (peer, 9)); create_connection((peer, 80), 1).send(b'x')
    except OSError: pass";
    python("db", "copies = 2\nrestart = '1s'", script)
}

fn parse(text: &str) -> Scenario {
    Scenario::parse("test.toml", &format!("name = 'test'\n{text}")).unwrap()
}

fn runs(scenario: &Scenario, seeds: u64) -> impl Iterator<Item = Finished> {
    (1..=seeds).map(|seed| run_scenario(scenario, "test", seed, false))
}

fn listed(run: &Finished) -> Scenario {
    let aims = run.inputs.as_ref().unwrap().aims().map(|(_, aim)| aim);
    Scenario::parse("listed", &run.generated.with_listed_aims(aims).to_toml()).unwrap()
}

/// Returns the kinds of a run's aimed faults.
fn kinds(run: &Finished) -> Vec<String> {
    let is_first = |fault: &Fault| !matches!(fault.trigger, Trigger::After { .. });
    let kind = |fault: Fault| fault.label["random-".len()..fault.label.rfind('-').unwrap()].into();
    let faults = listed(run).plan.faults.into_iter();
    faults.filter(is_first).map(kind).collect()
}

#[test]
fn a_leader_that_ignores_disconnection_fails_although_its_timeout_exceeds_the_duration() {
    let program = client("leader", 40_000, LEADERS);
    let scenario = parse(&format!(
        "tick = '2s'\nduration = '30s'\n{STANDARD}{program}"
    ));
    let mut violations = Vec::from_iter(runs(&scenario, 28).filter_map(|run| run.report.violation));
    // After a lost reply, this client also never learns that it owns the node.
    violations.retain(|it| it.check != "lost-holder");
    assert!(violations.len() >= 7, "{violations:?}");
    assert!(violations.iter().all(|it| it.check == "one-holder"));
}

#[test]
fn a_power_loss_tears_a_write_only_at_a_file_operation() {
    let writer = shell("app", "", "while sleep 1; do echo >>log; done");
    let scenario = parse(&format!("{STANDARD}kinds = ['power-loss']\n{writer}"));
    let faults = runs(&scenario, 6).flat_map(|run| listed(&run).plan.faults);
    let (timed, at_write): (Vec<_>, Vec<_>) =
        faults.partition(|it| matches!(it.trigger, Trigger::At(_)));
    let tears = |it: &Fault| {
        matches!(
            it.action,
            Action::Crash {
                unsynced: Unsynced::Torn,
                ..
            }
        )
    };
    assert!(timed.len() >= 10 && !timed.iter().any(tears), "{timed:?}");
    assert!(at_write.iter().any(tears));
}

#[test]
fn a_service_may_fail_until_its_previous_session_has_expired() {
    // A second copy never gets the node, so its crash loop is real.
    for (copies, is_crash_loop) in [(1, false), (2, true)] {
        let keys = format!("kind = 'service'\nrestart = '1s'\ncopies = {copies}");
        let tables =
            client("register", 10_000, &keys) + &fault("4s", "crash = 'app'", Some("500ms"));
        let scenario = parse(&format!("duration = '5s'\n{tables}"));
        let violation = run_scenario(&scenario, "test", 1, false).report.violation;
        assert_eq!(violation.is_some(), is_crash_loop, "{violation:?}");
    }
}

#[test]
fn a_job_of_a_few_milliseconds_gets_faults() {
    let scenario = parse(&(STANDARD.to_owned() + &client("once", 6_000, "kind = 'job'")));
    let disturbed = runs(&scenario, 20).filter(|run| !run.report.faults.is_empty());
    assert!(disturbed.count() >= 5);
}

#[test]
fn a_lost_reply_applies_the_request_and_a_lost_request_does_not() {
    let items = |kind: &str| {
        let program = client("once", 6_000, "kind = 'job'");
        let scenario = parse(&format!("{STANDARD}kinds = ['{kind}']\n{program}"));
        let at_create = runs(&scenario, 20).filter(|run| {
            let mut faults = run.report.faults.iter();
            faults.any(|fault| fault.what.ends_with("create /item-"))
        });
        let is_first = |run: Finished| format!("{:?}", run.report.timeline).contains("item 0");
        BTreeSet::from_iter(at_create.map(is_first))
    };
    assert_eq!(items("lose-request"), [true].into());
    assert_eq!(items("lose-reply"), [false].into());
}

#[test]
fn a_scripted_crash_falls_on_either_side_of_a_request() {
    for (before, printed) in [(true, "item 0"), (false, "item 1")] {
        let outcome = Outcome::passing(&format!(
            "{}[[fault]]\nwhen = {{ site = 'create /item-', before = {before} }}\n\
             do = {{ crash = 'sender', unsynced = 'kept' }}\nfor = '1s'",
            client("once", 6_000, "kind = 'job'")
        ));
        assert_eq!(outcome.printed("app"), printed);
    }
}

#[test]
fn kinds_occur_and_reproduce_from_the_record_and_from_their_listed_faults() {
    assert_kinds_reproduce(4);
}

#[test]
#[ignore = "slow: the nightly step `sweeps` runs it"]
fn sweep_of_every_aimed_kind() {
    assert_kinds_reproduce(1);
}

fn assert_kinds_reproduce(step: usize) {
    let programs = client("leader", 2_000, LEADERS) + &replicas();
    // tests/regressions has the kinds that need manifests, threads, load, TLS or another fault.
    let others = ["eviction", "rollout", "hold-", "overload", "certificate"];
    let is_tested =
        |name: &str| !name.starts_with("end") && !others.iter().any(|it| name.contains(it));
    let tested = Vec::from_iter(AIMED_KINDS.iter().filter(|kind| is_tested(kind.name)));
    for group in tested.chunks(4).step_by(step) {
        let mut missing = BTreeSet::from_iter(group.iter().map(|kind| kind.name));
        for seed in 1.. {
            assert!(seed <= 8, "{missing:?} never occur");
            let wanted = Vec::from_iter(&missing);
            let keys = "platform = 'kubernetes'\nreconfig_enabled = true";
            let text = format!("{keys}\n{STANDARD}kinds = {wanted:?}\n{programs}");
            let scenario = parse(&text);
            let run = run_scenario(&scenario, "test", seed, false);
            let settings = RunSettings {
                input: run.inputs.clone().map(InputSource::Recorded),
                ..RunSettings::default()
            };
            for again in [
                run_as(&scenario, "test", seed, settings),
                run_scenario(&listed(&run), "test", seed, false),
            ] {
                assert_eq!(again.report.trace_hash, run.report.trace_hash, "{wanted:?}");
            }
            let found = kinds(&run);
            assert!(found.iter().all(|kind| missing.contains(&**kind)));
            missing.retain(|kind| !found.iter().any(|it| it == kind));
            if missing.is_empty() {
                break;
            }
        }
    }
}

#[test]
fn a_program_gets_no_fault_of_a_resource_that_it_does_not_use() {
    let scenario = parse(&(STANDARD.to_owned() + &shell("idle", "restart = '1s'", "sleep 999")));
    let found = BTreeSet::from_iter(runs(&scenario, 14).flat_map(|run| kinds(&run)));
    let expected = "clock-drift clock-jump kill pause power-loss restart";
    assert_eq!(Vec::from_iter(found).join(" "), expected);
}

#[test]
fn an_operator_deletes_nodes_or_the_ensemble_only_in_a_destructive_scenario() {
    let destructive = ["delete-node", "rebuild", "restore"];
    let names = AIMED_KINDS.iter().map(|kind| kind.name);
    let others =
        Vec::from_iter(names.filter(|name| *name != "pause" && !destructive.contains(name)));
    let app = client("leader", 2_000, LEADERS);
    for is_destructive in [false, true] {
        let keys = format!("exclude_kinds = {others:?}\ndestructive = {is_destructive}");
        let scenario = parse(&format!("{STANDARD}{keys}\n{app}"));
        let found = Vec::from_iter(runs(&scenario, 2).flat_map(|run| kinds(&run)));
        let has_destroyed = found
            .iter()
            .any(|kind| destructive.contains(&kind.as_str()));
        assert_eq!(has_destroyed, is_destructive, "{found:?}");
    }
}

#[test]
fn a_scenario_restricts_the_targets_and_the_simultaneous_failures() {
    let most_paused = |keys: &str| {
        let programs = shell("idle", "copies = 4", "sleep 999");
        let keys = format!("kinds = ['pause']\nexclude_targets = ['idle-4']\n{keys}\n");
        let scenario = parse(&format!("duration = '5m'\n{STANDARD}{keys}{programs}"));
        assert_eq!(
            Scenario::parse("again", &scenario.to_toml()).unwrap(),
            scenario
        );
        let faults = listed(&runs(&scenario, 1).next().unwrap()).plan.faults;
        assert!(!format!("{faults:?}").contains("idle-4"));
        let start = |fault: &Fault| fault.trigger.start_time().unwrap().0;
        let period = |fault: &Fault| start(fault)..start(fault) + fault.lasts_us.unwrap();
        let active = |at| faults.iter().filter(|it| period(it).contains(&at)).count();
        faults.iter().map(start).map(active).max().unwrap()
    };
    assert!(most_paused("") > 1);
    assert_eq!(most_paused("max_failures = 1"), 1);
}

#[test]
fn an_invalid_selection_or_site_is_rejected_with_its_fix() {
    let temp = tempfile::tempdir().unwrap();
    let site = |keys| format!("[[fault]]\nwhen = {{ site = {keys} }}\ndo = {{ mark = true }}");
    for (text, expected) in [
        (
            format!("{STANDARD}kinds = ['crash']"),
            "hint: use lose-request",
        ),
        (
            format!("{STANDARD}targets = ['db']"),
            "hint: use app, servers, s1",
        ),
        (format!("{STANDARD}kinds = []"), "`kinds` is empty"),
        (
            "[random]\nprofile = 'swarm'\nmax_failures = 1".into(),
            "profile = \"standard\"",
        ),
        (site("'get /a'"), "unknown site \"get /a\""),
        (site("'create /v2/lock'"), "use \"create /*/lock\""),
        (site("'fsync log', before = true"), "remove `before`"),
        (site("'connect', server = 's1'"), "name only programs"),
    ] {
        let ran = run(temp.path(), &(shell("app", "", "true") + &text), &[]);
        assert!(ran.code == 2 && ran.err.contains(expected), "{ran:?}");
    }
}

#[test]
fn a_failure_shrinks_to_its_cause_in_few_runs() {
    let temp = tempfile::tempdir().unwrap();
    let scenario = parse(&format!(
        "duration = '2m'\n{STANDARD}{}",
        client("leader", 6_000, LEADERS)
    ));
    let failed = runs(&scenario, 20)
        .find(|run| !run.report.as_expected() && run.report.faults.len() > 10)
        .unwrap();
    let [saved, shrunk] = ["saved", "shrunk.toml"].map(|name| temp.path().join(name));
    failed.save(&saved).unwrap();
    let ran = zabsim([
        "shrink",
        path_str(&saved),
        "--out",
        path_str(&shrunk),
        "--budget",
        "25",
    ]);
    let text = fs::read_to_string(&shrunk).unwrap_or_else(|_| panic!("{ran:?}"));
    assert!(
        text.matches("[[fault]]").count() <= 3 && !text.contains("[random]"),
        "{text}"
    );
    assert_eq!(zabsim(["run", path_str(&shrunk)]).code, 1);
}

#[test]
fn aimed_faults_avoid_the_labels_of_listed_ones() {
    let program = shell("idle", "", "sleep 999");
    let scenario = parse(&format!("{STANDARD}kinds = ['clock-drift']\n{program}"));
    let mut again = scenario.clone();
    again.plan = listed(&runs(&scenario, 1).next().unwrap()).plan;
    let both = listed(&runs(&again, 1).next().unwrap());
    assert!(both.plan.faults.len() > again.plan.faults.len());
}

#[test]
fn a_lost_quorum_or_a_graceful_stop_is_not_fault_free_but_one_crashed_server_is() {
    let script = "trap '' TERM; echo tick; sleep 1; echo tick; [[ -e old ]] || sleep 5
        touch old; while sleep 1; do echo tick; done";
    let program = shell(
        "app",
        "expect = [{ prints = 'tick', every = '4s' }]",
        script,
    );
    for (action, duration, code) in [
        ("crash = 'majority'", Some("5s"), 0),
        ("restart = 'app'", None, 0),
        ("crash = 's1'", Some("5s"), 1),
    ] {
        let outcome = Outcome::of(&(program.clone() + &fault("2s", action, duration)));
        assert_eq!(outcome.code, code, "{}", outcome.stdout);
    }
}

#[test]
fn a_pending_fsync_error_ends_with_the_faults() {
    for (naps, code) in [("5,", 5), ("15,", 0), ("5, 10", 0)] {
        let script = format!("for nap in {naps}: time.sleep(nap)\nos.fsync(open('log', 'w'))");
        let scenario =
            python("app", "kind = 'job'", &script) + &fault("2s", "fsync_error = 'app'", None);
        assert_eq!(Outcome::of(&scenario).code, code);
    }
}

#[test]
fn a_run_outlasts_a_session_that_its_last_fault_abandoned() {
    let crash = fault("9s", "crash = 'app'", Some("500ms"));
    let outcome = Outcome::passing(&format!(
        "tick = '2s'\n{}{crash}",
        client("leader", 40_000, "")
    ));
    assert_eq!(outcome.printed("app"), "leads|leads");
}
