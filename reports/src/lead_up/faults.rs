//! Selects the faults that reached the programs that a violation concerns.

use super::run::{Run, program_lane};
use super::subjects::Subject;
use zabsim_types::recording::{FaultSpan, Lane};

/// The time after a server's fault in which a lost connection is attributed to it, in microseconds.
const FAILOVER_US: u64 = 1_000_000;

/// Whether `fault` targeted the subject or its server, cost it a connection by a failover, or may
/// still keep it from connecting.
pub(super) fn reached(run: &Run<'_>, fault: &FaultSpan, subject: &Subject<'_>) -> bool {
    if run.targets(fault, program_lane(subject.host)) {
        return true;
    }
    // A partition between another program and the servers does not affect the subject.
    let is_among_servers = fault.lanes.iter().all(|it| matches!(it, Lane::Server(_)));
    let sessions = run.hosts[subject.host].sessions.iter();
    let mut connections = sessions
        .flat_map(|it| &it.connections)
        .filter(|it| it.since <= run.at);
    let last_connected = connections.clone().map(|it| it.until).max();
    let may_block =
        last_connected.is_some_and(|at| at.as_ms() < run.at.as_ms() && run.at < fault.until);
    is_among_servers
        && (may_block
            || connections.any(|open| {
                open.since <= fault.until
                    && fault.since <= open.until
                    && (fault.lanes.contains(&Lane::Server(open.server))
                        || open.until <= fault.until.plus(FAILOVER_US))
            }))
}
