//! Rollouts and evictions of the servers. Like Kubernetes, they trust the pods' readiness, so they
//! fail the run if that lets them take the quorum away.

use super::{FaultContext, NextStep, Order};
use crate::faults::View;
use crate::simulator::Injector;
use crate::simulator::ServerContext;
use crate::simulator::faults::Faults;
use crate::simulator::host_interface::HostSet;
use crate::simulator::servers::ServerOrder;
use crate::simulator::servers::Servers;
use crate::spec::{Action, Plan, PodChange, PodSettings, Target};
use zabsim_types::cause::Diagnosis;
use zabsim_types::run::Topic;
use zabsim_types::{Time, diagnosis};

/// The interval at which the controller looks at the pods, in microseconds.
const CHECK_US: u64 = 500_000;

/// The time from the end of a pod to the start of its replacement, in microseconds. It stands for
/// scheduling the pod and attaching its volumes.
const REPLACEMENT_US: u64 = 5_000_000;

/// The time without a quorum that an election can explain, in microseconds.
const ELECTION_US_MAX: u64 = 2_000_000;

/// The time in which a server's pod must become ready after the faults, in addition to the delays
/// of its probes, in microseconds.
const READY_US_MAX: u64 = 120_000_000;

/// The time after which a rollout without progress counts as stuck, in microseconds.
pub const TURN_US_MAX: u64 = 300_000_000;

/// The progress of one `rollout` or `evict` fault.
#[derive(Default)]
pub(super) struct Disruption {
    /// The servers that have yet to stop, the next one last.
    remaining: Vec<usize>,
    /// The stopped servers that have not served since, each with its incarnation after the stop.
    absent: Vec<(usize, u32)>,
    /// The number of injections when all servers last served and no fault was active.
    healthy_at_injection: Option<usize>,
    no_quorum_since: Option<Time>,
    /// Whether a server has got new settings, which can have a shorter list of members.
    has_updated: bool,
}

impl Servers {
    /// Returns the settings of the server's pod, or `None` if it is not in one.
    pub fn server_pod<'a>(
        &self,
        hosts: Option<&'a dyn HostSet>,
        server: usize,
    ) -> Option<&'a PodSettings> {
        let hosts = hosts.filter(|_| server < self.len());
        hosts?.pod_settings(server)
    }

    /// Returns the name of a server's pod, followed by that of the server.
    pub fn pod_name(&self, hosts: Option<&dyn HostSet>, server: usize) -> String {
        let pod = hosts.and_then(|hosts| hosts.pod_hostname(server));
        let id = self[server].id;
        pod.map_or(id.to_string(), |hostname| format!("{hostname} ({id})"))
    }

    /// Whether Kubernetes counts the server as available.
    fn is_available(&self, hosts: Option<&dyn HostSet>, server: usize) -> bool {
        match self.server_pod(hosts, server).and(hosts) {
            Some(hosts) => hosts.is_pod_ready(server),
            None => self[server].serves(),
        }
    }

    /// Iterates over the servers, except those that are not meant to run.
    fn existing_servers(&self) -> impl Iterator<Item = usize> {
        (0..self.len()).filter(|server| !self[*server].stays_broken)
    }

    /// Returns the first server whose pod is not ready, if any.
    pub fn first_unready_server(&self, hosts: Option<&dyn HostSet>) -> Option<usize> {
        self.server_pod(hosts, 0)?;
        self.existing_servers()
            .find(|server| !self.is_available(hosts, *server))
    }

    /// Returns the time after the faults in which the servers' pods must become ready, in
    /// microseconds. It is 0 without pods.
    pub fn pod_recovery_us(&self, hosts: Option<&dyn HostSet>) -> u64 {
        self.server_pod(hosts, 0).map_or(0, |pod| {
            let probes = pod.startup.iter().chain(&pod.readiness);
            READY_US_MAX + probes.map(|it| it.delay_us + it.every_us).sum::<u64>()
        })
    }
}

impl Faults {
    /// Whether the fault with this index is a scripted rollout. Random ones only replace pods.
    pub(super) fn applies_upgrade(&self, plan: &Plan, fault: usize) -> bool {
        let fault = &plan.faults[fault];
        matches!(fault.action, Action::Rollout { .. }) && !fault.generated
    }

    /// Returns the number of pods that wait for their turn in a scripted rollout. The faults end
    /// only when that is 0, or has not changed for [`TURN_US_MAX`].
    pub fn pending_turns(&self, plan: &Plan, hosts: Option<&dyn HostSet>) -> usize {
        let is_scripted = |injection: u32| self.applies_upgrade(plan, self.fault_of(injection));
        let servers = self.next_steps.iter().map(|(injection, step)| match step {
            NextStep::Disruption(servers) if is_scripted(*injection as u32) => {
                servers.remaining.len()
            }
            _ => 0,
        });
        let programs = hosts.iter().flat_map(|hosts| hosts.queued_restarts());
        servers.sum::<usize>() + programs.filter(|injection| is_scripted(*injection)).count()
    }
}

