//! Tests of when faults and scripted operations fire.

use super::*;

/// Returns the event of server `from` sending `message` to server `to`.
fn sent(at_ms: u64, message: &'static str, from: u8, to: u8) -> ProtocolEvent<'static> {
    ProtocolEvent {
        at: Time::from_ms(at_ms),
        server: ServerId(from),
        peer: Some(ServerId(to)),
        kind: EventKind::Send(message),
    }
}

/// Returns the event of server `to` receiving `message` from server `from`.
fn received(at_ms: u64, message: &'static str, from: u8, to: u8) -> ProtocolEvent<'static> {
    ProtocolEvent {
        at: Time::from_ms(at_ms),
        server: ServerId(to),
        peer: Some(ServerId(from)),
        kind: EventKind::Receive(message),
    }
}

fn nemesis(faults: Vec<Fault>) -> Nemesis {
    let plan = plan(3, 0, 3, faults);
    validate(&plan).expect("the test's plan is valid");
    Nemesis::new(&plan, 1)
}

#[test]
fn a_fault_fires_at_its_nth_event_and_is_disarmed() {
    let newleader = send("NEWLEADER", Some(Target::Leader), None);
    let crash = Action::Crash {
        target: Target::Receiver,
        after_effects: 2,
        unsynced: Default::default(),
    };
    let mut nemesis = nemesis(vec![fault("crash", on(newleader, 2), crash)]);
    let view = FakeView::new(3, 0);
    assert!(nemesis.has_event_triggers() && nemesis.timed_faults().is_empty());
    assert_eq!(nemesis.untriggered(), ["crash"]);

    assert!(
        nemesis
            .observe(&sent(1, "NEWLEADER", 1, 2), &view)
            .is_empty(),
        "the first match does not fire"
    );
    assert!(
        nemesis
            .observe(&sent(2, "NEWLEADER", 2, 3), &view)
            .is_empty(),
        "the sender is not the leader"
    );
    assert!(
        nemesis
            .observe(&sent(3, "UPTODATE", 1, 3), &view)
            .is_empty(),
        "the message type differs"
    );
    assert!(
        nemesis
            .observe(&received(3, "NEWLEADER", 1, 3), &view)
            .is_empty(),
        "a receive does not match a send pattern"
    );
    let event = sent(4, "NEWLEADER", 1, 3);
    assert_eq!(nemesis.observe(&event, &view), [0]);
    let target = nemesis.resolve(0, &Target::Receiver, &view, event.ends());
    assert_eq!(target, [ServerId(3)]);

    assert!(!nemesis.has_event_triggers());
    assert!(
        nemesis
            .observe(&sent(5, "NEWLEADER", 1, 3), &view)
            .is_empty()
    );
    assert_eq!(nemesis.mark_fired(0, Time::from_ms(4)), []);
    assert!(nemesis.untriggered().is_empty());
}

#[test]
fn a_dependent_trigger_is_armed_when_its_predecessor_fires() {
    let uptodate = EventPattern::Receive {
        message: "UPTODATE".into(),
        from: None,
        to: Some(Target::Server(ServerId(3))),
    };
    let synced = Trigger::On {
        event: uptodate,
        nth: 1,
        not_before: Time::from_ms(10),
        after: Some("rejoin".into()),
    };
    let later = Trigger::After {
        label: "synced".into(),
        delay_us: 500_000,
    };
    let all = || Target::All;
    let mut nemesis = nemesis(vec![
        fault("rejoin", at_ms(8), Action::Restart { target: all() }),
        fault("synced", synced, Action::Mark),
        fault("pause", later, Action::Pause { target: all() }),
    ]);
    let view = FakeView::new(3, 0);
    assert_eq!(nemesis.timed_faults(), [(Time::from_ms(8), 0)]);
    assert!(
        !nemesis.has_event_triggers(),
        "counting begins with `rejoin`"
    );
    assert!(
        nemesis
            .observe(&received(7, "UPTODATE", 1, 3), &view)
            .is_empty()
    );
    assert_eq!(nemesis.mark_fired(0, Time::from_ms(8)), []);
    assert!(nemesis.has_event_triggers());
    assert!(
        nemesis
            .observe(&received(9, "UPTODATE", 1, 3), &view)
            .is_empty(),
        "the fault should not fire this early"
    );
    assert_eq!(nemesis.observe(&received(11, "UPTODATE", 1, 3), &view), [1]);
    assert_eq!(
        nemesis.mark_fired(1, Time::from_ms(11)),
        [(Time::from_ms(511), 2)]
    );
    assert_eq!(nemesis.untriggered(), ["pause"]);
    assert_eq!(
        nemesis.mark_fired(1, Time::from_ms(12)),
        [],
        "a fault fires once"
    );
}

#[test]
fn every_event_type_matches_its_pattern() {
    let file = zab::FileName::CurrentEpoch;
    let log = zab::FileName::Log {
        generation: 2,
        first: zab::Zxid(1 << 32 | 1),
    };
    let disk = |op: &str, file: Option<&str>| EventPattern::Disk {
        op: op.into(),
        file: file.map(String::from),
        at: Some(Target::AnyFollower),
    };
    let note = EventPattern::Note {
        note: "established".into(),
        at: None,
    };
    let reply = |client| EventPattern::Reply { client };
    let notified = |client| EventPattern::Notified { client };
    let patterns = [
        disk("replace", Some("currentEpoch")),
        disk("append", Some("log")),
        disk("append", Some("log.2.1")),
        disk("append", Some("log.3")),
        disk("list", None),
        note,
        reply(None),
        reply(Some(2)),
        notified(None),
        notified(Some(2)),
    ];
    let faults = (0..)
        .zip(patterns)
        .map(|(i, pattern)| fault(&format!("f{i}"), on(pattern, 1), Action::Mark));
    let mut nemesis = nemesis(faults.collect());
    let view = FakeView::new(3, 0);
    let mut observe = |server: u8, kind: EventKind<'_>| {
        let event = ProtocolEvent {
            at: Time::ZERO,
            server: ServerId(server),
            peer: None,
            kind,
        };
        nemesis.observe(&event, &view)
    };
    let replace = EventKind::Disk {
        op: "replace",
        file: Some(&file),
    };
    assert_eq!(observe(1, replace), [0; 0], "the leader is not a follower");
    assert_eq!(observe(2, replace), [0]);
    let append = EventKind::Disk {
        op: "append",
        file: Some(&log),
    };
    assert_eq!(observe(2, append), [1, 2]);
    let list = EventKind::Disk {
        op: "list",
        file: None,
    };
    assert_eq!(observe(2, list), [4]);
    assert_eq!(observe(2, EventKind::Note("established")), [5]);
    assert_eq!(observe(2, EventKind::Reply { client: 1 }), [6]);
    assert_eq!(observe(2, EventKind::Reply { client: 2 }), [7]);
    assert_eq!(observe(2, EventKind::Notified { client: 1 }), [8]);
    assert_eq!(observe(2, EventKind::Notified { client: 2 }), [9]);
    let armed = nemesis.armed.iter().map(|(_, fault)| *fault);
    assert_eq!(armed.collect::<Vec<_>>(), [3]);
}

#[test]
fn operations_are_due_at_a_fixed_time_or_after_a_fault() {
    let mut plan = plan(3, 0, 2, vec![fault("cut", at_ms(5), Action::Heal)]);
    let op = |at| crate::spec::ScriptedOp {
        client: 1,
        at,
        op: zabsim_types::Op::Exists {
            path: "/a".into(),
            watch: false,
        },
    };
    let after = Trigger::After {
        label: "cut".into(),
        delay_us: 1_000,
    };
    plan.ops = vec![op(at_ms(1)), op(after)];
    assert_eq!(validate(&plan), Ok(()));
    let nemesis = Nemesis::new(&plan, 1);
    assert_eq!(nemesis.timed_ops(), [(Time::from_ms(1), 0)]);
    assert_eq!(
        nemesis.ops_after(0, Time::from_ms(5)),
        [(Time::from_ms(6), 1)]
    );
}

#[test]
fn an_untriggered_fault_is_reported_unless_it_is_generated() {
    let trunc = || on(send("TRUNC", None, None), 1);
    let faults = vec![
        Fault {
            generated: true,
            ..fault("cut", trunc(), Action::Mark)
        },
        fault("random-crash-1", trunc(), Action::Mark),
    ];
    assert_eq!(nemesis(faults).untriggered(), ["random-crash-1"]);
}

/// The names listed in error messages match the protocol's names.
#[test]
fn allowed_names_match_the_protocol() {
    for name in [
        "FOLLOWERINFO",
        zab::Message::UpToDate.name(),
        "NOTIFICATION",
    ] {
        assert!(MESSAGES.contains(&name));
    }
    let learner = zab::PeerId(3);
    let note = zab::Note::LearnerUpToDate { learner };
    assert!(NOTES.contains(&note_name(&note)));
    assert_eq!(note_peer(&note), Some(ServerId(3)));
    assert_eq!(note_name(&zab::Note::Mark("rollover")), "rollover");
    let moved = zabsim_server::Note::SessionMoved {
        session: zabsim_types::SessionId::NONE,
    };
    assert!(NOTES.contains(&service_note_name(&moved)));
    let list = zab::DiskOp::List {
        ticket: zab::Ticket(1),
    };
    assert_eq!(disk_event(&list), ("list", None));
}
