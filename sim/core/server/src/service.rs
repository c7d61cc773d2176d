//! The service: everything in a server except its ZAB peer. It consumes the peer's deliveries and
//! clients' frames, and produces inputs for the peer and frames for clients. A *learner* is a
//! server that is a follower or an observer.
//!
//! The apply queue holds committed transactions, completed syncs and a marker that starts serving,
//! in the order in which the peer delivered them. A server that has just joined therefore serves no
//! client until it has applied the commits from synchronization (ZOOKEEPER-2807). Likewise, a new
//! leader never validates a request against a tree that lags its history.
//!
//! Applying a transaction updates the session table, the tree and the last applied zxid. The
//! service then emits a note, fires watches, replies to the requester and executes that
//! connection's waiting reads. A watch event thus precedes every reply computed from the same or a
//! later state, and no reply carries an unapplied zxid (ZOOKEEPER-1412).
//!
//! Source: ZooKeeper 3.9 `CommitProcessor`, `FinalRequestProcessor`, `LearnerZooKeeperServer`.

pub(crate) mod connections;
pub(crate) mod local_sessions;
pub(crate) mod read_only;
pub(crate) mod replies;
pub(crate) mod watches;

use crate::bugs::BreakableRules;
use crate::database::initial_state::InitialState;
use crate::database::snapshot::{SnapshotWriter, restore};
use crate::database::tree::SYSTEM_NODES;
use crate::database::{Database, Outcome};
use crate::encoding::request::{Request, SessionMessage};
use crate::encoding::txn::{Txn, TxnBody};
use crate::prepare::Ensemble;
use crate::prepare::leader::{Leader, Revalidation};
use crate::{Config, Effect, Note, Stage, Timer};
use connections::Clients;
use local_sessions::LocalSessions;
use read_only::ReadOnly;
use std::collections::VecDeque;
use std::sync::Arc;
use zab::{Delivery, Payload, PeerId, PeerState, Phase, Role, SnapshotId, SyncId, Time};
use zabsim_collections::SortedMap;
use zabsim_types::access::AccessControl;
use zabsim_types::{SessionId, Zxid};

/// The outputs of the service during one step.
pub(crate) struct Out<'a> {
    /// Effects for the driver, which performs the server's I/O.
    pub(crate) effects: &'a mut Vec<Effect>,
    /// Inputs for the peer, in order.
    pub(crate) zab: &'a mut VecDeque<zab::Input>,
}

impl Out<'_> {
    pub(crate) fn note(&mut self, note: Note) {
        self.effects.push(Effect::Note(note));
    }
}

/// The state of a server outside its ZAB peer.
pub(crate) struct Service {
    pub(crate) config: Config,
    pub(crate) access: AccessControl,
    pub(crate) db: Database,
    /// The state before the first transaction, or `None` for an empty database.
    initial: Option<Arc<InitialState>>,
    pub(crate) clients: Clients,
    /// The leader-only state, or `None` unless this server is an established leader.
    pub(crate) leader: Option<Leader>,
    pub(crate) serving: Serving,
    /// Sessions active since the last report to the leader, with their timeouts in milliseconds.
    pub(crate) touched: SortedMap<SessionId, u32>,
    /// Sessions that only this server knows.
    pub(crate) local: LocalSessions,
    /// The state for serving reads while there is no leader.
    pub(crate) read_only: ReadOnly,
    /// The apply queue.
    queue: VecDeque<ApplyEntry>,
    /// The snapshots being written. They produce chunks in round-robin order.
    snapshots: VecDeque<SnapshotWriter>,
    /// For each `Stage`, whether the driver has been asked to run it.
    scheduled: [bool; 3],
    /// A reused buffer for the result of applying a transaction.
    outcome: Outcome,
}

/// Whether clients are served.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Serving {
    No,
    /// The peer is in the broadcast phase, but earlier commits are still in the apply queue.
    CatchingUp,
    Yes,
    /// There is no leader. Only reads are served, to clients that accept read-only mode.
    ReadOnly,
}

