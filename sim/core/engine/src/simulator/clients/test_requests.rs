//! Carries requests from a test to the simulator, and the results back.

use crate::environment::executor::{BoxFuture, CurrentProcess, TEST_PROCESS, is_timeout};
use crate::environment::external::{ConnectionId, ExternalOutput};
use crate::record::test_record::TestCheck;
use crate::spec::{Action, ProgramFault};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::future::Future;
use std::panic::Location;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use zabsim_client::{Client, ContactLost, Error};
use zabsim_collections::SortedMap;
use zabsim_types::{ClientFrame, ServerFrame, ServerId, Time};

/// The place in a test's source code from which a request comes, if it is known.
pub(crate) type Caller = Option<&'static Location<'static>>;

/// Creates the main task of a test's process from its client, at each start.
pub(crate) type ProcessCode = Box<dyn Fn(Client) -> BoxFuture + Send>;

/// The executor process of a test's first named process. Lower numbers belong to clients.
const FIRST_NAMED_PROCESS: u32 = 1 << 31;

/// Returns the executor process of the test's process with this index.
pub(crate) fn executor_process(index: usize) -> u32 {
    FIRST_NAMED_PROCESS + index as u32
}

/// A request from a test to the simulator. An index identifies one of the test's processes, and
/// `None` stands for its body.
pub(crate) enum TestRequest {
    /// Create a client that belongs to this process.
    Client(Option<usize>),
    /// Sleep for this many microseconds.
    Sleep(u64),
    /// Wait for an established leader.
    Leader,
    /// Wait for the end of the planned faults, and heal all faults.
    EndOfFaults,
    /// Inject a fault, with an optional duration in microseconds.
    Fault(Box<Action>, Option<u64>, Caller),
    /// Inject a fault into this client, with an optional duration in microseconds.
    ClientFault(Client, ProgramFault, Option<u64>),
    /// Like `ClientFault`, for the process that this number selects, or without processes for the
    /// client. Every number selects one.
    NumberedFault(usize, ProgramFault, Option<u64>),
    /// Expire this client's session.
    Expire(Client),
    /// Spawn a concurrent task in this process.
    Spawn(BoxFuture, Option<usize>, Caller),
    /// Start the next process, which has this name.
    Process(String, ProcessCode),
    /// Wait until this process has ended permanently.
    Finished(usize),
    /// Perform this check at the end of the run.
    Check(Box<dyn FnOnce() -> TestCheck + Send>),
    /// Fail the test with this message.
    Fail(String),
    /// Open a raw connection to this server, for this process.
    Connect(ServerId, Option<usize>, Caller),
    /// Send a frame on this raw connection.
    Send(ConnectionId, ClientFrame),
    /// Close this raw connection.
    Close(ConnectionId),
}

impl TestRequest {
    /// Returns the index of the process that will own the task, client or connection, if any.
    pub(crate) fn owner(&self) -> Option<usize> {
        match self {
            Self::Client(owner) | Self::Spawn(_, owner, _) | Self::Connect(_, owner, _) => *owner,
            _ => None,
        }
    }
}

/// The way in which the main task of a test's process has ended.
pub(crate) enum ProcessEnd {
    Returned,
    /// The task returned an error with this message.
    Failed {
        message: String,
        /// Whether a fault can cause an error of this type.
        is_transient: bool,
    },
    /// The task was dropped before it finished.
    Killed,
}

impl ProcessEnd {
    /// Describes the end of a main task with `error`. A fault can cause it if it, or one of its
    /// sources, is an I/O error, a timeout, or the loss of a connection or a session.
    pub(crate) fn failed(error: &Error) -> ProcessEnd {
        ProcessEnd::Failed {
            message: error.to_string(),
            is_transient: is_transient(error),
        }
    }

    /// Like [`ProcessEnd::failed`], for a detached task that was spawned at `place`.
    pub(crate) fn failed_in_task(error: &Error, place: &Location<'_>) -> ProcessEnd {
        let text = error
            .chain()
            .next()
            .map(ToString::to_string)
            .unwrap_or_default();
        ProcessEnd::Failed {
            message: format!(
                "{text}, in a detached task ({}:{})",
                place.file(),
                place.line()
            ),
            is_transient: is_transient(error),
        }
    }
}

fn is_transient(error: &Error) -> bool {
    (error.chain())
        .any(|error| error.is::<ContactLost>() || error.is::<std::io::Error>() || is_timeout(error))
}

/// The end of a main task, or the failure of a detached one.
pub(crate) struct ProcessExit {
    /// The client that the main task received, which identifies the process and its start. `None`
    /// for a task of the test's body.
    pub(crate) client: Option<Client>,
    pub(crate) end: ProcessEnd,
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
            TestResponse::Connected(mailbox) => write!(f, "Connected({:?})", mailbox.id),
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
    /// The seed with which the run starts.
    seed: u64,
    /// The names of the test's processes, in order of their creation.
    names: Vec<String>,
    /// The client that each process has received at its latest start, by the index of the process.
    clients: SortedMap<usize, Client>,
    /// Whether the run has reached each situation that the test has marked.
    marks: BTreeMap<String, bool>,
    /// The exits that the simulator has not taken yet.
    exits: Vec<ProcessExit>,
    /// The number of random streams that each executor process has created.
    streams: SortedMap<u32, u64>,
    /// `None` until the run starts.
    current_process: Option<CurrentProcess>,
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

    pub(crate) fn seed(&self) -> u64 {
        self.lock().seed
    }

