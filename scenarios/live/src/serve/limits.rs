//! Limits on the number of client connections and on how long they may be idle.

use std::time::Duration;
use zabsim_wire::HANDSHAKE_MS;

/// The file descriptors reserved for uses other than client connections.
const RESERVED_FILES: u64 = 64;

/// Limits that apply across all client connections.
#[derive(Clone, Copy, Debug)]
pub struct ConnectionLimits {
    /// The maximum number of open connections, including those that have not completed a handshake.
    pub connections: usize,
    /// How long a connection may take to send its handshake or control command.
    pub handshake: Duration,
    /// How long a closing connection may stay open while its client neither reads nor closes.
    pub closing: Duration,
}

impl Default for ConnectionLimits {
    fn default() -> ConnectionLimits {
        ConnectionLimits {
            connections: 10_000,
            handshake: Duration::from_millis(HANDSHAKE_MS),
            closing: Duration::from_secs(1),
        }
    }
}

impl ConnectionLimits {
    /// Returns the default limits, with the connections capped by the process's file descriptor
    /// limit. Raises the soft limit first if possible.
    pub fn of_this_process() -> ConnectionLimits {
        let mut limits = ConnectionLimits::default();
        if let Some(files) = raise_open_file_limit(limits.connections as u64 + RESERVED_FILES) {
            let max_connections = usize::try_from(files.saturating_sub(RESERVED_FILES).max(1));
            limits.connections = limits
                .connections
                .min(max_connections.unwrap_or(usize::MAX));
        }
        limits
    }

    /// Returns the warning for reaching the connection limit.
    pub(super) fn limit_warning(&self) -> String {
        let max_connections = self.connections;
        let reason = match max_connections < ConnectionLimits::default().connections {
            true => format!(
                "this process may open only {} files; raise the hard limit (`ulimit -Hn`)",
                max_connections as u64 + RESERVED_FILES
            ),
            false => "close some connections, or start another `zabsim serve`".to_string(),
        };
        format!("{max_connections} connections are open, so new ones are rejected\nhint: {reason}")
    }
}

/// Raises the soft `RLIMIT_NOFILE` toward `wanted` and returns the resulting limit, or `None` if
/// unlimited.
#[cfg(unix)]
fn raise_open_file_limit(wanted: u64) -> Option<u64> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let granted = maximum.map_or(wanted, |maximum| maximum.min(wanted));
    if current.is_none_or(|current| current >= granted) {
        return current;
    }
    let raised = Rlimit {
        current: Some(granted),
        maximum,
    };
    match setrlimit(Resource::Nofile, raised) {
        Ok(()) => Some(granted),
        Err(_) => current,
    }
}

#[cfg(not(unix))]
fn raise_open_file_limit(_wanted: u64) -> Option<u64> {
    None
}
