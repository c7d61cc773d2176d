//! The API through which a test controls its simulation.

use super::raw_connection::RawConnection;
use crate::simulator::test_requests::{PendingRequest, TestChannel, TestRequest, TestResponse};
use crate::spec::{Action, Target, Unsynced};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use zabsim_client::Client;
use zabsim_types::{ServerId, Time};

/// A test's handle to the simulation. Clones refer to the same simulation.
#[derive(Clone)]
pub struct Sim {
    /// Carries the test's requests to the simulator.
    pub(super) channel: TestChannel,
}

impl Sim {
    /// Starts a client process and opens its session.
    pub async fn connect(&self) -> Client {
        let client = self.client().await;
        client.open().await;
        client
    }

    /// Starts a client process without opening a session.
    pub async fn client(&self) -> Client {
        match self.request(TestRequest::Client).await {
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

    /// Crashes a server and its machine. Unsynced writes are lost, kept or torn, depending on the
    /// seed. The server is not restarted automatically.
    pub async fn crash(&self, server: u8) {
        let target = Target::Server(ServerId(server));
        let action = Action::Crash {
            target,
            after_effects: 0,
            unsynced: Unsynced::Drawn,
        };
        self.inject(action, Some(FOREVER)).await;
    }

    /// Restarts a server that is down.
    pub async fn restart(&self, server: u8) {
        let target = Target::Server(ServerId(server));
        self.inject(Action::Restart { target }, None).await;
    }

    /// Pauses a server for `duration`, as a long garbage collection would.
    pub async fn pause(&self, server: u8, duration: Duration) {
        let target = Target::Server(ServerId(server));
        self.inject(Action::Pause { target }, Some(duration)).await;
    }

    /// Cuts the links between groups of servers until [`heal`](Self::heal). A server that is in two
    /// groups reaches both.
    pub async fn partition(&self, groups: &[&[u8]]) {
        let servers = |group: &&[u8]| {
            let ids = group.iter().map(|&id| Target::Server(ServerId(id)));
            ids.collect::<Vec<_>>()
        };
        let groups = groups.iter().map(servers).collect();
        self.inject(Action::Partition { groups }, None).await;
    }

    /// Partitions a client from all servers for `duration`.
    pub async fn cut_client(&self, client: &Client, duration: Duration) {
        let cut = |clients| Action::ClientCut { clients };
        self.inject_client_fault(client, cut, Some(duration)).await;
    }

    /// Pauses a client process for `duration`, as a long garbage collection would. The client sends
    /// and receives nothing, and is not notified of the pause.
    pub async fn pause_client(&self, client: &Client, duration: Duration) {
        let pause = |clients| Action::ClientPause { clients };
        self.inject_client_fault(client, pause, Some(duration))
            .await;
    }

    /// Crashes a client process. Its session remains until it expires, and its pending futures
    /// never complete.
    pub async fn crash_client(&self, client: &Client) {
        let crash = |clients| Action::ClientCrash { clients };
        self.inject_client_fault(client, crash, None).await;
    }

    /// Makes the leader expire a client's session immediately, as an administrator can. The client
    /// learns of the expiry from the next server that it reaches.
    pub async fn expire_session(&self, client: &Client) {
        self.leader().await;
        self.request(TestRequest::Expire(client.clone())).await;
    }

    /// Injects the fault that `action` builds from the client's number.
    async fn inject_client_fault(
        &self,
        client: &Client,
        action: fn(Vec<u32>) -> Action,
        lasts: Option<Duration>,
    ) {
        let lasts_us = lasts.map(Time::micros);
        self.request(TestRequest::ClientFault(client.clone(), action, lasts_us))
            .await;
    }

    /// Injects a fault. `lasts` is its duration, if it has one.
    /// Returns a description of its effect, or `None` if it had no target.
    pub(crate) async fn inject(&self, action: Action, lasts: Option<Duration>) -> Option<String> {
        let lasts_us = lasts.map(Time::micros);
        match self
            .request(TestRequest::Fault(Box::new(action), lasts_us))
            .await
        {
            TestResponse::Injected(what) => what,
            other => unreachable!("expected the result of a fault, got {other:?}"),
        }
    }

    /// Ends all active faults and restarts every server that is down.
    pub async fn heal(&self) {
        self.inject(Action::Heal, None).await;
    }

    /// Opens a [`RawConnection`] to `server`.
    pub async fn raw_connection(&self, server: u8) -> RawConnection {
        RawConnection::open(self.channel.clone(), ServerId(server)).await
    }

    /// The former name of `raw_connection`.
    #[doc(hidden)]
    pub async fn wire(&self, server: u8) -> RawConnection {
        self.raw_connection(server).await
    }

    /// Spawns a task that runs concurrently with the test. A panic in the task fails the test.
    pub fn spawn<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> Task<T> {
        let slot = Arc::new(Mutex::new(Slot {
            value: None,
            waker: None,
        }));
        let task = Task { slot: slot.clone() };
        self.channel
            .command(TestRequest::Spawn(Box::pin(async move {
                let value = future.await;
                let waker = {
                    let mut slot = slot.lock().unwrap_or_else(PoisonError::into_inner);
                    slot.value = Some(value);
                    slot.waker.take()
                };
                if let Some(waker) = waker {
                    waker.wake();
                }
            })));
        task
    }

    fn request(&self, request: TestRequest) -> PendingRequest {
        self.channel.request(request)
    }
}

/// A fault duration that outlasts any test.
const FOREVER: Duration = Duration::from_secs(1_000_000);

/// A handle to a spawned task. Awaiting it yields the task's result.
pub struct Task<T> {
    slot: Arc<Mutex<Slot<T>>>,
}

/// Passes a spawned task's result to its [`Task`] handle.
struct Slot<T> {
    value: Option<T>,
    waker: Option<Waker>,
}

impl<T> Task<T> {
    /// Whether the task has finished and its result has not been taken yet.
    pub fn is_done(&self) -> bool {
        let slot = self.slot.lock().unwrap_or_else(PoisonError::into_inner);
        slot.value.is_some()
    }
}

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let mut slot = self.slot.lock().unwrap_or_else(PoisonError::into_inner);
        match slot.value.take() {
            Some(value) => Poll::Ready(value),
            None => {
                slot.waker = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }
}
