//! Replays conformance cases against real or ZooKeeper-compatible servers, in real time. A *case*
//! is a sequence of requests and responses that was recorded from a real server.
//!
//! Each case was recorded on fresh servers, whereas the servers under test are only emptied between
//! cases. The counters in the root node's `Stat` still include the changes of earlier cases. A case
//! that can observe those counters therefore runs only if the user gives a command for resetting
//! the servers.

use super::frame_replay::FrameBackend;
use super::tcp::{Host, Socket};
use super::transport::{Connection, Transport};
use super::{Attempt, Placement, RACES_MAX};
use std::cell::RefCell;
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::time::{Duration, Instant};
use zabsim_model::conformance::{
    Action, Case, Comparison, Difference, Mismatch, Outcome, Request, block_on, run_step,
};
use zabsim_support::clock;
use zabsim_support::servers;
use zabsim_types::{
    Acl, ClientFrame, ConnectRequest, CreateMode, Error, ErrorCode, Op, OpResult, Reply,
    ServerFrame, ServerId, SessionId, Time, Xid, ZPath, Zxid, error,
};

/// The number of attempts to reproduce the outcome of a race. It is low because each attempt takes
/// real time.
const RACE_ATTEMPTS: u32 = 8;
const _: () = assert!(RACE_ATTEMPTS <= RACES_MAX);

/// How long to wait for a server to grant a session.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The pause between two connection attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The credentials of the recorded servers' super user, who may read and delete every node.
const SUPER_USER_CREDENTIALS: &str = "super:test";

/// The result of replaying a case on real servers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OnServers {
    /// The case was replayed, with this outcome.
    Played(Outcome),
    /// The case was skipped for this reason.
    LeftOut(&'static str),
}

/// A set of real servers that speak ZooKeeper's protocol.
pub struct RealServers {
    /// The server addresses, as `HOST:PORT`.
    addresses: Vec<String>,
    /// The shell command that resets the servers' database, if any.
    reset_command: Option<String>,
    /// The instant that counts as time zero.
    began: Instant,
    /// Whether the servers include a zxid in notifications.
    has_event_zxids: bool,
    /// The ID of the last case replayed, for error messages.
    last_case: RefCell<String>,
    /// The first protocol error in the current step.
    first_error: RefCell<Option<String>>,
}

impl Host for RealServers {
    fn now(&self) -> Time {
        Time::ZERO.plus(Time::micros(self.began.elapsed()))
    }

    fn pass(&self, time: Duration) {
        std::thread::sleep(time);
    }

    fn protocol_error(&self, what: String) {
        self.first_error.borrow_mut().get_or_insert(what);
    }
}

impl<'a> Transport for &'a RealServers {
    type Connection = Socket<'a, RealServers>;

    fn now(&self) -> Time {
        Host::now(*self)
    }

    async fn sleep(&self, time: Duration) {
        self.pass(time);
    }

    async fn open(&self, server: u8) -> Socket<'a, RealServers> {
        self.connect(usize::from(server) - 1)
    }

    async fn restart(&self) {
        unreachable!("cases that restart external servers are skipped");
    }
}

impl RealServers {
    fn new(addresses: Vec<String>, reset_command: Option<String>) -> RealServers {
        RealServers {
            addresses,
            reset_command,
            began: clock::now(),
            has_event_zxids: true,
            last_case: RefCell::default(),
            first_error: RefCell::default(),
        }
    }

    /// Connects to the servers at `addresses`. The servers must have no nodes, because all nodes
    /// are deleted between cases. `reset_command` is an optional shell command that resets their
    /// database.
    ///
    /// # Errors
    /// Fails if no server is serving, or if the servers have nodes.
    pub fn at(addresses: Vec<String>, reset_command: Option<String>) -> Result<RealServers, Error> {
        let up = servers::addresses(&addresses)?;
        if reset_command.is_none() {
            servers::first_up(&up, &|| false)?;
        }
        let mut servers = RealServers::new(addresses, reset_command);
        if servers.reset_command.is_some() {
            servers.run_reset_command()?;
        }
        let mut admin = AdminSession::new(&servers, 0)?;
        let nodes = admin.children(&ZPath::from("/"))?;
        if let Some(node) = nodes.first() {
            return Err(servers::not_empty_error(node).into());
        }
        let has_event_zxids = admin.events_have_zxids()?;
        admin.close()?;
        servers.has_event_zxids = has_event_zxids;
        Ok(servers)
    }

