//! Tests exactly when a client starts and stops holding a lock. Each test plays the driver's role,
//! and injects an event between a reply and the program's next poll.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use zabsim_client::recipes::lock::{Guard, Lock};
use zabsim_client::{Client, ClientError, Command, Outcome, Port};
use zabsim_types::{
    CallId, ErrorCode, Op, OpResult, RecipeStep, Reply, ServerId, SessionChange, SessionId, Xid,
    ZPath, Zxid,
};

/// The zxid of every reply, and therefore the fencing token of every acquisition.
const TOKEN: Zxid = Zxid(7);

/// A driver that a test operates step by step, in place of the simulator and the server.
struct ManualDriver {
    port: Port,
    client: Client,
}

type Acquisition = Pin<Box<dyn Future<Output = Result<Guard, ClientError>>>>;

impl ManualDriver {
    /// Returns a driver whose client is connected with session 1.
    fn attached() -> ManualDriver {
        let port = Port::new(1);
        let driver = ManualDriver {
            client: port.client(),
            port,
        };
        driver.attach(1, false);
        driver
    }

    /// Reports to the client that `session` is connected.
    fn attach(&self, session: i64, reattached: bool) {
        let change = SessionChange::Connected {
            server: ServerId(1),
            conn: 1,
            timeout_ms: 1_000,
            reattached,
            read_only: false,
        };
        self.port.changed(SessionId(session), &change);
    }

    fn take_commands(&self) -> Vec<Command> {
        let mut commands = Vec::new();
        self.port.take_commands(&mut commands);
        commands
    }

    fn reply(&self, call: CallId, result: OpResult) {
        let outcome = Outcome::Replied {
            xid: Xid(1),
            conn: 1,
            zxid: TOKEN,
            result,
        };
        self.port.complete(call, outcome);
    }

    /// Returns the only request among the pending commands.
    fn take_request(&self) -> (CallId, Op) {
        let submitted = |command| match command {
            Command::Submit { call, op } => Some((call, op)),
            _ => None,
        };
        let mut requests: Vec<_> = self
            .take_commands()
            .into_iter()
            .filter_map(submitted)
            .collect();
        assert_eq!(requests.len(), 1, "{requests:?}");
        requests.remove(0)
    }

    /// Returns the history steps among the pending commands, and discards the other commands.
    fn take_steps(&self) -> Vec<RecipeStep> {
        let recorded = |command| match command {
            Command::Record(event) => Some(event.step),
            _ => None,
        };
        self.take_commands()
            .into_iter()
            .filter_map(recorded)
            .collect()
    }

    /// Starts an acquisition and runs it until its `getChildren` is in flight. Returns the
    /// acquisition, that request's ID, and a reply that shows the client first in the queue.
    fn run_until_listing(&self) -> (Acquisition, CallId, OpResult) {
        let lock = Lock::new(&self.client, "/lock");
        let mut acquisition: Acquisition = Box::pin(async move { lock.acquire().await });
        assert!(poll(&mut acquisition).is_pending());
        let (call, Op::Create { path, .. }) = self.take_request() else {
            panic!("expected a create");
        };
        let path: ZPath = format!("{path}0000000000").into();
        self.reply(
            call,
            Ok(Reply::Created {
                path: path.clone(),
                stat: None,
            }),
        );
        assert!(poll(&mut acquisition).is_pending());
        let (call, Op::GetChildren { .. }) = self.take_request() else {
            panic!("expected a getChildren");
        };
        let names = vec![path["/lock/".len()..].into()];
        (acquisition, call, Ok(Reply::Children { names, stat: None }))
    }

    fn acquire_lock(&self) -> Guard {
        let (mut acquisition, call, list) = self.run_until_listing();
        self.reply(call, list);
        let Poll::Ready(Ok(guard)) = poll(&mut acquisition) else {
            panic!("the only contender must acquire the lock");
        };
        assert_eq!(
            self.take_steps(),
            [RecipeStep::LockAcquired { token: TOKEN }]
        );
        guard
    }
}

fn poll<T>(future: &mut Pin<Box<dyn Future<Output = T>>>) -> Poll<T> {
    future
        .as_mut()
        .poll(&mut Context::from_waker(Waker::noop()))
}

