//! Checks a growing history incrementally, so that each test of a suite gets its own verdict while
//! the clients stay connected.
//!
//! The caller passes the start time of the period to check, and earlier violations are ignored.
//! After an ignored violation, the checks accept the responses that the clients observed, and the
//! replay applies the offending transaction as logged.
//!
//! To avoid checking the whole history each time, the caller can split it into *pieces*. A finished
//! piece is never examined again. A piece may end when no session is open, no request is in flight
//! and all servers have applied the same zxid. Later events then depend only on the piece's final
//! tree. The history does not show such points, so the caller must identify them. The log does show
//! the open sessions, so the checker itself refuses to end a piece while a session created in that
//! piece is open.

use super::service::well_formed;
use super::{Evidence, Options, Report, all};
use crate::committed_log::CommittedLog;
use crate::reference::start::Start;
use crate::reference::{InitialTree, Model};
use std::sync::Arc;
use zabsim_collections::Lookup;
use zabsim_types::access::AccessControl;
use zabsim_types::{HistoryEvent, Time};

/// An incremental checker. Remembers where the last finished piece ended, and the tree there.
#[derive(Debug, Default)]
pub struct Pieces {
    /// The number of history events in finished pieces.
    finished_events: usize,
    /// The number of transactions in finished pieces.
    finished_txns: usize,
    /// The model after the last finished piece, or `None` if no piece has finished.
    tree: Option<Model>,
    /// The tree before the first piece, or `None` for an empty database.
    initial: Option<Arc<InitialTree>>,
    /// Whether the servers enforce ACLs, and which schemes they accept.
    access: AccessControl,
    /// How much of the current piece each check had examined at the previous call.
    examined: Lookup<&'static str, u64>,
}

impl Pieces {
    /// Prepares to check a history that starts from `initial`. `None` is an empty database.
    pub fn starting_from(initial: Option<Arc<InitialTree>>) -> Pieces {
        Pieces {
            initial,
            ..Pieces::default()
        }
    }

    /// Replaces the servers' default access control settings.
    #[doc(hidden)]
    pub fn with_access(self, access: AccessControl) -> Pieces {
        Pieces { access, ..self }
    }

    /// Runs every check on the events after the last finished piece. Violations before `since` are
    /// ignored, and `examined` counts only what is new since the previous call. Set `ends` if a
    /// piece may end here.
    ///
    /// Returns the reports and whether the piece ended. A piece does not end if its log contradicts
    /// the reference model, or leaves a session open that is not from the initial tree.
    pub fn check(
        &mut self,
        history: &[HistoryEvent],
        log: &CommittedLog,
        options: &Options,
        since: Time,
        ends: bool,
    ) -> (Vec<Report>, bool) {
        let (diagnosed, has_ended) = self.diagnose(history, log, options, since, ends);
        (
            diagnosed.into_iter().map(|one| one.report).collect(),
            has_ended,
        )
    }

    /// Like [`Pieces::check`], and also returns the cause of each violation.
    pub fn diagnose(
        &mut self,
        history: &[HistoryEvent],
        log: &CommittedLog,
        options: &Options,
        since: Time,
        ends: bool,
    ) -> (Vec<super::Diagnosed>, bool) {
        let events = &history[self.finished_events..];
        let txns = log.txns[self.finished_txns..].to_vec();
        let witness = CommittedLog { txns };
        let tree = self.tree.clone().or_else(|| {
            let (tree, access) = (self.initial.as_deref(), self.access);
            Some(Start { tree, access }.model(&options.settings))
        });
        let evidence = match Evidence::from_tree(events, Some(&witness), options, tree, since) {
            Ok(evidence) => evidence,
            Err(finding) => return (vec![well_formed::CHECK.diagnose(*finding)], false),
        };
        let checks = std::iter::once(&well_formed::CHECK).chain(all(options.applications));
        let reports = checks.map(|check| check.diagnose(check.examine(&evidence)));
        let mut reports: Vec<_> = reports.collect();
        for report in reports.iter_mut().map(|one| &mut one.report) {
            let before = self.examined.insert(report.name, report.examined);
            report.examined = report.examined.saturating_sub(before.unwrap_or(0));
        }
        let replay = evidence
            .replay
            .filter(|replay| replay.wrong_write.is_none());
        // Do not end the piece while a session that it created is open. Only the tree carries over,
        // so the next piece would not know that session's locks, waits and watches.
        let tree = replay.map(|replay| replay.tree);
        let tree = tree.filter(|tree| ends && !tree.has_new_sessions());
        let has_ended = tree.is_some();
        if has_ended {
            (self.finished_events, self.finished_txns, self.tree) =
                (history.len(), log.txns.len(), tree);
            self.examined.clear();
        }
        (reports, has_ended)
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{
        TestEnsemble, create, delete, ephemeral, get, list, sequential, set,
    };
    use super::*;
    use zabsim_types::{Op, RecipeStep};

    /// A client connects, works on existing nodes and closes its session.
    fn run_client_session(ensemble: &mut TestEnsemble, client: u32) {
        ensemble.reconnect(client, 0);
        ensemble.execute(client, get("/kept"));
        ensemble.execute(client, set("/kept", "again"));
        ensemble.execute(client, sequential("/kept/n-"));
        ensemble.execute(client, list("/kept"));
        ensemble.execute(client, Op::CloseSession);
    }

    #[test]
    fn a_lost_wakeup_is_found_although_the_wait_began_before_a_requested_end() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/lock"));
        ensemble.execute(1, ephemeral("/lock/a"));
        ensemble.step(2, "/lock", RecipeStep::LockWanted);
        ensemble.execute(2, ephemeral("/lock/b"));
        let mut pieces = Pieces::default();
        let run = ensemble.clone().finish();
        let (_, ended) = pieces.check(&run.history, &run.witness, &run.options, Time::ZERO, true);

        ensemble.execute(1, delete("/lock/a"));
        let mut run = ensemble.finish();
        run.options.quiet_end = true;
        let (all, _) = pieces.diagnose(&run.history, &run.witness, &run.options, Time::ZERO, true);
        let causes = all.into_iter().filter_map(|one| one.cause);
        let codes: Vec<String> = causes.map(|cause| cause.code.to_string()).collect();
        assert_eq!(codes, ["first-waiter-not-woken"]);
        assert!(!ended, "both sessions were open");
    }

    #[test]
    fn the_tree_carries_over_to_the_next_piece() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/kept"));
        ensemble.execute(1, create("/gone"));
        ensemble.execute(1, delete("/gone"));
        ensemble.execute(1, Op::CloseSession);
        let mut pieces = Pieces::default();
        let mut examined = Vec::new();
        for _ in 0..3 {
            let run = ensemble.clone().finish();
            let (reports, ended) =
                pieces.check(&run.history, &run.witness, &run.options, Time::ZERO, true);
            assert!(ended && reports.iter().all(Report::ok), "{reports:?}");
            examined.push(reports.iter().map(|report| report.examined).sum::<u64>());
            run_client_session(&mut ensemble, 1);
        }
        assert!(
            examined[1] > 0 && examined[1] == examined[2],
            "{examined:?}"
        );

        // A violation is reported in its own piece.
        let mut run = ensemble.clone().finish();
        let last = run.witness.txns.len() - 2;
        run.witness.txns.remove(last);
        let (reports, _) = pieces.check(&run.history, &run.witness, &run.options, Time::ZERO, true);
        assert!(!reports.iter().all(Report::ok));
    }
}
