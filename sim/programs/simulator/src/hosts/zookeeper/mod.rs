//! Support for real ZooKeeper servers: their configuration, and the state that the simulator
//! derives from the traffic on their ports.
//!
//! On the client port, bytes are converted to and from the simulator's frames. On the quorum port,
//! packets reveal roles and commits. Client histories are therefore checked against the log that
//! the servers agreed on, without trusting what a server reports about itself.

mod class_archive;
mod client_port;
mod configuration;
mod final_reads;
pub(super) mod inference;
mod log;
mod log_files;
mod members;
mod output;
mod placeholders;
mod quorum_streams;
mod release;
mod server_sockets;
mod servers;
mod session_closers;
mod unobservable;
mod versions;
mod warm_up;

pub(crate) use class_archive::RunOnce;
pub(crate) use client_port::EnsembleConnection;
pub(crate) use configuration::{configure_server, tune_compiler, wipe_data};
pub(crate) use final_reads::final_reads;
pub(crate) use log_files::LogFiles;
pub(crate) use members::configuration_of;
pub(crate) use release::executables;
pub use release::find_servers;
pub use versions::server_releases;
pub(crate) use warm_up::warm_up_requests;

use zabsim_collections::Lookup;
use zabsim_types::release::Release;
use zabsim_types::run::Finding;
use zabsim_types::{Time, Zxid};
use zabsim_wire::{ClientConnection, QuorumStream};

/// The observed state of an ensemble of real servers.
#[derive(Default)]
pub(crate) struct Observer {
    /// The first mistake in the servers' pods that the run has revealed, with its time.
    pub(crate) pod_violation: Option<(zabsim_types::Time, zabsim_types::cause::Diagnosis)>,
    pub(crate) servers: Vec<ObservedServer>,
    /// The release of each version that any server runs at any time. `None` is an unknown one.
    pub(crate) releases: Vec<Option<Release>>,
    ports: quorum_streams::ZabPorts,
    /// The proposals and commits in the leaders' packets.
    pub(crate) log: log::ObservedLog,
    /// The log files of a standalone server, which sends no packets from which to build `log`.
    /// `None` for an ensemble.
    pub(crate) standalone_log: Option<LogFiles>,
    /// The first violation in which a new leader lacked a committed transaction, if any.
    lost: Option<Finding>,
    /// The last zxid of each prospective leader's history, by server index. A server has an entry
    /// from the time when it starts to synchronize a learner.
    candidate_histories: Lookup<usize, Zxid>,
}

impl Observer {
    /// Returns the time at which a server that has received SIGTERM is killed, or `None` if the
    /// server is not shutting down.
    pub(crate) fn kill_at(&self, server: usize) -> Option<Time> {
        Some(self.servers.get(server)?.shutdown?.kill_at)
    }
}

/// The observed state of one real server.
#[derive(Default)]
pub(crate) struct ObservedServer {
    /// The server's settings, followed by those after an upgrade. Each has its complete command.
    pub(crate) versions: Vec<zabsim_engine::spec::ProcessSettings>,
    pub(crate) client_port: u16,
    /// The last zxid that the server is known to have applied, and its epoch at that time.
    pub(crate) reached: (Zxid, u32),
    /// Whether the server has served clients at any time in the run.
    pub(crate) has_served: bool,
    /// The graceful stop in progress, from SIGTERM until the process ends. Otherwise `None`.
    pub(crate) shutdown: Option<Shutdown>,
    pub(crate) output: output::ServerOutput,
    /// The connections on the client port, by socket number.
    pub(crate) clients: Lookup<u32, ClientSocket>,
    /// The socket number of each client connection, by its link number in the simulator's network.
    pub(crate) by_link: Lookup<u32, u32>,
    /// The packet parsers on the quorum port, by socket number and direction (`true` for sent
    /// bytes).
    pub(crate) quorum_streams: Lookup<(u32, bool), QuorumStream>,
    /// The sockets that a fault has reset at a packet, and that therefore receive no more data.
    pub(crate) cut_sockets: Vec<u32>,
}

/// A graceful stop in progress.
#[derive(Clone, Copy)]
pub(crate) struct Shutdown {
    /// The time at which the server is killed if it is still running.
    pub(crate) kill_at: Time,
    /// The time from the end of the process to its next start, in microseconds.
    pub(crate) downtime_us: u64,
}

/// A real server's end of a connection from a client.
pub(crate) struct ClientSocket {
    /// The connection's link number in the simulator's network.
    pub(crate) link: u32,
    /// Converts between the client's frames and the server's bytes.
    pub(crate) codec: ClientConnection,
    /// Whether either end has closed the connection.
    pub(crate) is_closed: bool,
}