/// An entry of the apply queue.
enum ApplyEntry {
    /// A transaction to apply.
    Txn {
        zxid: Zxid,
        txn: Arc<Txn>,
        /// False if the transaction is replayed from this server's own log and may be uncommitted.
        committed: bool,
    },
    /// A client's sync, which completes once all earlier entries are applied.
    SyncDone(SyncId),
    /// Start serving clients, because all earlier deliveries are now applied.
    Serve,
}

/// Returns a new database in the state before the first transaction.
fn initial_database(config: &Config, initial: Option<&InitialState>) -> Database {
    let members = config.rules.first_configuration.as_deref();
    let mut db = initial.map_or_else(|| Database::initial(members), |it| it.database(members));
    db.tree.bugs = config.zab.bugs;
    db
}

impl Service {
    pub(crate) fn new(config: Config) -> Service {
        assert!(config.apply_batch > 0, "apply_batch must be positive");
        Service {
            db: initial_database(&config, None),
            access: AccessControl::default(),
            initial: None,
            clients: Clients::default(),
            leader: None,
            serving: Serving::No,
            touched: SortedMap::new(),
            local: LocalSessions::new(config.zab.tick_us),
            read_only: ReadOnly::default(),
            queue: VecDeque::new(),
            snapshots: VecDeque::new(),
            scheduled: [false; 3],
            outcome: Outcome::default(),
            config,
        }
    }

    /// Replaces the empty database with `initial`.
    pub(crate) fn start_from(&mut self, initial: Arc<InitialState>) {
        self.db = initial_database(&self.config, Some(&initial));
        self.initial = Some(initial);
    }

    /// Returns the state before the first transaction. If `self.db` is still in that state, this
    /// moves it out to avoid copying a large tree, so the caller must assign `self.db` afterward.
    fn take_initial_database(&mut self) -> Database {
        let is_unchanged = |initial: &InitialState| {
            let db = &self.db;
            db.applied() == Zxid::ZERO && db.is_exact() && db.tree.len() == initial.len()
        };
        // Never reuse a tree with only the system nodes, because it may be the placeholder that
        // `save_committed_state` leaves in `self.db`.
        match self.initial.as_deref() {
            Some(initial) if is_unchanged(initial) && self.db.tree.len() > SYSTEM_NODES.len() => {
                std::mem::replace(&mut self.db, Database::new())
            }
            initial => initial_database(&self.config, initial),
        }
    }

    /// Asks the driver to run `stage`, unless it is already scheduled.
    pub(crate) fn schedule(&mut self, stage: Stage, out: &mut Out<'_>) {
        if !std::mem::replace(&mut self.scheduled[stage as usize], true) {
            out.effects.push(Effect::Schedule(stage));
        }
    }

    /// Runs one pipeline stage.
    pub(crate) fn run(
        &mut self,
        stage: Stage,
        now: Time,
        ensemble: &Ensemble<'_>,
        out: &mut Out<'_>,
    ) {
        self.scheduled[stage as usize] = false;
        match stage {
            Stage::Prepare => self.run_prepare(now, ensemble, out),
            Stage::Apply => self.run_apply(now, out),
            Stage::Snapshot => self.run_snapshot(out),
        }
    }

    /// On the leader, turns all queued requests into proposals.
    pub(crate) fn run_prepare(&mut self, now: Time, ensemble: &Ensemble<'_>, out: &mut Out<'_>) {
        if self.serving != Serving::Yes {
            return;
        }
        if let Some(leader) = &mut self.leader {
            while let Some(proposal) = leader.prepare_next(&self.db, now, ensemble) {
                out.zab.push_back(proposal);
            }
        }
    }

    /// Replies to the unblocked requests, and then applies a batch from the apply queue.
    fn run_apply(&mut self, now: Time, out: &mut Out<'_>) {
        self.serve_ready(out);
        let before = self.db.applied();
        let mut budget = self.config.apply_batch;
        while budget > 0
            && let Some(item) = self.queue.pop_front()
        {
            match item {
                ApplyEntry::Txn {
                    zxid,
                    txn,
                    committed,
                } => {
                    budget -= 1;
                    self.apply(zxid, &txn, committed, now, out);
                }
                ApplyEntry::SyncDone(id) => self.complete_sync(id, out),
                ApplyEntry::Serve => self.begin_serving(now, out),
            }
        }
        self.resume_reading(now, out);
        // Report progress to the peer once per batch, after the batch's transactions are fully
        // applied.
        if self.db.applied() > before {
            let zxid = zab::Zxid(self.db.applied().0);
            out.zab.push_back(zab::Input::Applied { zxid });
        }
        if !self.queue.is_empty() {
            self.schedule(Stage::Apply, out);
        }
    }