    /// Deletes the nodes of the last case, so that the servers can be used again.
    ///
    /// # Errors
    /// Fails if the servers are unreachable or deny the deletion.
    pub fn leave(self) -> Result<(), Error> {
        let mut admin = AdminSession::new(&self, 0)?;
        admin.clear_tree()?;
        admin.close()
    }

    /// Describes what cannot be compared on these servers, or returns `None` if everything can.
    pub fn remark(&self) -> Option<&'static str> {
        (!self.has_event_zxids).then_some(
            "the zxids of notifications are not compared, because these servers omit them (as \
             ZooKeeper did before 3.9)",
        )
    }

    /// Connects to the server with this 0-based index, which wraps around if there are fewer
    /// servers.
    fn connect(&self, index: usize) -> Socket<'_, RealServers> {
        let index = index % self.addresses.len();
        let socket = TcpStream::connect(&self.addresses[index]);
        Socket::open(self, ServerId(index as u8 + 1), socket)
    }

    /// Runs the reset command, if there is one.
    fn run_reset_command(&self) -> Result<(), Error> {
        let Some(reset_command) = &self.reset_command else {
            return Ok(());
        };
        let exit_status = Command::new("sh").args(["-c", reset_command]).status();
        match exit_status {
            Ok(exit_status) if exit_status.success() => Ok(()),
            Ok(exit_status) => Err(error!("`{reset_command}` failed: {exit_status}")),
            Err(error) => Err(error!("cannot run `{reset_command}`: {error}")),
        }
    }

    /// Replays a case and compares every response. A case whose recorded outcome depends on a race
    /// is retried several times.
    ///
    /// # Errors
    /// Fails if the servers cannot be emptied or reset.
    pub fn play(&self, case: &Case) -> Result<OnServers, Error> {
        if case.standalone_only && self.addresses.len() > 1 {
            return Ok(OnServers::LeftOut("requires a standalone server"));
        }
        if case.config.is_some() {
            return Ok(OnServers::LeftOut("requires other server settings"));
        }
        if case.steps.iter().any(|step| step.action == Action::Restart) {
            return Ok(OnServers::LeftOut("requires restarting the servers"));
        }
        let must_reset = needs_reset(case);
        if must_reset && self.reset_command.is_none() {
            return Ok(OnServers::LeftOut(
                "requires fresh servers (--reset-command)",
            ));
        }
        // The outcome of a case with containers also depends on a race, because the servers decide
        // when to delete an empty container.
        let is_racy = case.racy || creates_node(case, |mode| mode == CreateMode::Container);
        let mut first = None;
        for number in 0..if is_racy { RACE_ATTEMPTS } else { 1 } {
            match must_reset {
                true => self.run_reset_command()?,
                false => {
                    // Connect to every server, to wait until each one is serving. An earlier case
                    // may have crashed a server.
                    for index in 0..self.addresses.len() {
                        let mut admin = AdminSession::new(self, index)?;
                        if index == 0 {
                            admin.clear_tree()?;
                        }
                        admin.close()?;
                    }
                }
            }
            self.last_case.borrow_mut().clone_from(&case.id);
            let differences = self.replay_once(case, number);
            if differences.is_empty() {
                first = Some(differences);
                break;
            }
            first.get_or_insert(differences);
        }
        Ok(OnServers::Played(Outcome {
            steps: case.steps.len(),
            differences: first.unwrap_or_default(),
        }))
    }

    /// Replays the case as the attempt with this 0-based `number`, and returns the differences.
    fn replay_once(&self, case: &Case, number: u32) -> Vec<Difference> {
        let attempt = Attempt::new(Placement::Apart, 0, number);
        let comparison = match self.has_event_zxids {
            true => Comparison::by_rank(),
            false => Comparison::by_rank().with_unnamed_events(),
        };
        let mut backend = FrameBackend::with_comparison(self, attempt, comparison);
        let mut differences = Vec::new();
        for (at, step) in case.steps.iter().enumerate() {
            let compared = block_on(run_step(&mut backend, step));
            let first_error = self.first_error.borrow_mut().take();
            let mismatch = match (compared, first_error) {
                (_, Some(what)) => Some(Mismatch::new("reply", "a valid ZooKeeper reply", what)),
                (compared, None) => compared.err(),
            };
            let found = mismatch.map(|mismatch| Difference::at_step(at, step, mismatch));
            differences.extend(found);
            if !step.conn.is_empty() && !backend.has_connection(&step.conn) {
                // The connection was never established, so the remaining steps cannot run.
                break;
            }
        }
        differences
    }
}

