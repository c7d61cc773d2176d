//! Tests the limits of the checks' exemptions. Each test pairs a run that an exemption allows with
//! the closest run that it must not allow.

mod recipes;
mod sessions;
mod updates;
mod watches;

use super::testing::*;
use super::{Options, Staleness, check_all};
use crate::committed_log::TxnKind;
use zabsim_types::*;

/// The names of the checks that `run` violates.
fn violated(run: &Run) -> Vec<&'static str> {
    let reports = run.reports().into_iter();
    let failed = reports.filter(|report| !report.ok());
    failed.map(|report| report.name).collect()
}

/// Asserts that `run` passes the check `name` if and only if `is_legal`.
#[track_caller]
fn assert_verdict(run: &Run, name: &str, is_legal: bool) {
    let report = report(run, name);
    assert_eq!(report.ok(), is_legal, "{}", report.detail);
}

/// The position of the last event whose kind satisfies `is_match`.
fn last_position(run: &Run, is_match: impl Fn(&HistoryKind) -> bool) -> usize {
    let found = run.history.iter().rposition(|event| is_match(&event.kind));
    found.expect("the history has a matching event")
}

fn is_response(kind: &HistoryKind) -> bool {
    matches!(kind, HistoryKind::Ok { .. } | HistoryKind::Fail { .. })
}

fn is_watch_event(kind: &HistoryKind) -> bool {
    matches!(kind, HistoryKind::Watch { .. })
}

/// The zxid and the xid of the response at `position`.
fn header(run: &mut Run, position: usize) -> (&mut Zxid, &mut Xid) {
    match &mut run.history[position].kind {
        HistoryKind::Ok { zxid, xid, .. } | HistoryKind::Fail { zxid, xid, .. } => (zxid, xid),
        other => panic!("not a response: {other:?}"),
    }
}

fn set_last_zxid(run: &mut Run, zxid: Zxid) {
    let position = last_position(run, is_response);
    *header(run, position).0 = zxid;
}

/// Replaces the result of the last response with `error`.
fn fail_last_call(run: &mut Run, error: ErrorCode) {
    let position = last_position(run, is_response);
    let kind = &mut run.history[position].kind;
    let HistoryKind::Ok {
        id,
        zxid,
        xid,
        conn,
        ..
    } = *kind
    else {
        panic!("not a success: {kind:?}");
    };
    *kind = HistoryKind::answered(id, (xid, conn, zxid), Err(error));
}

/// Marks the last connection as one to a read-only server, if `is_read_only`.
fn set_read_only(run: &mut Run, is_read_only: bool) {
    let events = run.history.iter_mut().rev();
    let mut flags = events.filter_map(|event| match &mut event.kind {
        HistoryKind::Session {
            change: SessionChange::Connected { read_only, .. },
        } => Some(read_only),
        _ => None,
    });
    *flags.next().expect("a client has connected") = is_read_only;
}

fn add_auth() -> Op {
    let (scheme, auth) = ("digest".into(), "me:secret".into());
    Op::AddAuth { scheme, auth }
}

fn set_acl(path: &str, acl: Acl) -> Op {
    let (path, version) = (path.into(), -1);
    Op::SetAcl { path, acl, version }
}
