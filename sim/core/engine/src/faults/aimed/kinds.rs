//! The table of aimed faults: where each kind applies, how likely it is, and how long it lasts.
//! `script.rs` defines their effects. Changing a row changes the runs of seeds, but no saved run.

use super::site::Class;
use crate::spec::NameFilter;
use zabsim_types::seed_cycles::SEEDS_PER_FAULT_CYCLE;

/// The most that a fault can destroy. A severe fault can hide the damage of a milder one: a restart
/// ends a deadlock, and an expiry deletes an orphaned node. Each seed therefore has a limit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Severity {
    Connection,
    Session,
    Process,
}

/// The highest severity of a seed's faults, and the kinds that the seed favors. Many bugs need the
/// same kind twice, which an even mix rarely gives (Groce et al., "Swarm Testing", ISSTA 2012).
pub(super) type Theme = (Severity, &'static [&'static str]);

/// Consecutive seeds take these themes in turn.
pub(super) const THEMES: [Theme; SEEDS_PER_FAULT_CYCLE as usize] = [
    (
        Severity::Process,
        &["quorum-loss", "server-crash", "clock-jump"],
    ),
    (Severity::Process, &[]),
    (
        Severity::Session,
        &["expire", "hold-expire", "split", "isolate", "dns-outage"],
    ),
    (Severity::Process, &["kill", "kill-before"]),
    (Severity::Connection, &["lose-reply"]),
    (Severity::Session, &["pause", "pause-before"]),
    (Severity::Process, &["power-loss", "outage"]),
    (Severity::Session, &["lose-request", "fail-send", "split"]),
    (Severity::Process, &["restart"]),
    (Severity::Session, &["lose-reply", "lose-request"]),
    (
        Severity::Connection,
        &[
            "server-lag",
            "disconnect",
            "hold-disconnect",
            "reset",
            "overload",
        ],
    ),
];

/// A property of a host, without which a fault could not affect it or would be unfair.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Trait {
    /// The host is not `protected`.
    Machine,
    /// The host has an operating system whose sockets zabsim controls. A test's process has none.
    Kernel,
    /// The host may have read its wall clock.
    WallClock,
    /// The host, or a built-in client, has connected to a server.
    Ensemble,
    /// The host has exchanged data with another program.
    Peers,
    /// The host has opened a connection, or sent a datagram such as a DNS query.
    Network,
    /// It has sent a datagram to another program.
    Datagrams,
    /// It has written a file.
    Writes,
    /// It has synced a file.
    Syncs,
    /// A supervisor restarts the program after a failure, such as a disk error.
    Restarts,
    /// The platform has DNS and middleboxes.
    Cloud,
    /// The platform gives a rescheduled host a new address.
    Pods,
    /// The host is the first container of a pod from a manifest.
    Controlled,
    /// The servers are pods from a manifest.
    ServerPods,
    /// The host has several threads, and the scenario allows preemptions.
    Threads,
    /// The host has sent a burst of requests, or read much data.
    Load,
    /// The program may use TLS for its connections to the servers.
    Tls,
    /// The servers are built in.
    BuiltIn,
    /// The ensemble keeps its data and its quorum without one of its voters.
    Redundant,
    /// The ensemble accepts `reconfig`.
    Reconfigurable,
    /// The scenario asks for the destructive kinds.
    Destructive,
}

/// The hosts that a fault is injected into, relative to the copy that it is aimed at.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Scope {
    /// The copy itself. At a send, the fault also knows the receiver.
    Host,
    /// The copy's links to some of its peers.
    Links,
    /// The copy's links to the other copies of its program.
    Replicas,
    /// All copies of the same program.
    Copies,
    /// All programs.
    Programs,
    /// The server that the copy is connected to.
    Server,
    /// A follower, preferably one with clients.
    Follower,
    Leader,
    /// A majority of the voters.
    Quorum,
    /// All servers.
    Ensemble,
    /// No host, because the kind ends the fault in progress (`ending.rs`).
    Fault,
}

/// How long a fault lasts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Length {
    Instant,
    /// As long as the program takes to stop after SIGTERM.
    Shutdown,
    /// At most about one of the host's timeouts.
    Survived,
    /// More than one of the host's timeouts.
    Expiry,
    /// Either `Survived` or `Expiry`.
    Timeout,
    /// The time until a restart, which usually precedes the expiry of the old session.
    Downtime,
    /// Less than `syncLimit`, so that a follower keeps serving.
    Lag,
    /// A few timeouts. The fault is harmless alone, so later faults overlap it.
    Background,
    /// Long enough for several rounds of timeouts and reconnections.
    Storm,
}

