//! The mailbox between a program and the driver of its session. The driver, usually the simulator,
//! performs the program's I/O. [`Port`] is the driver's end of the mailbox, and
//! [`Client`](crate::Client) is the program's end.
//!
//! # The driver's duties
//!
//! 1. After each poll of the program and each batch of deliveries, call [`Port::take_commands`] and
//!    perform the commands in order. Deliveries can create commands too, for example to record the
//!    loss of a lock or to delete an abandoned node.
//! 2. Deliver the results of each session step in order, with [`Port::complete`], [`Port::event`]
//!    and [`Port::changed`]. Poll the program only after the whole step, so that it sees a
//!    disconnection together with the requests that failed because of it.
//! 3. Advance the client's clock with [`Port::set_now`], and fire timers with [`Port::fire`].
//! 4. When the program's process crashes, call [`Port::kill`] *before* dropping its futures,
//!    because a crashed process must not run cleanup.
//!
//! # Guarantees
//!
//! The port never reads a clock, spawns a task or uses randomness. It wakes a task only when the
//! task's wait is over, and does so outside its lock. Dropping a future does not cancel its
//! request. The outcome still reaches the port, which uses it to finish any cleanup.
//!
//! ```
//! use std::{future::Future, pin::pin, task::{Context, Poll, Waker}};
//! use zabsim_client::{Command, Outcome, Port};
//! use zabsim_types::{Reply, Stat, Xid, Zxid};
//!
//! let port = Port::new(1);
//! let client = port.client();
//!
//! // The program makes a request.
//! let mut request = pin!(client.exists("/a"));
//! let mut cx = Context::from_waker(Waker::noop());
//! assert!(request.as_mut().poll(&mut cx).is_pending());
//!
//! // The driver takes the request and passes it to the session.
//! let mut commands = Vec::new();
//! port.take_commands(&mut commands);
//! let Command::Submit { call, .. } = &commands[0] else { panic!("{commands:?}") };
//!
//! // The driver delivers the reply.
//! let stat = Stat { version: 3, ..Stat::default() };
//! port.complete(*call, Outcome::Replied {
//!     xid: Xid(1), conn: 1, zxid: Zxid::new(1, 9), result: Ok(Reply::Exists { stat }),
//! });
//! assert_eq!(request.as_mut().poll(&mut cx), Poll::Ready(Ok(Some(stat))));
//! ```

mod cleanup;
mod clocks;
mod holds;
mod id_map;
mod inspection;
mod logging;
mod notices;
mod persistent_watches;

pub(crate) use cleanup::{AbandonedNode, child_path};
pub use clocks::{SharedClock, WallClock};
pub(crate) use holds::{HoldKind, HoldRefused, LATCH_MARKER};
pub use inspection::{Activity, Locks, Place, Sharing};

use crate::api_log::LogWriter;
use crate::bugs::BreakableRules;
use crate::watches::{WatchChange, WatchList, WatchRead};
use crate::{Command, Effect, Outcome};
use holds::Hold;
use id_map::IdMap;
use persistent_watches::Persistent;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use zabsim_bugs::InjectedBugs;
use zabsim_collections::SortedMap;
use zabsim_types::api_log::ApiEvent;
use zabsim_types::{
    AddWatchMode, CallId, Op, RecipeEvent, ServerId, SessionChange, SessionId, Time, WatchEvent,
    WatcherType, ZPath, Zxid,
};

/// The driver's end of the mailbox between a program and its session.
///
/// After each poll of the program and each batch of deliveries, the driver must call
/// [`Port::take_commands`] and perform the commands in order. It must deliver all results of a
/// session step, in order, before polling the program again.
#[derive(Clone)]
pub struct Port {
    inner: Arc<Mutex<Inner>>,
}

/// A ready list: the numbers of the ports that have pending commands. The driver assigns the
/// numbers. With this list, a driver that has many ports need not check each one.
#[derive(Clone, Default)]
pub struct ReadyList(Arc<Mutex<Vec<u32>>>);

