//! Executes the steps of a conformance case on a [`Backend`], and compares what each connection
//! receives with the recording.
//!
//! Every replay uses this interpreter. The backends for the client library and for raw frames are
//! in `zabsim-live`, because the model must not depend on the client, the wire codec or the
//! servers.

use super::compare::{Comparison, Mismatch};
use super::outcome::Difference;
use super::read::{Action, Case, Connect, Step};
use super::request::Request;
use super::responses::Response;
use super::streams::Streams;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use zabsim_types::{WatchEvent, Zxid, text};

/// The implementation under test, with the connections that one case has opened to it. A parameter
/// `conn` is a connection's name in the case, such as `A`.
#[allow(
    async_fn_in_trait,
    reason = "callers know the concrete backend, so they need no `Send` bound"
)]
pub trait Backend {
    /// Whether the backend sees the server's frames. A client library hides their xids, and
    /// everything that follows the reply to a `closeSession`.
    const SEES_FRAMES: bool = true;

    /// The comparison state of the case.
    fn comparison(&mut self) -> &mut Comparison;

    /// Prepares to execute `step`.
    fn begin_step(&mut self, step: &Step);

    /// Opens the connection of `step`, and compares the handshake.
    async fn connect(&mut self, step: &Step, connect: &Connect) -> Result<(), Mismatch>;

    /// Drops a connection without closing its session.
    async fn drop_connection(&mut self, conn: &str);

    /// Kills all servers and restarts them with their data.
    async fn restart(&mut self);

    /// Lets `ms` milliseconds pass, during which all connections except `silent` send pings.
    async fn sleep(&mut self, ms: u64, silent: &[String]);

    /// Sends a request and returns the xid that its reply will have.
    fn send(&mut self, conn: &str, request: &Request) -> i32;

    /// Waits for the reply with `xid`, or for any reply if `xid` is `None`. Returns `Ok(None)` if
    /// the connection closes first.
    async fn receive(
        &mut self,
        step: &Step,
        conn: &str,
        xid: Option<i32>,
    ) -> Result<Option<Response>, Mismatch>;

    /// Returns the watch events that a connection has received since the last call.
    fn take_events(&mut self, conn: &str) -> Vec<(Option<Zxid>, WatchEvent)>;

    /// Executes and compares all pipelined requests of `step`, if the backend resolves their races
    /// itself. Returns `None` to have the interpreter send them.
    fn resolve_pipeline(&mut self, _step: &Step) -> Option<Result<(), Mismatch>> {
        None
    }

    /// Waits between the racing requests of two connections.
    async fn pause(&mut self) {}

    /// Waits until the effects of a step have reached all connections except `silent`.
    async fn settle(&mut self, _silent: &[String]) {}

    /// Passes the remaining watch events and connection closes of `step` to
    /// [`Comparison::received`].
    fn compare_received(&mut self, step: &Step, any_order: bool) -> Result<(), Mismatch>;
}

/// Executes every step of `case`, and reports each difference as soon as it is found.
pub async fn run_steps<B: Backend>(
    backend: &mut B,
    case: &Case,
    mut report: impl FnMut(Difference),
) {
    for (at, step) in case.steps.iter().enumerate() {
        if let Err(mismatch) = run_step(backend, step).await {
            report(Difference::at_step(at, step, mismatch));
        }
    }
}

/// Executes one step, and compares its replies and watch events with the recording.
pub async fn run_step<B: Backend>(backend: &mut B, step: &Step) -> Result<(), Mismatch> {
    backend.begin_step(step);
    // Watch events may arrive in any order if connections race or if a session ends, because its
    // ephemerals are deleted in unspecified order.
    let mut any_order = false;
    let mut silent_conns: &[String] = &[];
    match &step.action {
        Action::Connect(connect) => backend.connect(step, connect).await?,
        Action::Drop => backend.drop_connection(&step.conn).await,
        Action::Restart => backend.restart().await,
        Action::Sleep { ms, silent } => {
            any_order = true;
            silent_conns = silent;
            backend.sleep(*ms, silent).await;
        }
        Action::Request(request) => {
            any_order = request.closes_session();
            run_request(backend, step, request, any_order).await?;
        }
        Action::Pipeline(requests) => match backend.resolve_pipeline(step) {
            Some(compared) => compared?,
            None => run_pipeline(backend, step, requests).await?,
        },
        Action::Together(requests) => match backend.resolve_pipeline(step) {
            Some(compared) => compared?,
            None => {
                any_order = true;
                run_concurrently(backend, step, requests).await?;
            }
        },
    }
    backend.settle(silent_conns).await;
    backend.compare_received(step, any_order)
}

