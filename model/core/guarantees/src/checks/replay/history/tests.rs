//! Tests of history indexing.

use super::*;
use zabsim_types::ErrorCode;

fn event(kind: HistoryKind) -> HistoryEvent {
    HistoryEvent {
        time: Time(7_000),
        process: ProcessId(1),
        session: SessionId(1),
        kind,
    }
}

#[test]
fn a_completion_needs_its_invocation() {
    let info = event(HistoryKind::Info {
        id: CallId(3),
        error: ErrorCode::ConnectionLoss,
        sent: true,
        xid: None,
    });
    let (at, what) = History::new(std::slice::from_ref(&info), &[], None)
        .expect_err("a completion without an invocation is rejected");
    assert_eq!(at, Time(7_000));
    assert_eq!(what.message, "event 1: call 3 ends but was never invoked");
    let invoke = event(HistoryKind::Invoke {
        id: CallId(3),
        request: Op::CloseSession,
    });
    let twice = [invoke, info.clone(), info];
    let (_, what) = History::new(&twice, &[], None).expect_err("a second completion is rejected");
    assert_eq!(what.message, "event 3: call 3 ends a second time");
}