/// One kind of aimed fault.
#[derive(Debug)]
pub struct AimedKind {
    /// The name in labels, reports and `[random]`.
    pub name: &'static str,
    /// The relative probability for each [`Class`].
    weights: [u8; 6],
    pub(super) severity: Severity,
    pub(super) scope: Scope,
    pub(super) length: Length,
    pub(super) needs: &'static [Trait],
}

impl AimedKind {
    /// Returns the position in [`AIMED_KINDS`].
    pub(super) fn index(&self) -> usize {
        AIMED_KINDS
            .iter()
            .take_while(|it| it.name != self.name)
            .count()
    }

    /// Whether `filter` allows the kind. Excluding a kind also excludes those that have its effect,
    /// unless the filter names them.
    pub(super) fn is_allowed(&self, filter: &NameFilter) -> bool {
        let effects: &[&str] = match self.name {
            "fail-send" | "hold-disconnect" => &["disconnect", "reset"],
            "hold-expire" => &["disconnect", "expire"],
            "refuse" => &["disconnect", "reset", "cut", "isolate"],
            "dns-outage" => &["disconnect", "reset", "dns-unreachable", "dns-missing"],
            "overload" => &["disconnect", "stall"],
            "server-replace" => &["server-crash"],
            "server-restarts" | "server-reconfig" => &["server-crash", "failover"],
            _ => &[],
        };
        let is_excluded = filter.excluded.iter().any(|it| effects.contains(&&**it));
        filter.allows(&[self.name]) && (!is_excluded || !filter.included.is_empty())
    }

    /// Whether the kind has a lasting effect on a program, which another step can end.
    pub(super) fn is_endable(&self) -> bool {
        matches!(self.scope, Scope::Host | Scope::Links | Scope::Replicas)
            && matches!(
                self.length,
                Length::Survived | Length::Expiry | Length::Timeout
            )
    }

    pub(super) fn is_pause(&self) -> bool {
        matches!(self.name, "pause" | "pause-before")
    }

    pub(super) fn weight(&self, class: Class) -> u64 {
        self.weights[class as usize].into()
    }
}

macro_rules! kinds {
    ($($name:literal $weights:tt $severity:ident $scope:ident $length:ident $($needs:ident)*;)*) => {
        &[$(AimedKind {
            name: $name,
            weights: $weights,
            severity: Severity::$severity,
            scope: Scope::$scope,
            length: Length::$length,
            needs: &[$(Trait::$needs),*],
        }),*]
    };
}

