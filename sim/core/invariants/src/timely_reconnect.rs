//! **Timely reconnect**: a built-in client without a connection tries each of its servers in turn.
//! It spends at most its session timeout divided by the number of servers on each, plus its delay
//! between attempts.
//!
//! The client therefore reaches any server that can accept it within about one session timeout,
//! whichever other servers are faulty. `nothing-forgotten` checks that the server responds. A
//! slower client only loses its session, which no history can distinguish from a longer fault.
//!
//! Source: the guarantees of `zabsim_client::Session`; `connectTimeout` in ZooKeeper's
//! `ClientCnxn`, `StaticHostProvider.next`.

use super::CheckId::TimelyReconnect as ID;
use super::check_log::CheckLog;
use super::timing::Timing;
use zab::{PeerId, PeerSet};
use zabsim_collections::SortedMap;
use zabsim_types::{ProcessId, ServerId, Time, diagnosis};

pub(super) const NAME: &str = "timely-reconnect";
pub(super) const ABOUT: &str =
    "a built-in client without a connection tries every server within its session timeout.";

/// A step in a client's search for a server.
#[derive(Clone, Copy, Debug)]
pub enum Search {
    /// The client lost its connection.
    Begins,
    /// The client connects to a server. The last field is its session timeout in milliseconds.
    Tries(ServerId, u32),
    /// The client is attached, paused or crashed, has no session, or was told to move.
    Ends,
}

/// A client without a connection.
#[derive(Clone, Default)]
struct Searching {
    /// The latest time for the next attempt.
    due: Time,
    /// The servers that the client has tried in its current pass through them.
    tried: PeerSet,
}

/// The clients that are searching for a server.
#[derive(Clone, Default)]
pub(super) struct TimelyReconnect(SortedMap<ProcessId, Searching>);

impl TimelyReconnect {
    pub(super) fn on_search(
        &mut self,
        check_log: &mut CheckLog,
        timing: &Timing,
        (client, step): (ProcessId, Search),
        now: Time,
    ) {
        let previous = self.0.remove(&client);
        if let Some(previous) = &previous {
            previous.check_due(check_log, client, now);
        }
        let mut searching = previous.unwrap_or_default();
        searching.due = now.plus(timing.reconnect_us);
        match step {
            Search::Ends => return,
            Search::Begins => {}
            Search::Tries(server, timeout_ms) => {
                let attempt_us = u64::from(timeout_ms) * 1_000 / u64::from(timing.servers);
                searching.due = searching.due.plus(attempt_us);
                check_log.require(ID, searching.tried.insert(PeerId(server.0)), || {
                    diagnosis!(
                        ServerSkipped,
                        "client {} tries {server} again before it has tried every other server",
                        client.0
                    )
                    .about((client, server))
                });
                if searching.tried.len() == usize::from(timing.servers) {
                    searching.tried = PeerSet::new();
                }
            }
        }
        self.0.insert(client, searching);
    }

    pub(super) fn on_sample(&self, check_log: &mut CheckLog, now: Time) {
        for (client, searching) in &self.0 {
            searching.check_due(check_log, *client, now);
        }
    }
}

impl Searching {
    fn check_due(&self, check_log: &mut CheckLog, client: ProcessId, now: Time) {
        check_log.require(ID, now <= self.due, || {
            diagnosis!(
                AttemptOverdue,
                "client {} has no connection, and should have tried the next server at {}",
                client.0,
                self.due
            )
            .about(client)
        });
    }
}
