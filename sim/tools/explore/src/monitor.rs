//! Reports the servers' effects to the simulator's invariants, in the order that
//! [`zabsim_invariants`] requires.
//!
//! The checks that rebuild a ZooKeeper data tree from disk do not run, because the explored
//! application is not ZooKeeper's. The checks of clients and sessions have nothing to examine.

use crate::hashing::Shared;
use crate::step::SERVERS;
use serde::{Deserialize, Serialize};
use std::hash::{Hash, Hasher};
use zab::{
    DiskOp, Epoch, InjectedBugs, LinkId, Message, Note, PeerId, QuorumConfig, Role, Ticket, Zxid,
};
use zabsim_invariants::{Checks, Facts, Files, Observed};
use zabsim_types::run::Verdict;
use zabsim_types::{ServerId, Time};

/// A violated invariant, or a panic in `zab`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Violation {
    /// The ID of the check, as in `zabsim list checks`, or [`Violation::PANIC`].
    pub check: String,
    /// The stable code that identifies the kind of violation within its check.
    pub code: String,
    /// A description for display.
    pub message: String,
}

impl Violation {
    /// The `check` and `code` of a panic.
    pub const PANIC: &str = "panic";

    /// Returns the exit code of a simulated run with this violation.
    pub(crate) fn exit_code(&self) -> u8 {
        match self.check == Violation::PANIC {
            true => Verdict::Crashed.exit_code(),
            false => Verdict::Fail.exit_code(),
        }
    }

    /// Whether both violations break the same rule, possibly on different servers.
    pub(crate) fn is_same_kind(&self, other: &Violation) -> bool {
        self.check == other.check && self.code == other.code
    }
}

/// Something that a server did, or that happened to it. The owned form of [`Observed`].
#[derive(Hash)]
pub(crate) enum Observation {
    Booted,
    /// The server crashed, and will restart from these files.
    Crashed(Files),
    /// The server changed its role or phase while these files were durable.
    Role(Role, Files),
    Note(Note),
    Sent {
        to: u8,
        link: LinkId,
        message: Shared<Message>,
    },
    DiskIssued(DiskOp),
    /// The disk operation with this ticket is durable. `removes` is true if it was a truncation,
    /// deletion or rename, which can remove transactions from the disk.
    DiskDone {
        ticket: Ticket,
        removes: bool,
    },
    /// The application applied `zxid`, and its state now has this digest.
    Applied {
        zxid: Zxid,
        digest: u64,
        committed: bool,
    },
    /// The application loaded a snapshot at this zxid.
    Restored(Zxid),
    /// The server stopped itself for this reason.
    Fatal(String),
}

/// Returns the configuration of the explored ensemble.
pub(crate) fn quorum() -> QuorumConfig {
    QuorumConfig::majority(SERVERS.map(PeerId))
}

/// The state of the checks in one execution.
#[derive(Clone)]
pub(crate) struct Monitor(Checks);

impl Hash for Monitor {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash_zab_state(state);
    }
}

impl Monitor {
    /// Returns the checks for three servers with freshly formatted disks.
    pub(crate) fn new(bugs: InjectedBugs) -> Monitor {
        Monitor(Checks::new(Facts {
            quorum: quorum(),
            joiners: [].into(),
            first_configuration: None,
            accepted: Epoch(0),
            injected: bugs,
            // Only the checks of clients read these two settings.
            outstanding_max: u32::MAX,
            tick_us: 1,
        }))
    }

    /// Returns the state of the checks after `observations`, each of which has its server's ID.
    /// `are_connected` returns whether either of two servers then has an open link to the other.
    pub(crate) fn after<'a>(
        &self,
        observations: impl Iterator<Item = (u8, &'a Observation)>,
        are_connected: impl Fn(u8, u8) -> bool,
    ) -> Result<Monitor, Violation> {
        let mut checks = self.0.clone();
        for (server, observation) in observations {
            observe(&mut checks, ServerId(server), observation);
            if let Some(violation) = checks.violation() {
                return Err(Violation {
                    check: violation.check.into(),
                    code: checks.cause().unwrap_or_default().code.to_string(),
                    message: violation.message,
                });
            }
        }
        checks.prune(|a, b| are_connected(a.0, b.0));
        Ok(Monitor(checks))
    }
}

fn observe(checks: &mut Checks, server: ServerId, observation: &Observation) {
    use zabsim_server::Note::{Applied, Restored};
    let service_note;
    let observed = match observation {
        Observation::Booted => Observed::Booted,
        Observation::Crashed(_) => Observed::Crashed,
        Observation::Role(role, _) => Observed::Role(role),
        Observation::Note(note) => Observed::Zab(note),
        Observation::Sent { to, link, message } => Observed::Sent {
            to: ServerId(*to),
            link: *link,
            message,
        },
        Observation::DiskIssued(op) => Observed::Disk(op),
        Observation::DiskDone { ticket, .. } => Observed::DiskDone(*ticket),
        &Observation::Applied {
            zxid,
            digest,
            committed,
        } => {
            service_note = Applied {
                zxid: zabsim_types::Zxid(zxid.0),
                digest: Some(digest),
                committed,
            };
            Observed::Service(&service_note)
        }
        Observation::Restored(zxid) => {
            service_note = Restored {
                zxid: zabsim_types::Zxid(zxid.0),
            };
            Observed::Service(&service_note)
        }
        Observation::Fatal(reason) => Observed::Fatal(reason),
    };
    checks.observe(Time::ZERO, server, &observed);
    match observation {
        Observation::Crashed(files) => checks.at_crash(Time::ZERO, server, files),
        Observation::Role(_, files) => checks.at_role_change(Time::ZERO, server, files),
        _ => {}
    }
}
