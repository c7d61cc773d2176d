//! Tests parsing and error messages of the scenario format by example.

use super::*;
use zabsim_simulator::spec::{Action, EventPattern, Target, Trigger};

const SMALL: &str = "name = \"small\"\nabout = \"Small.\"\n";

/// Parses a scenario that consists of two header lines and `rest`.
fn parse(rest: &str) -> Result<Scenario, FormatError> {
    Scenario::parse("small.toml", &format!("{SMALL}{rest}"))
}

#[test]
fn a_minimal_scenario_parses() {
    let scenario = parse(
        r#"
servers = 5
clients = 2

[[workload]]
kind = "registers"

[[fault]]
at = "5s"
do = { partition = [["leader"], ["rest"]] }
for = "8s"

[[fault]]
label = "torn"
when = { send = "NEWLEADER", from = "leader", nth = 2 }
do = { crash = "receiver", after_effects = 2, unsynced = "torn" }
"#,
    )
    .expect("valid input");
    let [partition, crash] = scenario.plan.faults.as_slice() else {
        panic!("expected two faults")
    };
    assert_eq!(partition.label, "fault-1");
    assert_eq!(partition.lasts_us, Some(8_000_000));
    assert_eq!(
        partition.action,
        Action::Partition {
            groups: vec![vec![Target::Leader], vec![Target::Rest]]
        }
    );
    let Trigger::On { event, nth: 2, .. } = &crash.trigger else {
        panic!("{:?}", crash.trigger)
    };
    assert_eq!(
        *event,
        EventPattern::Send {
            message: "NEWLEADER".into(),
            from: Some(Target::Leader),
            to: None
        }
    );
}

/// Each case has invalid input, the expected line and the text that the error must contain.
#[test]
fn errors_report_their_line_and_allowed_values() {
    for (rest, line, expected) in [
        (
            "server = 3\n",
            3,
            &["what runs on each server", "`servers`"][..],
        ),
        ("[server]\n", 3, &["needs `zookeeper` or `run`"]),
        (
            "[server]\nzookeeper = \"a\"\nrun = [\"b\"]\n",
            5,
            &["cannot be used together"],
        ),
        (
            "[server]\nzookeeper = \"a\"\nconfiguration = { snapCount = 3 }\n",
            5,
            &["must be a string"],
        ),
        (
            "[server]\nzookeeper = \"a\"\nconfiguration = { dataLogDir = \"b\" }\n",
            5,
            &["remove this setting"],
        ),
        ("servers = \"three\"\n", 3, &["whole number", "string"]),
        ("servers = 0\n", 3, &["0", "1 to 21"]),
        ("servers = 100\n", 3, &["100", "1 to 21"]),
        ("clients = -1\n", 3, &["-1", "0 to 500"]),
        ("duration = \"5 s\"\n", 3, &["\"5 s\"", "us, ms, s, m, h"]),
        ("duration = 5\n", 3, &["a duration with a unit"]),
        (
            "duration = \"100000h\"\n",
            3,
            &["\"100000h\"", "at most", "8784h"],
        ),
        (
            "duration = \"99999999999999999999us\"\n",
            3,
            &["at most", "8784h"],
        ),
        ("tick = \"100000h\"\n", 3, &["\"100000h\"", "1ms to 1h"]),
        (
            "[[fault]]\nat = \"1s\"\ndo = { explode = \"s1\" }\n",
            5,
            &["exactly one action", "crash", "partition"],
        ),
        (
            "[[fault]]\nat = \"1s\"\ndo = { crash = \"boss\" }\n",
            5,
            &["invalid target \"boss\"", "leader", "random-N"],
        ),
        (
            "[[fault]]\nat = \"1s\"\ndo = { crash = \"s1\", hard = true }\n",
            5,
            &["unknown key `hard`", "after_effects"],
        ),
        (
            "[[fault]]\ndo = { crash = \"s1\" }\n",
            3,
            &["exactly one of the keys `at`, `when`, `after`"],
        ),
        (
            "[[fault]]\nafter = \"nothing\"\ndo = { crash = \"s1\" }\n",
            4,
            &["no fault before this one"],
        ),
        (
            "[[fault]]\nwhen = { send = \"HELLO\" }\ndo = { heal = true }\n",
            4,
            &["\"HELLO\"", "NEWLEADER"],
        ),
        (
            "[[workload]]\nkind = \"chess\"\n",
            4,
            &["\"chess\"", "registers", "lock"],
        ),
        (
            "[random]\nprofile = \"wild\"\n",
            4,
            &["\"wild\"", "standard"],
        ),
        (
            "tick = \"1s\"\n[random]\nprofile = \"any\"\nwhole = true\n",
            3,
            &["fully generated", "`generate_all`"],
        ),
        ("[climate]\nclient_link = \"1us\"\n", 4, &["1ms"]),
        ("[environment]\nclient_link = \"1us\"\n", 4, &["1ms"]),
        (
            "[environment]\n[climate]\n",
            4,
            &["former name", "keep one"],
        ),
        (
            "[climate]\n[random]\nprofile = \"any\"\nwhole = true\n",
            3,
            &["fully generated"],
        ),
        (
            "[[program]]\nname = \"ab\"\nrun = [\"a\"]\nclimate = { A = \"b\" }\n",
            6,
            &["unknown key `climate`"],
        ),
        ("[expect]\nverdict = \"good\"\n", 4, &["\"good\"", "pass"]),
        (
            "servers\u{a0}= 3\n",
            3,
            &["U+00A0", "only looks like a space"],
        ),
        ("about = “x”\n", 3, &["U+201C", "the quote \""]),
        ("```\n", 3, &["Markdown code fence"]),
        ("servers = \n", 3, &["invalid TOML"]),
        ("servers = 3\nservers = 4\n", 4, &["invalid TOML"]),
    ] {
        let error = parse(rest).expect_err(rest);
        assert_eq!(
            (error.file.as_str(), error.line),
            ("small.toml", line),
            "{rest}: {error}"
        );
        for part in expected {
            assert!(
                error.message.to_string().contains(part),
                "{rest}: {error} does not contain {part}"
            );
        }
    }
}