impl ReadyList {
    /// Removes and returns the lowest port number that is at least `from`. Returns `None` if there
    /// is none.
    pub fn next(&self, from: u32) -> Option<u32> {
        let mut numbers = self.lock();
        let later = numbers
            .iter()
            .enumerate()
            .filter(|(_, port)| **port >= from);
        let (at, _) = later.min_by_key(|(_, port)| **port)?;
        Some(numbers.swap_remove(at))
    }

    /// Whether no port has commands.
    pub fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<u32>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A session's state, as the client sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SessionState {
    /// No session has been opened.
    NotOpen,
    /// The client is making its first connection, or is reconnecting.
    Connecting,
    /// The session is attached to a read-write server.
    Connected {
        /// The connected server.
        server: ServerId,
    },
    /// The session is attached to a read-only server. That server has no quorum, so it cannot
    /// confirm that the session is alive.
    ConnectedReadOnly {
        /// The connected server.
        server: ServerId,
    },
    /// The session expired.
    Expired,
    /// The client abandoned the session because a server rejected its credentials.
    AuthFailed,
    /// The program closed the session.
    Closed,
}

impl SessionState {
    /// Whether there is no session, because none was opened or the last one ended.
    pub const fn is_over(self) -> bool {
        matches!(
            self,
            SessionState::NotOpen
                | SessionState::Expired
                | SessionState::AuthFailed
                | SessionState::Closed
        )
    }

    /// Whether the session is attached to a read-write server.
    pub const fn is_connected(self) -> bool {
        matches!(self, SessionState::Connected { .. })
    }
}

/// An event delivered to a watch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Watched {
    /// The watch fired or was removed.
    Fired {
        /// The transaction that fired the watch. `None` for a removal, and for a change detected
        /// while reconnecting.
        zxid: Option<Zxid>,
        /// The event's kind and path.
        event: WatchEvent,
    },
    /// A persistent watch may have missed changes, because it was re-registered on a new connection,
    /// or because 100,000 events were unread.
    SetAgain,
    /// The session ended, which removed the watch. A disconnection alone does not remove it.
    SessionEnded,
}

/// A watch event or session state change, from [`Client::notices`](crate::Client::notices).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Notice {
    /// A watch of this session fired.
    Event {
        /// The transaction that fired the watch. `None` if the watch was removed, or if it fired on
        /// reconnection because of a change that the client missed.
        zxid: Option<Zxid>,
        /// The number of the connection that carried the event.
        conn: u32,
        /// The event's kind and path.
        event: WatchEvent,
    },
    /// The session's state changed.
    Changed {
        /// The affected session.
        session: SessionId,
        /// The state change.
        change: SessionChange,
    },
}

impl Port {
    /// Returns a port whose recipes derive their GUIDs from `guid_seed`. The seed must differ for
    /// every client in a run.
    pub fn new(guid_seed: u64) -> Port {
        Port {
            inner: Arc::new(Mutex::new(Inner::new(guid_seed))),
        }
    }

    /// Injects bugs into this client's recipes.
    pub fn set_injected_bugs(&self, bugs: InjectedBugs) {
        self.lock().bugs = bugs;
    }

    /// Registers the port to add `number` to `ready_list` whenever it has new commands.
    pub fn call_by(&self, ready_list: &ReadyList, number: u32) {
        self.lock().ready_list = Some((ready_list.clone(), number));
    }

