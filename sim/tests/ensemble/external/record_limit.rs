//! Tests runs whose recorded inputs reach the size limit.

use super::*;

/// The run ends when its recording reaches the size limit, even with requests in flight.
#[test]
fn a_full_recording_ends_the_run() {
    let outcome = run_and_replay(|clients| {
        let (id, _) = clients.connect(1, None);
        let mut large = create("/large", CreateMode::Persistent);
        if let Op::Create { data, .. } = &mut large {
            *data = Some(vec![7; 20_000].into());
        }
        clients.call(id, 1, large).expect("create succeeds");
        for xid in 2..100 {
            clients.send_frame(id, request(xid, read("/large")));
        }
        assert!(clients.receive(id).len() < 20, "most requests get no reply");
        assert!(clients.live.is_over());
    });
    assert_passes(&outcome);
    assert!(outcome.report.client_ops.unknown > 50);
    let mut timeline = outcome.report.timeline.iter();
    assert!(timeline.any(|line| line.text().contains("recording reaches its limit of 1 MiB")));
}

#[test]
fn programs_that_fill_the_recording_leave_the_run_undecided() {
    use zabsim_simulator::{ProgramEvent, RecordedInputs};
    use zabsim_types::ProgramId;
    for (line_bytes, verdict) in [(1, Verdict::Pass), (2 << 20, Verdict::Undecided)] {
        let events = [
            ProgramEvent::Starts("app".into()),
            ProgramEvent::Prints("x".repeat(line_bytes)),
        ];
        let inputs = events.map(|it| (Time::ZERO, ExternalInput::Program(ProgramId(1), it)));
        let recorded = RecordedInputs {
            settings: SETTINGS,
            inputs: inputs.into(),
            end: Time::from_ms(5_000),
        };
        let outcome = run_recorded(
            &Plan::of(3, 0),
            1,
            Vec::new(),
            RunOptions::default(),
            recorded,
        );
        assert_eq!(outcome.report.verdict, verdict);
    }
}

/// Requests after the limit are served but not checked. Earlier ones are checked as if the run had
/// ended at the limit.
#[test]
fn clients_can_be_served_after_the_recording_is_full() {
    fn drive(clients: &mut Clients<'_, '_>) {
        let (id, _) = clients.connect(1, None);
        let node = |number| create(&format!("/{number}"), CreateMode::Persistent);
        for xid in 1..4_000 {
            if clients.live.is_over() {
                return;
            }
            clients.send_frame(id, request(xid, node(xid)));
            clients.advance_ms(10);
        }
        let replies = clients.receive(id);
        assert_eq!(replies.len(), 3_999, "every request gets a reply");
        assert!(!clients.live.is_recorded());
        // The simulator may reuse the index of a client that has ended. Each new client must still
        // get its own session.
        let mut sessions = std::collections::BTreeSet::new();
        for _ in 0..5 {
            let (other, reply) = clients.connect(2, None);
            sessions.insert(reply.session);
            let exists = clients.call(other, 1, node(1));
            assert_eq!(exists, Err(ErrorCode::NodeExists));
            assert_eq!(clients.call(other, 2, Op::CloseSession), Ok(Reply::Closed));
        }
        assert_eq!(sessions.len(), 5);
        // A new client must not inherit a stall (held requests) from a client that has ended.
        let (id, old_client) = clients.connect(2, None);
        let stalled = vec![
            clients
                .live
                .client_of(old_client.session)
                .expect("the session has a client"),
        ];
        for input in [
            ExternalInput::Fault(Action::ClientStall { clients: stalled }, None),
            ExternalInput::Close(id),
            ExternalInput::Expire(old_client.session),
        ] {
            clients.live.input(Time::ZERO, input);
        }
        clients.advance_ms(100);
        let (other, _) = clients.connect(2, None);
        clients
            .live
            .input(Time::ZERO, ExternalInput::Fault(Action::Heal, None));
        assert_eq!(clients.call(other, 1, Op::CloseSession), Ok(Reply::Closed));
        assert!(clients.live.open_sessions().len() == 1 && clients.live.is_calm());
    }
    let (sender, receiver) = std::sync::mpsc::channel();
    let run = |continues_when_full: bool| {
        let sender = sender.clone();
        let drive = move |mut live: Live<'_>| {
            if continues_when_full {
                live.continue_past_record_limit(move |recorded| {
                    sender.send(recorded).expect("the receiver is alive")
                });
            }
            drive(&mut Clients::new(&mut live));
        };
        let options = RunOptions::default();
        run_live(&Plan::of(3, 0), 1, Vec::new(), options, SETTINGS, drive)
    };
    let (continued, ended) = (run(true), run(false));
    assert!(continued.report.violation.is_none());
    assert!(
        continued.history.len() < 10,
        "only the final events are recorded"
    );
    let recorded = receiver
        .try_recv()
        .expect("the recording reached its limit");
    assert!(
        receiver.try_recv().is_err(),
        "the limit is reported only once"
    );
    assert_eq!(Some(&recorded), ended.inputs.as_ref());
    let again = run_recorded(
        &Plan::of(3, 0),
        1,
        Vec::new(),
        RunOptions::default(),
        recorded,
    );
    assert_eq!(again.report.trace_hash, ended.report.trace_hash);
    assert_passes(&again);
}
