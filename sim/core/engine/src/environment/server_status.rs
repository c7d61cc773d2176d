//! A summary of a server's state, and its responses to the four-letter words `srvr` and `isro`.
//!
//! The responses are in ZooKeeper 3.9's format. They go to clients of `zabsim serve` and to
//! programs that run in virtual time.

use std::fmt::Write;
use zabsim_types::Zxid;

/// A server's state at one moment. The caller, which owns the sockets, fills in the traffic
/// counters.
#[derive(Clone, PartialEq, Debug, Default)]
#[non_exhaustive]
pub struct ServerStatus {
    /// Whether the server's process is running.
    pub is_up: bool,
    /// `leader`, `follower`, `observer`, `standalone` or `read-only`; `None` if it is not serving.
    pub mode: Option<&'static str>,
    /// The zxid of the last transaction that the server applied.
    pub applied: Zxid,
    /// The number of nodes as ZooKeeper counts them: the root counts twice, as `""` and as `/`.
    pub node_count: usize,
    /// The number of open client connections.
    pub connections: usize,
    /// The number of packets received from clients.
    pub received: u64,
    /// The number of packets sent to clients.
    pub sent: u64,
    /// The number of in-flight requests.
    pub outstanding: usize,
    /// Minimum, average and maximum request latency, in milliseconds.
    pub latency_ms: (u64, f64, u64),
}

impl ServerStatus {
    /// The version that simulated servers report.
    pub const VERSION: &str = "3.10.0-zabsim, built on 2026-11-10 16:53 UTC";

    /// The response to most four-letter words while a server has no quorum.
    pub const NOT_SERVING: &str = "This ZooKeeper instance is not currently serving requests\n";

    /// The response to `isro`.
    pub fn isro(&self) -> &'static str {
        match self.mode {
            None => "null",
            Some("read-only") => "ro",
            Some(_) => "rw",
        }
    }

    /// Returns the response to `srvr`. If the caller passes the formatted list of connections as
    /// `clients`, returns the response to `stat` instead.
    pub fn srvr(&self, clients: Option<&str>) -> String {
        let Some(mode) = self.mode else {
            return Self::NOT_SERVING.to_string();
        };
        let mut text = format!("Zookeeper version: {}\n", Self::VERSION);
        if mode == "read-only" {
            text += "READ-ONLY mode; serving only read-only clients\n";
        }
        if let Some(clients) = clients {
            let _ = writeln!(text, "Clients:\n{clients}");
        }
        let (min, average, max) = self.latency_ms;
        let _ = writeln!(text, "Latency min/avg/max: {min}/{average:?}/{max}");
        let _ = writeln!(text, "Received: {}\nSent: {}", self.received, self.sent);
        let _ = writeln!(text, "Connections: {}", self.connections);
        let _ = writeln!(text, "Outstanding: {}", self.outstanding);
        let _ = writeln!(text, "Zxid: {:#x}\nMode: {mode}", self.applied.0);
        let _ = writeln!(text, "Node count: {}", self.node_count);
        if mode == "leader" {
            // ZooKeeper prints -1 for a size that it has not measured.
            text += "Proposal sizes last/min/max: -1/-1/-1\n";
        }
        text
    }
}