    /// Whether both handles refer to the same port.
    pub(crate) fn is(&self, other: &Port) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner)
    }

    /// Moves the pending commands, in order, to `into`, and reuses that vector's allocation.
    ///
    /// # Panics
    ///
    /// Panics if `into` is not empty.
    pub fn take_commands(&self, into: &mut Vec<Command>) {
        assert!(
            into.is_empty(),
            "the driver must drain `into` before it takes more commands"
        );
        std::mem::swap(&mut self.lock().commands, into);
    }

    /// Whether any commands are pending.
    pub fn has_commands(&self) -> bool {
        !self.lock().commands.is_empty()
    }

    /// Delivers a request's outcome.
    pub fn complete(&self, call: CallId, outcome: Outcome) {
        let wakers = self.lock().complete(call, outcome);
        wake(wakers);
    }

    /// Fires the timer that [`Command::Sleep`] started.
    pub fn fire(&self, sleeper: u64) {
        let waker = self.lock().fire(sleeper);
        wake(waker);
    }

    /// Delivers a watch event. The arguments are the fields of
    /// [`Effect::Event`].
    pub fn event(&self, zxid: Option<Zxid>, conn: u32, event: WatchEvent) {
        let wakers = self.lock().deliver_watch_event(zxid, conn, event);
        wake(wakers);
    }

    /// Delivers a session state change.
    pub fn changed(&self, session: SessionId, change: &SessionChange) {
        let wakers = self.lock().on_session_change(session, change);
        wake(wakers);
    }

    /// Delivers the completions, events and changes among `effects`, and ignores the others. A task
    /// on another thread sees all of them or none.
    pub fn deliver(&self, effects: impl Iterator<Item = Effect>) {
        let (mut inner, mut first, mut others) = (self.lock(), None, Vec::new());
        // Most steps wake one task, which needs no allocation.
        let mut keep = |waker| others.extend(first.replace(waker));
        for effect in effects {
            match effect {
                Effect::Complete { call, outcome } => {
                    inner.complete(call, outcome).for_each(&mut keep)
                }
                Effect::Event { zxid, conn, event } => inner
                    .deliver_watch_event(zxid, conn, event)
                    .into_iter()
                    .for_each(&mut keep),
                Effect::Changed { session, change } => inner
                    .on_session_change(session, &change)
                    .into_iter()
                    .for_each(&mut keep),
                _ => {}
            }
        }
        drop(inner);
        wake(others.into_iter().chain(first));
    }

    /// Sets the client's clock.
    pub fn set_now(&self, now: Time) {
        let mut inner = self.lock();
        inner.now = now;
        // Restart the count of resolved futures (see `PollBudget`), because the program has yielded
        // to the driver even if no time passed.
        inner.budget = PollBudget::default();
    }

    /// Marks the program's process as crashed. Pending and future commands are discarded.
    pub fn kill(&self) {
        let mut inner = self.lock();
        (inner.is_crashed, inner.followed) = (true, None);
        inner.commands.clear();
        inner.log = None;
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Inner> {
        // Ignore poisoning, because no code panics while the state is half updated.
        let mut inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        inner.catch_up();
        inner
    }
}

pub(crate) fn wake(wakers: impl IntoIterator<Item = Waker>) {
    wakers.into_iter().for_each(Waker::wake);
}

