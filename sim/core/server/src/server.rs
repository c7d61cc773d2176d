//! One server process, which consists of a ZAB peer (replication) and the service (tree, sessions
//! and watches). Each step passes events between the two until neither has more work.
//!
//! The effects of both are emitted in the order in which they occur. A crash between any two
//! effects is therefore a crash that a real process could suffer.

pub(crate) mod monitor;

use crate::auth::Identities;
use crate::bugs::BreakableRules;
use crate::prepare::Ensemble;
use crate::service::{Out, Service};
use crate::{Config, ConnId, Effect, Input, Timer};
use std::collections::VecDeque;
use std::net::Ipv4Addr;
use zab::{Message, Peer, Role, Time};
use zabsim_types::Zxid;
use zabsim_types::access::AccessControl;

/// One server of an ensemble. The crate documentation lists the duties of its driver.
pub struct Server {
    peer: Peer,
    pub(crate) service: Service,
    /// Pending inputs for the peer. Empty between steps.
    inputs: VecDeque<zab::Input>,
    /// A reused buffer for the peer's effects. Empty between steps.
    peer_effects: Vec<zab::Effect>,
}

impl Server {
    /// Creates a server. Its first input must be `Input::Zab(zab::Input::Boot)`.
    pub fn new(config: Config) -> Server {
        Server {
            peer: Peer::new(config.zab.clone()),
            service: Service::new(config),
            inputs: VecDeque::new(),
            peer_effects: Vec::new(),
        }
    }

    /// Like [`new`](Server::new), but the database starts as `initial` instead of empty. All
    /// servers of an ensemble, and all restarts of each, must use the same state.
    pub fn starting_from(config: Config, initial: std::sync::Arc<crate::InitialState>) -> Server {
        let mut server = Server::new(config);
        server.service.start_from(initial);
        server
    }

    /// Replaces the default access control settings. Call this before the first step.
    #[doc(hidden)]
    pub fn set_access_control(&mut self, access: AccessControl) {
        self.service.access = access;
    }

    /// Processes one input and appends the effects to `out`. The driver must perform them in order.
    pub fn step(&mut self, now: Time, input: Input, out: &mut Vec<Effect>) {
        let mut outputs = Out {
            effects: out,
            zab: &mut self.inputs,
        };
        match input {
            Input::Zab(zab::Input::Message { link, message })
                if is_unreadable(&message, &self.service.config) =>
            {
                let close = zab::Effect::CloseLink { link };
                outputs.effects.push(Effect::Zab(close));
                self.step_peer(now, zab::Input::LinkBroken { link }, out);
            }
            Input::Zab(input) => self.step_peer(now, input, out),
            Input::Timer(Timer::Zab(timer)) => self.step_peer(now, zab::Input::Timer(timer), out),
            Input::Timer(Timer::Sessions) => self.service.on_sessions_timer(now, &mut outputs),
            Input::Timer(Timer::ReadOnly) => self.service.on_read_only_timer(now, &mut outputs),
            Input::Run(stage) => {
                let peer = &self.peer;
                let ensemble = Ensemble {
                    reconfiguring: peer.membership().pending().is_some(),
                    has_synced_quorum: &|quorum| peer.may_reconfigure(quorum).is_ok(),
                };
                self.service.run(stage, now, &ensemble, &mut outputs);
            }
            Input::ClientOpened { conn } => self.service.on_client_opened(conn, &mut outputs),
            Input::ClientFrame { conn, frame } => {
                self.service
                    .on_client_frame(conn, *frame, now, &mut outputs);
            }
            Input::ClientClosed { conn } => self.service.on_client_closed(conn),
            Input::ExpireSession { session } => {
                self.service.on_expire_session(session, now, &mut outputs);
            }
        }
        while let Some(input) = self.inputs.pop_front() {
            self.step_peer(now, input, out);
        }
    }

    /// Passes one input to the peer, and routes the resulting effects.
    fn step_peer(&mut self, now: Time, input: zab::Input, out: &mut Vec<Effect>) {
        self.peer.step(now, input, &mut self.peer_effects);
        let mut outputs = Out {
            effects: out,
            zab: &mut self.inputs,
        };
        for effect in self.peer_effects.drain(..) {
            route_peer_effect(&mut self.service, effect, now, &mut outputs);
        }
    }