/// Returns the first child of the root other than `zookeeper` on the first reachable server, or
/// `None` if the tree is empty. Stops waiting for a server once `is_over` returns true.
pub fn first_node(
    servers: &[SocketAddr],
    is_over: &dyn Fn() -> bool,
) -> Result<Option<String>, Error> {
    let up = servers::first_up(servers, is_over)?;
    let servers = RealServers::new(vec![servers[up].to_string()], None);
    let mut admin = AdminSession::new(&servers, 0)?;
    let nodes = admin.children(&ZPath::from("/"))?;
    admin.close()?;
    Ok(nodes.into_iter().next())
}

/// Whether a case can observe earlier cases even after all nodes are deleted. The root's counters,
/// and the sequence numbers of its children, are never reset.
fn needs_reset(case: &Case) -> bool {
    let is_root = |path: &ZPath| path.len() <= 1;
    let is_below_root = |path: &ZPath| path.rfind('/') == Some(0);
    let mut requests = case.requests();
    requests.any(|request| match request {
        Request::Op(op) => ops(op).iter().any(|op| match op {
            Op::Create { path, mode, .. } => mode.is_sequential() && is_below_root(path),
            Op::GetChildren { path, .. } => is_root(path),
            op => op.path().is_some_and(is_root),
        }),
        _ => false,
    })
}

/// Whether the case creates a node whose mode satisfies `predicate`.
fn creates_node(case: &Case, predicate: impl Fn(CreateMode) -> bool) -> bool {
    let mut requests = case.requests();
    requests.any(|request| match request {
        Request::Op(op) => {
            (ops(op).iter()).any(|op| matches!(op, Op::Create { mode, .. } if predicate(*mode)))
        }
        _ => false,
    })
}

/// Returns the parts of a multi, or else the operation itself.
fn ops(op: &Op) -> &[Op] {
    match op {
        Op::Multi { ops } | Op::MultiRead { ops } => ops,
        op => std::slice::from_ref(op),
    }
}

/// A super user session for inspecting and cleaning up the servers.
struct AdminSession<'a> {
    socket: Socket<'a, RealServers>,
    xid: i32,
}

