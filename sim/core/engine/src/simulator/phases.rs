//! The end of a run. This module performs the *heal*, which undoes all faults. It also tests
//! whether the run is complete, and explains why a run is stuck.

use super::Simulator;
use crate::environment::client_process::ClientProcess;
use crate::environment::network::Net;
use crate::environment::network::Node;
use crate::environment::server_process::ServerProcess;
use crate::faults::View;
use crate::record::waits::{Wait, describe_wait};
use crate::simulator::Inspector;
use crate::simulator::clients::Clients;
use crate::simulator::faults::Faults;
use crate::simulator::recorder::Recorder;
use crate::simulator::servers::Servers;
use crate::spec::Plan;
use std::collections::BTreeSet;
use zabsim_collections::CompactCollect;
use zabsim_types::cause::{Diagnosis, without_copy_number};
use zabsim_types::facts::{Facts, Untyped};
use zabsim_types::phrases::CLAUSE_SEPARATOR;
use zabsim_types::presentation::WaitingClient;
use zabsim_types::run::Topic;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ProcessId, ServerId, Time, diagnosis};

pub use zabsim_types::timeline::LAST_READS;

impl Faults {
    /// Returns the periods that do not count as fault-free. With programs, a period includes the time
    /// for which their TCP connections may still back off: as long as the faults lasted, but at most
    /// two minutes. The heal ends every backoff.
    pub(crate) fn disrupted_periods(&self, now: Time, clients: &Clients) -> Vec<(Time, Time)> {
        const BACKOFF_US_MAX: u64 = 120_000_000;
        let mut periods = self.periods(now);
        if clients.programs().is_empty() || clients.has_test_processes() {
            return periods;
        }
        let limit = match self.are_healed() {
            true => self.healed_at(),
            false => now,
        };
        // A backoff continues through a fault that begins before the next retransmission.
        let (mut start, mut end) = (Time::ZERO, Time::ZERO);
        for (from, until) in &mut periods {
            if *from > end {
                start = *from;
            }
            let resumed = until.plus(until.since(start).min(BACKOFF_US_MAX));
            *until = resumed.min(limit).max(*until);
            end = end.max(*until);
        }
        periods
    }

    /// Selects the crashed or paused servers that stay unavailable after the heal. The remaining
    /// servers must still be able to elect a leader.
    fn servers_to_keep_down(&mut self, servers: &Servers) -> Vec<usize> {
        self.clear_recovered(servers);
        let mut broken = Vec::new();
        for (server, process) in servers.iter().enumerate() {
            if process.is_up() && process.pause_count == 0 {
                continue;
            }
            broken.push(server);
            // A damaged server does not count until it has been resynchronized and may vote again.
            let rest = servers.iter().map(|server| server.id);
            let rest = rest.filter(|id| {
                let index = usize::from(id.0) - 1;
                !broken.contains(&index) && !self.is_damaged(*id)
            });
            // `can_elect` also requires a quorum of the previous configuration. The remaining
            // servers may still use that configuration, because the leader may be the only server
            // that knew of a completed reconfiguration.
            if !servers.memberships().can_elect(rest) {
                broken.pop();
            }
        }
        broken
    }

    /// Describes a pending reconfiguration that can never complete, or returns `None`.
    ///
    /// Disk damage is checked only against the configurations that are known when it is injected. A
    /// leader can later propose a configuration whose quorum needs the damaged or permanently
    /// broken servers. No protocol can make progress then, so this is not a liveness violation.
    pub(crate) fn blocked_reconfiguration(&mut self, servers: &Servers) -> Option<String> {
        self.clear_recovered(servers);
        // A server that stays broken also counts as lost, because a leader can add it to a
        // configuration before noticing that it is gone.
        let is_lost =
            |id: &ServerId| self.is_damaged(*id) || servers[usize::from(id.0) - 1].stays_broken;
        let usable = servers.voters().iter().copied().filter(|id| !is_lost(id));
        let was_reconfigured = servers.memberships().was_changed();
        if !was_reconfigured
            || servers.established_leader().is_some()
            || servers.memberships().is_quorum(usable)
        {
            return None;
        }
        let configurations: Vec<String> = servers
            .memberships()
            .present()
            .map(|c| c.to_string())
            .collect();
        let lost = servers.voters().iter().filter(|id| is_lost(id));
        let lost: Vec<String> = lost.map(ServerId::to_string).collect();
        Some(format!(
            "after a reconfiguration, servers that are damaged or permanently down ({}) are \
             needed for a quorum of {}",
            lost.join(", "),
            configurations.join(" and of ")
        ))
    }
}

