//! Checks that checkWatches and removeWatches succeed if and only if a matching watch exists.
//!
//! When such a response arrives, the events for all earlier changes have arrived or been reported
//! as late, so the client's set of watches is known. The check skips two kinds of watches whose
//! state is uncertain: those being re-registered, and those that a change to an unreadable node may
//! have consumed.
//!
//! The check also skips servers before 3.9, which do not distinguish a client's watch types on a
//! path (ZOOKEEPER-4466). It recognizes such servers by their events, which have no zxid.

use super::Scan;
use super::client::{Client, kinds_of};
use crate::checks::replay::history::Call;
use zabsim_types::{ErrorCode, ProcessId, Reply, WatcherType, ZPath, diagnosis};

impl<'a> Scan<'_, 'a> {
    /// Checks the response to a checkWatches or removeWatches.
    pub(super) fn check_watch_query(
        &mut self,
        client: &Client<'a>,
        (path, kind): (&ZPath, WatcherType),
        call: &Call<'a>,
    ) {
        let reported_present = match call.observed() {
            Some(Ok(Reply::WatchesChecked | Reply::WatchesRemoved)) => true,
            Some(Err(ErrorCode::NoWatcher)) => false,
            _ => return,
        };
        // A path without an index was never watched.
        let path_index = self.replay.path_index(path);
        let keys = || {
            path_index
                .into_iter()
                .flat_map(|path_index| kinds_of(kind).iter().map(move |kind| (*kind, path_index)))
        };
        let is_uncertain =
            |key| client.silently_consumed.contains_key(&key) || client.uncertain.contains(&key);
        if !self.events_have_zxids
            || !client.pending_set_watches.is_empty()
            || keys().any(is_uncertain)
        {
            return;
        }
        self.finding.examined += 1;
        let matching_watch = keys().find_map(|key| client.active.get(&key));
        if matching_watch.is_some() == reported_present {
            return;
        }
        let mut about: Vec<u32> = matching_watch
            .map(|watch| watch.set_at)
            .into_iter()
            .collect();
        about.push(self.now);
        self.finding.fail_with_events(self.history.time(self.now), &about, || {
            let (process, zxid) = (client.process.0, call.zxid);
            let (watcher, kind) = code_and_name(kind);
            match matching_watch {
                None => diagnosis!(AbsentWatchReported, "the server reported at {zxid} that client {process} has {kind} on {path}, \
                     but none is set").about((zxid, ProcessId(process), path))
                .with("watcher", watcher),
                Some(watch) => diagnosis!(
                    PresentWatchDenied,
                    "the server reported at {zxid} that client {process} has no {kind} on {path}, \
                     but one has been set since {}",
                    watch.since
                ).about((zxid, ProcessId(process), path, watch.since))
                .with("watcher", watcher),
            }
        });
    }
}

/// The watcher type's value for a violation's `watcher` field, and its name in the message.
const fn code_and_name(kind: WatcherType) -> (&'static str, &'static str) {
    match kind {
        WatcherType::Children => ("children", "child watches"),
        WatcherType::Data => ("data", "data watches"),
        WatcherType::Any => ("any", "watches"),
        WatcherType::Persistent => ("persistent", "persistent watches"),
        WatcherType::PersistentRecursive => ("recursive", "recursive watches"),
    }
}
