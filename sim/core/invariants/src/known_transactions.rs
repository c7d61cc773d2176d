//! Records every transaction that any server has held, and the sequence of committed transactions.
//!
//! The first record seen with a zxid defines that zxid. Likewise, the first commit at a position
//! defines the committed sequence there. A 64-bit hash verifies that later records match, so the
//! other checks need to compare only zxids.

use std::hash::{Hash, Hasher};
use std::sync::Arc;
use zab::{Configuration, Epoch, Txn, Zxid};
use zabsim_collections::SortedMap;
use zabsim_types::ServerId;

/// The observed facts about one transaction.
#[derive(Clone, Debug)]
pub(super) struct KnownTxn {
    /// Hash of its whole record.
    pub(super) hash: u64,
    /// The preceding zxid, as stored in the record.
    pub(super) prev: Zxid,
    /// The first server seen with this transaction.
    pub(super) seen_at: ServerId,
    /// The leader that broadcast it, or `None` if no broadcast was seen.
    pub(super) proposer: Option<ServerId>,
    /// The transaction itself, kept only from its broadcast until its commit.
    pub(super) txn: Option<Arc<Txn>>,
    /// The 1-based position in the committed sequence, or 0 if uncommitted.
    position: u32,
    /// The state's digest after this transaction, and the first server to report it.
    pub(super) digest: Option<(u64, ServerId)>,
}

/// Omits `seen_at` and the server in `digest`, which are used only in a violation's message. Also
/// omits `txn`, because the field `hash` identifies it.
impl Hash for KnownTxn {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let KnownTxn {
            hash,
            prev,
            seen_at: _,
            proposer,
            txn: _,
            position,
            digest,
        } = self;
        let digest = digest.map(|(digest, _)| digest);
        (hash, prev, proposer, position, digest).hash(state);
    }
}

impl KnownTxn {
    /// The 0-based position in the committed sequence, or `None` if uncommitted.
    #[inline]
    pub(super) fn commit_index(&self) -> Option<usize> {
        (self.position as usize).checked_sub(1)
    }
}

/// The transactions of one epoch, by counter.
#[derive(Clone, Hash)]
struct EpochTxns {
    epoch: Epoch,
    /// An entry is `None` if no transaction with that counter has been observed.
    txns: Vec<Option<KnownTxn>>,
}

/// All observed transactions, indexed by zxid.
#[derive(Clone, Default, Hash)]
pub(super) struct KnownTransactions {
    /// The transactions of each epoch, sorted by epoch. Most lookups are for the last epoch.
    epochs: Vec<EpochTxns>,
    /// The committed sequence, oldest first.
    committed: Vec<Zxid>,
    /// Every configuration that was ever proposed.
    configs: SortedMap<Zxid, Arc<Configuration>>,
}

/// Maximum gap between an epoch's known counters and a new one. A zxid beyond it is treated as
/// invalid, which bounds the allocation.
const GAP_MAX: usize = 1 << 16;

impl KnownTransactions {
    #[inline]
    pub(super) fn get(&self, zxid: Zxid) -> Option<&KnownTxn> {
        let at = self.epoch_index(zxid.epoch())?;
        self.epochs[at].txns.get(zxid.counter() as usize)?.as_ref()
    }

    #[inline]
    pub(super) fn get_mut(&mut self, zxid: Zxid) -> Option<&mut KnownTxn> {
        let at = self.epoch_index(zxid.epoch())?;
        self.epochs[at]
            .txns
            .get_mut(zxid.counter() as usize)?
            .as_mut()
    }

    /// Records a transaction unless its zxid is known, and returns the entry for that zxid. Returns
    /// `None` if the counter is more than [`GAP_MAX`] ahead.
    pub(super) fn get_or_insert(
        &mut self,
        zxid: Zxid,
        prev: Zxid,
        hash: u64,
        seen_at: ServerId,
    ) -> Option<&mut KnownTxn> {
        let at = match self.epoch_index(zxid.epoch()) {
            Some(at) => at,
            None => self.insert_epoch(zxid.epoch()),
        };
        let txns = &mut self.epochs[at].txns;
        let counter = zxid.counter() as usize;
        if counter >= txns.len() {
            if counter - txns.len() > GAP_MAX {
                return None;
            }
            txns.resize(counter + 1, None);
        }
        Some(txns[counter].get_or_insert(KnownTxn {
            hash,
            prev,
            seen_at,
            proposer: None,
            txn: None,
            position: 0,
            digest: None,
        }))
    }