impl Servers {
    /// Whether a leader is established. Also true if no leader can be observed, because the servers
    /// do not use ZAB or there are no servers.
    pub fn has_leader_if_observable(&self, plan: &Plan) -> bool {
        self.established_leader().is_some() || plan.ensemble.is_opaque() || self.is_empty()
    }

    /// Appends to the diagnosis what each server is waiting for, unless all servers are idle.
    pub(crate) fn with_server_waits(&self, mut found: Diagnosis) -> Diagnosis {
        if !self.iter().all(is_idle) {
            for server in self.iter() {
                found.message += CLAUSE_SEPARATOR;
                let wait = self.describe_server_wait(server);
                found.message += &wait;
                // `zab` describes its state only as text.
                found = found.about((server.id, Untyped(&wait)));
            }
        }
        found
    }

    fn describe_server_wait(&self, server: &ServerProcess) -> String {
        match (&server.state_machine, &server.fatal) {
            (Some(_), _) if server.pause_count > 0 => format!("{} is paused", server.id),
            (Some(_), _) => self.backend().describe(server),
            (None, Some(reason)) => format!("{} has stopped: {reason}", server.id),
            (None, None) => format!("{} is down", server.id),
        }
    }

    /// Returns the running leader with the highest established epoch, if it is serving.
    pub(crate) fn established_leader(&self) -> Option<ServerId> {
        let id = self.leader()?;
        let leader = &self[usize::from(id.0) - 1];
        (leader.established.is_some() && leader.serves()).then_some(id)
    }

    /// Returns the established leader if it is running and can reach a running quorum. This
    /// excludes an isolated leader that has not stepped down yet.
    pub fn working_leader(&self, net: &Net) -> Option<ServerId> {
        let leader = self.established_leader()?;
        let node = |id: ServerId| Node::from(id.0) - 1;
        let reached = self.voters().iter().copied().filter(|id| {
            let server = &self[usize::from(id.0) - 1];
            let paths = [(node(leader), node(*id)), (node(*id), node(leader))];
            let is_reached =
                *id == leader || !paths.iter().any(|(from, to)| net.is_cut(*from, *to));
            server.is_up() && server.pause_count == 0 && is_reached
        });
        let reached: Vec<ServerId> = reached.collect();
        let leads = reached.contains(&leader) && self.memberships().is_quorum(reached);
        leads.then_some(leader)
    }

    /// Whether no fault is active and all servers are up, serving and at the same zxid.
    pub fn is_fault_free_and_converged(&self, faults: &Faults) -> bool {
        let Some(leader) = self.established_leader() else {
            return false;
        };
        let applied = self[usize::from(leader.0) - 1].applied;
        let mut servers = self.iter();
        !faults.any_active() && servers.all(|s| s.serves() && s.applied == applied)
    }
}

impl Clients {
    /// Describes what a client is waiting for, or returns `None` if the history shows no wait.
    pub(super) fn wait_of(&self, recorder: &Recorder, client: ProcessId) -> Option<Wait> {
        let (history, crashed) = (recorder.history(), self.crashed_clients());
        describe_wait(history, client, &crashed, &|id| self.client_name(id))
    }

    /// Returns the name of a client's process if a test has named it, and otherwise one like `c1`.
    pub(super) fn client_name(&self, id: ProcessId) -> String {
        let client = &self[id.0 as usize - 1];
        (client.test_process).map_or(client.name(), |index| {
            self.programs()[index].name().to_string()
        })
    }

    fn crashed_clients(&self) -> BTreeSet<ProcessId> {
        let crashed = self.iter().filter(|client| !client.alive);
        crashed.map(|client| client.id).compact_collect()
    }

    /// Whether all servers serve at the same zxid and every abandoned session has been closed.
    pub(crate) fn has_settled(&mut self, plan: &Plan, servers: &Servers) -> bool {
        let Some(leader) = servers.established_leader() else {
            // If the servers do not use ZAB, their zxids are unknown. Clients then check
            // convergence by reading each server's tree at the end.
            return plan.ensemble.is_opaque() || servers.is_empty();
        };
        let applied = servers[usize::from(leader.0) - 1].applied;
        servers
            .iter()
            .filter(|server| !server.stays_broken)
            .all(|server| server.serves() && server.applied == applied)
            && self.are_abandoned_sessions_closed(servers)
    }
}

