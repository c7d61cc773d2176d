//! Benchmarks the checking of ZooKeeper histories.
//!
//! Recorded histories measure parsing, log reconstruction and all checks. Generated histories, of
//! up to a million operations by 10 clients on 50 nodes, are checked both with the committed log
//! (as in a simulated run) and without it (as in `zabsim check`).
//!
//! Run `cargo bench --profile night -p zabsim-model --bench znode`. Each figure is the minimum CPU
//! time of a few repetitions on one core.

use cpu_time::ProcessTime;
use peak_alloc::PeakAlloc;
use std::path::Path;
use std::time::Duration;
use zabsim_model::linear::generate::{Generated, Shape, generate};
use zabsim_model::linear::models::RegisterAction;
use zabsim_model::znode::{Recording, Settings, check_recording, read, write};
use zabsim_model::{CommittedLog, CommittedTxn, Life, Options, TxnKind, check_all};
use zabsim_types::{
    Acl, CallId, CreateMode, Data, HistoryEvent, HistoryKind, Op, ProcessId, Reply, ServerId,
    SessionChange, SessionId, Stat, Time, Xid, ZPath, Zxid,
};

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

fn main() {
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    print_recorded();
    print_generated();
}

/// Prints the time to read and to check each history that was recorded from real servers.
fn print_recorded() {
    println!(
        "{:<28} {:>10} {:>9} {:>10} {:>16}",
        "history", "operations", "read, ms", "check, ms", "ns per operation"
    );
    let data = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/histories");
    for name in [
        "r01-seq-1c-1n",
        "r02-calm-5c-1n",
        "r04-calm-10c-5n-pipelined",
        "r05-killleader-10c-3n",
        "r08-followers-10c-3n",
        "r10-expiry-10c-3n",
        "r11-writeheavy-6c-3n-pipelined",
        "r12-restart-5c-1n",
        "r13-v380-killleader-10c-3n",
    ] {
        let bytes = std::fs::read(Path::new(data).join(format!("{name}.jsonl.gz")));
        let bytes = bytes.expect("the test data is readable");
        let (read_time, recording) =
            fastest_of_three(|| read(&bytes[..], &mut |_| {}).expect("the history is valid"));
        let (check_time, operations) = fastest_of_three(|| check_and_count_operations(&recording));
        println!(
            "{name:<28} {operations:>10} {:>9.1} {:>10.1} {:>16}",
            read_time.as_secs_f64() * 1e3,
            check_time.as_secs_f64() * 1e3,
            check_time.as_nanos() / u128::from(operations)
        );
    }
}

/// Checks `recording`, asserts that it passes, and returns its number of operations.
fn check_and_count_operations(recording: &Recording) -> u64 {
    let check_result =
        check_recording(recording, &Settings::default()).expect("completions match invocations");
    assert!(check_result.is_legal());
    check_result.understood.operations
}

/// Prints the time and memory per operation to check generated histories of several sizes.
fn print_generated() {
    println!(
        "\n{:<28} {:>10} {:>22} {:>9} {:>20} {:>9}",
        "history", "operations", "with log, ns/op", "bytes", "without log, ns/op", "bytes"
    );
    for operations in [10_000, 100_000, 1_000_000] {
        let (events, log) = generate_history(operations);
        let options = Options::default();
        let (time_with_log, bytes_with) = measure_time_and_memory(|| {
            let reports = check_all(&events, Some(&log), &options);
            assert!(reports.iter().all(|report| report.ok()));
            let examined = |name| {
                let mut of_name = reports.iter().filter(|report| report.name == name);
                of_name.next().map_or(0, |report| report.examined)
            };
            let compared = examined("linearizable-writes") + examined("snapshot-reads");
            assert!(compared >= operations as u64);
        });
        let mut lines = Vec::new();
        write(&mut lines, &options, &events, None).expect("writing to memory succeeds");
        drop((events, log));
        let recording = read(&lines[..], &mut |_| {}).expect("the history is valid");
        drop(lines);
        let (time_without_log, bytes_without) = measure_time_and_memory(|| {
            let check_result = check_recording(&recording, &Settings::default())
                .expect("completions match invocations");
            assert!(check_result.is_legal());
        });
        let ns_per_operation = |time: Duration| time.as_nanos() as usize / operations;
        println!(
            "{:<28} {operations:>10} {:>22} {:>9} {:>20} {:>9}",
            "50 nodes, 10 clients",
            ns_per_operation(time_with_log),
            bytes_with / operations,
            ns_per_operation(time_without_log),
            bytes_without / operations
        );
    }
}