/// The state shared by a port and its clients.
pub(crate) struct Inner {
    /// The commands that the driver has not taken yet.
    pub(crate) commands: Vec<Command>,
    /// The driver's ready list and this port's number in it.
    ready_list: Option<(ReadyList, u32)>,
    /// Whether [`Port::kill`] was called, after which commands are discarded.
    is_crashed: bool,
    /// The time on the client's clock.
    pub(crate) now: Time,
    /// The clock that the port follows, and the last version of it that the port has seen.
    followed: Option<(SharedClock, u64)>,
    budget: PollBudget,
    pub(crate) state: SessionState,
    /// The current session, or `SessionId::NONE`.
    pub(crate) session: SessionId,
    /// The latest negotiated session timeout, or `None` before the first connection.
    pub(crate) timeout_ms: Option<u32>,
    /// The latest `closeSession` if it has no outcome yet.
    pending_close: Option<CallId>,
    last_call_id: u64,
    /// The last ID assigned to a timer, watch, subscriber, hold or waiter.
    last_id: u64,
    guid_seed: u64,
    /// The number of GUIDs generated so far.
    guid_count: u64,
    /// The recipient of each request's outcome.
    calls: IdMap<CallId, Caller>,
    /// The timers that the program can await, by ID.
    sleepers: IdMap<u64, Wait<()>>,
    /// The one-time watches, by ID.
    watches: SortedMap<u64, WatchSlot>,
    /// The IDs of the one-time watches on each path that have not fired.
    watches_of_path: BTreeMap<ZPath, Vec<u64>>,
    /// The persistent watches, by ID.
    persistent: SortedMap<u64, Persistent>,
    /// The streams of notices, by ID.
    subscribers: SortedMap<u64, Subscriber>,
    /// The waits for a session state, by ID.
    state_waits: SortedMap<u64, StateWait>,
    /// The locks, leaderships and permits that the program holds, by ID.
    holds: SortedMap<u64, Hold>,
    /// The tasks that await the deletion of an abandoned node, by ID.
    cleanup_waits: IdMap<u64, Wait<cleanup::CleanupResult>>,
    /// Cleanups that a read-only server rejected. They resume on a read-write server.
    deferred_cleanups: Vec<AbandonedNode>,
    pub(crate) bugs: InjectedBugs,
    /// The first fencing token of each lock path. Only an injected bug uses this, to repeat a
    /// token.
    first_tokens: SortedMap<ZPath, Zxid>,
    /// The number of the latest [`Claim`](crate::Claim) on each resource that is still claimed.
    pub(crate) latest_claims: SortedMap<Arc<str>, u64>,
    /// The line of code that has most recently claimed each resource, and that claim's sharing.
    pub(crate) claim_places: SortedMap<Arc<str>, (&'static std::panic::Location<'static>, Sharing)>,
    /// The GUID, the path and the start of each acquisition that is waiting.
    contenders: Vec<(Arc<str>, ZPath, Time)>,
    /// Where the program waits and has lost requests, or `None` unless the driver has asked for it.
    places: Option<inspection::Places>,
    /// The connection to real time, or `None` in a simulation.
    real: Option<clocks::RealTime>,
    /// The wall clock of a simulated client.
    wall_clock: WallClock,
    has_read_wall_clock: bool,
    /// The time that is added to every date that the program sees, in milliseconds.
    date_shift_ms: i64,
    /// The API log, or `None` if the driver keeps none or the process has crashed.
    pub(crate) log: Option<LogWriter>,
    /// The last result of [`Inner::next_untraced_id`].
    last_untraced_id: u64,
}

/// Counts the futures that resolved since the driver last set the clock. A program that loops over
/// futures that are always ready is forced to yield, so that the simulator can detect the livelock.
#[derive(Default)]
struct PollBudget {
    resolved: u32,
    /// Whether the program has yielded since the last future resolved. If so, the next future may
    /// resolve even though the budget is used up.
    has_yielded: bool,
}

/// The maximum number of unread events of one stream.
const UNREAD_MAX: usize = 100_000;

/// The number of futures that may resolve before the program must yield.
const READY_POLLS_MAX: u32 = 10_000;

/// The recipient of a request's outcome.
enum Caller {
    /// The program, which awaits the outcome through `wait`.
    Program {
        intent: WatchIntent,
        wait: Wait<Completion>,
    },
    /// The port's own cleanup of an abandoned node.
    Cleanup(AbandonedNode),
}

/// How a successful request changes the watches that the program waits on.
enum WatchIntent {
    Nothing,
    /// Sets a one-time watch.
    Watch(WatchRead, ZPath),
    /// Sets a persistent watch.
    Persistent(AddWatchMode, ZPath),
    /// Removes watches.
    Removal(WatcherType, ZPath),
}

/// A request's outcome, with the session's state when it arrived.
pub(crate) struct Completion {
    pub(crate) outcome: Outcome,
    /// The session when the outcome arrived.
    pub(crate) session: SessionId,
    /// The session's state when the outcome arrived.
    pub(crate) state: SessionState,
    /// The ID of the watch that the request set, if any.
    pub(crate) watch: Option<u64>,
}

/// A one-time watch that the program can await.
struct WatchSlot {
    /// The kind of watch, which determines the events that fire it.
    list: WatchList,
    path: ZPath,
    wait: Wait<Watched>,
}

/// The undelivered notices of one `Notices` stream.
#[derive(Default)]
struct Subscriber {
    notices: VecDeque<Notice>,
    waker: Option<Waker>,
}

/// A task's wait for a session state that satisfies `until`.
struct StateWait {
    until: fn(SessionState) -> bool,
    wait: Wait<SessionState>,
}

