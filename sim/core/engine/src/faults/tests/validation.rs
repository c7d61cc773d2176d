//! Tests of the errors for invalid plans.

use super::*;

/// Returns the validation error for `faults` in a plan with three voters, one observer and two
/// clients.
fn error_of(faults: Vec<Fault>) -> String {
    validate(&plan(3, 1, 2, faults))
        .expect_err("the plan is invalid")
        .to_string()
}

/// A scenario parser needs the entry and part in order to point at the error's location.
#[test]
fn an_error_identifies_the_invalid_part() {
    let invalid_entry = |plan: &Plan| {
        validate_entries(plan)
            .expect_err("the plan is invalid")
            .entry
    };
    let valid_fault = || fault("fine", at_ms(1), Action::Mark);
    let second = |second: Fault| invalid_entry(&plan(3, 1, 2, vec![valid_fault(), second]));
    let pause_unknown = || pause(Target::Server(ServerId(9)));
    let in_second_fault = |part| Some(PlanEntry::Fault(1, part));

    assert_eq!(
        second(fault("f", at_ms(1), pause_unknown())),
        in_second_fault(Part::Action)
    );
    let late = fault("f", Trigger::At(Time(u64::MAX)), Action::Mark);
    assert_eq!(second(late), in_second_fault(Part::Trigger));
    let itself = Trigger::After {
        label: "f".into(),
        delay_us: 0,
    };
    assert_eq!(
        second(fault("f", itself, Action::Mark)),
        in_second_fault(Part::Trigger)
    );
    assert_eq!(second(valid_fault()), in_second_fault(Part::Label));
    let lasting = Fault {
        lasts_us: Some(1),
        ..fault("f", at_ms(1), Action::Mark)
    };
    assert_eq!(second(lasting), in_second_fault(Part::Lasts));

    let op = |client, at| crate::spec::ScriptedOp {
        client,
        at,
        op: zabsim_types::Op::Exists {
            path: "/a".into(),
            watch: false,
        },
    };
    let with_op = |op| {
        let mut plan = plan(3, 1, 2, vec![valid_fault()]);
        plan.ops.push(op);
        invalid_entry(&plan)
    };
    let in_first_op = |part| Some(PlanEntry::Op(0, part));
    assert_eq!(with_op(op(3, at_ms(1))), in_first_op(Part::Client));
    let never = Trigger::At(Time(u64::MAX));
    assert_eq!(with_op(op(1, never)), in_first_op(Part::Trigger));

    assert_eq!(invalid_entry(&plan(0, 0, 2, vec![valid_fault()])), None);
}

fn pause(target: Target) -> Action {
    Action::Pause { target }
}

/// Asserts that a fault with this action is rejected with the message `error`.
#[track_caller]
fn assert_rejected(action: Action, error: &str) {
    assert_eq!(
        error_of(vec![fault("f", at_ms(1), action)]),
        format!("fault `f`: {error}")
    );
}

#[test]
fn unknown_servers_are_rejected() {
    assert_rejected(
        pause(Target::Server(ServerId(9))),
        "s9 does not exist; the servers are s1 to s4",
    );
    assert_rejected(
        pause(Target::Server(ServerId(0))),
        "s0 does not exist; the servers are s1 to s4",
    );
    assert_rejected(
        pause(Target::Follower(3)),
        "follower 3 does not exist; the followers are numbered 1 to 2",
    );
    assert_rejected(
        pause(Target::Observer(2)),
        "observer 2 does not exist; the observers are numbered 1 to 1",
    );
    assert_rejected(
        pause(Target::Random(5)),
        "invalid target random-5: the ensemble has 4 servers",
    );
    assert_rejected(
        pause(Target::Several(vec![])),
        "the list of targets is empty",
    );
    assert_rejected(
        pause(Target::Several(vec![Target::Leader, Target::Random(0)])),
        "invalid target random-0: the ensemble has 4 servers",
    );
}