impl AdminSession<'_> {
    /// Opens a session on the server at `index`, retrying until it is serving.
    fn new(servers: &RealServers, index: usize) -> Result<AdminSession<'_>, Error> {
        let began = clock::now();
        let connect = ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 10_000,
            session: SessionId::NONE,
            password: [0; 16],
            read_only: false,
        };
        loop {
            let socket = servers.connect(index);
            socket.send(ClientFrame::Connect(connect.clone()));
            if let Some(ServerFrame::Connected(_)) = socket.wait() {
                let mut admin = AdminSession { socket, xid: 0 };
                let (scheme, auth) = ("digest".into(), SUPER_USER_CREDENTIALS.into());
                // Ignore a failed authentication. If a later request needs the super user's rights,
                // that request reports the error.
                let _ = admin.call(Op::AddAuth { scheme, auth });
                return Ok(admin);
            }
            if began.elapsed() > TIMEOUT {
                break;
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
        let after = match servers.last_case.borrow().as_str() {
            "" => String::new(),
            case => format!("; the last replayed case was {case}"),
        };
        Err(error!(
            "{} did not accept a session within {TIMEOUT:?}{after}",
            servers.addresses[index]
        ))
    }

    /// Sends a request and waits for its result. Fails if the connection closes.
    fn call(&mut self, op: Op) -> Result<OpResult, Error> {
        self.xid += 1;
        let xid = Xid(self.xid);
        self.socket.send(ClientFrame::Request { xid, op });
        loop {
            match self.socket.wait() {
                Some(ServerFrame::Reply {
                    xid: of, result, ..
                }) if of == xid => return Ok(result),
                Some(_) => {}
                None => return Err("the servers closed the cleanup connection".into()),
            }
        }
    }

    /// Deletes a watched node and returns whether the notification includes a zxid.
    fn events_have_zxids(&mut self) -> Result<bool, Error> {
        let path = ZPath::from("/zabsim-conform");
        let (version, watch) = (-1, true);
        let create = Op::Create {
            path: path.clone(),
            data: None,
            mode: CreateMode::Persistent,
            with_stat: false,
            acl: Acl::default(),
        };
        let watched = path.clone();
        for op in [
            create,
            Op::Exists {
                path: watched,
                watch,
            },
        ] {
            let done = self.call(op)?;
            done.map_err(|error| error!("cannot create {path}: {error}").hint(SUPER_USER_HINT))?;
        }
        self.xid += 1;
        let (xid, op) = (Xid(self.xid), Op::Delete { path, version });
        self.socket.send(ClientFrame::Request { xid, op });
        match self.socket.wait() {
            Some(ServerFrame::Event { zxid, .. }) => {
                // Consume the reply to the deletion.
                self.socket.wait();
                Ok(zxid.is_some())
            }
            other => Err(error!(
                "expected a watch event for a deleted node, got {other:?}"
            )),
        }
    }

    /// Returns the children of `path`, excluding `/zookeeper`.
    fn children(&mut self, path: &ZPath) -> Result<Vec<String>, Error> {
        let get = Op::GetChildren {
            path: path.clone(),
            watch: false,
            with_stat: false,
        };
        match self.call(get)? {
            Ok(Reply::Children { names, .. }) => {
                let names = names.iter().map(ToString::to_string);
                let is_system_node = |name: &String| path.len() == 1 && name == "zookeeper";
                Ok(names.filter(|name| !is_system_node(name)).collect())
            }
            Ok(_) | Err(ErrorCode::NoNode) => Ok(Vec::new()),
            Err(error) => Err(error!("cannot read {path}: {error}").hint(SUPER_USER_HINT)),
        }
    }

    /// Deletes all quotas and all nodes outside `/zookeeper`.
    fn clear_tree(&mut self) -> Result<(), Error> {
        let mut nodes = vec![ZPath::from("/zookeeper/quota"), ZPath::from("/")];
        let kept = nodes.len();
        let mut at = 0;
        while let Some(node) = nodes.get(at).cloned() {
            at += 1;
            let prefix = if node.len() == 1 { "" } else { &*node };
            for name in self.children(&node)? {
                nodes.push(format!("{prefix}/{name}").into());
            }
        }
        // Children come after their parents in the list, so delete in reverse.
        for path in nodes.drain(kept..).rev() {
            let delete = Op::Delete {
                path: path.clone(),
                version: -1,
            };
            match self.call(delete)? {
                // An ephemeral node or a container may already be gone.
                Ok(_) | Err(ErrorCode::NoNode) => {}
                Err(error) => {
                    return Err(error!("cannot delete {path}: {error}").hint(SUPER_USER_HINT));
                }
            }
        }
        Ok(())
    }

    /// Closes the session, so that its expiry does not affect a later case.
    fn close(mut self) -> Result<(), Error> {
        self.call(Op::CloseSession).map(drop)
    }
}

const SUPER_USER_HINT: &str =
    "start the servers with the super user super:test (see docs/guides/live-ensemble.md)";