    /// Records a proposed configuration.
    pub(super) fn add_config(&mut self, config: Arc<Configuration>) {
        self.configs.entry(config.version()).or_insert(config);
    }

    /// All configurations ever proposed.
    pub(super) fn configs(&self) -> impl Iterator<Item = &Arc<Configuration>> {
        self.configs.values()
    }

    /// The last two configurations in the history that ends at `end`, newest first. `None` stands
    /// for the initial configuration.
    pub(super) fn configs_at(
        &self,
        end: Zxid,
    ) -> (Option<&Arc<Configuration>>, Option<&Arc<Configuration>>) {
        if self.configs.is_empty() {
            return (None, None);
        }
        let mut newest_first = self.configs.range(..=end).rev();
        let last = newest_first.find(|(zxid, _)| self.chain_includes(end, **zxid));
        // A configuration is proposed only after its predecessor is committed, so the predecessor
        // is the newest committed configuration below `last`.
        let before = last.and_then(|_| newest_first.find(|(zxid, _)| self.is_committed(**zxid)));
        (
            last.map(|(_, config)| config),
            before.map(|(_, config)| config),
        )
    }

    pub(super) fn is_committed(&self, zxid: Zxid) -> bool {
        self.get(zxid)
            .is_some_and(|known_txn| known_txn.commit_index().is_some())
    }

    /// Appends `zxid` to the committed sequence. Returns the transaction if its broadcast was seen.
    pub(super) fn commit(&mut self, zxid: Zxid) -> Option<Arc<Txn>> {
        self.committed.push(zxid);
        let position = self.committed.len() as u32;
        let known_txn = self.get_mut(zxid)?;
        known_txn.position = position;
        known_txn.txn.take()
    }

    /// The committed sequence.
    #[inline]
    pub(super) fn committed(&self) -> &[Zxid] {
        &self.committed
    }

    /// The last committed transaction; zero if there is none.
    #[inline]
    pub(super) fn last_committed(&self) -> Zxid {
        self.committed.last().copied().unwrap_or(Zxid::ZERO)
    }

    /// The committed zxid before the 0-based `position`, or zero if there is none.
    #[inline]
    pub(super) fn committed_before(&self, position: usize) -> Zxid {
        match position {
            0 => Zxid::ZERO,
            _ => self.committed[position - 1],
        }
    }

    /// Whether the chain of predecessors from `end` includes `zxid`. Committed transactions form
    /// one chain, so only the uncommitted suffix is traversed.
    pub(super) fn chain_includes(&self, end: Zxid, zxid: Zxid) -> bool {
        let mut at = end;
        while at > zxid {
            match self.get(at) {
                Some(known_txn) if known_txn.commit_index().is_some() => {
                    let known = self.get(zxid).and_then(KnownTxn::commit_index);
                    return zxid == Zxid::ZERO || known.is_some();
                }
                Some(known_txn) => at = known_txn.prev,
                None => return false,
            }
        }
        at == zxid
    }

    #[inline]
    fn epoch_index(&self, epoch: Epoch) -> Option<usize> {
        let last = self.epochs.len().checked_sub(1)?;
        if self.epochs[last].epoch == epoch {
            return Some(last);
        }
        self.epochs.binary_search_by_key(&epoch, |e| e.epoch).ok()
    }

    fn insert_epoch(&mut self, epoch: Epoch) -> usize {
        let at = self.epochs.partition_point(|e| e.epoch < epoch);
        self.epochs.insert(
            at,
            EpochTxns {
                epoch,
                txns: Vec::new(),
            },
        );
        at
    }
}