#[test]
fn targets_without_their_context_are_rejected() {
    assert_rejected(
        pause(Target::Sender),
        "`sender` is valid only in the action of a fault that an event triggers",
    );
    assert_rejected(
        pause(Target::Rest),
        "`rest` is valid only as a group of a partition or as one end of a link",
    );
    let reply = on(EventPattern::Reply { client: None }, 1);
    let error = error_of(vec![fault("f", reply, pause(Target::Receiver))]);
    assert!(
        error.contains("`receiver` is valid only in the action of a fault that a message triggers"),
        "{error}"
    );
    let from_sender = on(send("PROPOSAL", Some(Target::Sender), None), 1);
    let error = error_of(vec![fault("f", from_sender, Action::Mark)]);
    assert!(error.contains("is valid only in the action"), "{error}");
    let trigger = on(send("PROPOSAL", None, None), 1);
    let valid_fault = fault("f", trigger, pause(Target::Receiver));
    assert_eq!(validate(&plan(3, 0, 0, vec![valid_fault])), Ok(()));
}

#[test]
fn unknown_names_are_rejected() {
    let error = error_of(vec![fault(
        "f",
        on(send("NEWLEADR", None, None), 1),
        Action::Mark,
    )]);
    assert!(
        error.starts_with(
            "fault `f`: unknown packet type `NEWLEADR`\n\
             hint: use one of FOLLOWERINFO, OBSERVERINFO,"
        ),
        "{error}"
    );
    let disk = |op: &str, file: &str| {
        let (op, file) = (op.into(), Some(file.into()));
        error_of(vec![fault(
            "f",
            on(EventPattern::Disk { op, file, at: None }, 1),
            Action::Mark,
        )])
    };
    assert!(
        disk("fsync", "log")
            .starts_with("fault `f`: unknown disk operation `fsync`\nhint: use one of append,")
    );
    assert_eq!(
        disk("sync", "lock"),
        "fault `f`: no file name starts with `lock`\n\
         hint: use one of acceptedEpoch, currentEpoch, configuration, initialized, log., snapshot."
    );
    let (note, at) = ("Established".into(), None);
    let error = error_of(vec![fault(
        "f",
        on(EventPattern::Note { note, at }, 1),
        Action::Mark,
    )]);
    assert!(
        error.starts_with(
            "fault `f`: unknown note `Established`\n\
             hint: use the name of a coverage mark, or one of recovered,"
        ),
        "{error}"
    );
    let slow = Action::SlowStage {
        target: Target::Leader,
        stage: "commit".into(),
        extra_us: (1, 2),
    };
    assert_rejected(
        slow,
        "unknown stage `commit`\nhint: use one of prepare, apply, snapshot",
    );
}

#[test]
fn empty_groups_and_ranges_are_rejected() {
    let partition = |groups| Action::Partition { groups };
    let (leader, rest) = (|| vec![Target::Leader], || vec![Target::Rest]);
    assert_rejected(
        partition(vec![leader()]),
        "a partition needs at least 2 groups, but this one has 1",
    );
    assert_rejected(
        partition(vec![leader(), vec![]]),
        "group 2 of the partition is empty",
    );
    assert_rejected(
        partition(vec![rest(), rest()]),
        "only one group of a partition can be `rest`",
    );
    assert_rejected(
        partition(vec![vec![Target::Random(3)], vec![Target::Random(2)]]),
        "the partition selects 5 random servers, but the ensemble has 4",
    );
    assert_rejected(
        partition(vec![leader(), vec![Target::Server(ServerId(7))]]),
        "group 2 of the partition: s7 does not exist; the servers are s1 to s4",
    );
    let delay = Action::Delay {
        between: Target::Leader,
        and: Target::Rest,
        extra_us: (5, 4),
    };
    assert_rejected(
        delay,
        "delay: the minimum (5 µs) exceeds the maximum (4 µs)",
    );
}

