//! Brute-force definitions of the client guarantees, used as test oracles.
//!
//! The definitions try every pair of responses, and every way to match unanswered requests to
//! transactions. They share only the history index and the reference model with the checks, so a
//! definition and its check are unlikely to have the same bug. [`compare`] runs both on small
//! histories. If the checks accept a corrupted recording, the definitions must confirm that the
//! recording is legal.
//!
//! Source: the module documentation of each check; Herlihy and Wing 1990 for the order of updates.

mod assignments;
mod cases;
mod compare;
mod corrupted_recordings;
mod library_options;
mod recipes;
mod responses;
mod watches;
mod without_log;

use super::Options;
use super::replay::history::{Call, History};
use crate::committed_log::{CommittedLog, CommittedTxn, TxnKind};
use assignments::Assignments;
use zabsim_types::{HistoryEvent, SessionId};

/// The input of the definitions.
struct Input<'a> {
    history: &'a History<'a>,
    log: &'a [CommittedTxn],
    options: &'a Options,
}

impl<'a> Input<'a> {
    fn call(&self, at: u32) -> &Call<'a> {
        &self.history.calls[at as usize]
    }

    /// The calls whose response carries the zxid of the server state that produced it, in response
    /// order.
    fn answers(&self) -> impl Iterator<Item = &Call<'a>> {
        self.history.answered.iter().map(|at| self.call(*at))
    }

    /// Every operation in the log with its transaction, with multis flattened.
    fn parts(&self) -> impl Iterator<Item = (&CommittedTxn, &TxnKind)> {
        self.log.iter().flat_map(|txn| {
            let parts = match &txn.what {
                TxnKind::Multi { parts } => &parts[..],
                one => std::slice::from_ref(one),
            };
            parts.iter().map(move |part| (txn, part))
        })
    }
}

/// One entry for each definition: the names of the checks that it defines, and whether it considers
/// the history legal.
type Verdicts = Vec<(&'static [&'static str], bool)>;

/// Indexes a history as the checks do. `witness` is its committed log. Returns `None` if the
/// history is malformed.
fn index_history<'a>(
    events: &'a [HistoryEvent],
    witness: &CommittedLog,
    options: &Options,
) -> Option<History<'a>> {
    let super_digest = options.settings.super_digest.as_deref();
    let mut history = History::new(events, &options.identities, super_digest).ok()?;
    let is_logged = |session: SessionId| {
        let is_creation = |txn: &CommittedTxn| {
            txn.session == session && matches!(txn.what, TxnKind::CreateSession { .. })
        };
        witness.txns.iter().any(is_creation)
    };
    history.mark_closes(is_logged);
    Some(history)
}

/// Evaluates the definitions of all service guarantees.
fn service(input: &Input<'_>) -> Verdicts {
    let candidates = Assignments::enumerate_all(input);
    let mut verdicts: Verdicts = vec![
        (
            &["linearizable-writes", "unknown-outcomes"],
            !candidates.is_empty(),
        ),
        (&["durability"], responses::durability(input)),
        (&["fifo-client-order"], responses::fifo_client_order(input)),
        (&["monotonic-session"], responses::monotonic_session(input)),
        (&["sync-barrier"], responses::sync_barrier(input)),
        (&["multi-atomicity"], responses::multi_atomicity(input)),
        (&["sequence-names"], responses::sequence_names(input)),
        (&["timeliness"], responses::timeliness(input)),
    ];
    // The remaining definitions need the tree's states, so they apply only if some assignment of
    // calls to transactions is valid.
    if !candidates.is_empty() {
        verdicts.push((&["snapshot-reads"], candidates.any_matches_reads()));
        verdicts.push((&["no-future-reads"], candidates.any_avoids_future_reads()));
        verdicts.push((&["sessions"], responses::sessions(input)));
        verdicts.push((&["watches"], watches::watches(input)));
    }
    verdicts
}

/// The names of the guarantees that a history and its log violate, according to the definitions.
fn violated_guarantees(
    events: &[HistoryEvent],
    witness: &CommittedLog,
    options: &Options,
) -> Vec<&'static str> {
    let Some(history) = index_history(events, witness, options) else {
        return vec!["well-formed"];
    };
    let input = Input {
        history: &history,
        log: &witness.txns,
        options,
    };
    let violated = service(&input).into_iter().filter(|(_, legal)| !legal);
    violated.map(|(names, _)| names[0]).collect()
}

impl<'a> History<'a> {
    /// The call with this ID, if any.
    fn call(&self, id: zabsim_types::CallId) -> Option<&Call<'a>> {
        self.index(id).map(|at| &self.calls[at])
    }
}
