//! Decides whether the client library can replay a conformance case, or whether the case needs raw
//! frames. A *case* is a sequence of requests and responses that was recorded from a real server.

use zabsim_model::Settings;
use zabsim_model::conformance::{Action, Case, Request, Resume, Step};
use zabsim_model::reference::frame_len;
use zabsim_types::Op;

/// Whether a case needs frame-level replay because a client library cannot reproduce it.
pub(super) fn needs_frames(case: &Case) -> bool {
    let is_raw = |request: &Request| match request {
        Request::Ping | Request::SetWatches(_) | Request::Unreadable(_) => true,
        Request::Op(Op::Check { .. } | Op::DeleteContainer { .. }) => true,
        // The server closes the connection after an oversized request. A client library would then
        // reconnect, which the recorded client did not do.
        Request::Op(op) => frame_len(op) > Settings::MAX_FRAME,
    };
    // A client library restores its identities and watches when it reconnects, whereas the recorded
    // client did not. A case with such a request therefore needs frames if it also drops a
    // connection.
    let is_restored_on_reconnect = |request: &Request| match request {
        Request::Op(Op::AddWatch { .. } | Op::AddAuth { .. }) => true,
        Request::Op(
            Op::GetData { watch, .. } | Op::Exists { watch, .. } | Op::GetChildren { watch, .. },
        ) => *watch,
        _ => false,
    };
    let drops = |step: &Step| matches!(step.action, Action::Drop);
    case.requests().any(is_raw)
        || case.steps.iter().any(step_needs_frames)
        || case.steps.iter().any(drops) && case.requests().any(is_restored_on_reconnect)
        || resumes_while_connected(case)
}

/// Whether the step does something that a client library never does, such as staying silent or
/// resuming a session with a wrong password.
fn step_needs_frames(step: &Step) -> bool {
    match &step.action {
        Action::Restart => true,
        Action::Sleep { silent, .. } => !silent.is_empty(),
        Action::Connect(connect) => {
            let has_valid_password = |resume: &Resume| {
                matches!(
                    resume,
                    Resume::Of {
                        password_fits: true,
                        ..
                    }
                )
            };
            connect.last_zxid > 0
                || connect.without_read_only
                || connect
                    .resume
                    .as_ref()
                    .is_some_and(|resume| !has_valid_password(resume))
        }
        // A client library does not send requests after closing its session.
        Action::Pipeline(requests) => requests
            .split(Request::closes_session)
            .nth(1)
            .is_some_and(|after| !after.is_empty()),
        _ => false,
    }
}

/// Whether a session is resumed on a second connection while the first is still open.
fn resumes_while_connected(case: &Case) -> bool {
    let mut dropped = Vec::new();
    case.steps.iter().any(|step| match &step.action {
        Action::Drop => {
            dropped.push(&step.conn);
            false
        }
        Action::Connect(connect) => match &connect.resume {
            Some(Resume::Of { conn, .. }) => !dropped.contains(&conn),
            _ => false,
        },
        _ => false,
    })
}
