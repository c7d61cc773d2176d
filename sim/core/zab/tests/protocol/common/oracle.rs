//! The safety invariants that the tests check at every step.
//!
//! A `sync` request has a *quorum proof* if the leader must confirm its leadership with a quorum
//! before it responds. Only such requests are guaranteed to reflect every earlier commit.

use super::{Node, decode};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zab::{
    Configuration, Delivery, Epoch, Note, PeerId, PeerSet, QuorumConfig, SyncId, SyncKind,
    SyncSource, Txn, Zxid, recover_offline,
};

/// Observes all servers and checks global invariants.
pub struct Oracle {
    /// The ensemble's initial configuration.
    quorum: QuorumConfig,
    /// Every transaction ever proposed.
    proposed: BTreeMap<Zxid, Arc<Txn>>,
    /// The transactions that any server has known to be committed, in order.
    pub committed: Vec<Arc<Txn>>,
    /// The leader that established each epoch.
    pub established: BTreeMap<Epoch, PeerId>,
    /// For each server, the number of applied transactions already compared with `committed`.
    compared: BTreeMap<PeerId, usize>,
    /// For each pending `sync` request with a quorum proof, the zxid that the application must have
    /// applied when the request completes.
    barriers: BTreeMap<SyncId, Zxid>,
    /// The number of `sync` requests with a quorum proof that have completed.
    pub barriers_passed: u64,
    /// The number of occurrences of each kind of event.
    pub counts: BTreeMap<String, u64>,
    /// Each server's last durable acceptedEpoch and currentEpoch, which must not decrease.
    epochs: BTreeMap<PeerId, (Epoch, Epoch)>,
}

impl Oracle {
    pub fn new(quorum: QuorumConfig) -> Oracle {
        Oracle {
            quorum,
            proposed: BTreeMap::new(),
            committed: Vec::new(),
            established: BTreeMap::new(),
            compared: BTreeMap::new(),
            barriers: BTreeMap::new(),
            barriers_passed: 0,
            counts: BTreeMap::new(),
            epochs: BTreeMap::new(),
        }
    }

    fn last_committed(&self) -> Zxid {
        self.committed.last().map_or(Zxid::ZERO, |txn| txn.zxid)
    }

    fn count(&mut self, what: impl Into<String>) {
        *self.counts.entry(what.into()).or_default() += 1;
    }

    /// Records that `server` considers `zxid` committed. Checks agreement and total order:
    /// all committed transactions must form one chain.
    fn commit(&mut self, server: PeerId, zxid: Zxid) {
        let last = self.last_committed();
        if zxid <= last {
            let known = self.committed.binary_search_by_key(&zxid, |txn| txn.zxid);
            assert!(
                zxid == Zxid::ZERO || known.is_ok(),
                "{server} commits {zxid}, which other servers skipped"
            );
            return;
        }
        let mut chain = Vec::new();
        let mut at = zxid;
        while at > last {
            let txn = &self.proposed[&at];
            at = txn.prev;
            chain.push(txn.clone());
        }
        assert_eq!(
            at, last,
            "{server} commits {zxid}, but its history skips the committed {last}"
        );
        self.committed.extend(chain.into_iter().rev());
    }

    /// Checks and counts an event that `node` has reported.
    pub fn on_note(&mut self, node: &Node, note: &Note) {
        let id = node.id;
        match note {
            Note::Proposed { txn } => {
                let before = self.proposed.insert(txn.zxid, txn.clone());
                assert!(before.is_none(), "{} was proposed twice", txn.zxid);
            }
            Note::Established { epoch, history } => {
                let before = self.established.insert(*epoch, id);
                assert_eq!(before, None, "two leaders of {epoch}: {id} is the second");
                // The initial history must contain everything committed in earlier epochs. Ignore
                // later epochs, because one may already be established by the time this leader
                // learns of its quorum.
                self.commit(id, *history);
                let earlier = self.committed.iter().rfind(|txn| txn.zxid.epoch() < *epoch);
                let earlier = earlier.map_or(Zxid::ZERO, |txn| txn.zxid);
                assert_eq!(
                    earlier, *history,
                    "{id} established {epoch} with an incomplete history"
                );
                self.count("established");
            }
            Note::Committed { zxid } => self.commit(id, *zxid),
            Note::ConfigurationActive(config) => {
                // A server may activate only a committed configuration, even one read from disk.
                let known = self
                    .committed
                    .iter()
                    .any(|txn| txn.zxid == config.version());
                assert!(known, "{id} activates {}, not committed", config.version());
                self.count("activated");
            }
            Note::IllegalMessage {
                message,
                phase,
                why,
            } => panic!("{id} got {message} in {phase:?}: {why}"),
            Note::SyncChosen { kind, source, .. } => {
                let kind: &SyncKind = kind;
                let suffix = match source {
                    SyncSource::CommittedLog => "",
                    SyncSource::DiskLog => " from disk",
                };
                self.count(format!("{kind:?}{suffix}"));
            }
            Note::AcceptedEpoch(epoch) => {
                let epochs = self.epochs.entry(id).or_default();
                assert!(
                    node.wiped || node.joiner || epochs.0 < *epoch,
                    "{id}'s acceptedEpoch goes back"
                );
                epochs.0 = *epoch;
            }
            Note::CurrentEpoch(epoch) => {
                let epochs = self.epochs.entry(id).or_default();
                assert!(
                    node.wiped || node.joiner || epochs.1 < *epoch,
                    "{id}'s currentEpoch goes back"
                );
                assert!(
                    *epoch <= epochs.0,
                    "{id}'s currentEpoch overtakes acceptedEpoch"
                );
                epochs.1 = *epoch;
            }
            Note::Recovered {
                last,
                accepted,
                current,
                ..
            } => {
                let epochs = self.epochs.entry(id).or_default();
                assert!(
                    node.wiped || (*accepted >= epochs.0 && *current >= epochs.1),
                    "{id} lost an epoch at {last}"
                );
                *epochs = (*accepted, *current);
            }
            Note::Mark(name) => self.count(*name),
            Note::SnapshotTaken { .. } => self.count("snapshot taken"),
            Note::SteppedDown { reason } => self.count(format!("stepped down: {reason}")),
            _ => {}
        }
    }

