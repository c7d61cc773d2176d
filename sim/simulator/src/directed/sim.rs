//! What a test can do with the simulation that it directs.

use super::raw_connection::RawConnection;
use crate::plan::{Action, Target, Unsynced};
use crate::simulator::test_requests::{PendingRequest, TestChannel, TestRequest, TestResponse};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use zabsim_client::Client;
use zabsim_types::{ServerId, Time};

/// A test's hold on the simulation. Clones are the same simulation.
#[derive(Clone)]
pub struct Sim {
    pub(super) channel: TestChannel,
}

impl Sim {
    /// A new client process, with its session open.
    pub async fn connect(&self) -> Client {
        let client = self.client().await;
        client.open().await;
        client
    }

    /// A new client process that has not opened its session.
    pub async fn client(&self) -> Client {
        match self.request(TestRequest::Client).await {
            TestResponse::Client(client) => client,
            other => unreachable!("{other:?}"),
        }
    }

    /// Lets the world go on for so long.
    pub async fn sleep(&self, duration: Duration) {
        self.request(TestRequest::Sleep(Time::micros(duration)))
            .await;
    }

    /// The world's time.
    pub fn now(&self) -> Time {
        self.channel.now()
    }

    /// Waits until a leader is established; which one.
    pub async fn leader(&self) -> ServerId {
        match self.request(TestRequest::Leader).await {
            TestResponse::Leader(leader) => leader,
            other => unreachable!("{other:?}"),
        }
    }

    /// Kills the leader, once there is one; it stays down until [`restart`](Self::restart) or [`heal`](Self::heal).
    pub async fn crash_leader(&self) -> ServerId {
        let leader = self.leader().await;
        self.crash(leader.0).await;
        leader
    }

    /// Kills a server with its machine: what it had not synced is lost, kept or torn. It stays down.
    pub async fn crash(&self, server: u8) {
        let target = Target::Server(ServerId(server));
        let action = Action::Crash {
            target,
            after_effects: 0,
            unsynced: Unsynced::Drawn,
        };
        self.fault(action, Some(FOR_EVER)).await;
    }

    /// Starts a server that is down.
    pub async fn restart(&self, server: u8) {
        let target = Target::Server(ServerId(server));
        self.fault(Action::Restart { target }, None).await;
    }

    /// Stops a server for a while without killing it, as a long garbage collection does.
    pub async fn pause(&self, server: u8, duration: Duration) {
        let target = Target::Server(ServerId(server));
        self.fault(Action::Pause { target }, Some(duration)).await;
    }

    /// Cuts the links between groups of servers, until [`heal`](Self::heal). A server in two groups is a bridge.
    pub async fn partition(&self, groups: &[&[u8]]) {
        let servers = |group: &&[u8]| {
            let ids = group.iter().map(|&id| Target::Server(ServerId(id)));
            ids.collect::<Vec<_>>()
        };
        let groups = groups.iter().map(servers).collect();
        self.fault(Action::Partition { groups }, None).await;
    }

    /// Cuts a client off from all servers for a while.
    pub async fn cut_client(&self, client: &Client, duration: Duration) {
        let cut = |clients| Action::ClientCut { clients };
        self.strike_client(client, cut, Some(duration)).await;
    }

    /// Stops a client's process for a while, as a long garbage collection does: it hears and sends nothing, and does not notice.
    pub async fn pause_client(&self, client: &Client, duration: Duration) {
        let pause = |clients| Action::ClientPause { clients };
        self.strike_client(client, pause, Some(duration)).await;
    }

    /// Kills a client's process. Its session lives on until it expires; whoever awaits something of the client waits for ever.
    pub async fn crash_client(&self, client: &Client) {
        let crash = |clients| Action::ClientCrash { clients };
        self.strike_client(client, crash, None).await;
    }

    /// Lets the leader end a client's session at once, as an administrator can. The client hears of it from the next server that
    /// it reaches.
    pub async fn expire_session(&self, client: &Client) {
        self.leader().await;
        self.request(TestRequest::Expire(client.clone())).await;
    }

    async fn strike_client(
        &self,
        client: &Client,
        action: fn(Vec<u32>) -> Action,
        lasts: Option<Duration>,
    ) {
        let lasts_us = lasts.map(Time::micros);
        self.request(TestRequest::StrikeClient(client.clone(), action, lasts_us))
            .await;
    }

    /// Lets any fault of the [`plan`](crate::plan) strike. What it did, in words; `None` where it found nobody to strike.
    pub async fn fault(&self, action: Action, lasts: Option<Duration>) -> Option<String> {
        let lasts_us = lasts.map(Time::micros);
        match self
            .request(TestRequest::Fault(Box::new(action), lasts_us))
            .await
        {
            TestResponse::Struck(what) => what,
            other => unreachable!("{other:?}"),
        }
    }

    /// Undoes everything that lasts, and starts every server that is down.
    pub async fn heal(&self) {
        self.fault(Action::Heal, None).await;
    }

    /// A connection to that server by hand: see [`RawConnection`].
    pub async fn raw_connection(&self, server: u8) -> RawConnection {
        RawConnection::open(self.channel.clone(), ServerId(server)).await
    }

    #[doc(hidden)]
    pub async fn wire(&self, server: u8) -> RawConnection {
        self.raw_connection(server).await
    }

    /// Runs something beside the test. Its panic fails the test.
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

/// Longer than any test.
const FOR_EVER: Duration = Duration::from_secs(1_000_000);

/// Something that runs beside the test; a future of its value.
pub struct Task<T> {
    slot: Arc<Mutex<Slot<T>>>,
}

struct Slot<T> {
    value: Option<T>,
    waker: Option<Waker>,
}

impl<T> Task<T> {
    /// Whether it has come to its end (and its value was not taken).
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