impl Inspector<'_> {
    /// Whether a leader is established, the servers' pods are ready, and every client has finished.
    pub(crate) fn all_finished(&self) -> bool {
        self.servers.has_leader_if_observable(self.plan)
            && self
                .servers
                .first_unready_server(self.hosts.as_deref())
                .is_none()
            && self.clients.iter().all(|client| match client.program {
                Some(_) => !client.runs_program(),
                None => !client.alive || client.open_calls.is_empty(),
            })
    }

    /// Whether a client may lack watch events: a server has yet to apply a committed transaction,
    /// or a connection is broken and its client has not detected that.
    pub(crate) fn may_owe_events(&self) -> bool {
        let log = self.servers.log().committed_so_far();
        let committed = log.txns.last().map(|txn| txn.zxid);
        let lags = |it: &ServerProcess| it.serves() && Some(it.applied) < committed;
        if self.servers.iter().any(lags) {
            return true;
        }
        let attached = self
            .clients
            .iter()
            .filter(|it| it.alive && it.attached_to().is_some());
        attached
            .filter_map(|it| it.link)
            .any(|link| self.net.is_broken(link))
    }

    /// Describes why the run is stuck, or returns `None` if it is not. A run is stuck if it has no
    /// leader, a program has not returned, or a request is still in flight. As an exception, a
    /// test's client is not stuck if it has received any response since the heal.
    pub(crate) fn diagnose_stuck(&self) -> Option<Diagnosis> {
        if !self.servers.has_leader_if_observable(self.plan) {
            return Some(self.servers.with_server_waits(self.diagnose_no_leader()));
        }
        let stuck = self.clients.iter().find(|client| {
            let waits = !client.open_calls.is_empty();
            let unanswered = client.completed == client.completed_before_heal;
            match client.is_test_client {
                true => client.alive && waits && unanswered,
                false => client.runs_program() || client.alive && waits,
            }
        })?;
        Some(
            self.servers
                .with_server_waits(self.diagnose_stuck_client(stuck)),
        )
    }

    /// Describes what each client and server is waiting for, after a test has run for more than
    /// `limit_us` microseconds of virtual time.
    pub(crate) fn test_timeout(&self, limit_us: u64) -> Diagnosis {
        let seconds = limit_us / 1_000_000;
        let overdue = format!("the test is still waiting after {seconds} s of virtual time");
        let leader = self.servers.established_leader();
        let leadership = match leader {
            Some(leader) => format!("{leader} leads"),
            None => self.diagnose_no_leader().message,
        };
        let alive = self.clients.iter().filter(|client| client.alive);
        let waits: Vec<_> = alive
            .filter_map(|client| {
                Some((
                    self.clients.client_name(client.id),
                    self.clients.wait_of(self.recorder, client.id)?,
                ))
            })
            .collect();
        let mut clauses = vec![overdue];
        clauses.extend(self.clients.describe_abandoned_tasks());
        clauses.push(leadership);

        // The condensed message, which the test prints, names only the longest wait and the servers
        // that are not idle.
        let longest = waits
            .iter()
            .min_by_key(|(_, wait)| (wait.is_watch, wait.since.as_ms()));
        let condensed = longest.map(|(who, wait)| {
            let mut clauses = clauses.clone();
            if leader.is_some() && self.servers.iter().any(is_idle) {
                clauses.pop();
            }
            let busy = self.servers.iter().filter(|server| !is_idle(server));
            clauses.extend(busy.map(|server| self.servers.describe_server_wait(server)));
            clauses.push(wait.describe(who));
            let others: Vec<_> = waits.iter().filter(|(other, _)| other != who).collect();
            let others = match &others[..] {
                [] => String::new(),
                [(other, _)] => format!("\n{other} is also waiting"),
                more => format!("\n{} other clients are also waiting", more.len()),
            };
            clauses.join(CLAUSE_SEPARATOR) + &others
        });

        clauses.extend(waits.iter().map(|(who, wait)| wait.describe(who)));
        let facts = Facts::of(Vec::from_iter(waits.iter().map(|(_, wait)| &wait.facts)));
        let waiting = waits
            .into_iter()
            .map(|(who, wait)| WaitingClient::new(who, Some(wait.since), wait.what));
        let found =
            diagnosis!(TestTimeout, "{}", clauses.join(CLAUSE_SEPARATOR)).about((leader, facts));
        self.servers
            .with_server_waits(found)
            .with_presentation(|shown| {
                shown.condensed = condensed;
                shown.waiting = waiting.collect();
                shown.timed_out = self.faults.are_healed() && leader.is_none();
            })
    }

    /// Reports that there is no leader, and whether a quorum is up.
    fn diagnose_no_leader(&self) -> Diagnosis {
        let up: Vec<ServerId> = self
            .servers
            .voters()
            .iter()
            .copied()
            .filter(|id| {
                let server = &self.servers[usize::from(id.0) - 1];
                server.is_up() && server.pause_count == 0
            })
            .collect();
        let names: Vec<String> = up.iter().map(ServerId::to_string).collect();
        let has_quorum = self.servers.memberships().is_quorum(up.iter().copied());
        let reason = match has_quorum {
            true => "although a quorum of the voters is up",
            false => "because too few voters are up to form a quorum",
        };
        diagnosis!(
            NoLeader,
            "no leader is established, {reason} ({} of {}: {})",
            up.len(),
            self.servers.voters().len(),
            match names.is_empty() {
                true => "none".to_string(),
                false => names.join(" "),
            },
        )
        .about(&up)
        .with("quorum", if has_quorum { "up" } else { "down" })
        .with_presentation(|shown| shown.timed_out = self.faults.are_healed())
    }

    /// Describes what a client is waiting for, based on the history.
    fn diagnose_stuck_client(&self, client: &ClientProcess) -> Diagnosis {
        let who = client.name();
        let connection = match client.attached_to() {
            Some(server) => format!("{who} is connected to {server}"),
            None => format!("{who} is not connected"),
        };
        let responses = match client.completed - client.completed_before_heal {
            0 => "has received no response".to_string(),
            1 => "has received 1 response".to_string(),
            more => format!("has received {more} responses"),
        };
        let wait = self.clients.wait_of(self.recorder, client.id);
        let facts = wait.as_ref().map(|wait| wait.facts.clone());
        let (waits, since, what) = match wait {
            Some(wait) => (wait.describe(&who), Some(wait.since), wait.what),
            None => {
                let what = "its program waits for something other than ZooKeeper";
                (format!("{who}: {what}"), None, what.to_string())
            }
        };
        diagnosis!(
            ClientStuck,
            "{waits}; {connection} and {responses} since all faults ended at {}",
            self.faults.healed_at()
        )
        .about((client.id, facts, client.attached_to()))
        .with("client", without_copy_number(&client.name()))
        .with_presentation(|shown| {
            shown.timed_out = true;
            shown.waiting.push(WaitingClient::new(who, since, what));
        })
    }
}

