//! The API through which a test controls its simulation.

use super::raw_connection::RawConnection;
use crate::simulator::test_requests::{
    Caller, PendingRequest, TestChannel, TestRequest, TestResponse,
};
use crate::spec::{Action, ProgramFault, Target, Unsynced};
use std::cell::RefCell;
use std::future::Future;
use std::panic::Location;
use std::time::Duration;
use zabsim_client::Client;
use zabsim_types::{ServerId, Time};

thread_local! {
    /// The channel of the test that this thread runs, if any. Each run has its own thread.
    static CURRENT: RefCell<Option<TestChannel>> = const { RefCell::new(None) };
}

/// Whether the calling thread runs a test's simulation.
pub fn is_in_simulation() -> bool {
    CURRENT.with_borrow(Option::is_some)
}

/// A test's handle to the simulation. Clones refer to the same simulation.
///
/// Servers are numbered from 1. A method that names another server fails the test.
#[derive(Clone)]
pub struct Sim {
    /// Carries the test's requests to the simulator.
    pub(super) channel: TestChannel,
}

impl Sim {
    /// Returns the simulation in which the caller runs, so that a process needs no `Sim` argument.
    ///
    /// # Panics
    /// Outside a simulation.
    #[track_caller]
    pub fn current() -> Sim {
        let channel = CURRENT.with_borrow(Clone::clone);
        Sim {
            channel: channel.expect(OUTSIDE),
        }
    }

    pub(super) fn set_current(channel: TestChannel) {
        CURRENT.set(Some(channel));
    }

    /// Panics unless the caller runs in this simulation. A value that is not `Send` cannot enter it
    /// from another thread.
    #[track_caller]
    pub(super) fn require_run_thread(&self) {
        assert!(Sim::current().channel.is(&self.channel), "{OUTSIDE}");
    }

    /// Returns the seed with which the run started. A guided run starts with the seed of the run
    /// that it was derived from.
    pub fn seed(&self) -> u64 {
        self.channel.seed()
    }

    /// Creates a client and opens its session. Random faults spare it, unless it is created by a
    /// [process](Self::process).
    pub async fn connect(&self) -> Client {
        let client = self.client().await;
        client.open().await;
        client
    }

    /// Like [`connect`](Self::connect), without opening a session.
    pub async fn client(&self) -> Client {
        match self
            .request(TestRequest::Client(self.channel.current_process()))
            .await
        {
            TestResponse::Client(client) => client,
            other => unreachable!("expected a client, got {other:?}"),
        }
    }

    /// Waits for `duration` of virtual time.
    pub async fn sleep(&self, duration: Duration) {
        self.request(TestRequest::Sleep(Time::micros(duration)))
            .await;
    }

    /// Returns the current virtual time.
    pub fn now(&self) -> Time {
        self.channel.now()
    }

    /// Marks a situation that some seed of the test must reach, so that the test cannot pass without
    /// exercising it. The test fails if `is_reached` is false in every call with this `name`.
    pub fn sometimes(&self, name: &str, is_reached: bool) {
        self.channel.mark(name, is_reached);
    }

    /// Waits until a leader is established and returns its ID.
    pub async fn leader(&self) -> ServerId {
        match self.request(TestRequest::Leader).await {
            TestResponse::Leader(leader) => leader,
            other => unreachable!("expected the leader's ID, got {other:?}"),
        }
    }

    /// Waits for a leader, crashes it and returns its ID. The server stays down until
    /// [`restart`](Self::restart) or [`heal`](Self::heal).
    pub async fn crash_leader(&self) -> ServerId {
        let leader = self.leader().await;
        self.crash(leader.0).await;
        leader
    }

    /// Waits until the random and the scripted faults have ended, heals all faults, and waits for a
    /// leader. Call it before you check the final state.
    pub async fn after_faults(&self) {
        self.request(TestRequest::EndOfFaults).await;
        self.leader().await;
    }

    /// Crashes a server and its machine. Unsynced writes are lost, kept or torn, depending on the
    /// seed. The server is not restarted automatically.
    #[track_caller]
    pub fn crash(&self, server: u8) -> impl Future<Output = ()> {
        self.crash_server(ServerId(server), FOREVER)
    }

    /// Like [`crash`](Self::crash), and restarts the server after `downtime`.
    #[track_caller]
    pub fn crash_server(&self, server: ServerId, downtime: Duration) -> impl Future<Output = ()> {
        let action = Action::Crash {
            target: Target::Server(server),
            after_effects: 0,
            unsynced: Unsynced::Drawn,
        };
        self.inject_here(action, Some(downtime))
    }

