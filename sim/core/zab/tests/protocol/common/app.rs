//! The application that each test server replicates. It applies delivered transactions and
//! serializes snapshots, and reports both to the peer.

use super::{Bus, Event};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use zab::{Delivery, Input, Payload, PeerId, SnapshotId, SyncId, Txn, Zxid};

/// An application whose state is the list of all transactions that it has applied.
#[derive(Default)]
pub struct App {
    pub state: Vec<Arc<Txn>>,
    /// The deliveries and completed sync barriers that have not been processed yet, in order.
    pub(super) queue: VecDeque<Queued>,
    /// For each snapshot in progress, the number of transactions serialized so far.
    pub(super) snapshots: BTreeMap<SnapshotId, usize>,
}

/// An entry of the apply queue.
pub(super) enum Queued {
    Txn(Arc<Txn>, Delivery),
    SyncDone(SyncId),
}

impl Bus {
    /// Processes the next entry of server `id`'s apply queue.
    pub(super) fn apply(&mut self, id: PeerId) {
        let node = self.nodes.get_mut(&id).expect("the server exists");
        match node.app.queue.pop_front() {
            // A restore discarded the entry.
            None => {}
            Some(Queued::SyncDone(sync)) => {
                let at = node.app.state.last().map_or(Zxid::ZERO, |txn| txn.zxid);
                self.oracle.on_sync_done(sync, at);
            }
            Some(Queued::Txn(txn, delivery)) => {
                let zxid = txn.zxid;
                let index = node.app.state.partition_point(|own| own.zxid < zxid);
                match node.app.state.get(index) {
                    // A fuzzy snapshot already contained the transaction.
                    Some(own) => assert_eq!(
                        own.record, txn.record,
                        "{id} must replay the record that its snapshot has at {zxid}"
                    ),
                    None => {
                        let last = node.app.state.last().map_or(Zxid::ZERO, |own| own.zxid);
                        assert_eq!(txn.prev, last, "{id} applies {zxid} after a gap");
                        node.app.state.push(txn);
                    }
                }
                self.oracle
                    .on_applied(id, &node.app.state[..=index], delivery);
                self.step(id, Input::Applied { zxid });
            }
        }
    }

    /// Serializes the next chunk of `snapshot` on server `id`, passes it to the peer, and schedules
    /// the following chunk. `incarnation` identifies the server's current process.
    pub(super) fn send_snapshot_chunk(
        &mut self,
        id: PeerId,
        incarnation: u64,
        snapshot: SnapshotId,
    ) {
        const TXNS_PER_CHUNK: usize = 3;
        let node = self.nodes.get_mut(&id).expect("the server exists");
        let Some(done) = node.app.snapshots.get_mut(&snapshot) else {
            return;
        };
        // The snapshot is fuzzy: it includes transactions applied after it began.
        let state = &node.app.state;
        let end = (*done + TXNS_PER_CHUNK).min(state.len());
        let bytes = encode(&state[*done..end]);
        *done = end;
        let last = end == state.len();
        if last {
            node.app.snapshots.remove(&snapshot);
        }
        self.step(
            id,
            Input::SnapshotChunk {
                snapshot,
                bytes,
                last,
            },
        );
        if !last {
            let at = self.now + self.sample_latency_us(200);
            self.schedule(
                at,
                Event::Chunk {
                    server: id,
                    incarnation,
                    snapshot,
                },
            );
        }
    }
}

/// Encodes transactions as a chunk of a snapshot.
fn encode(txns: &[Arc<Txn>]) -> Payload {
    let mut bytes = Vec::new();
    for txn in txns {
        bytes.extend_from_slice(&txn.zxid.0.to_le_bytes());
        bytes.extend_from_slice(&txn.prev.0.to_le_bytes());
        bytes.extend_from_slice(&(txn.record.len() as u64).to_le_bytes());
        bytes.extend_from_slice(&txn.record);
    }
    bytes.into()
}

/// Decodes the transactions in a snapshot.
pub fn decode(chunks: &[Payload]) -> Vec<Arc<Txn>> {
    let bytes = chunks.concat();
    let mut txns = Vec::new();
    let mut at = 0;
    let u64_at = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("8 bytes"));
    while at < bytes.len() {
        let len = u64_at(at + 16) as usize;
        txns.push(Arc::new(Txn {
            zxid: Zxid(u64_at(at)),
            prev: Zxid(u64_at(at + 8)),
            record: bytes[at + 24..at + 24 + len].into(),
        }));
        at += 24 + len;
    }
    txns
}
