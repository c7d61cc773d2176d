//! Runs the simulation for a duration or until a condition holds.

use super::Bus;
use zab::Zxid;

impl Bus {
    /// Runs for `us` microseconds of virtual time.
    pub fn run_for(&mut self, us: u64) {
        let end = self.now + us;
        while self
            .events
            .first_key_value()
            .is_some_and(|((at, _), _)| *at <= end)
        {
            self.advance();
        }
        self.now = end;
    }

    /// Runs until `done` returns true.
    ///
    /// # Panics
    ///
    /// Panics with each server's state if `done` is still false after `us` microseconds. `what`
    /// describes the condition in that message.
    pub fn run_until(&mut self, us: u64, what: &str, mut done: impl FnMut(&Bus) -> bool) {
        let end = self.now + us;
        while !done(self) {
            let in_time = self
                .events
                .first_key_value()
                .is_some_and(|((at, _), _)| *at <= end);
            assert!(
                in_time,
                "timed out waiting until {what}\n{}",
                self.describe_servers()
            );
            self.advance();
        }
    }

    /// Whether all servers are serving and have applied the leader's whole log.
    pub fn settled(&self) -> bool {
        let leader = self.nodes.values().find(|node| node.leads());
        leader.is_some_and(|leader| {
            let last = leader.peer().last_logged();
            self.nodes.values().all(|node| {
                node.serves()
                    && node.peer().role().epoch == leader.peer().role().epoch
                    && node.app.state.last().map_or(Zxid::ZERO, |txn| txn.zxid) == last
                    && node.app.queue.is_empty()
            })
        })
    }

    /// Runs until `settled` returns true, then checks the disks. Panics if that takes more than 60
    /// seconds of virtual time.
    pub fn settle(&mut self) {
        self.run_until(60_000_000, "all serve and agree", Bus::settled);
        self.oracle.check_disks(&self.nodes);
    }

    /// Describes each server's state and what it is waiting for.
    pub fn describe_servers(&self) -> String {
        let mut text = String::new();
        for node in self.nodes.values() {
            let line = match &node.peer {
                None => "down".to_string(),
                Some(peer) => {
                    let role = peer.role();
                    format!(
                        "{:?} {:?} {} follows {:?}, logged {}, committed {}, {}: waits for {}",
                        role.state,
                        role.phase,
                        role.epoch,
                        role.leader,
                        peer.last_logged(),
                        peer.last_committed(),
                        peer.membership(),
                        peer.waiting_for()
                    )
                }
            };
            text += &format!("{}: {line}\n", node.id);
        }
        text
    }
}