impl Simulator {
    /// Ends the safety phase, in which faults are injected. Stops firing faults, undoes the active
    /// ones and restarts crashed servers. If the plan sets `leave_broken`, some servers stay down
    /// or paused.
    pub(crate) fn heal(&mut self) {
        self.recorder
            .log_event(self.now, Topic::Phase, "", &TimelineEvent::FaultsEnded);
        self.inject(|injector| injector.log_missed_faults());
        self.faults.stop_firing(self.now);
        let broken = if self.plan.leave_broken {
            self.faults.servers_to_keep_down(&self.servers)
        } else {
            Vec::new()
        };
        for &server in &broken {
            let id = self.servers[server].id;
            self.recorder
                .log_text(self.now, Topic::Phase, id, "stays unavailable".to_string());
        }
        let paused: Vec<usize> = broken
            .iter()
            .copied()
            .filter(|&server| self.servers[server].pause_count > 0)
            .collect();
        // Add a pause that no fault owns, so that these servers stay paused after `undo_all`.
        for &server in &paused {
            self.pause_server(server);
        }
        for &server in &broken {
            self.servers.keep_broken(server);
        }
        self.servers.disarm_faults();
        self.inject(|injector| injector.undo_all());
        if let Some(driver) = self.host_driver() {
            driver.heal(self);
        }
        self.clients.heal_nodes();
        for server in 0..self.servers.len() {
            if self.servers[server].stays_broken {
                continue;
            }
            if !self.servers[server].is_up() {
                self.servers
                    .backend()
                    .repair(&mut self.server_context(), server);
                self.servers
                    .start_server_at(self.now, &mut self.queue, server, 0);
            }
        }
        self.clients.ask_to_finish();
        self.clients.end_scripted_ops(&self.faults);
        self.inspector().assert_healed();
        self.server_context().record_server_states();
    }

    /// Drops all tasks and returns the trace hash, with the trace lines if they were kept.
    pub(crate) fn finish(self) -> (u64, Option<Vec<crate::record::trace::TraceLine>>) {
        self.clients.shut_down();
        self.recorder.finish_trace()
    }
}

/// Whether a built-in server is running and waits for nothing.
fn is_idle(process: &ServerProcess) -> bool {
    let server = process
        .state_machine
        .as_ref()
        .and_then(|machine| machine.server());
    process.pause_count == 0 && server.is_some_and(|server| server.is_settled())
}