impl Injector<'_> {
    pub(super) fn disrupt(
        &mut self,
        context: FaultContext,
        target: &Target,
        is_eviction: bool,
    ) -> Option<String> {
        let mut remaining = self.resolve(context, target);
        let verb = if is_eviction { "evicts" } else { "rolls out" };
        let description = self.describe_hosts(context, &remaining, verb)?;
        if is_eviction {
            remaining.reverse();
        }
        let disruption = Disruption {
            remaining,
            ..Disruption::default()
        };
        // The fault may have fired in the middle of a server's step.
        self.continue_after(context.injection, NextStep::Disruption(disruption), 0);
        Some(description)
    }

    fn pod_change(&self, server: usize) -> Option<&PodChange> {
        self.servers
            .server_pod(self.hosts.as_deref(), server)?
            .rollout
            .as_ref()
    }

    /// Checks the quorum, and starts the pods that a rollout adds.
    pub(super) fn continue_disruption(&mut self, injection: usize, mut state: Disruption) {
        let fault = self.faults.injections[injection].fault;
        let is_eviction = matches!(self.plan.faults[fault].action, Action::Evict { .. });
        if self.faults.are_healed() {
            if !state.remaining.is_empty() && !self.plan.faults[fault].generated {
                self.log_refusal(fault, "some servers had no turn before the faults ended");
            }
            if let Some(diagram) = self.recorder.diagram() {
                diagram.fault_ended(self.now, &self.plan.faults[fault].label);
            }
            return;
        }
        state.absent.retain(|(server, incarnation)| {
            let server = &self.servers[*server];
            server.incarnation < *incarnation || !server.serves() && !server.stays_broken
        });
        let serves = |server: usize| {
            self.servers[server].serves()
                && self.servers.is_available(self.hosts.as_deref(), server)
        };
        if state.absent.is_empty()
            && self.servers.existing_servers().all(serves)
            && !self.faults.any_active()
        {
            state.healthy_at_injection = Some(self.faults.injections.len());
        }
        self.check_quorum(&mut state, is_eviction);
        // An operator begins only when the ensemble is healthy.
        if state.healthy_at_injection.is_some() {
            self.add_servers(&mut state, fault);
        }
        self.orders.push(Order::StopNextServers(injection, state));
    }

    /// Stops the next servers if the budget allows that, and schedules the next look at the pods.
    pub(super) fn stop_next_servers(&mut self, injection: usize, mut state: Disruption) {
        let fault = self.faults.injections[injection].fault;
        if state.healthy_at_injection.is_some() {
            self.stop_within_budget(&mut state, fault);
        }
        let is_pending = !state.remaining.is_empty() || !state.absent.is_empty();
        if let Some(diagram) = self.recorder.diagram() {
            let label = &self.plan.faults[fault].label;
            match is_pending {
                true => diagram.mark_fault_active(label),
                false => diagram.fault_ended(self.now, label),
            }
        }
        if is_pending {
            self.continue_after(injection, NextStep::Disruption(state), CHECK_US);
        } else if state.has_updated {
            self.orders.push(Order::AdoptPods);
        }
    }

    /// Starts the pods that a rollout adds, and forgets the servers that have no pod to replace.
    fn add_servers(&mut self, state: &mut Disruption, fault: usize) {
        let is_missing = |it: &mut usize| self.servers[*it].stays_broken;
        for server in Vec::from_iter(state.remaining.extract_if(.., is_missing)) {
            if self.faults.applies_upgrade(self.plan, fault)
                && self.pod_change(server) == Some(&PodChange::Adds)
            {
                self.orders.push(Order::Server(server, ServerOrder::AddPod));
            }
        }
    }

    fn stop_within_budget(&mut self, state: &mut Disruption, fault: usize) {
        let is_eviction = matches!(self.plan.faults[fault].action, Action::Evict { .. });
        let pod = self
            .servers
            .server_pod(self.hosts.as_deref(), 0)
            .filter(|_| is_eviction);
        let budget = pod.map_or(Some(1), |it| it.max_unavailable);
        while let Some(&server) = state.remaining.last()
            && self.servers[server].is_up()
        {
            let is_stopping = |it: usize| {
                let mut absent = state.absent.iter();
                absent.any(|(own, incarnation)| {
                    *own == it && self.servers[it].incarnation < *incarnation
                })
            };
            let unavailable = (0..self.servers.len()).filter(|other| {
                is_stopping(*other) || !self.servers.is_available(self.hosts.as_deref(), *other)
            });
            if budget.is_some_and(|it| unavailable.count() >= it as usize) {
                break;
            }
            state.remaining.pop();
            (state.absent).push((server, self.servers[server].incarnation + 1));
            self.faults
                .replace_pod(self.plan, self.servers, self.clients, server);
            let downtime_us = Some(REPLACEMENT_US);
            self.orders
                .push(Order::Server(server, ServerOrder::Restart { downtime_us }));
            if self.faults.applies_upgrade(self.plan, fault) {
                self.apply_pod_change(server, state);
            }
        }
    }

    /// Removes or updates the pod of a server that a rollout is stopping.
    fn apply_pod_change(&mut self, server: usize, state: &mut Disruption) {
        let order = match self.pod_change(server) {
            Some(PodChange::Removes) => ServerOrder::RemovePod,
            change => {
                state.has_updated |= change.is_some();
                ServerOrder::SelectVersion { is_upgraded: true }
            }
        };
        self.orders.push(Order::Server(server, order));
    }

    /// Returns the number of voters that count toward a majority quorum although they do not exist.
    /// It is 0 if a reconfiguration or a rollout may have changed the list of members.
    fn missing_voters(&self) -> usize {
        let ensemble = &self.plan.ensemble;
        let is_known = ensemble.groups.is_empty()
            && !self.servers.memberships().was_changed()
            && (0..self.servers.len()).all(|server| self.pod_change(server).is_none());
        let servers = ensemble.real_servers.as_ref().filter(|_| is_known);
        servers.map_or(0, |servers| servers.missing_voters.into())
    }

    /// Fails the run if this fault alone has left no quorum for longer than an election.
    fn check_quorum(&mut self, state: &mut Disruption, is_eviction: bool) {
        let is_present = |server: &usize| state.absent.iter().all(|it| it.0 != *server);
        let present = self.servers.existing_servers().filter(is_present);
        let present = Vec::from_iter(present.map(|it| self.servers[it].id));
        let voters = self.servers.voters();
        let missing = self.missing_voters();
        let members = voters.len() + missing;
        let votes = present.iter().filter(|id| voters.contains(id)).count();
        // No rollout can keep the quorum of two members, but a budget can forbid their eviction.
        let is_to_blame = members >= if is_eviction { 2 } else { 3 }
            && state.healthy_at_injection == Some(self.faults.injections.len())
            && (!self.servers.memberships().is_quorum(present)
                || missing > 0 && 2 * votes <= members);
        state.no_quorum_since = is_to_blame.then(|| state.no_quorum_since.unwrap_or(self.now));
        let has_lasted = |since: Time| self.now.since(since) >= ELECTION_US_MAX;
        let Some(pod) = (self.servers.server_pod(self.hosts.as_deref(), 0))
            .filter(|_| state.no_quorum_since.is_some_and(has_lasted))
        else {
            return;
        };
        let tolerated = (voters.len() as u32 - 1) / 2;
        let lists_removed =
            (self.servers.iter()).any(|it| it.stays_broken && voters.contains(&it.id));
        let (setting, hint) = match pod.max_unavailable {
            _ if lists_removed => (
                "replicas",
                "the removed pods still count toward the quorum; remove them with `reconfig` \
                 before you lower `replicas`"
                    .into(),
            ),
            _ if missing > 0 => (
                "members",
                format!(
                    "the configuration lists {members} voters, but only {} exist; remove the others, \
                     or raise `replicas`",
                    voters.len()
                ),
            ),
            _ if members == 2 => (
                "replicas",
                "two members tolerate no failure; run three".into(),
            ),
            budget if is_eviction && budget.is_none_or(|it| it > tolerated) => (
                "budget",
                format!("add a PodDisruptionBudget with `maxUnavailable: {tolerated}`"),
            ),
            _ => (
                "readiness",
                "use a readiness probe that succeeds only in a quorum, as `srvr` shows it".into(),
            ),
        };
        let out = self.servers.iter().enumerate().filter(|(server, it)| {
            voters.contains(&it.id) && (it.stays_broken || !is_present(server))
        });
        let names = Vec::from_iter(
            out.map(|(server, _)| self.servers.pod_name(self.hosts.as_deref(), server)),
        )
        .join(", ");
        let actor = if is_eviction {
            "an eviction"
        } else {
            "a rollout"
        };
        let found = diagnosis!(
            VoluntaryQuorumLoss,
            "{actor} took the quorum away, because it left {names} out at the same time\nhint: {hint}"
        );
        self.orders.push(Order::FailDeployment(Box::new(
            found.with("setting", setting),
        )));
    }
}

impl ServerContext<'_> {
    /// Fails the run because of the way in which ZooKeeper is deployed.
    pub fn report_pod_violation(&mut self, found: Diagnosis) {
        self.recorder.log_text(
            self.now,
            Topic::Process,
            "",
            found.message.lines().next().unwrap_or_default().to_string(),
        );
        if let Some(hosts) = self.hosts {
            hosts.record_violation(self.now, found);
        }
        self.control.halt_at_violation();
    }
}
