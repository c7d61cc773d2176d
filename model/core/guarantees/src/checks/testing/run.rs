//! A finished test run, with helpers to check and corrupt it.

use super::ops::effect_of;
use crate::checks::{Options, Report, check_all};
use crate::{CommittedLog, CommittedTxn};
use zabsim_types::*;

/// The input of the checks: a history, its committed log (`witness`) and the options.
pub(crate) struct Run {
    pub history: Vec<HistoryEvent>,
    pub witness: CommittedLog,
    pub options: Options,
}

impl Run {
    /// Runs every check.
    pub fn reports(&self) -> Vec<Report> {
        check_all(&self.history, Some(&self.witness), &self.options)
    }

    /// The last session of a client.
    pub fn session_of(&self, client: u32) -> SessionId {
        let events = self.history.iter().rev();
        let mut own = events.filter(|event| event.process == ProcessId(client));
        own.next().expect("the client has an event").session
    }

    /// Swaps two events, keeping the timestamps in order.
    pub fn swap(&mut self, one: usize, other: usize) {
        let (first, second) = (self.history[one].time, self.history[other].time);
        self.history.swap(one, other);
        (self.history[one].time, self.history[other].time) = (first, second);
    }

    /// Appends the effect of `op` to the log, in the client's session.
    pub fn append(&mut self, client: u32, op: Op) {
        let last = self
            .witness
            .txns
            .last()
            .expect("the log is not empty")
            .clone();
        self.witness.txns.push(CommittedTxn {
            zxid: Zxid(last.zxid.0 + 1),
            session: self.session_of(client),
            what: effect_of(&op, None),
            ..last
        });
    }

    /// Moves every zxid into a later epoch.
    pub fn shift_epoch(&mut self, epoch: u32) {
        let shift = |zxid: &mut Zxid| {
            if *zxid != Zxid::ZERO {
                *zxid = Zxid::new(epoch, zxid.counter());
            }
        };
        self.witness
            .txns
            .iter_mut()
            .for_each(|txn| shift(&mut txn.zxid));
        for event in &mut self.history {
            if let HistoryKind::Ok { zxid, .. } | HistoryKind::Fail { zxid, .. } = &mut event.kind {
                shift(zxid);
            }
        }
    }
}

/// The report of the check `name` on `run`. Panics if there is no such check.
pub(crate) fn report(run: &Run, name: &str) -> Report {
    let reports = run.reports();
    let report = reports.iter().find(|report| report.name == name);
    report
        .unwrap_or_else(|| panic!("unknown check {name}"))
        .clone()
}