    /// Writes one chunk of the next snapshot in progress.
    fn run_snapshot(&mut self, out: &mut Out<'_>) {
        let Some(mut writer) = self.snapshots.pop_front() else {
            return;
        };
        let (bytes, last) = writer.next_chunk(&self.db, self.config.snapshot_chunk_nodes);
        out.zab.push_back(zab::Input::SnapshotChunk {
            snapshot: writer.id,
            bytes,
            last,
        });
        if !last {
            self.snapshots.push_back(writer);
        }
        if !self.snapshots.is_empty() {
            self.schedule(Stage::Snapshot, out);
        }
    }

    /// Applies one transaction, and sends the resulting watch events and replies.
    fn apply(&mut self, zxid: Zxid, txn: &Txn, committed: bool, now: Time, out: &mut Out<'_>) {
        let mut outcome = std::mem::take(&mut self.outcome);
        if self.config.read_only_mode {
            self.before_apply(zxid, committed);
        }
        self.db.apply(zxid, txn, &mut outcome);
        out.note(Note::Applied {
            zxid,
            digest: self.db.digest(),
            committed,
        });
        if let Some(leader) = &mut self.leader {
            leader.on_applied(zxid);
            match txn.body {
                // Track the session in case an earlier leader prepared this transaction. If this
                // leader prepared it, the session is already tracked and the call does nothing.
                TxnBody::CreateSession { timeout_ms } => {
                    leader.tracker.track(txn.session, timeout_ms, None, now);
                }
                TxnBody::CloseSession { .. } => leader.tracker.remove(txn.session),
                _ => {}
            }
        }
        self.after_apply(zxid, txn, &outcome, out);
        self.outcome = outcome;
    }

    /// Starts accepting clients. A leader also takes over session expiry and starts preparing
    /// requests.
    fn begin_serving(&mut self, now: Time, out: &mut Out<'_>) {
        assert_eq!(self.serving, Serving::CatchingUp);
        self.serving = Serving::Yes;
        self.read_only.begin_serving(self.db.applied());
        if let Some(leader) = &mut self.leader {
            leader.take_over(&self.db, now);
            if leader.expire_unknown_owners(&self.db) > 0 {
                out.note(Note::Mark("ephemeral-of-unknown-session"));
            }
            for (from, message) in std::mem::take(&mut leader.deferred_messages) {
                self.on_learner_message(from, message, now, out);
            }
            self.schedule(Stage::Prepare, out);
        }
        self.set_sessions_timer(now, out);
    }

    /// Closes all client connections, and discards the leader state and the local sessions.
    pub(crate) fn stop_serving(&mut self, out: &mut Out<'_>) {
        self.serving = Serving::No;
        self.leader = None;
        self.touched.clear();
        self.local.end_all();
        self.queue.retain(|item| !matches!(item, ApplyEntry::Serve));
        self.close_all_clients(out);
    }

    /// Schedules the next session housekeeping: at the next tick on the leader, and after half a
    /// tick on a learner.
    fn set_sessions_timer(&mut self, now: Time, out: &mut Out<'_>) {
        let at = match &self.leader {
            Some(leader) => leader.tracker.bucket_end(now),
            None => Time(now.0 + self.config.zab.tick_us / 2),
        };
        out.effects.push(Effect::SetTimer {
            timer: Timer::Sessions,
            at,
        });
    }