/// The number of nodes.
const NODES: u64 = 50;
/// The number of clients. Each has one session and one operation in flight.
const CLIENTS: u64 = 10;

/// Converts a key-value history to a ZooKeeper history and its log. Writes become `setData`, and
/// all other operations `getData`.
fn generate_history(operations: usize) -> (Vec<HistoryEvent>, CommittedLog) {
    let (history, _) = generate(&Shape {
        operations,
        clients: CLIENTS as usize,
        keys: NODES as u32,
        unknown_ppm: 0,
        domain: None,
        seed: 1,
    });
    let mut builder = HistoryBuilder::new();
    // For each history position, the index of the operation that starts or ends there.
    let mut at = vec![0; 2 * operations];
    for (id, operation) in history.iter().enumerate() {
        (
            at[operation.call.call as usize],
            at[operation.call.ret as usize],
        ) = (id, id);
    }
    let is_invocation = |position: usize, id: usize| history[id].call.call as usize == position;
    let mut free: Vec<u32> = (1..=CLIENTS as u32).collect();
    let mut client_and_xid = vec![(0, Xid(0)); operations];
    for (position, id) in at.iter().copied().enumerate() {
        if is_invocation(position, id) {
            let client = free.pop().expect("a client has one operation at a time");
            client_and_xid[id] = (client, builder.next_xid(client));
        } else {
            free.push(client_and_xid[id].0);
        }
    }
    // Compute the responses in linearization order, with each update before its readers.
    let mut order: Vec<usize> = (0..operations).collect();
    order.sort_by_key(|id| (history[*id].turn, written_value(&history[*id]).is_none()));
    let mut responses: Vec<Option<(Zxid, Reply)>> = vec![None; operations];
    for id in order {
        let operation = &history[id];
        let zxid = Zxid(CLIENTS + NODES + operation.turn.expect("every update took effect"));
        let reply = match written_value(operation) {
            None => builder.get(operation.key as usize),
            Some(value) => builder.set(operation.key as usize, value, zxid, client_and_xid[id]),
        };
        responses[id] = Some((zxid, reply));
    }
    for (position, id) in at.into_iter().enumerate() {
        let (operation, (client, xid)) = (&history[id], client_and_xid[id]);
        let call = CallId(NODES + id as u64 + 1);
        if is_invocation(position, id) {
            let path = builder.paths[operation.key as usize].clone();
            let request = match written_value(operation) {
                None => Op::GetData { path, watch: false },
                Some(value) => Op::SetData {
                    path,
                    data: data(value),
                    version: -1,
                },
            };
            builder.invoke(client, call, request);
        } else {
            let (zxid, result) = responses[id].take().expect("every call has a response");
            builder.push_response(client, call, xid, zxid, result);
        }
    }
    (builder.events, builder.log)
}

/// The value that an operation writes, or `None` if the operation only reads.
fn written_value(operation: &Generated) -> Option<u32> {
    match operation.call.action {
        RegisterAction::Write(value) | RegisterAction::Swap(_, value) => Some(value),
        RegisterAction::Read(_) | RegisterAction::Refuse(_) => None,
    }
}

/// Encodes `value` as node data, in decimal.
fn data(value: u32) -> Data {
    Some(value.to_string().into_bytes().into())
}

/// Builds a history and its committed log.
struct HistoryBuilder {
    events: Vec<HistoryEvent>,
    log: CommittedLog,
    paths: Vec<ZPath>,
    /// The current data and `Stat` of each node, in the order of `paths`.
    nodes: Vec<(Data, Stat)>,
    /// The last xid of each client, indexed by client number.
    xids: Vec<i32>,
}

impl HistoryBuilder {
    /// Creates the sessions and the nodes.
    fn new() -> HistoryBuilder {
        let mut builder = HistoryBuilder {
            events: Vec::new(),
            log: CommittedLog::default(),
            paths: Vec::new(),
            nodes: Vec::new(),
            xids: vec![0; CLIENTS as usize + 1],
        };
        let timeout_ms = 4_000;
        for client in 1..=CLIENTS as u32 {
            let change = SessionChange::Connected {
                server: ServerId(1),
                conn: 1,
                timeout_ms,
                reattached: false,
                read_only: false,
            };
            builder.push_event(client, HistoryKind::Session { change });
            let what = TxnKind::CreateSession { timeout_ms };
            builder.commit(Zxid(u64::from(client)), (client, Xid(0)), what);
        }
        for node in 1..=NODES {
            builder.create_node(format!("/node-{node}").into(), CallId(node));
        }
        builder
    }

