//! Carries requests from a test to the simulator, and the results back.

use crate::environment::executor::BoxFuture;
use crate::spec::Action;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use zabsim_client::{Client, Input};
use zabsim_types::{ClientFrame, ServerFrame, ServerId, Time};

/// A request from a test to the simulator.
pub(crate) enum TestRequest {
    /// Create a client process.
    Client,
    /// Sleep for this many microseconds.
    Sleep(u64),
    /// Wait for an established leader.
    Leader,
    /// Inject a fault, with an optional duration in microseconds.
    Fault(Box<Action>, Option<u64>),
    /// Inject the fault that the function builds from this client's number, with an optional
    /// duration in microseconds.
    ClientFault(Client, fn(Vec<u32>) -> Action, Option<u64>),
    /// Expire this client's session.
    Expire(Client),
    /// Spawn a concurrent task.
    Spawn(BoxFuture),
    /// Open a raw connection to this server.
    Connect(ServerId),
    /// Send a frame on the raw connection with this link number.
    Send(u32, ClientFrame),
    /// Close the raw connection with this link number.
    Close(u32),
}

/// The simulator's response to a test's request.
pub(crate) enum TestResponse {
    /// The request completed without a result.
    Done,
    /// The new client.
    Client(Client),
    /// The established leader.
    Leader(ServerId),
    /// The mailbox of the new raw connection.
    Connected(Mailbox),
    /// A description of a fault's effect, or `None` if it had no target.
    Injected(Option<String>),
}

impl fmt::Debug for TestResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TestResponse::Done => write!(f, "Done"),
            TestResponse::Client(_) => write!(f, "Client"),
            TestResponse::Connected(mailbox) => write!(f, "Connected({})", mailbox.link),
            TestResponse::Leader(leader) => write!(f, "Leader({leader})"),
            TestResponse::Injected(what) => write!(f, "Struck({what:?})"),
        }
    }
}

/// The channel between a test and the simulator. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct TestChannel(Arc<Mutex<Inner>>);

/// The state that all clones of a `TestChannel` share.
#[derive(Default)]
struct Inner {
    /// The virtual time that the test sees.
    now: Time,
    next_request_id: u32,
    /// The requests that the simulator has not taken yet, with their IDs.
    requests: Vec<(u32, TestRequest)>,
    /// The responses that the test has not taken yet, by request ID.
    responses: BTreeMap<u32, TestResponse>,
    /// The IDs of the requests whose responses are discarded.
    unawaited: BTreeSet<u32>,
    /// The task that waits for each response, by request ID.
    wakers: BTreeMap<u32, Waker>,
}

impl TestChannel {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the virtual time at which the test was last woken.
    pub(crate) fn now(&self) -> Time {
        self.lock().now
    }

    pub(crate) fn set_now(&self, now: Time) {
        self.lock().now = now;
    }

    /// Whether the test has made requests that the simulator has not taken yet.
    pub(crate) fn has_requests(&self) -> bool {
        !self.lock().requests.is_empty()
    }

    /// Queues a request, which the simulator receives when the test next awaits.
    pub(crate) fn request(&self, request: TestRequest) -> PendingRequest {
        let mut inner = self.lock();
        let request_id = inner.next_request_id;
        inner.next_request_id += 1;
        inner.requests.push((request_id, request));
        PendingRequest {
            channel: self.clone(),
            request_id,
        }
    }

    /// Queues a request and discards its response.
    pub(crate) fn command(&self, request: TestRequest) {
        let mut inner = self.lock();
        let request_id = inner.next_request_id;
        inner.next_request_id += 1;
        inner.unawaited.insert(request_id);
        inner.requests.push((request_id, request));
    }

    /// Takes the pending requests with their IDs, and updates the test's time.
    pub(crate) fn take(&self, now: Time) -> Vec<(u32, TestRequest)> {
        let mut inner = self.lock();
        inner.now = now;
        std::mem::take(&mut inner.requests)
    }

    /// Delivers the response to the request with ID `request_id` and wakes its task.
    pub(crate) fn respond(&self, now: Time, request_id: u32, response: TestResponse) {
        let waker = {
            let mut inner = self.lock();
            inner.now = now;
            if !inner.unawaited.remove(&request_id) {
                inner.responses.insert(request_id, response);
            }
            inner.wakers.remove(&request_id)
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

/// A future for the response to a request.
pub(crate) struct PendingRequest {
    channel: TestChannel,
    request_id: u32,
}

impl Future for PendingRequest {
    type Output = TestResponse;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<TestResponse> {
        let mut inner = self.channel.lock();
        match inner.responses.remove(&self.request_id) {
            Some(response) => Poll::Ready(response),
            None => {
                inner
                    .wakers
                    .insert(self.request_id, context.waker().clone());
                Poll::Pending
            }
        }
    }
}

/// The frames that have arrived on a raw connection (one that a test drives frame by frame) and
/// have not been consumed. Clones share the frames.
#[derive(Clone)]
pub(crate) struct Mailbox {
    /// The connection's link number in the simulated network.
    pub(crate) link: u32,
    inbox: Arc<Mutex<Inbox>>,
}

/// The shared state of a [`Mailbox`].
#[derive(Default)]
pub(crate) struct Inbox {
    pub(crate) frames: VecDeque<ServerFrame>,
    /// Whether the server has accepted the connection.
    accepted: bool,
    /// Whether the connection was refused or has ended.
    pub(crate) closed: bool,
    /// The task that waits for the next frame or connection event, if any.
    pub(crate) waker: Option<Waker>,
}

impl Mailbox {
    pub(crate) fn new(link: u32) -> Mailbox {
        Mailbox {
            link,
            inbox: Arc::default(),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Inbox> {
        self.inbox.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the connection is accepted or closed.
    pub(crate) async fn settled(&self) {
        std::future::poll_fn(|context| {
            let mut inbox = self.lock();
            if inbox.accepted || inbox.closed {
                return Poll::Ready(());
            }
            inbox.waker = Some(context.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// Delivers a connection event or a frame and wakes the waiting task.
    pub(crate) fn put(&self, input: Input) {
        let waker = {
            let mut inbox = self.lock();
            match input {
                Input::Connected => inbox.accepted = true,
                Input::Frame(frame) => inbox.frames.push_back(frame),
                Input::Disconnected => inbox.closed = true,
                other => unreachable!("{other:?} cannot arrive on a connection"),
            }
            inbox.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}