/// A one-shot slot for a value, with the waker of the task that awaits it.
struct Wait<T> {
    value: Option<T>,
    waker: Option<Waker>,
}

impl<T> Default for Wait<T> {
    fn default() -> Wait<T> {
        Wait {
            value: None,
            waker: None,
        }
    }
}

impl<T> Wait<T> {
    /// Stores the value, and returns the waker of the waiting task, if any.
    fn fulfill(&mut self, value: T) -> Option<Waker> {
        self.value = Some(value);
        self.waker.take()
    }

    fn poll(&mut self, cx: &Context<'_>) -> Poll<T> {
        match self.value.take() {
            Some(value) => Poll::Ready(value),
            None => {
                store_waker(&mut self.waker, cx);
                Poll::Pending
            }
        }
    }
}

fn store_waker(waker: &mut Option<Waker>, cx: &Context<'_>) {
    match waker {
        Some(waker) => waker.clone_from(cx.waker()),
        None => *waker = Some(cx.waker().clone()),
    }
}

/// Polls the waiter with ID `id`, and removes it once it is ready.
fn poll_by_id<T>(waits: &mut IdMap<u64, Wait<T>>, id: u64, cx: &Context<'_>) -> Poll<T> {
    let polled = match waits.get_mut(&id) {
        Some(wait) => wait.poll(cx),
        None => panic!("a future was polled after it was done"),
    };
    if polled.is_ready() {
        waits.remove(&id);
    }
    polled
}

impl Inner {
    fn new(guid_seed: u64) -> Inner {
        Inner {
            commands: Vec::new(),
            ready_list: None,
            is_crashed: false,
            now: Time::ZERO,
            followed: None,
            budget: PollBudget::default(),
            state: SessionState::NotOpen,
            session: SessionId::NONE,
            timeout_ms: None,
            pending_close: None,
            last_call_id: 0,
            last_id: 0,
            guid_seed,
            guid_count: 0,
            calls: IdMap::new(),
            sleepers: IdMap::new(),
            watches: SortedMap::new(),
            watches_of_path: BTreeMap::new(),
            persistent: SortedMap::new(),
            subscribers: SortedMap::new(),
            state_waits: SortedMap::new(),
            holds: SortedMap::new(),
            cleanup_waits: IdMap::new(),
            deferred_cleanups: Vec::new(),
            bugs: InjectedBugs::NONE,
            first_tokens: SortedMap::new(),
            latest_claims: SortedMap::new(),
            claim_places: SortedMap::new(),
            contenders: Vec::new(),
            places: None,
            real: None,
            wall_clock: WallClock::default(),
            has_read_wall_clock: false,
            date_shift_ms: 0,
            log: None,
            last_untraced_id: 0,
        }
    }

    /// Queues a command for the driver and adds this port to the ready list. Does nothing after a
    /// crash.
    pub(crate) fn queue_command(&mut self, command: Command) {
        if self.is_crashed || self.has_lost_driver() {
            assert!(
                self.is_crashed || !matches!(command, Command::Open | Command::Sleep { .. }),
                "the runtime on which this ZooKeeper client connected has shut down\n\
                 hint: connect on a runtime that lasts as long as the client"
            );
            return;
        }
        if let (true, Some((ready_list, number))) = (self.commands.is_empty(), &self.ready_list) {
            ready_list.lock().push(*number);
        }
        if let (true, Some(real)) = (self.commands.is_empty(), &self.real) {
            real.driver.wake_by_ref();
        }
        self.commands.push(command);
    }

    /// Returns the fencing token for an acquisition of the lock at `object`, given the zxid that
    /// created the holder's node. The token is that zxid, unless an injected bug reuses an earlier
    /// token.
    pub(crate) fn fencing_token(&mut self, object: &ZPath, czxid: Zxid) -> Zxid {
        match self.bugs.gives_each_hold_a_token() {
            true => czxid,
            false => *self.first_tokens.entry(object.clone()).or_insert(czxid),
        }
    }