/// All kinds of aimed faults.
pub const AIMED_KINDS: &[AimedKind] = kinds! {
    // The weights are for: timed, update, read, event, disk, send.
    "lose-request"      [0, 5, 6, 0, 0, 4]   Connection Host     Instant;
    "lose-reply"        [0, 12, 3, 0, 0, 8]  Connection Host     Instant;
    "disconnect"        [2, 0, 0, 3, 0, 0]   Connection Host     Instant    Ensemble;
    "cut"               [6, 2, 3, 3, 0, 0]   Connection Host     Survived   Ensemble;
    "block-replies"     [2, 2, 0, 0, 0, 0]   Connection Host     Timeout    Ensemble;
    "stall"             [1, 0, 1, 0, 0, 0]   Connection Host     Timeout    Ensemble;
    "delay"             [2, 0, 0, 0, 0, 0]   Connection Host     Background Ensemble;
    "expire"            [20, 5, 3, 6, 0, 0]  Session    Host     Expiry     Ensemble;
    "pause"             [6, 3, 4, 4, 0, 2]   Connection Host     Timeout    Machine;
    "pause-before"      [0, 6, 0, 0, 0, 6]   Connection Host     Timeout    Machine;
    "kill"              [8, 8, 4, 4, 6, 6]   Process    Host     Downtime   Machine;
    "kill-before"       [0, 8, 0, 0, 0, 4]   Process    Host     Downtime   Machine;
    "power-loss"        [8, 6, 0, 2, 12, 6]  Process    Host     Downtime   Machine;
    "restart"           [6, 3, 0, 3, 0, 2]   Process    Host     Shutdown   Machine;
    "rolling-restart"   [2, 0, 0, 0, 0, 0]   Process    Copies   Shutdown   Machine;
    "outage"            [4, 0, 0, 0, 2, 3]   Process    Programs Downtime   Machine;
    "split"             [10, 0, 0, 0, 0, 4]  Connection Replicas Timeout    Peers;
    "isolate"           [5, 0, 0, 0, 0, 3]   Connection Host     Timeout    Peers;
    "partition"         [6, 0, 0, 0, 0, 3]   Connection Links    Timeout    Peers;
    "one-way"           [2, 0, 0, 0, 0, 0]   Connection Links    Timeout    Peers;
    "reset"             [2, 0, 0, 0, 0, 0]   Connection Links    Instant    Peers Kernel;
    "slow-link"         [3, 0, 0, 0, 0, 0]   Connection Links    Background Peers;
    "datagram-loss"     [4, 0, 0, 0, 0, 0]   Connection Host     Background Datagrams;
    "slow-disk"         [2, 0, 0, 0, 0, 0]   Connection Host     Background Machine Syncs;
    "fsync-error"       [2, 0, 0, 0, 2, 0]   Process    Host     Instant    Machine Syncs Restarts;
    "disk-full"         [2, 0, 0, 0, 1, 0]   Process    Host     Downtime   Machine Writes Restarts;
    "clock-jump"        [3, 0, 0, 0, 0, 0]   Connection Host     Background Machine WallClock;
    "clock-drift"       [1, 0, 0, 0, 0, 0]   Connection Host     Background Machine WallClock;
    "server-crash"      [3, 1, 1, 0, 0, 0]   Connection Server   Downtime   Ensemble;
    "server-pause"      [1, 0, 0, 0, 0, 0]   Connection Server   Timeout    Ensemble;
    "server-isolate"    [2, 1, 0, 0, 0, 0]   Connection Server   Timeout    Ensemble;
    "server-lag"        [4, 3, 2, 0, 0, 0]   Connection Follower Lag        Ensemble;
    "failover"          [2, 2, 0, 0, 0, 0]   Connection Leader   Downtime   Ensemble;
    "quorum-loss"       [6, 0, 0, 0, 0, 0]   Connection Quorum   Timeout    Ensemble;
    "dns-unreachable"   [4, 0, 0, 0, 0, 0]   Connection Host     Background Cloud Network;
    "dns-slow"          [3, 0, 0, 0, 0, 0]   Connection Host     Background Cloud Network;
    "dns-stale"         [3, 0, 0, 0, 0, 0]   Connection Host     Background Pods Network;
    "dns-missing"       [3, 0, 0, 0, 0, 0]   Connection Host     Background Pods Peers;
    "drop-idle"         [4, 0, 0, 0, 0, 0]   Connection Host     Background Cloud Network;
    "reschedule"        [8, 0, 0, 0, 0, 0]   Process    Host     Downtime   Pods Machine;
    "server-reschedule" [8, 0, 0, 0, 0, 0]   Connection Server   Downtime   Pods Ensemble;
    "eviction"          [8, 0, 0, 0, 0, 0]   Process    Copies   Shutdown   Controlled Machine;
    "server-eviction"   [6, 0, 0, 0, 0, 0]   Connection Server   Expiry     ServerPods Ensemble;
    "server-rollout"    [6, 0, 0, 0, 0, 0]   Connection Server   Expiry     ServerPods Ensemble;
    "end"               [0, 4, 1, 2, 3, 6]   Connection Fault    Instant;
    "end-before"        [0, 3, 1, 0, 0, 4]   Connection Fault    Instant;
    "fail-send"         [0, 2, 3, 2, 0, 3]   Connection Host     Instant    Network;
    "refuse"            [2, 0, 0, 0, 0, 2]   Connection Host     Survived   Network;
    "hold-disconnect"   [0, 2, 2, 2, 0, 0]   Connection Host     Instant    Machine Ensemble Threads;
    "hold-expire"       [0, 2, 4, 4, 0, 0]   Session    Host     Expiry     Machine Ensemble Threads;
    "overload"          [6, 0, 0, 0, 0, 0]   Connection Ensemble Storm      Load;
    "server-restarts"   [2, 0, 0, 0, 0, 0]   Connection Ensemble Timeout    Ensemble;
    "server-replace"    [2, 0, 0, 0, 0, 0]   Connection Follower Downtime   Ensemble Redundant;
    "server-reconfig"   [4, 0, 0, 0, 0, 0]   Connection Server   Timeout    Ensemble Reconfigurable;
    "delete-node"       [8, 3, 2, 0, 0, 0]   Session    Host     Instant    Destructive Ensemble;
    "rebuild"           [8, 0, 0, 0, 0, 0]   Session    Ensemble Downtime   Destructive Ensemble BuiltIn;
    "restore"           [8, 0, 0, 0, 0, 0]   Session    Ensemble Survived   Destructive Ensemble BuiltIn;
    "expire-certificate" [8, 0, 0, 0, 0, 0]  Connection Host     Timeout    Destructive Ensemble Tls;
    "dns-outage"        [10, 0, 0, 0, 0, 0]  Connection Host     Timeout    Cloud Ensemble;
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_theme_favors_only_kinds_that_it_allows() {
        for (severity, favorites) in THEMES {
            for name in favorites {
                let kind = AIMED_KINDS.iter().find(|kind| kind.name == *name);
                assert!(kind.is_some_and(|it| it.severity <= severity), "{name}");
            }
        }
    }
}
