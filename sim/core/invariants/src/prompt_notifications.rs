//! **Prompt notifications**: a server sends a watch event in the step in which it applies the
//! change.
//!
//! An event that waits for the client's next request or ping still precedes every reply that
//! reflects the change, so no history shows the bug. It delays each waiter of a lock or queue by
//! seconds. The check measures no time, so it applies under all faults. The `watches` check detects
//! an event that is never sent.
//!
//! Source: ZooKeeper's `DataTree.processTxn`, which triggers the watches, and
//! `NIOServerCnxn.process`, which sends each event immediately.

use super::CheckId::PromptNotifications as ID;
use super::check_log::CheckLog;
use super::observed_ensemble::ObservedEnsemble;
use zabsim_types::{ServerId, Zxid, diagnosis};

pub(super) const NAME: &str = "prompt-notifications";
pub(super) const ABOUT: &str = "a server sends a watch event as soon as it applies the change.";

/// Checks an event that `server` sends for the transaction `zxid`.
pub(super) fn on_event(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    zxid: Zxid,
) {
    let is_new = zxid.0 > ensemble.server(server).applied_before_step.0;
    check_log.require(ID, is_new, || {
        diagnosis!(
            NotificationDelayed,
            "{server} applied {zxid} without notifying a watcher, and sends the event only now"
        )
        .about((server, zxid))
    });
}