    /// Checks that the application `state` restored on server `id` reaches the snapshot's `zxid`.
    pub fn on_restore(&mut self, id: PeerId, zxid: Zxid, state: &[Arc<Txn>]) {
        let last = state.last().map_or(Zxid::ZERO, |txn| txn.zxid);
        assert!(
            last >= zxid,
            "{id} restores {zxid} from a state that ends at {last}"
        );
        // Do not compare with `committed` yet. A snapshot from a leader that never became
        // established may contain transactions that are later discarded. Such a state is never
        // served, and no committed delivery follows it.
        self.compared.insert(id, 0);
    }

    /// Checks a delivery. `state` is the application's state up to the transaction just applied.
    pub fn on_applied(&mut self, id: PeerId, state: &[Arc<Txn>], delivery: Delivery) {
        if delivery == Delivery::Replayed {
            // Check nothing, because a replayed transaction may still be truncated. After a
            // truncation, the application reloads its state from disk.
            return;
        }
        let zxid = state.last().expect("a transaction was just applied").zxid;
        self.commit(id, zxid);
        let compared = self.compared.entry(id).or_default();
        let pairs = state.iter().zip(&self.committed).enumerate();
        for (index, (own, committed)) in pairs.skip(*compared) {
            assert_eq!(
                own.zxid, committed.zxid,
                "{id} must apply the committed zxid at position {index}"
            );
            assert_eq!(
                own.record, committed.record,
                "{id} must apply the committed record at {}",
                own.zxid
            );
        }
        *compared = state.len();
    }

    /// For a `sync` request with a quorum proof, records the last committed zxid.
    pub fn on_sync_requested(&mut self, id: SyncId, quorum: bool) {
        if quorum {
            self.barriers.insert(id, self.last_committed());
        }
    }

    /// Checks that a `sync` request with a quorum proof reflects everything that was committed
    /// before the request.
    pub fn on_sync_done(&mut self, id: SyncId, applied: Zxid) {
        if let Some(zxid) = self.barriers.remove(&id) {
            assert!(
                applied >= zxid,
                "{id:?} sees {applied}, {zxid} was committed before"
            );
            self.barriers_passed += 1;
        }
    }

    /// Checks durability: every committed transaction would survive on a quorum of disks if all
    /// servers lost power now, and every disk would recover.
    pub fn check_disks(&self, nodes: &BTreeMap<PeerId, Node>) {
        let last = self.last_committed();
        let reconfigurations = self.committed.iter().rev();
        let committed_configs = reconfigurations.filter_map(|txn| txn.configuration());
        let first = Arc::new(Configuration::new(Zxid::ZERO, self.quorum.clone()));
        let mut configs = committed_configs.chain([first]);
        let config = configs
            .next()
            .expect("the initial configuration always exists");
        let mut disks_with_txn = PeerSet::new();
        let mut disks_with_config = PeerSet::new();
        for node in nodes.values() {
            if node.wiped {
                // A wiped disk counts as if it still had its data.
                disks_with_txn.insert(node.id);
                disks_with_config.insert(node.id);
                continue;
            }
            let disk = recover_offline(&node.disk.durable_files())
                .unwrap_or_else(|reason| panic!("{}'s disk: {reason}", node.id));
            let mut zxids: BTreeSet<Zxid> = decode(&disk.chunks).iter().map(|t| t.zxid).collect();
            zxids.extend(disk.txns.iter().map(|txn| txn.zxid));
            if last == Zxid::ZERO || zxids.contains(&last) {
                disks_with_txn.insert(node.id);
            }
            if zxids.contains(&config.version()) {
                disks_with_config.insert(node.id);
            }
        }
        // A quorum of the previous configuration must have the latest reconfiguration on disk, so
        // that every quorum of the previous configuration includes a server that knows of it.
        if let Some(before) = configs.next() {
            assert!(
                before.is_quorum(disks_with_config),
                "{config:?} is committed, and only on the disks of {disks_with_config:?} of \
                 {before:?}"
            );
        }
        assert!(
            config.is_quorum(disks_with_txn),
            "{last} is committed, and only on the disks of {disks_with_txn:?}"
        );
    }
}
