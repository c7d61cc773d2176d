//! Total data loss: when faults have wiped every disk, or an operator has replaced them, the servers
//! form a new ensemble.
//!
//! A built-in server with a blank disk does not vote, so blank servers alone would never elect a
//! leader. Real servers in that situation start again with an empty tree and epoch 1. The simulator
//! does the same by formatting all disks. This requires `[expect] data_loss = true`, because
//! otherwise the simulator refuses wipes that the ensemble cannot survive.
//!
//! The new ensemble reuses zxids and has no obligations to the old one, so all checks are applied
//! to each ensemble separately. None of this applies while any server still has its data.

use crate::environment::membership::MembershipHistory;
use crate::environment::starting_tree::StartingTree;
use crate::record::committed_log::LostEnsemble;
use crate::simulator::Simulator;
use crate::simulator::control::Control;
use crate::simulator::faults::Faults;
use crate::simulator::servers::Servers;
use crate::spec::{Plan, Unsynced, quorum_config};
use zabsim_guarantees::{CommittedLog, CommittedTxn, TxnKind};
use zabsim_invariants::Observed;
use zabsim_types::run::Topic;
use zabsim_types::{Xid, Zxid};

impl Servers {
    /// Whether faults have left no built-in server with an initialized disk.
    pub(super) fn has_lost_all_data(
        &mut self,
        plan: &Plan,
        control: &Control,
        faults: &Faults,
    ) -> bool {
        let marker = zab::FileName::Initialized;
        faults.has_wiped()
            && plan.data_loss_allowed
            && !control.is_halted()
            && (self.processes.iter_mut())
                .all(|server| !server.disk.durable().contains_key(&marker))
    }

    /// Takes the committed log. Appends a `closeSession` for each open session, because the
    /// sessions were lost with the data.
    fn close_log(&mut self) -> CommittedLog {
        let mut log = std::mem::take(&mut self.log);
        self.log.lost = std::mem::take(&mut log.lost);
        let open = log.all_open();
        let mut txns = log.committed_so_far().txns.clone();
        if let Some((last, time_ms)) = txns.last().map(|txn| (txn.zxid, txn.time_ms)) {
            txns.extend(
                (last.0 + 1..)
                    .zip(open)
                    .map(|(zxid, session)| CommittedTxn {
                        zxid: Zxid(zxid),
                        session,
                        cxid: Xid(0),
                        time_ms,
                        what: TxnKind::CloseSession,
                    }),
            );
        }
        CommittedLog { txns }
    }
}

impl Simulator {
    /// Formats all disks and starts the checks and the committed log from the beginning. The servers
    /// get the nodes of `backup`, or else those with which the run began.
    pub(in crate::simulator) fn form_new_ensemble(&mut self, backup: Option<StartingTree>) {
        let what = match backup {
            Some(_) => "a backup is restored: the servers lose all sessions and later changes",
            None => "all data is lost: the servers form a new, empty ensemble",
        };
        self.recorder
            .log_text(self.now, Topic::Recovery, "", what.to_string());
        // Restart the running servers too. They started with a blank disk while other servers still
        // had data, so they are waiting for a leader.
        for server in 0..self.servers.len() {
            self.crash_server(server, Unsynced::Lost, Some(0));
        }
        // The reset below would discard an overdue wait, which has not ended the run.
        if self.checks.invariants().is_violated() {
            self.control.halt_at_violation();
        }
        if self.control.is_halted() {
            return;
        }
        let lost = LostEnsemble {
            start: self.servers.starting_tree.clone(),
            history_len: self.recorder.history().len(),
            log: self.servers.close_log(),
            checks: self.checks.invariants().reports(),
        };
        self.servers.log.lost.push(lost);

        let quorum = quorum_config(&self.plan);
        self.servers.memberships = MembershipHistory::new(quorum.clone());
        self.servers.update_voters();
        self.faults.reset_damage(&self.plan);
        let mut plan = self.plan.clone();
        if let Some(backup) = &backup {
            plan.ensemble.first_epoch = backup.tree().zxid().epoch() + 1;
        }
        self.checks.reset(&plan);
        let start = backup.or_else(|| self.servers.log.lost[0].start.clone());
        if self.servers.starting_tree.is_some() || start.is_some() {
            self.servers.set_starting_tree(start);
        }
        self.servers.expect_starting_tree(&mut self.checks);
        let accepted = zab::Epoch(plan.ensemble.first_epoch - 1);
        for server in 0..self.servers.len() {
            let process = &mut self.servers.processes[server];
            process.damaged = false;
            process.disk.wipe();
            if quorum.members().any(|member| member.0 == process.id.0) {
                process.disk.install(self.servers.software.files(accepted));
            }
            if process.pause_count > 0 {
                self.checker()
                    .check_observation(server, &Observed::Paused(true));
            }
        }
    }
}