#[test]
fn invalid_clients_labels_times_and_counts_are_rejected() {
    let cut = |clients| Action::ClientCut { clients };
    assert_rejected(
        cut(vec![1, 3]),
        "client 3 does not exist; the clients are 1 to 2",
    );
    let no_clients = plan(3, 0, 0, vec![fault("f", at_ms(1), cut(vec![]))]);
    assert_eq!(
        validate(&no_clients),
        Err("fault `f`: there are no clients".into())
    );

    let twice = vec![
        fault("f", at_ms(1), Action::Mark),
        fault("f", at_ms(2), Action::Mark),
    ];
    assert_eq!(error_of(twice), "two faults have the label `f`");
    let after = |label: &str| Trigger::After {
        label: label.into(),
        delay_us: 1,
    };
    assert_eq!(
        error_of(vec![fault("f", after("g"), Action::Mark)]),
        "fault `f`: no fault has the label `g`\nhint: the labels are f"
    );
    let cycle = vec![
        fault("f", after("g"), Action::Mark),
        fault("g", after("f"), Action::Mark),
    ];
    assert_eq!(error_of(cycle), "fault `f` waits for itself");
    assert_eq!(
        error_of(vec![fault("f", at_ms(60_001), Action::Mark)]),
        "fault `f`: it is scheduled at 60.001s, but fault injection ends at 60.000s\n\
         hint: schedule it earlier, or increase `duration`"
    );
    let never = on(send("PING", None, None), 0);
    assert_eq!(
        error_of(vec![fault("f", never, Action::Mark)]),
        "fault `f`: `nth` must be at least 1"
    );
    let mut reset = fault("f", at_ms(1), Action::Mark);
    reset.lasts_us = Some(5);
    assert_eq!(
        error_of(vec![reset]),
        "fault `f`: `mark` is instantaneous and cannot have a duration\nhint: remove `for`"
    );
}

#[test]
fn invalid_ensembles_are_rejected() {
    let error_of = |change: fn(&mut Plan)| {
        let mut plan = plan(3, 1, 2, Vec::new());
        assert_eq!(validate(&plan), Ok(()));
        change(&mut plan);
        validate(&plan).expect_err("the plan is invalid")
    };
    let no_voters = error_of(|p| p.ensemble.voters = 0);
    assert_eq!(
        no_voters,
        "an ensemble needs at least one voter, but 0 of 1 servers vote".into()
    );
    if cfg!(all(
        target_os = "linux",
        target_arch = "x86_64",
        target_env = "gnu"
    )) {
        let lone_voter = error_of(|p| {
            let release = crate::spec::ServerProgram::ZooKeeper("3.9.5".into());
            p.ensemble.real_servers = Some(crate::spec::RealServerSettings::new(release));
            p.ensemble.voters = 1;
        });
        assert!(
            lone_voter.to_string().contains("a single voter"),
            "{lone_voter}"
        );
    }
    let hundred = error_of(|p| p.ensemble.voters = 99);
    assert_eq!(
        hundred,
        "the ensemble has 100 servers, and the limit is 21".into()
    );
    assert_eq!(
        error_of(|p| p.ensemble.tick_ms = 0),
        "`tick` must be greater than zero".into()
    );
    let groups = |groups: &[&[u8]]| -> Vec<Vec<ServerId>> {
        groups
            .iter()
            .map(|g| g.iter().copied().map(ServerId).collect())
            .collect()
    };
    let mut grouped = plan(3, 1, 2, Vec::new());
    for (given, error) in [
        (
            groups(&[&[1, 2]]),
            "s3 is not in a quorum group\nhint: put every voter in exactly one group",
        ),
        (groups(&[&[1, 2], &[2, 3]]), "s2 is in two quorum groups"),
        (groups(&[&[1, 2, 3], &[]]), "quorum group 2 is empty"),
        (
            groups(&[&[1, 2, 3, 4]]),
            "quorum group 1 contains s4, but the voters are s1 to s3",
        ),
    ] {
        grouped.ensemble.groups = given;
        assert_eq!(validate(&grouped), Err(error.into()));
    }
    let weight = error_of(|p| p.ensemble.weights = [(ServerId(4), 2)].into());
    assert_eq!(
        weight,
        "s4 has a weight, but the voters are s1 to s3".into()
    );
    let nothing = error_of(|p| p.ensemble.weights = [1, 2, 3].map(|s| (ServerId(s), 0)).into());
    assert_eq!(
        nothing,
        "all voters have weight 0, so no quorum is possible".into()
    );
    let fast = error_of(|p| p.environment.client_link_us = (10, 20));
    assert_eq!(
        fast,
        "the client link latency starts at 10 µs, but the minimum is 1,000 µs".into()
    );
}
