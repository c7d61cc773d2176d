//! Runs a scenario's client programs against a live ensemble in real time.
//!
//! The programs are ordinary futures over a [`Client`](zabsim_client::Client) of `zabsim-tokio`, on
//! one thread. The history has the same format as in a simulated run, so the same checks apply.

mod chroot;
mod existing_tree;
mod recorder;
mod session;

pub use chroot::{Chroot, chroot_if_used};
pub use existing_tree::{last_zxid, read_tree};
pub use session::Secure;

use recorder::{Recorder, Results, lock};
use session::Session;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::JoinHandle;
use zabsim_client::join_all;
use zabsim_simulator::{Program, ProgramContext, Stopping};
use zabsim_support::clock;
use zabsim_support::servers::{self, History};
use zabsim_tokio::Connector;
use zabsim_types::{Error, Op, ProcessId, Reply, SessionId, error};

/// The time between two looks at the programs, which bounds how late a stop request is noticed.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The time limit for programs to finish after the stop signal.
const TIME_LIMIT: Duration = Duration::from_secs(30);

/// The time limit for closing the sessions.
const CLOSE_LIMIT: Duration = Duration::from_secs(1);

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

/// Runs each program as its own client until all finish, and writes their events to `history`. The
/// programs are confined to `chroot`, if given, and are stopped early if `is_over` returns true.
pub fn run_in(
    chroot: Option<&Chroot>,
    setup: &Setup<'_>,
    programs: Vec<Program>,
    mut history: Option<History>,
    is_over: &dyn Fn() -> bool,
) -> Result<Statistics, Error> {
    let unwritable = |error| error!("cannot write the history: {error}");
    if let (Some(chroot), Some(history)) = (chroot, &mut history) {
        history.initial_tree(&chroot.tree).map_err(unwritable)?;
    }
    let addresses = Vec::from_iter(setup.servers.iter().map(SocketAddr::to_string)).join(",");
    let servers = addresses + chroot.map_or("", |chroot| &chroot.path);
    let results = Arc::new(Mutex::new(Results {
        history,
        ..Results::default()
    }));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(drive(&servers, setup, programs, &results, is_over))?;
    drop(runtime);
    let results = std::mem::take(&mut *lock(&results));
    let ended = results.history.map_or(Ok(()), |history| history.end(None));
    results.write_error.map_or(ended, Err).map_err(unwritable)?;
    Ok(results.statistics)
}

async fn drive(
    servers: &str,
    setup: &Setup<'_>,
    programs: Vec<Program>,
    results: &Arc<Mutex<Results>>,
    is_over: &dyn Fn() -> bool,
) -> Result<(), Error> {
    let connector =
        Connector::new().session_timeout(Duration::from_millis(setup.timeout_ms.into()));
    let (began, stopping) = (clock::now(), Stopping::default());
    let (mut clients, mut tasks) = (Vec::new(), Vec::new());
    for (program, process) in programs.into_iter().zip((1..).map(ProcessId)) {
        let recorder = Box::new(Recorder::new(process, results.clone()));
        let port = (connector.observed(servers, recorder::now, recorder))
            .map_err(|error| error!("{error}"))?;
        tasks.push(tokio::spawn(program(ProgramContext::outside(
            &port,
            process,
            setup.seed,
            stopping.clone(),
        ))));
        clients.push(port.client());
    }
    let wait_until = async |is_due: &dyn Fn() -> bool| {
        while !tasks.iter().all(JoinHandle::is_finished) && !is_due() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    wait_until(&|| began.elapsed() >= setup.duration || is_over()).await;
    let elapsed = began.elapsed();
    stopping.set();
    wait_until(&|| began.elapsed() >= elapsed + TIME_LIMIT).await;
    let mut unfinished = Vec::new();
    for (task, process) in tasks.into_iter().zip((1..).map(ProcessId)) {
        match task.is_finished() {
            true => task
                .await
                .map_err(|error| error!("client {} failed: {error}", process.0))?,
            false => unfinished.push(process),
        }
    }
    if unfinished.is_empty() {
        // A session whose close fails expires instead.
        let open = clients
            .iter()
            .filter(|client| client.session() != SessionId::NONE);
        _ = tokio::time::timeout(CLOSE_LIMIT, join_all(open.map(|client| client.close()))).await;
    }
    let statistics = &mut lock(results).statistics;
    (statistics.elapsed, statistics.unfinished) = (elapsed, unfinished);
    Ok(())
}

/// Verifies that the servers grant a session and have no nodes. The history checker assumes that
/// the tree starts empty.
pub fn check_servers(setup: &Setup<'_>, is_over: &dyn Fn() -> bool) -> Result<(), Error> {
    let mut session = Session::open(setup.servers, is_over)?;
    let results = session.call(&[Op::GetChildren {
        path: "/".into(),
        watch: false,
        with_stat: false,
    }]);
    session.close();
    let Ok(Reply::Children { names, .. }) = results?.remove(0) else {
        return Err(error!("cannot list the children of /")
            .hint("check that the root's ACL allows reading"));
    };
    match names.iter().find(|node| &***node != "zookeeper") {
        Some(node) => Err(servers::not_empty_error(node).into()),
        None => Ok(()),
    }
}