/// The server may grant the lock to another client before the reply to the close arrives.
#[test]
fn close_ends_the_hold_before_it_is_sent() {
    let driver = ManualDriver::attached();
    let guard = driver.acquire_lock();
    let client = driver.client.clone();
    let mut close: Pin<Box<dyn Future<Output = _>>> = Box::pin(async move { client.close().await });
    assert!(poll(&mut close).is_pending());
    let commands = driver.take_commands();
    let [Command::Record(event), Command::Submit { op, .. }] = &commands[..] else {
        panic!("{commands:?}");
    };
    assert_eq!(event.step, RecipeStep::LockLost { token: TOKEN });
    assert_eq!(*op, Op::CloseSession);
    assert!(guard.is_over());
    // The hold stays ended even if the close is lost and the session survives.
    driver
        .port
        .changed(SessionId(1), &SessionChange::Disconnected);
    driver.attach(1, true);
    assert!(!guard.is_certain());
}

/// The listing shows the contender first, but the connection breaks before the next poll.
#[test]
fn no_hold_begins_while_disconnected() {
    let driver = ManualDriver::attached();
    let (mut acquisition, call, list) = driver.run_until_listing();
    driver.reply(call, list.clone());
    driver
        .port
        .changed(SessionId(1), &SessionChange::Disconnected);
    assert!(poll(&mut acquisition).is_pending());
    let (call, Op::GetChildren { .. }) = driver.take_request() else {
        panic!("expected another read");
    };
    driver.attach(1, true);
    driver.reply(call, list);
    let Poll::Ready(Ok(_guard)) = poll(&mut acquisition) else {
        panic!("the only contender must acquire the lock");
    };
    assert_eq!(
        driver.take_steps(),
        [RecipeStep::LockAcquired { token: TOKEN }]
    );
}

/// The listing shows the contender first, but the session is replaced before the next poll.
#[test]
fn no_hold_begins_in_another_session() {
    let driver = ManualDriver::attached();
    let (mut acquisition, call, list) = driver.run_until_listing();
    driver.reply(call, list);
    driver
        .port
        .changed(SessionId(1), &SessionChange::Disconnected);
    driver.port.changed(SessionId(1), &SessionChange::Expired);
    driver.attach(2, false);
    let Poll::Ready(Err(error)) = poll(&mut acquisition) else {
        panic!("the node must be deleted with its session");
    };
    assert_eq!(error, ClientError::SessionExpired);
}

/// The acquisition is dropped while its create is in flight. The reply arrives later or never.
#[test]
fn in_flight_create_is_cleaned_up_after_drop() {
    for gets_reply in [true, false] {
        let driver = ManualDriver::attached();
        let lock = Lock::new(&driver.client, "/lock");
        let mut acquisition: Acquisition = Box::pin(async move { lock.acquire().await });
        assert!(poll(&mut acquisition).is_pending());
        let (call, Op::Create { path, .. }) = driver.take_request() else {
            panic!("expected a create");
        };
        drop(acquisition);
        assert_eq!(driver.take_commands(), []);
        if gets_reply {
            let path: ZPath = format!("{path}0000000000").into();
            let reply = Reply::Created {
                path: path.clone(),
                stat: None,
            };
            driver.reply(call, Ok(reply));
            assert_eq!(driver.take_request().1, Op::Delete { path, version: -1 });
        } else {
            let error = ErrorCode::ConnectionLoss;
            driver.port.complete(
                call,
                Outcome::Lost {
                    error,
                    sent: true,
                    xid: None,
                },
            );
            assert!(matches!(driver.take_request().1, Op::Sync { .. }));
        }
    }
}

/// An uncertain hold is already recorded as lost, so dropping its guard records no release.
#[test]
fn lost_hold_records_no_release() {
    let driver = ManualDriver::attached();
    let guard = driver.acquire_lock();
    driver
        .port
        .changed(SessionId(1), &SessionChange::Disconnected);
    assert_eq!(driver.take_steps(), [RecipeStep::LockLost { token: TOKEN }]);
    drop(guard);
    assert_eq!(driver.take_steps(), []);
}