    pub(crate) fn set_seed(&self, seed: u64) {
        self.lock().seed = seed;
    }

    /// Connects the channel to the executor of the run.
    pub(crate) fn attach(&self, current_process: CurrentProcess) {
        self.lock().current_process = Some(current_process);
    }

    /// Whether both handles refer to the same channel.
    pub(crate) fn is(&self, other: &TestChannel) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns the index of the process whose task is running, or `None` for the test's body.
    pub(crate) fn current_process(&self) -> Option<usize> {
        let inner = self.lock();
        let current = (inner.current_process.as_ref()).filter(|_| !inner.names.is_empty())?;
        Some(current().checked_sub(FIRST_NAMED_PROCESS)? as usize)
    }

    /// Returns the name of the process whose task is running, or `None` for the test's body.
    pub(crate) fn current_name(&self) -> Option<String> {
        let index = self.current_process()?;
        Some(self.lock().names[index].clone())
    }

    /// Returns the name of this executor process, or `None` unless it is a named one.
    pub(crate) fn name_of(&self, process: u32) -> Option<String> {
        let index = process.checked_sub(FIRST_NAMED_PROCESS)?;
        self.lock().names.get(index as usize).cloned()
    }

    pub(crate) fn set_client(&self, index: usize, client: Client) {
        self.lock().clients.insert(index, client);
    }

    /// Returns the client that the running process has received, or `None` for the test's body.
    pub(crate) fn current_client(&self) -> Option<Client> {
        let index = self.current_process()?;
        self.lock().clients.get(&index).cloned()
    }

    pub(crate) fn mark(&self, name: &str, is_reached: bool) {
        *self.lock().marks.entry(name.into()).or_default() |= is_reached;
    }

    pub(crate) fn take_marks(&self) -> BTreeMap<String, bool> {
        std::mem::take(&mut self.lock().marks)
    }

    /// Counts a new random stream of the running process, and returns its number.
    pub(crate) fn next_stream(&self) -> u64 {
        let process = self
            .current_process()
            .map_or(TEST_PROCESS, executor_process);
        let mut inner = self.lock();
        let count = inner.streams.entry(process).or_default();
        *count += 1;
        *count
    }

    /// Returns the names of the processes so far.
    pub(crate) fn names(&self) -> Vec<String> {
        self.lock().names.clone()
    }

    /// Requests a new process, and returns its index.
    pub(crate) fn add_process(&self, name: String, code: ProcessCode) -> usize {
        self.command(TestRequest::Process(name.clone(), code));
        let mut inner = self.lock();
        inner.names.push(name);
        inner.names.len() - 1
    }

    pub(crate) fn report_exit(&self, exit: ProcessExit) {
        self.lock().exits.push(exit);
    }

    pub(crate) fn take_exits(&self) -> Vec<ProcessExit> {
        std::mem::take(&mut self.lock().exits)
    }

    /// Whether the test has made requests that the simulator has not taken yet.
    pub(crate) fn has_requests(&self) -> bool {
        let inner = self.lock();
        !inner.requests.is_empty() || !inner.exits.is_empty()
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
            is_done: false,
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

    /// Discards the pending requests of a process that has stopped, such as the tasks that its
    /// destructors have spawned. Otherwise its next start would inherit them.
    pub(crate) fn discard_requests_of(&self, process: usize) {
        let is_own = |(_, request): &mut (u32, TestRequest)| request.owner() == Some(process);
        let discarded = Vec::from_iter(self.lock().requests.extract_if(.., is_own));
        // A destructor of a task may need the lock.
        drop(discarded);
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
    is_done: bool,
}

impl Drop for PendingRequest {
    fn drop(&mut self) {
        if !self.is_done {
            let mut inner = self.channel.lock();
            inner.wakers.remove(&self.request_id);
            if inner.responses.remove(&self.request_id).is_none() {
                inner.unawaited.insert(self.request_id);
            }
        }
    }
}

impl Future for PendingRequest {
    type Output = TestResponse;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<TestResponse> {
        let this = self.get_mut();
        let mut inner = this.channel.lock();
        match inner.responses.remove(&this.request_id) {
            Some(response) => {
                this.is_done = true;
                Poll::Ready(response)
            }
            None => {
                inner
                    .wakers
                    .insert(this.request_id, context.waker().clone());
                Poll::Pending
            }
        }
    }
}

/// The frames that have arrived on a raw connection (one that a test drives frame by frame) and
/// have not been consumed. Clones share the frames.
#[derive(Clone)]
pub(crate) struct Mailbox {
    pub(crate) id: ConnectionId,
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
    pub(crate) was_reset: bool,
    /// The task that waits for the next frame or connection event, if any.
    pub(crate) waker: Option<Waker>,
}

impl Mailbox {
    pub(crate) fn new(id: ConnectionId) -> Mailbox {
        Mailbox {
            id,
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

    /// Delivers `output`, or with `None` the server's acceptance, and wakes the waiting task.
    pub(crate) fn put(&self, output: Option<ExternalOutput>) {
        let waker = {
            let mut inbox = self.lock();
            match output {
                None => inbox.accepted = true,
                Some(ExternalOutput::Frame(_, frame)) => inbox.frames.push_back(frame),
                Some(ExternalOutput::Closed(_)) => inbox.closed = true,
                Some(ExternalOutput::Broken(_)) => (inbox.closed, inbox.was_reset) = (true, true),
            }
            inbox.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}