    /// Restarts a server that is down.
    #[track_caller]
    pub fn restart(&self, server: u8) -> impl Future<Output = ()> {
        let target = Target::Server(ServerId(server));
        self.inject_here(Action::Restart { target }, None)
    }

    /// Pauses a server for `duration`, as a long garbage collection would.
    #[track_caller]
    pub fn pause(&self, server: u8, duration: Duration) -> impl Future<Output = ()> {
        let target = Target::Server(ServerId(server));
        self.inject_here(Action::Pause { target }, Some(duration))
    }

    /// Cuts the links between groups of servers until [`heal`](Self::heal). A server that is in two
    /// groups reaches both. A single group is cut off from all other servers.
    #[track_caller]
    pub fn partition(&self, groups: &[&[u8]]) -> impl Future<Output = ()> {
        let servers = |group: &&[u8]| {
            let ids = group.iter().map(|&id| Target::Server(ServerId(id)));
            ids.collect::<Vec<_>>()
        };
        let mut groups = Vec::from_iter(groups.iter().map(servers));
        groups.extend((groups.len() == 1).then(|| vec![Target::Rest]));
        self.inject_here(Action::Partition { groups }, None)
    }

    /// Partitions a client from all servers for `duration`.
    pub async fn cut_client(&self, client: &Client, duration: Duration) {
        self.inject_client_fault(client, ProgramFault::Cut, Some(duration))
            .await;
    }

    /// Pauses a client for `duration`. It sends and receives nothing, and is not notified of the
    /// pause. A task that waits for anything else keeps running, so use a [process](Self::process)
    /// to pause your own code.
    pub async fn pause_client(&self, client: &Client, duration: Duration) {
        self.inject_client_fault(client, ProgramFault::Pause, Some(duration))
            .await;
    }

    /// Crashes a client. Its session remains until it expires, and its pending futures
    /// never complete.
    pub async fn crash_client(&self, client: &Client) {
        self.inject_client_fault(client, ProgramFault::Crash, None)
            .await;
    }

    /// Makes the leader expire a client's session immediately, as an administrator can. The client
    /// learns of the expiry from the next server that it reaches.
    pub async fn expire_session(&self, client: &Client) {
        self.leader().await;
        self.request(TestRequest::Expire(client.clone())).await;
    }

    async fn inject_client_fault(
        &self,
        client: &Client,
        fault: ProgramFault,
        lasts: Option<Duration>,
    ) {
        let lasts_us = lasts.map(Time::micros);
        self.request(TestRequest::ClientFault(client.clone(), fault, lasts_us))
            .await;
    }

    /// Like [`Self::inject`], for the line of the test that has made the call.
    #[track_caller]
    fn inject_here(&self, action: Action, lasts: Option<Duration>) -> impl Future<Output = ()> {
        let caller = Some(Location::caller());
        async move {
            self.inject(action, lasts, caller).await;
        }
    }

    /// Injects any fault that a scenario can contain. `lasts` is its duration, if it has one.
    /// Returns a description of its effect, or `None` if it had no target.
    #[track_caller]
    pub fn fault(
        &self,
        action: Action,
        lasts: Option<Duration>,
    ) -> impl Future<Output = Option<String>> {
        self.inject(action, lasts, Some(Location::caller()))
    }

    /// Injects a fault. `lasts` is its duration, if it has one.
    /// Returns a description of its effect, or `None` if it had no target.
    pub(crate) async fn inject(
        &self,
        action: Action,
        lasts: Option<Duration>,
        caller: Caller,
    ) -> Option<String> {
        let lasts_us = lasts.map(Time::micros);
        match self
            .request(TestRequest::Fault(Box::new(action), lasts_us, caller))
            .await
        {
            TestResponse::Injected(what) => what,
            other => unreachable!("expected the result of a fault, got {other:?}"),
        }
    }

    /// Ends all active faults and restarts every server that is down.
    pub async fn heal(&self) {
        self.inject(Action::Heal, None, None).await;
    }

    /// Opens a [`RawConnection`] to `server`. It belongs to the process that opens it, if any.
    #[track_caller]
    pub fn raw_connection(&self, server: u8) -> impl Future<Output = RawConnection> {
        RawConnection::open(
            self.channel.clone(),
            ServerId(server),
            Some(Location::caller()),
        )
    }

    fn request(&self, request: TestRequest) -> PendingRequest {
        self.channel.request(request)
    }
}

/// A fault duration that outlasts any test.
const FOREVER: Duration = Duration::from_secs(1_000_000);

/// The message for a call that needs a running simulation.
const OUTSIDE: &str = "this code does not run in the simulation\n\
                       hint: move the call into the test's `async` block";
