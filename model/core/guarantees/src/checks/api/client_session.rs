//! Client session: the built-in client handles a lost connection as documented.
//!
//! - In-flight requests fail with their connection, and the caller is informed that their outcome
//!   is unknown.
//! - A request that was not sent waits for the next connection.
//! - A session ends after 4/3 of its timeout without a server.
//!
//! A paused client sends no request and handles no timer, and no client sends a request after a
//! pending `closeSession`. The rules allow for both.
//!
//! Source: the guarantees of `zabsim_client::Session`; ZOOKEEPER-4508.

use crate::checks::replay::api::time_of;
use crate::checks::replay::history::{At, Call, History, NEVER, Outcome};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::api_log::ApiEvent;
use zabsim_types::{ErrorCode, HistoryKind, ProcessId, SessionChange, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "client-session",
    about: "A lost connection fails exactly the in-flight requests, and a session without a \
            server expires.",
    run,
};

/// A period without a connection, as history positions.
struct Outage {
    /// The start of the connection that broke.
    connected: At,
    disconnected: At,
    /// The next connection or the end of the session, or `NEVER` if there was neither.
    ended: At,
    timeout_ms: u32,
}

/// The events of one built-in client that the rules depend on.
#[derive(Default)]
struct Client {
    /// The start and the timeout of the current connection, or `None` if there is none.
    connection: Option<(At, u32)>,
    outages: Vec<Outage>,
    /// The first of `outages` that may follow the request that is being checked.
    next_outage: usize,
    /// The start and end of each period in which the process did not run, as history positions.
    stops: Vec<(At, At)>,
}

impl Client {
    /// Whether the process was paused or had crashed at any point between two history events.
    fn was_stopped(&self, from: At, to: At) -> bool {
        let overlaps = |(start, end): &(At, At)| *start <= to && from < *end;
        self.stops.iter().any(overlaps)
    }
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let (history, mut finding) = (&evidence.history, evidence.finding());
    let last = evidence.api.clients.iter().map(|process| process.0).max();
    // Indexed by process ID.
    let mut clients: Vec<Option<Client>> = Vec::new();
    clients.resize_with(last.map_or(0, |last| last as usize + 1), || None);
    for process in evidence.api.clients {
        clients[process.0 as usize] = Some(Client::default());
    }
    collect_outages(history, &mut clients);
    for record in evidence.api.records {
        let (process, position) = (record.process, record.position);
        match (&record.event, client_of(&mut clients, process)) {
            (ApiEvent::Paused | ApiEvent::Crashed, Some(client)) => {
                client.stops.push((position, NEVER));
            }
            (ApiEvent::Resumed, Some(client)) => {
                if let Some((_, end)) = client.stops.last_mut() {
                    *end = position;
                }
            }
            (ApiEvent::ReportedUnsent { request }, _) => {
                let request = history.index(*request).map(|at| &history.calls[at]);
                if let Some(request) = request.filter(|request| request.is_unknown()) {
                    let cited = [request.invoked, request.done];
                    finding.fail_with_events(time_of(record, history), &cited, || {
                        diagnosis!(
                            UnknownOutcomeHidden,
                            "client {} reported that a request had no effect, although it was \
                             sent and got no reply",
                            process.0
                        )
                        .about(process)
                    });
                }
            }
            _ => {}
        }
    }
    if clients.iter().flatten().all(|it| it.outages.is_empty()) {
        return Ok(finding.with_detail("lost connections".into()));
    }
    for request in &history.calls {
        let process = history.clients()[request.client as usize];
        if let Some(client) = client_of(&mut clients, process) {
            check_request(history, client, request, &mut finding);
        }
    }
    for (process, client) in (0..).map(ProcessId).zip(&clients) {
        let Some(client) = client else { continue };
        for outage in &client.outages {
            finding.examined += 1;
            check_expiry(history, (process, client), outage, &mut finding);
        }
    }
    Ok(finding.with_detail("lost connections".into()))
}

