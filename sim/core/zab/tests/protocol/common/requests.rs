//! The requests that a test submits to a server: proposals, reconfigurations and sync barriers.

use super::Bus;
use zab::{Input, Payload, PeerId, QuorumConfig, ReconfigureRefusal, SyncId, Zxid};

impl Bus {
    /// Proposes a transaction at the leader with the highest epoch, if there is a leader.
    pub fn propose(&mut self) -> Option<Zxid> {
        let leader = self
            .nodes
            .values()
            .filter(|node| node.leads())
            .max_by_key(|node| node.peer().role().epoch)?
            .id;
        self.propose_at(leader)
    }

    /// Proposes a transaction at `leader`. Returns `None` if it is paused or may not propose.
    pub fn propose_at(&mut self, leader: PeerId) -> Option<Zxid> {
        let node = self.nodes.get_mut(&leader)?;
        if !node.backlog.is_empty()
            || node.paused_until > self.now
            || node.peer().proposals_left() == 0
        {
            return None;
        }
        node.proposed += 1;
        let zxid = Zxid::new(node.peer().role().epoch, node.proposed);
        let payload: Payload = format!("{leader} {zxid}").into_bytes().into();
        self.step(leader, Input::Propose { zxid, payload });
        Some(zxid)
    }

    /// Proposes a reconfiguration at the leader with the highest epoch.
    pub fn reconfigure(&mut self, quorum: QuorumConfig) -> Result<Zxid, ReconfigureRefusal> {
        let leader = self.nodes.values_mut().filter(|node| node.leads());
        let leader = leader.max_by_key(|node| node.peer().role().epoch);
        let node = leader.ok_or(ReconfigureRefusal::NotLeading)?;
        let peer = node.peer();
        if !node.backlog.is_empty() || node.paused_until > self.now || peer.proposals_left() == 0 {
            return Err(ReconfigureRefusal::NotLeading);
        }
        peer.may_reconfigure(&quorum)?;
        let zxid = Zxid::new(peer.role().epoch, node.proposed + 1);
        node.proposed += 1;
        let input = Input::Reconfigure {
            zxid,
            quorum,
            payload: b"reconfigured"[..].into(),
        };
        let id = node.id;
        self.step(id, input);
        Ok(zxid)
    }

    /// Requests a *sync barrier*, which completes once the server has caught up with its leader. If
    /// `quorum` is set, the leader must first confirm its leadership with a quorum. The oracle,
    /// which checks the test's invariants, records what must be visible after the barrier.
    pub fn sync_at(&mut self, id: PeerId, quorum: bool) {
        self.next_sync += 1;
        let sync = SyncId(self.next_sync);
        if self.nodes[&id].peer.is_some() && self.nodes[&id].paused_until <= self.now {
            self.oracle.on_sync_requested(sync, quorum);
            self.step(id, Input::Sync { id: sync, quorum });
        }
    }
}
