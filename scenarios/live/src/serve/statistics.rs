//! Traffic statistics of servers and connections. Admin commands such as `stat` and `cons` report
//! them.

use std::collections::VecDeque;
use std::fmt;
use std::net::SocketAddr;
use zabsim_types::{ClientFrame, Op, ServerFrame, SessionId, Time};

/// Packet counts and request latencies since the start, or since they were reset with `srst` or
/// `crst`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counters {
    pub(crate) received: u64,
    pub(crate) sent: u64,
    /// The number of responses whose latency the following fields summarize.
    responses: u64,
    total_ms: u64,
    min_ms: Option<u64>,
    max_ms: u64,
}

impl Counters {
    fn add_latency(&mut self, ms: u64) {
        self.responses += 1;
        self.total_ms += ms;
        self.min_ms = Some(self.min_ms.map_or(ms, |min| min.min(ms)));
        self.max_ms = self.max_ms.max(ms);
    }

    /// Minimum, average and maximum latency in milliseconds. The average has four decimals.
    pub(crate) fn latency_ms(&self) -> (u64, f64, u64) {
        let average = self.total_ms as f64 / self.responses.max(1) as f64;
        (
            self.min_ms.unwrap_or(0),
            (average * 1e4).round() / 1e4,
            self.max_ms,
        )
    }
}

/// The statistics of one connection. Displays as its line in the response to `cons`.
#[derive(Debug)]
pub(crate) struct ConnectionStatistics {
    pub(crate) peer: SocketAddr,
    pub(crate) counters: Counters,
    pub(crate) session: SessionId,
    /// When the connection was accepted, in milliseconds since 1970.
    established_ms: u64,
    /// The negotiated session timeout, or 0 before the handshake.
    timeout_ms: u32,
    /// The name and arrival time of each in-flight request.
    in_flight: VecDeque<(&'static str, Time)>,
    /// ZooKeeper's short name for the last completed request, or `NA` if there is none.
    last_operation: &'static str,
    /// The last non-negative xid in a reply, or -1 if there is none.
    last_xid: i64,
    /// The last zxid in a reply, or `u64::MAX` if there is none.
    last_zxid: u64,
    /// The virtual time of the last response.
    last_response: Time,
    last_latency_ms: u64,
}

impl ConnectionStatistics {
    pub(crate) fn new(peer: SocketAddr, established_ms: u64) -> ConnectionStatistics {
        ConnectionStatistics {
            peer,
            counters: Counters::default(),
            session: SessionId::NONE,
            established_ms,
            timeout_ms: 0,
            in_flight: VecDeque::new(),
            last_operation: "NA",
            last_xid: -1,
            last_zxid: u64::MAX,
            last_response: Time::ZERO,
            last_latency_ms: 0,
        }
    }

    /// The number of in-flight requests.
    pub(crate) fn outstanding(&self) -> usize {
        self.in_flight.len()
    }

    /// Counts a frame from the client, here and in the server's `totals`.
    pub(crate) fn receive(&mut self, frame: &ClientFrame, now: Time, totals: &mut Counters) {
        self.counters.received += 1;
        totals.received += 1;
        self.in_flight.push_back((abbreviation(frame), now));
    }

    /// Counts a frame to the client, here and in the server's `totals`.
    pub(crate) fn send(&mut self, frame: &ServerFrame, now: Time, totals: &mut Counters) {
        self.counters.sent += 1;
        totals.sent += 1;
        match frame {
            ServerFrame::Event { .. } => return,
            ServerFrame::Connected(reply) => {
                (self.session, self.timeout_ms) = (reply.session, reply.timeout_ms);
            }
            ServerFrame::Reply { xid, zxid, .. } => {
                self.last_zxid = zxid.0;
                if xid.0 >= 0 {
                    self.last_xid = xid.0.into();
                }
            }
            ServerFrame::Pong { zxid } | ServerFrame::WatchesSet { zxid } => {
                self.last_zxid = zxid.0
            }
        }
        if let Some((operation, since)) = self.in_flight.pop_front() {
            let latency_ms = now.0.saturating_sub(since.0) / 1_000;
            (self.last_operation, self.last_response) = (operation, now);
            self.last_latency_ms = latency_ms;
            self.counters.add_latency(latency_ms);
            totals.add_latency(latency_ms);
        }
    }

    /// Returns this connection's line in the response to `stat`, without the closing parenthesis.
    pub(crate) fn summary(&self) -> String {
        // In ZooKeeper, the number in brackets is the socket's Java NIO interest set, which is 1
        // while the server reads from the socket.
        let interest_set = u8::from(self.session != SessionId::NONE);
        let Counters { received, sent, .. } = self.counters;
        let (peer, queued) = (self.peer, self.outstanding());
        format!(" /{peer}[{interest_set}](queued={queued},recved={received},sent={sent}")
    }
}

impl fmt::Display for ConnectionStatistics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.summary())?;
        if self.session != SessionId::NONE {
            let (min, average, max) = self.counters.latency_ms();
            write!(f, ",sid={:#x},lop={}", self.session.0, self.last_operation)?;
            write!(f, ",est={},to={}", self.established_ms, self.timeout_ms)?;
            write!(f, ",lcxid={:#x},lzxid={:#x}", self.last_xid, self.last_zxid)?;
            write!(
                f,
                ",lresp={},llat={}",
                self.last_response.as_ms(),
                self.last_latency_ms
            )?;
            write!(f, ",minlat={min},avglat={},maxlat={max}", average as u64)?;
        }
        f.write_str(")")
    }
}

/// ZooKeeper's short name for a request.
fn abbreviation(frame: &ClientFrame) -> &'static str {
    let op = match frame {
        ClientFrame::Connect(_) => return "SESS",
        ClientFrame::Ping => return "PING",
        ClientFrame::SetWatches { .. } => return "SETW",
        ClientFrame::Request { op, .. } => op,
    };
    match op {
        Op::Create { .. } => "CREA",
        Op::Delete { .. } | Op::DeleteContainer { .. } => "DELE",
        Op::SetData { .. } => "SETD",
        Op::SetAcl { .. } => "SETA",
        Op::GetData { .. } => "GETD",
        Op::GetAcl { .. } => "GETA",
        Op::GetChildren { .. } => "GETC",
        Op::GetAllChildrenNumber { .. } => "GETACN",
        Op::Exists { .. } => "EXIS",
        Op::Check { .. } => "CHEC",
        Op::Multi { .. } => "MULT",
        Op::MultiRead { .. } => "MLTR",
        Op::Sync { .. } => "SYNC",
        Op::Reconfig { .. } => "RECO",
        Op::AddWatch { .. } => "ADDW",
        Op::CheckWatches { .. } => "CHKW",
        Op::RemoveWatches { .. } => "REMW",
        Op::CloseSession => "CLOS",
        _ => "NA",
    }
}