fn client_of(clients: &mut [Option<Client>], process: ProcessId) -> Option<&mut Client> {
    clients.get_mut(process.0 as usize)?.as_mut()
}

fn collect_outages(history: &History<'_>, clients: &mut [Option<Client>]) {
    for (at, event) in history.notifications() {
        let (HistoryKind::Session { change }, at) = (&event.kind, at as At) else {
            continue;
        };
        let Some(client) = client_of(clients, event.process) else {
            continue;
        };
        match change {
            SessionChange::WatchesSet { .. } | SessionChange::WatchesNamed(_) => continue,
            SessionChange::Disconnected => {
                let broken = client.connection.take();
                client
                    .outages
                    .extend(broken.map(|(connected, timeout_ms)| Outage {
                        connected,
                        disconnected: at,
                        ended: NEVER,
                        timeout_ms,
                    }));
                continue;
            }
            SessionChange::Connected { timeout_ms, .. } => {
                client.connection = Some((at, *timeout_ms));
            }
            _ => client.connection = None,
        }
        if let Some(outage) = client.outages.last_mut() {
            outage.ended = outage.ended.min(at);
        }
    }
}

/// Checks that `request` failed with a connection if and only if it was in flight. Call this for
/// the client's requests in order.
fn check_request(
    history: &History<'_>,
    client: &mut Client,
    request: &Call<'_>,
    finding: &mut Finding,
) {
    let is_earlier = |outage: &Outage| outage.disconnected < request.invoked;
    while client
        .outages
        .get(client.next_outage)
        .is_some_and(is_earlier)
    {
        client.next_outage += 1;
    }
    if let Some(outage) = client.outages.get(client.next_outage)
        && outage.disconnected < request.done
        && !client.was_stopped(request.invoked, request.invoked)
        && !follows_close(history, request, outage)
    {
        let (process, cited) = (request.process(), [request.invoked, outage.disconnected]);
        finding.fail_with_events(history.time(outage.disconnected), &cited, || {
            diagnosis!(
                RequestOutlivedConnection,
                "client {} lost its connection, but an in-flight request did not fail",
                process.0
            )
            .about(process)
        });
    }
    if request.outcome() == Outcome::Unsent
        && let HistoryKind::Info {
            error: ErrorCode::ConnectionLoss,
            ..
        } = history.events[request.done as usize].kind
    {
        let (process, cited) = (request.process(), [request.invoked, request.done]);
        finding.fail_with_events(history.time(request.done), &cited, || {
            diagnosis!(
                QueuedRequestFailed,
                "client {} failed a queued request with ConnectionLoss instead of waiting for the \
                 next connection",
                process.0
            )
            .about(process)
        });
    }
}

/// Whether `request` was queued after a `closeSession` on the connection that `outage` ended.
fn follows_close(history: &History<'_>, request: &Call<'_>, outage: &Outage) -> bool {
    let invoked_before = |call: &Call<'_>| call.invoked < outage.disconnected;
    let earlier = &history.calls[..history.calls.partition_point(invoked_before)];
    let mut own = (earlier.iter().rev()).filter(|call| call.client == request.client);
    let close = own.find(|call| call.is_close() && call.invoked < request.invoked);
    close.is_some_and(|close| close.done > outage.connected)
}

/// Checks that `outage` lasted at most 4/3 of the session timeout.
fn check_expiry(
    history: &History<'_>,
    (process, client): (ProcessId, &Client),
    outage: &Outage,
    finding: &mut Finding,
) {
    let disconnected = history.time(outage.disconnected);
    let deadline = disconnected.plus(u64::from(outage.timeout_ms) * 4_000 / 3);
    if history.time(outage.ended) > deadline
        && !client.was_stopped(outage.disconnected, outage.ended)
    {
        finding.fail_with_events(deadline, &[outage.disconnected], || {
            diagnosis!(
                SessionKeptWithoutServer,
                "client {} has had no server since {disconnected}, which is longer than 4/3 of its \
                 session timeout of {} ms, but has not reported the session as expired",
                process.0,
                outage.timeout_ms
            )
            .about(process)
        });
    }
}