    fn push_event(&mut self, client: u32, kind: HistoryKind) {
        self.events.push(HistoryEvent {
            time: Time(self.events.len() as u64),
            process: ProcessId(client),
            session: SessionId(i64::from(client)),
            kind,
        });
    }

    /// Appends a transaction of `client`'s session to the log.
    fn commit(&mut self, zxid: Zxid, (client, cxid): (u32, Xid), what: TxnKind) {
        self.log.txns.push(CommittedTxn {
            zxid,
            session: SessionId(i64::from(client)),
            cxid,
            time_ms: zxid.0 as i64,
            what,
        });
    }

    fn next_xid(&mut self, client: u32) -> Xid {
        let xid = &mut self.xids[client as usize];
        *xid += 1;
        Xid(*xid)
    }

    fn invoke(&mut self, client: u32, id: CallId, request: Op) {
        self.push_event(client, HistoryKind::Invoke { id, request });
    }

    fn push_response(&mut self, client: u32, id: CallId, xid: Xid, zxid: Zxid, result: Reply) {
        let conn = 1;
        let response = HistoryKind::Ok {
            id,
            zxid,
            xid,
            conn,
            result,
        };
        self.push_event(client, response);
    }

    /// Creates a node as the first client.
    fn create_node(&mut self, path: ZPath, id: CallId) {
        let (client, zxid) = (1, Zxid(CLIENTS + id.0));
        let xid = self.next_xid(client);
        let request = Op::Create {
            path: path.clone(),
            data: data(0),
            mode: CreateMode::Persistent,
            with_stat: false,
            acl: Acl::OPEN,
        };
        self.invoke(client, id, request);
        let created = Reply::Created {
            path: path.clone(),
            stat: None,
        };
        self.push_response(client, id, xid, zxid, created);
        let what = TxnKind::Create {
            path: path.clone(),
            data: data(0),
            ephemeral: false,
            life: Life::Unbound,
        };
        self.commit(zxid, (client, xid), what);
        let stat = Stat {
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: zxid.0 as i64,
            mtime: zxid.0 as i64,
            data_length: 1,
            ..Stat::default()
        };
        self.nodes.push((data(0), stat));
        self.paths.push(path);
    }

    /// The reply to a `getData` of the node with index `node`.
    fn get(&self, node: usize) -> Reply {
        let (data, stat) = self.nodes[node].clone();
        Reply::Data { data, stat }
    }

    /// Commits a `setData` of the node with index `node`, and returns the reply.
    fn set(&mut self, node: usize, value: u32, zxid: Zxid, client_and_xid: (u32, Xid)) -> Reply {
        let (node_data, stat) = &mut self.nodes[node];
        *node_data = data(value);
        stat.version += 1;
        (stat.mzxid, stat.mtime) = (zxid, zxid.0 as i64);
        stat.data_length = node_data.as_ref().map_or(0, |bytes| bytes.len() as i32);
        let (node_data, stat) = (node_data.clone(), *stat);
        let path = self.paths[node].clone();
        self.commit(
            zxid,
            client_and_xid,
            TxnKind::SetData {
                path,
                data: node_data,
            },
        );
        Reply::Set { stat }
    }
}

/// Returns the minimum CPU time of three repetitions, and the peak additional memory in bytes.
fn measure_time_and_memory(what: impl FnMut()) -> (Duration, usize) {
    ALLOCATOR.reset_peak_usage();
    let before = ALLOCATOR.current_usage();
    let (time, ()) = fastest_of_three(what);
    (time, ALLOCATOR.peak_usage() - before)
}

/// Calls `what` three times. Returns the lowest CPU time and the result of the last call.
fn fastest_of_three<T>(mut what: impl FnMut() -> T) -> (Duration, T) {
    let mut best = Duration::MAX;
    let mut last = None;
    for _ in 0..3 {
        let start = ProcessTime::now();
        last = Some(what());
        best = best.min(start.elapsed());
    }
    (best, last.expect("the check ran"))
}