    /// Expires local sessions. The leader also expires global sessions and removes empty containers
    /// and expired TTL nodes. A learner reports its active sessions to the leader.
    pub(crate) fn on_sessions_timer(&mut self, now: Time, out: &mut Out<'_>) {
        if self.serving != Serving::Yes {
            return;
        }
        self.expire_local(now, out);
        match &mut self.leader {
            Some(leader) => {
                leader.expire(now, |note| out.effects.push(Effect::Note(note)));
                if leader.sweep(&self.db, now) > 0 {
                    out.note(Note::Mark("swept"));
                }
                if !leader.queue.is_empty() {
                    self.schedule(Stage::Prepare, out);
                }
            }
            None if !self.touched.is_empty() => {
                let touched = std::mem::take(&mut self.touched).into_iter().collect();
                let payload = SessionMessage::Touch(touched).encode();
                out.zab.push_back(zab::Input::ToLeader { payload });
            }
            None => {}
        }
        self.set_sessions_timer(now, out);
    }

    /// Expires a session at an operator's request.
    pub(crate) fn on_expire_session(&mut self, session: SessionId, now: Time, out: &mut Out<'_>) {
        if let Some(leader) = &mut self.leader {
            leader.tracker.make_due(session);
        }
        self.local.tracker.make_due(session);
        self.on_sessions_timer(now, out);
    }

    /// Queues a request if this server leads, and otherwise forwards it to the leader.
    pub(crate) fn submit(&mut self, request: Request, out: &mut Out<'_>) {
        match &mut self.leader {
            Some(leader) => {
                leader.queue.push_back(request);
                self.schedule(Stage::Prepare, out);
            }
            None => {
                let payload = request.encode();
                out.zab.push_back(zab::Input::Request { payload });
            }
        }
    }

    pub(crate) fn is_serving(&self) -> bool {
        self.serving == Serving::Yes
    }

    /// Describes the queue lengths, for the report of a stuck run.
    pub(crate) fn waiting_for(&self) -> String {
        let prepare = self.leader.as_ref().map_or(0, |l| l.queue.len());
        let queues = [
            ("apply queue", self.queue.len()),
            ("requests to prepare", prepare),
            ("snapshots being written", self.snapshots.len()),
            ("clients", self.clients.len()),
        ];
        let busy = queues.iter().filter(|(_, length)| *length > 0);
        let busy: Vec<String> = busy
            .map(|(name, length)| format!("{name} {length}"))
            .collect();
        busy.join(", ")
    }
}

/// Handlers for the peer's effects.
impl Service {
    /// Adds a transaction to the apply queue.
    ///
    /// # Panics
    ///
    /// Panics if the payload cannot be decoded. The payload has passed the log's checksum, so a
    /// decoding failure indicates a bug and not corruption.
    pub(crate) fn deliver(
        &mut self,
        zxid: zab::Zxid,
        payload: &[u8],
        delivery: Delivery,
        out: &mut Out<'_>,
    ) {
        let txn = Txn::decode_shared(payload).unwrap_or_else(|error| panic!("{zxid}: {error}"));
        self.queue.push_back(ApplyEntry::Txn {
            zxid: Zxid(zxid.0),
            txn,
            committed: delivery == Delivery::Committed,
        });
        self.schedule(Stage::Apply, out);
    }

    /// Queues the completion of a client's sync after the transactions delivered so far.
    pub(crate) fn on_sync_done(&mut self, id: SyncId, out: &mut Out<'_>) {
        self.queue.push_back(ApplyEntry::SyncDone(id));
        self.schedule(Stage::Apply, out);
    }

    /// Replaces the database with a snapshot. Reports `RestoreFailed` to the peer if the snapshot
    /// is malformed or does not match `zxid`.
    pub(crate) fn restore(&mut self, zxid: zab::Zxid, chunks: &[Payload], out: &mut Out<'_>) {
        assert_eq!(
            self.serving,
            Serving::No,
            "a server must stop serving before it restores a snapshot"
        );
        self.queue.clear();
        self.snapshots.clear();
        self.save_committed_state();
        let restored = match chunks {
            [] => Ok(self.take_initial_database()),
            chunks => restore(chunks),
        };
        match restored {
            Ok(mut db) if db.applied().0 == zxid.0 => {
                db.tree.bugs = self.config.zab.bugs;
                self.db = db;
                out.note(Note::Restored { zxid: Zxid(zxid.0) });
            }
            Ok(_) | Err(_) => {
                self.db = self.take_initial_database();
                out.note(Note::Mark("restore-failed"));
                out.zab.push_back(zab::Input::RestoreFailed);
            }
        }
    }