    /// Sets the client address that `ip` ACLs and `whoAmI` use for a connection. Call this directly
    /// after the step with [`Input::ClientOpened`]. It has no effect on a refused connection.
    pub fn set_client_address(&mut self, conn: ConnId, address: Ipv4Addr) {
        if let Some(conn) = self.service.clients.conns.get_mut(&conn) {
            conn.ids = Identities::from_address(address);
        }
    }

    /// The peer's current role.
    pub fn role(&self) -> Role {
        self.peer.role()
    }

    /// The ZAB peer, which checks and fault triggers inspect.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// The zxid of the last transaction applied to the tree.
    pub fn applied(&self) -> Zxid {
        self.service.db.applied()
    }

    /// The digest of the tree and session table at [`applied`](Server::applied). `None` while the
    /// log is being replayed over a fuzzy snapshot (one written during updates).
    pub fn digest(&self) -> Option<u64> {
        self.service.db.digest()
    }

    /// Whether the server is serving clients as part of a quorum. False in read-only mode.
    pub fn is_serving(&self) -> bool {
        self.service.is_serving()
    }

    /// Describes what the server is waiting for, for the report of a stuck run.
    pub fn waiting_for(&self) -> String {
        let (peer, queues) = (self.peer.waiting_for(), self.service.waiting_for());
        match queues.is_empty() {
            true => peer,
            false => format!("{peer} ({queues})"),
        }
    }

    /// Whether the server is serving and, if it leads, has no outstanding proposal.
    pub fn is_settled(&self) -> bool {
        self.peer.is_settled()
    }
}

/// Whether the injected bug `LongRecordUnread` rejects this message (ZOOKEEPER-4306).
///
/// ZooKeeper limits records between servers to twice the client frame limit. A follower or observer
/// that receives a larger record disconnects from its leader. The same happens with every later
/// leader whose log contains the record.
fn is_unreadable(message: &Message, config: &Config) -> bool {
    !config.zab.bugs.reads_records_of_any_length()
        && match message {
            Message::Proposal(txn)
            | Message::Inform(txn)
            | Message::InformAndActivate { txn, .. } => {
                txn.payload().len() > 2 * config.rules.frame_bytes_max
            }
            _ => false,
        }
}

/// Routes an effect of the peer. Application effects go to the service, role changes to both the
/// service and the driver, and all others to the driver.
fn route_peer_effect(service: &mut Service, effect: zab::Effect, now: Time, out: &mut Out<'_>) {
    match effect {
        zab::Effect::SetTimer { timer, at } => out.effects.push(Effect::SetTimer {
            timer: Timer::Zab(timer),
            at,
        }),
        zab::Effect::Deliver { txn, delivery } => {
            service.deliver(txn.zxid, txn.payload(), delivery, out);
        }
        zab::Effect::SyncDone { id } => service.on_sync_done(id, out),
        zab::Effect::SyncLost { id } => service.on_sync_lost(id, out),
        zab::Effect::Restore { zxid, chunks } => service.restore(zxid, &chunks, out),
        zab::Effect::BeginSnapshot { snapshot, zxid } => {
            service.begin_snapshot(snapshot, zxid, out);
        }
        zab::Effect::AbandonSnapshot { snapshot } => service.abandon_snapshot(snapshot),
        zab::Effect::RequestReceived { payload, .. } => service.on_request(&payload, out),
        zab::Effect::FromLearner { from, payload } => {
            service.on_from_learner(from, &payload, now, out);
        }
        zab::Effect::FromLeader { payload } => service.on_from_leader(&payload, out),
        zab::Effect::RoleChanged(role) => {
            out.effects
                .push(Effect::Zab(zab::Effect::RoleChanged(role)));
            service.on_role(role, now, out);
        }
        other @ (zab::Effect::Notify { .. }
        | zab::Effect::Connect { .. }
        | zab::Effect::Send { .. }
        | zab::Effect::CloseLink { .. }
        | zab::Effect::Disk(_)
        | zab::Effect::Fatal { .. }
        | zab::Effect::Note(_)) => out.effects.push(Effect::Zab(other)),
    }
}