#[test]
fn a_fault_on_a_server_that_does_not_exist_is_refused() {
    for (rest, expected) in [
        (
            "servers = 3\n[[fault]]\nat = \"1s\"\ndo = { crash = \"s4\" }\n",
            "s4",
        ),
        (
            "servers = 3\n[[fault]]\nat = \"1s\"\ndo = { crash = \"random-4\" }\n",
            "4",
        ),
        (
            "servers = 3\n[[fault]]\nat = \"1s\"\ndo = { crash = \"observer-1\" }\n",
            "observer",
        ),
        (
            "clients = 2\n[[fault]]\nat = \"1s\"\ndo = { client_crash = [3] }\n",
            "3",
        ),
        (
            "clients = 2\n[[workload]]\nkind = \"lock\"\nclients = [3]\n",
            "3",
        ),
        (
            "clients = 2\n[[op]]\nclient = 3\nat = \"1s\"\ndo = { get = \"/\" }\n",
            "3",
        ),
    ] {
        let error = parse(rest).expect_err(rest);
        assert!(
            error.message.to_string().contains(expected),
            "{rest}: {error}"
        );
    }
}

/// Errors from validating the whole scenario also point at the line of the offending key, not at
/// the start of its table.
#[test]
fn unknown_references_are_reported_at_their_key() {
    for (rest, line, expected) in [
        ("at = \"1s\"\ndo = { crash = \"s9\" }\n", 5, "s9"),
        (
            "label = \"a\"\nfor = \"1s\"\nat = \"1s\"\ndo = { pause = \"observer-3\" }\n",
            7,
            "observer 3",
        ),
        (
            "[fault.do]\nafter_effects = 1\ncrash = [\"random-2\", \"random-4\"]\n[fault.when]\nnth = 2\nsend = \"COMMIT\"\n",
            6,
            "random-4",
        ),
        (
            "do = { partition = [\n  [\"random-2\"],\n  [\"random-2\"],\n] }\nat = \"1s\"\n",
            4,
            "selects 4 random servers, but the ensemble has 3",
        ),
        ("do = { mark = true }\nat = \"2h\"\n", 5, "injection ends"),
        (
            "do = { mark = true }\n[fault.when]\nnth = 2\nsend = \"COMMIT\"\nfrom = \"s9\"\n",
            7,
            "s9",
        ),
        (
            "do = { mark = true }\nwhen = { reply = 4 }\n",
            5,
            "client 4",
        ),
        (
            "do = { mark = true }\nwhen = { reply = 1, after = \"b\" }\n",
            5,
            "no fault before",
        ),
        (
            "do = { mark = true }\nat = \"1s\"\ndelay = \"1s\"\n",
            6,
            "unknown key `delay`",
        ),
        (
            "do = { heal = true }\nat = \"1s\"\nfor = \"1s\"\n",
            6,
            "cannot have a duration",
        ),
        (
            "at = \"1s\"\ndo = { mark = true }\nlabel = \"\"\n",
            6,
            "empty label",
        ),
        (
            "at = \"1s\"\ndo = { mark = true }\nlabel = \"a\"\n[[fault]]\nat = \"1s\"\nlabel = \"a\"\ndo = { mark = true }\n",
            9,
            "two faults",
        ),
        ("at = \"1s\"\ndo = { client_cut = [1, 4] }\n", 5, "client 4"),
    ] {
        let error = parse(&format!("[[fault]]\n{rest}")).expect_err(rest);
        assert_eq!(error.line, line, "{rest}: {error}");
        assert!(
            error.message.to_string().contains(expected),
            "{rest}: {error}"
        );
    }
    for (rest, line) in [
        ("[[op]]\nat = \"1s\"\nclient = 4\ndo = { get = \"/\" }\n", 5),
        ("[[op]]\nclient = 3\ndo = { get = \"/\" }\nat = \"2h\"\n", 6),
        (
            "[[op]]\nclient = 3\ndo = { get = \"/\" }\nafter = \"nothing\"\n",
            6,
        ),
        ("[[workload]]\nkind = \"lock\"\nclients = [1, 4]\n", 5),
        ("clients = 0\n[[workload]]\nkeys = 1\nkind = \"lock\"\n", 6),
    ] {
        let error = parse(rest).expect_err(rest);
        assert_eq!(error.line, line, "{rest}: {error}");
    }
}

