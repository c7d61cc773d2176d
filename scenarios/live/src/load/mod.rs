//! Runs a scenario's client programs against a live ensemble in real time.
//!
//! The programs are ordinary futures over a [`Client`](zabsim_client::Client), whose sessions this
//! crate drives with real sockets and the system clock. The history has the same format as in a
//! simulated run, so the same checks apply.
//!
//! A single thread alternates between passing input and timers to the sessions and polling the
//! programs that they woke.

mod chroot;
mod driver;
mod existing_tree;
mod link;
mod session;

pub use chroot::{Chroot, chroot_if_used};
pub use existing_tree::{last_zxid, read_tree};
pub use session::Secure;

use driver::Driver;
use link::Link;
use mio::{Events, Poll, Registry, Token};
use std::io;
use std::net::SocketAddr;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};
use zabsim_simulator::{Program, ProgramContext, Stopping, Stream};
use zabsim_support::clock;
use zabsim_support::servers::{self, History};
use zabsim_types::{Error, HistoryEvent, HistoryKind, ProcessId, ServerId, SessionId, Time, error};

/// The maximum poll timeout, which bounds how late a stop request is noticed.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The time limit for programs to finish after the stop signal, and for the initial session.
const TIME_LIMIT: Duration = Duration::from_secs(30);

/// The statistics of a load test.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Statistics {
    /// Operations that succeeded.
    pub ok: u64,
    /// Operations that returned an error.
    pub failed: u64,
    /// Operations that got no response.
    pub lost: u64,
    /// Connections that were lost.
    pub disconnected: u64,
    /// Sessions that expired.
    pub expired: u64,
    /// The latency of each request that got a response, in microseconds, in no particular order.
    pub latencies_us: Vec<u32>,
    /// Wall-clock duration of the load.
    pub elapsed: Duration,
    /// The clients whose programs did not finish in time.
    pub unfinished: Vec<ProcessId>,
}

/// The state shared by all clients.
struct Shared<'a> {
    servers: &'a [SocketAddr],
    registry: Registry,
    began: Instant,
    /// The poll token of the most recently opened connection.
    last_token: usize,
    /// The node that the clients see as the root, or `None` for the servers' own root.
    root: Option<zabsim_types::ZPath>,
    /// The writer of the history, or `None` if no history is recorded.
    history: Option<History>,
    /// The first error from writing the history, if any.
    write_error: Option<io::Error>,
    statistics: Statistics,
}

impl Shared<'_> {
    fn now(&self) -> Time {
        Time::ZERO.plus(Time::micros(self.began.elapsed()))
    }

    fn connect(&mut self, server: ServerId) -> Link {
        self.last_token += 1;
        let address = self.servers[usize::from(server.0) - 1];
        let mut link = Link::open(&self.registry, Token(self.last_token), server, address);
        link.root.clone_from(&self.root);
        link
    }

    fn record(&mut self, process: ProcessId, session: SessionId, kind: HistoryKind) {
        let time = self.now();
        if let Some(history) = &mut self.history {
            let event = HistoryEvent {
                time,
                process,
                session,
                kind,
            };
            self.write_error = self.write_error.take().or(history.event(&event).err());
        }
    }
}

/// The configuration of a load test.
pub struct Setup<'a> {
    /// Client addresses of the servers.
    pub servers: &'a [SocketAddr],
    /// Seed of the clients' random choices.
    pub seed: u64,
    /// Requested session timeout, in milliseconds.
    pub timeout_ms: u32,
    /// The wall-clock time after which the programs receive the stop signal.
    pub duration: Duration,
}

fn poll_error(error: io::Error) -> String {
    format!("cannot poll sockets: {error}")
}

/// Creates the poller and the shared state, and starts the clock.
fn begin<'a>(setup: &Setup<'a>, history: Option<History>) -> Result<(Poller, Shared<'a>), Error> {
    let poll = Poll::new().map_err(poll_error)?;
    let registry = poll.registry().try_clone().map_err(poll_error)?;
    let poller = Poller {
        poll,
        events: Events::with_capacity(1_024),
    };
    let shared = Shared {
        servers: setup.servers,
        registry,
        began: clock::now(),
        last_token: 0,
        root: None,
        history,
        write_error: None,
        statistics: Statistics::default(),
    };
    Ok((poller, shared))
}

/// Runs each program as its own client until all finish, and writes their events to `history`. The
/// programs are stopped early if `is_over` returns true.
pub fn run(
    setup: &Setup<'_>,
    programs: Vec<Program>,
    history: Option<History>,
    is_over: &dyn Fn() -> bool,
) -> Result<Statistics, Error> {
    run_in(None, setup, programs, history, is_over)
}

