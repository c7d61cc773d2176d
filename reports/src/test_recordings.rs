//! Small recordings for the tests of this crate.

use zabsim_types::recording::*;
use zabsim_types::{CallId, OpKind, ProcessId, ServerId, SessionId, Time, Zxid};

/// Returns a recording with a handshake between two servers, two writes and a crash.
pub(crate) fn handshake() -> Recording {
    let (s1, s2) = (Lane::Server(ServerId(1)), Lane::Server(ServerId(2)));
    let step = |at, lane, input, cause| Step {
        at: Time(at),
        lane,
        input,
        cause,
    };
    let message =
        |kind: &'static str, (from, to), (sent, sent_at), (received, received_at)| Message {
            kind: kind.into(),
            from,
            to,
            sent: Some(sent),
            sent_at: Time(sent_at),
            received,
            received_at,
            zxid: None,
            text: format!("{kind} of epoch 1"),
        };
    Recording {
        end: Time(9_000),
        servers: 2,
        clients: 1,
        steps: vec![
            step(10, s1, StepInput::Process("starts".into()), None),
            step(10, s2, StepInput::Process("starts".into()), None),
            step(900, s1, StepInput::Message(0), Some(1)),
            step(1_700, s2, StepInput::Message(1), Some(2)),
        ],
        messages: vec![
            message(
                "FOLLOWERINFO",
                (s2, s1),
                (1, 10),
                (Some(2), Some(Time(900))),
            ),
            message(
                "LEADERINFO",
                (s1, s2),
                (2, 900),
                (Some(3), Some(Time(1_700))),
            ),
            message("PING", (s1, s2), (2, 900), (None, None)),
        ],
        lives: vec![Life {
            at: Time(5_000),
            lane: s2,
            state: Liveness::Down,
        }],
        roles: vec![RoleChange {
            at: Time(1_700),
            server: ServerId(2),
            state: "following".into(),
            phase: "discovery".into(),
            epoch: 1,
            leader: Some(ServerId(1)),
            established: false,
        }],
        faults: vec![FaultSpan {
            label: "first".into(),
            kind: "crash".into(),
            what: "crashes s2".into(),
            lanes: vec![s2],
            since: Time(5_000),
            until: Time(5_000),
        }],
        operations: vec![operation(1, 2_000, Some(3_000)), operation(2, 2_500, None)],
        connections: vec![Connection {
            client: ProcessId(1),
            server: ServerId(1),
            session: SessionId(7),
            since: Time(1_900),
            until: None,
        }],
        ..Recording::default()
    }
}

/// Returns a write by client 1. The times are in microseconds, and `until` is `None` if the write
/// never completes.
fn operation(id: u64, since: u64, until: Option<u64>) -> Operation {
    Operation {
        id: CallId(id),
        client: ProcessId(1),
        session: SessionId(7),
        kind: OpKind::SetData,
        path: Some("/a".into()),
        text: "{ set = \"/a\", data = \"x\" }".to_string(),
        since: Time(since),
        until: until.map(Time),
        outcome: match until {
            Some(_) => OperationOutcome::Ok,
            None => OperationOutcome::Open,
        },
        answer: String::new(),
        zxid: until.map(|_| Zxid::new(1, id as u32)),
        asked: None,
        ended: None,
    }
}