#[test]
fn an_empty_file_is_rejected() {
    for text in ["", "\n\n  \n", "# nothing\n"] {
        Scenario::parse("empty.toml", text).expect_err(text);
    }
}

/// `format.toml` is valid and mentions every key that the parser requests. It cannot contain
/// unknown keys, because the parser would reject them.
#[test]
fn format_toml_parses_and_has_every_key() {
    let scenario = Scenario::parse("format.toml", spelling::EVERY_KEY)
        .unwrap_or_else(|error| panic!("{error}"));
    // Parse every example fault, so that the parser requests its keys too.
    for (_, lines) in spelling::FAULTS {
        fault(lines);
    }
    let requested = test_support::requested_keys();
    assert!(requested.len() > 90, "{requested:?}");
    for (table, key) in requested {
        let written = |text: &str| {
            let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
            words.any(|word| word == key)
        };
        let key_of = |line: &str| line.split(" = ").any(written);
        assert!(
            spelling::EVERY_KEY.lines().any(key_of),
            "the key `{key}` of {table} is missing"
        );
    }
    for action in ACTIONS {
        assert!(
            spelling::EVERY_KEY.contains(&format!("do = {{ {action} = ")),
            "{action}"
        );
    }
    for op in OPS {
        assert!(spelling::EVERY_KEY.contains(&format!("{{ {op} = ")), "{op}");
    }
    // Compare the documented defaults with the real ones, because they are the most likely part to
    // become outdated.
    let minimal = parse("").expect("`name` is enough");
    assert_eq!(scenario.plan.environment, minimal.plan.environment);
    assert_eq!(scenario.plan.safety_us, minimal.plan.safety_us);
    assert_eq!(
        scenario.plan.session_timeout_ms,
        minimal.plan.session_timeout_ms
    );
    let ensemble = zabsim_simulator::spec::Ensemble {
        voters: 3,
        observers: 0,
        joiners: 0,
        groups: Vec::new(),
        weights: BTreeMap::new(),
        rules: zabsim_simulator::Rules {
            super_digest: None,
            ..scenario.plan.ensemble.rules.clone()
        },
        ..scenario.plan.ensemble
    };
    assert_eq!(ensemble, minimal.plan.ensemble);
    assert_eq!(scenario.plan.clients, minimal.plan.clients);
    let workload = |kind: &str, rest: &str| {
        let table = format!("[[workload]]\nkind = \"{kind}\"\n{rest}");
        parse(&table).expect("valid input").workloads.remove(0)
    };
    let mixed = "ops = [\"create\", \"set\", \"get\"]\nclients = [1, 2]\n";
    let registers = "every = [\"50ms\", \"200ms\"]\n";
    assert_eq!(
        scenario.workloads,
        [workload("mixed", mixed), workload("registers", registers)]
    );
}