/// Like [`run`], but confines the programs to `chroot`, if given.
pub fn run_in(
    chroot: Option<&Chroot>,
    setup: &Setup<'_>,
    programs: Vec<Program>,
    mut history: Option<History>,
    is_over: &dyn Fn() -> bool,
) -> Result<Statistics, Error> {
    if let (Some(chroot), Some(history)) = (chroot, &mut history) {
        let written = history.initial_tree(&chroot.tree);
        written.map_err(|error| error!("cannot write the history: {error}"))?;
    }
    let (mut poller, mut shared) = begin(setup, history)?;
    shared.root = chroot.map(|chroot| chroot.path.clone());
    let began = shared.began.elapsed();
    let stopping = Stopping::default();
    let mut drivers: Vec<Driver> = Vec::new();
    for (program, process) in programs.into_iter().zip((1..).map(ProcessId)) {
        let mut order: Vec<ServerId> = (1..=setup.servers.len() as u8).map(ServerId).collect();
        let mut stream = Stream::new(setup.seed, "load", u64::from(process.0));
        stream.shuffle(&mut order);
        let mut driver = Driver::new(process, order, setup.timeout_ms, stream.next_u64());
        let context = ProgramContext::outside(&driver.port, process, setup.seed, stopping.clone());
        driver.start(program(context));
        drivers.push(driver);
    }
    let mut until = setup.duration;
    let mut is_closing = false;
    loop {
        for driver in &mut drivers {
            driver.run_until_blocked(&mut shared);
        }
        let running_time = shared.began.elapsed() - began;
        let all_done = drivers.iter().all(Driver::is_done);
        if !stopping.is_set() && !is_closing && (running_time >= setup.duration || is_over()) {
            shared.statistics.elapsed = running_time;
            stopping.set();
            until = running_time + TIME_LIMIT;
        }
        if all_done && !is_closing {
            // Close the sessions, so that their ephemeral nodes are deleted without waiting for a
            // timeout.
            is_closing = true;
            until = running_time + Duration::from_secs(1);
            drivers.iter_mut().for_each(Driver::close);
            continue;
        }
        if all_done || (stopping.is_set() || is_closing) && running_time >= until {
            break;
        }
        poller.wait(&mut drivers, shared.now())?;
    }
    if shared.statistics.elapsed.is_zero() {
        shared.statistics.elapsed = shared.began.elapsed() - began;
    }
    let unfinished = drivers.iter().filter(|driver| !driver.is_done());
    shared.statistics.unfinished = match is_closing {
        true => Vec::new(),
        false => unfinished.map(|driver| driver.process).collect(),
    };
    let ended = shared.history.map_or(Ok(()), |history| history.end(None));
    match shared.write_error.or(ended.err()) {
        Some(error) => Err(error!("cannot write the history: {error}")),
        None => Ok(shared.statistics),
    }
}

/// The socket poller.
struct Poller {
    poll: Poll,
    events: Events,
}

impl Poller {
    /// Waits for socket activity or the next timer, and marks the connections that are ready.
    fn wait(&mut self, drivers: &mut [Driver], now: Time) -> Result<(), Error> {
        let due = drivers.iter().filter_map(Driver::next_timer).min();
        let wait = due.map_or(POLL_INTERVAL, |due| {
            Duration::from_micros(due.since(now)).min(POLL_INTERVAL)
        });
        match self.poll.poll(&mut self.events, Some(wait)) {
            Err(error) if error.kind() != io::ErrorKind::Interrupted => {
                return Err(poll_error(error).into());
            }
            _ => {}
        }
        for event in &self.events {
            for driver in &mut *drivers {
                driver.mark_ready(event.token());
            }
        }
        Ok(())
    }
}

/// Verifies that the servers grant a session and have no nodes. The history checker assumes that
/// the tree starts empty.
pub fn check_servers(setup: &Setup<'_>, is_over: &dyn Fn() -> bool) -> Result<(), Error> {
    servers::first_up(setup.servers, is_over)?;
    let (mut poller, mut shared) = begin(setup, None)?;
    let all = (1..=setup.servers.len() as u8).map(ServerId).collect();
    let mut driver = [Driver::new(ProcessId(0), all, setup.timeout_ms, 0)];
    let (client, (sender, receiver)) = (driver[0].port.client(), channel());
    driver[0].start(Box::pin(async move {
        client.open().await;
        let _ = sender.send(client.get_children("/").await);
        let _ = client.close().await;
    }));
    while !driver[0].is_done() {
        driver[0].run_until_blocked(&mut shared);
        if shared.began.elapsed() > TIME_LIMIT || is_over() {
            return Err(error!(
                "the servers accept connections but granted no session within {:.0?}",
                shared.began.elapsed()
            )
            .hint("check that the ensemble has a quorum"));
        }
        poller.wait(&mut driver, shared.now())?;
    }
    let nodes = receiver.recv().map_err(|error| error.to_string())?;
    let nodes = nodes.map_err(|error| {
        error!("cannot list the children of /: {error}")
            .hint("check that the root's ACL allows reading")
    })?;
    match nodes.iter().find(|node| &***node != "zookeeper") {
        Some(node) => Err(servers::not_empty_error(node).into()),
        None => Ok(()),
    }
}