    /// Queues a command that records `event` in the history.
    pub(crate) fn record(&mut self, event: RecipeEvent) {
        if !self.is_in_production() {
            self.queue_command(Command::Record(event));
        }
    }

    /// Runs `poll`, but first yields if too many futures have resolved without waiting.
    pub(crate) fn poll_with_budget<T>(
        &mut self,
        cx: &mut Context<'_>,
        poll: impl FnOnce(&mut Inner, &Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        if self.budget.resolved >= READY_POLLS_MAX && !self.budget.has_yielded {
            self.budget.has_yielded = true;
            self.log_progress();
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let polled = poll(self, cx);
        self.note_wait(cx, polled.is_pending());
        if polled.is_ready() {
            self.budget.resolved += 1;
            self.budget.has_yielded = false;
        }
        polled
    }

    pub(crate) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Like [`Inner::next_id`], without changing the IDs that are part of the trace hash.
    pub(crate) fn next_untraced_id(&mut self) -> u64 {
        self.last_untraced_id += 1;
        self.last_untraced_id
    }

    /// Returns a 128-bit GUID that is unique within the run. `splitmix64` is a bijection, so
    /// distinct seeds and counters give distinct GUIDs.
    pub(crate) fn next_guid(&mut self) -> Arc<str> {
        self.guid_count += 1;
        format!(
            "{:016x}{:016x}",
            splitmix64(self.guid_seed),
            splitmix64(self.guid_count)
        )
        .into()
    }

    // Requests.

    /// Queues the request `op` and returns its ID. `caller` receives the outcome.
    fn submit(&mut self, op: Op, caller: Caller) -> CallId {
        self.last_call_id += 1;
        let call = CallId(self.last_call_id);
        self.queue_command(Command::Submit { call, op });
        self.calls.insert(call, caller);
        if self.has_lost_driver() {
            self.complete(call, clocks::WITHOUT_DRIVER)
                .for_each(Waker::wake);
        }
        call
    }

    /// Submits a program's request. With `wants_watch`, also tracks the watch that the request
    /// sets, so that the program can await it. Returns the request's ID and the tasks to wake. Only
    /// a `closeSession` wakes tasks, because it ends all locks, leaderships and permits.
    pub(crate) fn submit_for_program(&mut self, op: Op, wants_watch: bool) -> (CallId, Vec<Waker>) {
        let wakers = match op {
            // End the holds (locks, leaderships and permits) now, because other clients may acquire
            // them before the reply to the close arrives.
            Op::CloseSession => {
                self.log(ApiEvent::Closing);
                self.end_holds()
            }
            _ => Vec::new(),
        };
        let intent = match WatchChange::of(&op) {
            WatchChange::Read(read, path) if wants_watch => WatchIntent::Watch(read, path),
            WatchChange::Add(mode, path) if wants_watch => WatchIntent::Persistent(mode, path),
            WatchChange::Remove(kind, path) => WatchIntent::Removal(kind, path),
            _ => WatchIntent::Nothing,
        };
        let wait = Wait::default();
        let closes = matches!(op, Op::CloseSession);
        let call = self.submit(op, Caller::Program { intent, wait });
        if closes {
            self.pending_close = Some(call);
        }
        self.log_request(call);
        (call, wakers)
    }

    /// Passes a request's outcome to its recipient. Returns the tasks to wake.
    fn complete(
        &mut self,
        call: CallId,
        mut outcome: Outcome,
    ) -> impl Iterator<Item = Waker> + use<> {
        if let (
            Outcome::Replied {
                result: Ok(reply), ..
            },
            by_ms @ 1..,
        ) = (&mut outcome, self.date_shift_ms)
        {
            reply.shift_times(by_ms);
        }
        // Most outcomes wake only the caller, which needs no allocation.
        let (mut wakers, mut caller) = (Vec::new(), None);
        if self.pending_close == Some(call) {
            self.pending_close = None;
            self.log(ApiEvent::CloseEnded);
        }
        match self.calls.get_mut(&call) {
            None => {} // The future was dropped.
            Some(Caller::Cleanup(_)) => {
                let Some(Caller::Cleanup(abandoned)) = self.calls.remove(&call) else {
                    unreachable!("the call was found above");
                };
                wakers.extend(self.advance_cleanup(abandoned, outcome));
            }
            Some(Caller::Program { intent, .. }) => {
                let intent = std::mem::replace(intent, WatchIntent::Nothing);
                let completion = Completion {
                    watch: self.update_watches(intent, &outcome, &mut wakers),
                    outcome,
                    session: self.session,
                    state: self.state,
                };
                if let Some(Caller::Program { wait, .. }) = self.calls.get_mut(&call) {
                    caller = wait.fulfill(completion);
                }
            }
        }
        wakers.into_iter().chain(caller)
    }

    /// Updates the watches for a completed request. Returns the ID of the watch that the request
    /// set, if any.
    fn update_watches(
        &mut self,
        intent: WatchIntent,
        outcome: &Outcome,
        wakers: &mut Vec<Waker>,
    ) -> Option<u64> {
        let Outcome::Replied { result, .. } = outcome else {
            return None;
        };
        match intent {
            WatchIntent::Watch(read, path) => {
                let list = read.registered_by(result)?;
                let id = self.next_id();
                let waiting = self.watches_of_path.entry(path.clone()).or_default();
                waiting.push(id);
                let wait = Wait::default();
                self.watches.insert(id, WatchSlot { list, path, wait });
                Some(id)
            }
            WatchIntent::Persistent(mode, path) if result.is_ok() => {
                Some(self.add_persistent(path, mode))
            }
            WatchIntent::Removal(kind, path) if result.is_ok() => {
                wakers.extend(self.remove_persistent(kind, &path));
                None
            }
            _ => None,
        }
    }

    pub(crate) fn poll_call(&mut self, call: CallId, cx: &Context<'_>) -> Poll<Completion> {
        let Some(Caller::Program { wait, .. }) = self.calls.get_mut(&call) else {
            panic!("a call was polled after it was done");
        };
        let polled = wait.poll(cx);
        if polled.is_ready() {
            self.calls.remove(&call);
        }
        polled
    }

    /// Handles a call that the program dropped. If the call creates a node that must not remain,
    /// `abandoned` describes that node, and the port deletes it.
    pub(crate) fn abandon_call(&mut self, call: CallId, abandoned: Option<AbandonedNode>) {
        let Some(Caller::Program { wait, .. }) = self.calls.remove(&call) else {
            return;
        };
        match (wait.value, abandoned) {
            (Some(completion), abandoned) => {
                if let Some(watch) = completion.watch {
                    self.forget_watch(watch);
                }
                if let Some(abandoned) = abandoned {
                    let waker = self.advance_cleanup(abandoned, completion.outcome);
                    debug_assert!(waker.is_none(), "an abandoned call has no waker");
                }
            }
            (None, Some(abandoned)) => {
                self.calls.insert(call, Caller::Cleanup(abandoned));
            }
            (None, None) => {}
        }
    }

    // Timers.

    /// Starts a timer and returns its ID.
    pub(crate) fn sleep(&mut self, micros: u64) -> u64 {
        let sleeper = self.next_id();
        self.sleepers.insert(sleeper, Wait::default());
        self.queue_command(Command::Sleep { sleeper, micros });
        sleeper
    }

    fn fire(&mut self, sleeper: u64) -> Option<Waker> {
        self.sleepers.get_mut(&sleeper)?.fulfill(())
    }

    pub(crate) fn poll_sleep(&mut self, sleeper: u64, cx: &Context<'_>) -> Poll<()> {
        poll_by_id(&mut self.sleepers, sleeper, cx)
    }

    pub(crate) fn cancel_sleep(&mut self, sleeper: u64) {
        match self.sleepers.remove(&sleeper) {
            Some(wait) if wait.value.is_none() => {
                self.queue_command(Command::CancelSleep { sleeper })
            }
            _ => {}
        }
    }
}

/// Returns the SplitMix64 output for `counter`.
const fn splitmix64(counter: u64) -> u64 {
    let mut z = counter.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}