/// Parses the lines of one `[[fault]]`, adding a trigger if they have no `when`.
fn fault(lines: &str) -> Fault {
    let at = if lines.contains("when = ") {
        ""
    } else {
        "at = \"1s\"\n"
    };
    let text = format!(
        "{SMALL}platform = \"cloud\"\nclients = 3\n[[program]]\nname = \"worker\"\nrun = [\"true\"]\n[[fault]]\nlabel = \"label\"\nat = \"1s\"\ndo = {{ pause = \"s1\" }}\nfor = \"1s\"\n[[fault]]\n{at}{lines}\n"
    );
    let scenario =
        Scenario::parse("fault.toml", &text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    scenario.plan.faults[1].clone()
}

#[test]
fn every_fault_example_parses_as_its_kind() {
    let kinds: Vec<&str> = zabsim_simulator::FAULT_KINDS
        .iter()
        .map(|(kind, _)| *kind)
        .collect();
    let spelled: Vec<&str> = spelling::FAULTS.iter().map(|(kind, _)| *kind).collect();
    assert_eq!(spelled, kinds);
    for (kind, lines) in spelling::FAULTS {
        assert_eq!(fault(lines).kind(), *kind, "{lines}");
    }
}

#[test]
fn every_trigger_and_operation_example_parses() {
    for (when, _) in spelling::TRIGGERS {
        let text = format!(
            "[[fault]]\nlabel = \"label\"\nat = \"1s\"\ndo = {{ mark = true }}\n[[fault]]\n{when}\ndo = {{ mark = true }}\n"
        );
        parse(&text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    }
    for (what, _) in spelling::OPERATIONS {
        let text = format!("clients = 1\n[[op]]\nclient = 1\nat = \"1s\"\n{what}\n");
        parse(&text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    }
    for (extra_key, _) in spelling::BESIDE_OPERATIONS {
        let does = match extra_key {
            text if text.contains("data") => r#"get = "/a""#,
            text if text.contains("children") => r#"children = "/a""#,
            _ => r#"create = "/a-", mode = "ephemeral_sequential""#,
        };
        let text = format!(
            "[[hold]]\nclient = 1\nat = \"1s\"\nclaim = \"leadership\"\nfor = \"1s\"\n[[op]]\nclient = 1\nat = \"1s\"\ndo = {{ {does} }}\n{extra_key}\n"
        );
        parse(&text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    }
    for op in OPS {
        let spelled = |(what, _): &(&str, &str)| what.starts_with(&format!("do = {{ {op} = "));
        assert!(spelling::OPERATIONS.iter().any(spelled), "{op}");
    }
}

#[test]
fn faults_target_programs_by_name() {
    let worker = "[[program]]\nname = \"worker\"\nrun = [\"a\"]\ncopies = 2\n";
    let fault = |what: &str| format!("{worker}[[fault]]\nat = \"1s\"\ndo = {{ {what} }}\n");
    for (what, written) in [
        (
            "client_pause = \"worker-2\"",
            "client_pause = [\"worker-2\"]",
        ),
        (
            "client_crash = [\"worker\"]",
            "client_crash = [\"worker-1\", \"worker-2\"]",
        ),
        (
            "client_move = [\"worker-1\"]",
            "client_move = [\"worker-1\"]",
        ),
        ("client_cut = [\"worker-1\"]", "client_cut = [\"worker-1\"]"),
        ("client_pause = \"any\"", "client_pause = \"any\""),
        ("client_expire = \"any\"", "client_expire = \"any\""),
    ] {
        let scenario = parse(&fault(what)).expect(what);
        let text = scenario.to_toml();
        assert!(text.contains(written), "{text}");
        let again = Scenario::parse("again", &text).expect("the output parses");
        assert_eq!(again, scenario);
    }
    for (what, expected) in [
        (
            "client_pause = \"worker-3\"",
            "unknown program \"worker-3\"; allowed: worker-1, worker-2",
        ),
        ("client_clock_jump = [1], by = \"1s\"", "by their names"),
        ("client_expire = [1]", "there are no clients"),
        ("client_stall = [1]", "there are no clients"),
        ("client_duplicate = \"any\"", "there are no clients"),
    ] {
        let error = parse(&fault(what)).expect_err(what);
        assert!(error.message.to_string().contains(expected), "{error}");
        assert_eq!(error.line, 9, "{error}");
    }
    let generated = fault("client_expire = \"any\"") + "generated = true\n";
    let action = parse(&generated)
        .expect("valid input")
        .plan
        .faults
        .remove(0)
        .action;
    assert!(matches!(action, Action::Program { .. }), "{action:?}");
    // A generated scenario with both clients and programs survives a round trip.
    let both = parse(&format!(
        "clients = 3\n{worker}[random]\nprofile = \"swarm\"\n"
    ))
    .expect("valid input");
    for seed in 1..=20 {
        let generated = both.generate(seed);
        let again = Scenario::parse("again", &generated.to_toml());
        assert_eq!(again.as_ref(), Ok(&generated));
    }
    // A profile with bursts also injects faults into programs.
    let random = format!("{worker}duration = \"60s\"\n[random]\nprofile = \"swarm\"\n");
    let random = random.replacen(worker, "", 1) + worker;
    let random = parse(&random).expect("valid input");
    let generated = random.generate(1);
    let targets_program =
        |fault: &&Fault| matches!(fault.action, zabsim_simulator::spec::Action::Program { .. });
    assert!(generated.plan.faults.iter().filter(targets_program).count() > 3);
    let again = Scenario::parse("again", &generated.to_toml()).expect("the output parses");
    assert_eq!(again, generated);
}

/// A fully generated scenario keeps its injected bugs, both when it is generated and in a round
/// trip.
#[test]
fn a_fully_generated_scenario_keeps_its_injected_bugs() {
    let text = "bugs = [\"zookeeper-4643\", \"vote-by-id-first\"]\n[random]\nprofile = \"any\"\nwhole = true\n";
    let injected = parse(text).expect("valid input");
    let bugs = InjectedBugs::from_bugs(&[Bug::EpochBeforeHistory, Bug::VoteById]);
    assert_eq!(injected.plan.bugs, bugs);
    assert_eq!(injected.generate(7).plan.bugs, bugs);
    for scenario in [injected.clone(), injected.generate(7)] {
        let again = Scenario::parse("again", &scenario.to_toml());
        assert_eq!(again.expect("the output parses"), scenario);
    }
}

#[test]
fn programs_are_read_and_written() {
    let text = r#"
[[program]]
name = "worker"
run = ["java", "-jar", "{here}/a b.jar", "{servers}"]
copies = 3
environment = { LOG_LEVEL = "a \"b\"", ZK = "{servers}/x" }
restart = "2s"

claims = { what = "office", from = '^I lead (for \d+ s)?$', until = '^I lead "no" longer$', grace = "2s", within = "1m" }

[[program]]
name = "web-1"
run = ["true"]
claims = [{ what = "door", from = "opens" }, { from = '^own (?<what>.+)$', until = "lost" }]
"#;
    let scenario = parse(text).expect("valid input");
    let names: Vec<String> = scenario.programs.iter().flat_map(|p| p.names()).collect();
    assert_eq!(names, ["worker-1", "worker-2", "worker-3", "web-1"]);
    // A scenario with only programs has no built-in clients.
    assert_eq!(scenario.plan.clients, 0);
    let again = Scenario::parse("again", &scenario.to_toml()).expect("the output parses");
    assert_eq!(again, scenario);
    let with_others = format!("{text}\n[[workload]]\nkind = \"lock\"\n");
    assert_eq!(parse(&with_others).expect("valid input").plan.clients, 3);
    // A fully generated scenario keeps its programs.
    let whole = format!("{text}\n[random]\nprofile = \"swarm\"\nwhole = true\n");
    let whole = parse(&whole).expect("valid input");
    assert_eq!(whole.generate(7).programs, scenario.programs);
    let again = Scenario::parse("again", &whole.to_toml()).expect("the output parses");
    assert_eq!(again, whole);
}

#[test]
fn an_invalid_program_is_reported_with_its_line() {
    for (rest, line, expected) in [
        ("run = [\"a\"]\n", 3, "lacks the key `name`"),
        ("name = \"a b\"\nrun = [\"a\"]\n", 4, "must be a hostname"),
        ("name = \"s1\"\nrun = [\"a\"]\n", 4, "is reserved"),
        ("name = \"ab\"\nrun = \"a b\"\n", 5, "a list of arguments"),
        ("name = \"ab\"\nrun = []\n", 5, "names no program"),
        ("name = \"ab\"\nrun = [\"a\"]\ncopies = 0\n", 6, "1 to 50"),
        (
            "name = \"ab\"\nrun = [\"a\"]\nenvironment = { A = 1 }\n",
            6,
            "`A` must be a string",
        ),
        (
            "name = \"ab\"\nrun = [\"a\"]\nclaims = { from = \"(\" }\n",
            6,
            "invalid regular expression: unclosed group",
        ),
        (
            "name = \"ab\"\nrun = [\"a\"]\nclaims = { from = \"leads\" }\n",
            6,
            "does not name a resource",
        ),
        (
            "name = \"ab\"\nrun = [\"a\"]\nclaims = { from = \"(?<what>a)\", within = \"9s\" }\n",
            6,
            "`within` needs `what`",
        ),
        (
            "name = \"ab\"\nrun = [\"a\"]\nclaims = { what = \"x\", from = \"(?<what>a)\" }\n",
            6,
            "remove one of them",
        ),
        (
            "name = \"ab-2\"\nrun = [\"a\"]\n[[program]]\nname = \"ab\"\nrun = [\"a\"]\ncopies = 2\n",
            7,
            "two programs have the name \"ab-2\"",
        ),
    ] {
        let error = parse(&format!("[[program]]\n{rest}")).expect_err(rest);
        assert!(
            error.message.to_string().contains(expected),
            "{rest}: {error}"
        );
        assert_eq!(error.line, line, "{rest}: {error}");
    }
}

#[test]
fn real_server_settings_round_trip() {
    for server in [
        "zookeeper = \"apache-zookeeper-3.9.5-bin\"\nconfiguration = { snapCount = \"1000\" }\n",
        "run = [\"{here}/mine\", \"{id}\"]\nenvironment = { LEVEL = \"debug\" }\nzab = false\n",
    ] {
        let text = format!("name = \"real\"\n[server]\n{server}");
        let scenario = Scenario::parse("real.toml", &text).expect("valid input");
        assert!(scenario.plan.ensemble.real_servers.is_some());
        let again = Scenario::parse("again.toml", &scenario.to_toml());
        assert_eq!(again.expect("the output parses"), scenario);
    }
}