    pub(crate) fn begin_snapshot(&mut self, id: SnapshotId, zxid: zab::Zxid, out: &mut Out<'_>) {
        self.snapshots
            .push_back(SnapshotWriter::new(id, Zxid(zxid.0)));
        self.schedule(Stage::Snapshot, out);
    }

    pub(crate) fn abandon_snapshot(&mut self, id: SnapshotId) {
        self.snapshots.retain(|writer| writer.id != id);
    }

    /// Handles a change of the peer's role. Serving stops when the peer leaves the broadcast phase.
    /// It starts once the peer enters that phase and all earlier deliveries are applied.
    pub(crate) fn on_role(&mut self, role: Role, now: Time, out: &mut Out<'_>) {
        self.update_read_only_mode(role, now, out);
        if !matches!(self.serving, Serving::No | Serving::ReadOnly) {
            if role.phase == Phase::Broadcast {
                return;
            }
            self.stop_serving(out);
        }
        if role.phase == Phase::Broadcast {
            self.serving = Serving::CatchingUp;
            self.leader = (role.state == PeerState::Leading)
                .then(|| Leader::new(&self.config, self.access, role.epoch));
            let skips_catch_up = !self.config.zab.bugs.serves_when_caught_up();
            match skips_catch_up && self.leader.is_none() {
                true => self.queue.push_front(ApplyEntry::Serve),
                false => self.queue.push_back(ApplyEntry::Serve),
            }
            self.schedule(Stage::Apply, out);
        }
    }

    /// On the leader, queues a forwarded request. Panics if it is malformed, because links do not
    /// corrupt messages.
    pub(crate) fn on_request(&mut self, payload: &[u8], out: &mut Out<'_>) {
        let request = Request::decode(payload).unwrap_or_else(|error| panic!("{error}"));
        if let Some(leader) = &mut self.leader {
            leader.queue.push_back(request);
            self.schedule(Stage::Prepare, out);
        }
    }

    /// On the leader, handles a learner's message, or defers it while catching up.
    pub(crate) fn on_from_learner(
        &mut self,
        from: PeerId,
        payload: &[u8],
        now: Time,
        out: &mut Out<'_>,
    ) {
        let message = SessionMessage::decode(payload).unwrap_or_else(|error| panic!("{error}"));
        match (&mut self.leader, self.serving) {
            (Some(leader), Serving::CatchingUp) => leader.deferred_messages.push((from, message)),
            _ => self.on_learner_message(from, message, now, out),
        }
    }

    fn on_learner_message(
        &mut self,
        from: PeerId,
        message: SessionMessage,
        now: Time,
        out: &mut Out<'_>,
    ) {
        let Some(leader) = &mut self.leader else {
            return;
        };
        match message {
            SessionMessage::Touch(sessions) => {
                for (session, timeout_ms) in sessions {
                    leader.tracker.touch(session, timeout_ms, now);
                }
            }
            SessionMessage::Revalidate {
                conn,
                session,
                timeout_ms,
                local,
            } => {
                let Revalidation { valid, barrier } =
                    self.revalidate(session, timeout_ms, conn, local, now, out);
                let payload = SessionMessage::Revalidated {
                    conn,
                    valid,
                    barrier,
                }
                .encode();
                out.zab.push_back(zab::Input::ToLearner {
                    peer: from,
                    payload,
                });
            }
            SessionMessage::Revalidated { .. } => {
                panic!("only a leader may send Revalidated, but learner {from} did")
            }
        }
    }

    /// On a learner, handles the leader's decision on whether a session may reattach.
    pub(crate) fn on_from_leader(&mut self, payload: &[u8], out: &mut Out<'_>) {
        match SessionMessage::decode(payload).unwrap_or_else(|error| panic!("{error}")) {
            SessionMessage::Revalidated {
                conn,
                valid,
                barrier,
            } => self.on_revalidated(conn, valid, barrier, out),
            other => panic!("expected Revalidated from the leader, found {other}"),
        }
    }
}