/// Returns the result of a replay on a backend that blocks instead of yielding.
///
/// # Panics
/// Panics if `future` is not ready when it is first polled.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(done) => done,
        Poll::Pending => unreachable!("the futures of a blocking backend are always ready"),
    }
}

/// Sends one request, and compares its reply and the watch events that precede the reply.
async fn run_request<B: Backend>(
    backend: &mut B,
    step: &Step,
    request: &Request,
    any_order: bool,
) -> Result<(), Mismatch> {
    let xid = backend.send(&step.conn, request);
    let Some(response) = backend.receive(step, &step.conn, Some(xid)).await? else {
        let recorded = &step.reply["closed"];
        return backend.comparison().value("closed", recorded, true);
    };
    let events = backend.take_events(&step.conn);
    let comparison = backend.comparison();
    comparison.events(&step.events_before_reply, &events, any_order)?;
    comparison.response(request, &step.reply, &response)
}

/// Pipelines `requests`, and compares the interleaved replies and watch events in order.
async fn run_pipeline<B: Backend>(
    backend: &mut B,
    step: &Step,
    requests: &[Request],
) -> Result<(), Mismatch> {
    let mut in_flight = Vec::new();
    for request in requests {
        in_flight.push((backend.send(&step.conn, request), request));
    }
    let mut streams = Streams::of(step);
    let stream = streams.get(&step.conn);
    let mut session_ended = false;
    while !in_flight.is_empty() {
        let Some(response) = backend.receive(step, &step.conn, None).await? else {
            if session_ended {
                break;
            }
            return Err(closed_before_reply());
        };
        let Some(at) = in_flight.iter().position(|(xid, _)| *xid == response.xid) else {
            continue; // This is the reply to an earlier keep-alive ping.
        };
        let (_, request) = in_flight.remove(at);
        let events = backend.take_events(&step.conn);
        if session_ended {
            check_after_close(request, &response)?;
            continue;
        }
        let comparison = backend.comparison();
        stream.compare_events(comparison, &events)?;
        let recorded = stream.take();
        if B::SEES_FRAMES {
            comparison.value("xid", &recorded["xid"], response.xid)?;
        }
        comparison.response(request, recorded, &response)?;
        session_ended = request.closes_session();
    }
    // The frames that follow a `closeSession` vary between runs, so ignore them. Whether the
    // connection closed is compared at the end of the step.
    if session_ended && B::SEES_FRAMES {
        return Ok(());
    }
    stream.expect_end()
}

/// Sends requests on several connections concurrently, and compares each connection's replies in
/// order. Watch events are compared at the end of the step.
async fn run_concurrently<B: Backend>(
    backend: &mut B,
    step: &Step,
    requests: &[(String, Request)],
) -> Result<(), Mismatch> {
    let mut xids = Vec::new();
    for (at, (conn, request)) in requests.iter().enumerate() {
        if at > 0 && requests[at - 1].0 != *conn {
            backend.pause().await;
        }
        xids.push(backend.send(conn, request));
    }
    let mut streams = Streams::of(step);
    for (at, (conn, request)) in requests.iter().enumerate() {
        let Some(response) = backend.receive(step, conn, Some(xids[at])).await? else {
            return Err(closed_before_reply());
        };
        let recorded = streams.get(conn).next_reply();
        let comparison = backend.comparison();
        comparison.response(request, recorded, &response)?;
    }
    Ok(())
}

/// The mismatch for a connection that closes while pipelined requests are in flight.
fn closed_before_reply() -> Mismatch {
    Mismatch::new("stream", "replies", "a closed connection")
}

/// Checks the reply to a request sent after `closeSession`. The server may drop or reject such a
/// request, or serve a read, but must not apply a write.
fn check_after_close(request: &Request, response: &Response) -> Result<(), Mismatch> {
    match &response.result {
        Some(Ok(reply)) if request.is_update() => Err(Mismatch::new(
            "a write after closeSession",
            "none",
            text::result(Ok(reply)),
        )),
        _ => Ok(()),
    }
}
