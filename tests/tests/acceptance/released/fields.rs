//! Tests the values that programs read from the fields of released types, and the errors for what
//! those types cannot express.

use zabsim::plan::{Action, Plan, Target};
use zabsim::types::ServerId;
use zabsim::types::run::{Topic, Verdict};
use zabsim::{ProgramEvent, RunOptions};
use zabsim_scenarios::format::Scenario;
use zabsim_scenarios::run::run_scenario;
use zabsim_simulator::plan::limits::Capture;
use zabsim_simulator::{HostEvent, validate_programs};

const SCENARIO: &str = r#"
name = "fields"
wire = true
tree = "data"

[warm_up]
seed = 7

[[program]]
name = "db"
run = ["true"]
environment = { A = "b" }
protected = true

[[fault]]
at = "1s"
do = { partition = [["db"], ["rest"]] }
"#;

fn parse(text: &str) -> Scenario {
    Scenario::parse("test.toml", text).expect("a valid scenario")
}

#[test]
fn a_scenario_has_its_released_encodings() {
    let scenario = parse(SCENARIO);
    assert_eq!(
        scenario.plan.ensemble.rules.first_configuration.as_deref(),
        Some(
            "branching={\"warm_up\":{\"seed\":7,\"duration_us\":null},\"points\":[]}\n\
             client_options={\"wire\":true,\"varied\":false}\n\
             tree=data"
        )
    );
    let bytes = "program:db"
        .bytes()
        .map(|byte| Target::Server(ServerId(byte)));
    let db = Target::Several([Target::Random(0)].into_iter().chain(bytes).collect());
    let groups = vec![vec![db], vec![Target::Rest]];
    assert_eq!(scenario.plan.faults[0].action, Action::Partition { groups });
    let [variable, (key, options)] = &scenario.programs[0].environment[..] else {
        panic!("{:?}", scenario.programs);
    };
    assert_eq!(
        (variable, key.as_str()),
        (&("A".into(), "b".into()), "=host")
    );
    assert!(options.starts_with("{\"files\":[],") && options.contains("\"protected\":true"));
    assert_eq!(parse(&scenario.to_toml()), scenario);
    assert_eq!(
        ProgramEvent::from(HostEvent::Listening(80)),
        ProgramEvent::Misses("\0{\"listening\":80}".into())
    );
}

#[test]
fn a_report_has_its_released_encodings() {
    let scenario = parse("name = \"a\"\nduration = \"2s\"\n[expect]\nreach = [\"sync-snap\"]\n");
    let report = run_scenario(&scenario, "a", 1, false).report;
    let what = |topic| {
        &report
            .timeline
            .iter()
            .find(|it| it.topic == topic)
            .expect("an entry")
            .what
    };
    assert_eq!(
        what(Topic::Leader),
        "leads epoch 1\u{1f}{\"type\":\"leader-established\",\"epoch\":1}"
    );
    assert!(report.timeline.iter().any(|it| it.what == "is elected"));
    assert_eq!(report.verdict, Verdict::Fail);
    let (failed, cause) = (report.checks.iter().find(|it| !it.ok), report.cause());
    let suffix = format!("; cause: {}", cause.expect("a cause"));
    assert!(failed.expect("a failed check").detail.ends_with(&suffix));
}

#[test]
fn during_applies_to_a_run_of_the_released_types() {
    let options = RunOptions {
        keep_trace: true,
        ..RunOptions::default()
    };
    let run = || zabsim::run(&Plan::of(1, 0), 1, Vec::new(), options);
    let (outcome, captured) = Capture::default().trace_lines(5, u64::MAX).during(run);
    assert_eq!(outcome.trace.expect("a trace").lines.len(), 5);
    assert_eq!(captured.trace_lines_skipped, outcome.report.events - 5);
}

#[test]
fn a_newer_feature_is_an_error_instead_of_another_run() {
    let error = Scenario::parse("new.toml", &format!("{SCENARIO}generated = true\n"));
    let error = error.expect_err("`Fault` cannot express it").to_string();
    assert!(
        error.contains("newer than the Rust type `Scenario`"),
        "{error}"
    );
}

#[test]
fn a_damaged_encoding_is_an_error_instead_of_a_default() {
    let Scenario {
        mut plan,
        mut programs,
        ..
    } = parse(SCENARIO);
    programs[0].environment[1].1.pop();
    let error = validate_programs(&programs).expect_err("the options are truncated");
    assert!(error.message.starts_with("invalid host options"), "{error}");
    plan.ensemble.rules.first_configuration = Some("branching={".into());
    let error = zabsim::validate(&plan).expect_err("the line is truncated");
    assert!(error.starts_with("invalid line `branching=`"), "{error}");
}

#[test]
fn the_released_shim_messages_have_the_current_encoding() {
    use zabsim_shim::protocol::{Field, Request, Resume, frame, internal};
    let resume = Resume {
        now: 1,
        until: 2,
        round_trip: 3,
        epoch: 4,
        controls: Vec::new(),
        inputs: Vec::new(),
    };
    let bytes = frame(&Request::Step { resume });
    let Some(internal::Request::Step { resume }) = Field::take(&mut &bytes[4..]) else {
        panic!("not a step");
    };
    assert_eq!((resume.until, resume.epoch.wall_ns), (2, 4));
    let released = Request::take(&mut &bytes[4..]).expect("a request");
    assert_eq!(frame(&released), bytes);
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[test]
fn a_stopped_run_has_released_inputs() {
    use zabsim::{ExternalInput, types::Time};
    use zabsim_simulator::debugging::{Debugger, StoppedRun};
    let has_printed = |run: &dyn StoppedRun| {
        let mut inputs = run.inputs().iter();
        inputs.any(|it| matches!(it.1, ExternalInput::Program(_, ProgramEvent::Prints(_))))
    };
    let (sender, receiver) = std::sync::mpsc::channel();
    let on_stop = move |run: &mut dyn StoppedRun| {
        let before = has_printed(run);
        run.advance(Time::from_ms(8_000));
        let after = has_printed(run);
        let stacks = zabsim_runner::host_files::dump_stacks(run, None);
        sender.send((before, after, stacks)).expect("a receiver");
        None
    };
    let scenario = parse(
        "name = 'stop'\nduration = '10s'\n[[program]]\nname = 'app'\n\
         run = ['sh', '-c', 'sleep 4; echo awake; sleep 60']",
    );
    Debugger::new(Time::from_ms(2_000), Box::new(on_stop))
        .during(|| run_scenario(&scenario, "test", 1, false));
    let (before, after, stacks) = receiver.try_recv().expect("a stop");
    assert_eq!((before, after), (false, true));
    assert!(stacks.contains("app"), "{stacks}");
}
