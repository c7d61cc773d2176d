//! Rollouts and evictions of the servers. Like Kubernetes, they trust the pods' readiness, so they
//! fail the run if that lets them take the quorum away.

use super::FaultContext;
use crate::environment::event_queue::Event;
use crate::simulator::Simulator;
use crate::spec::{Action, Target};
use zabsim_types::{Time, diagnosis};

/// The interval at which the controller looks at the pods, in microseconds.
const CHECK_US: u64 = 500_000;

/// The time from the end of a pod to the start of its replacement, in microseconds. It stands for
/// scheduling the pod and attaching its volumes.
const REPLACEMENT_US: u64 = 5_000_000;

/// The time without a quorum that an election can explain, in microseconds.
const ELECTION_US_MAX: u64 = 2_000_000;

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
}

impl Simulator {
    pub(super) fn disrupt(
        &mut self,
        context: FaultContext,
        target: &Target,
        is_eviction: bool,
    ) -> Option<String> {
        let mut remaining = self.resolve(context, target);
        let verb = if is_eviction { "evicts" } else { "rolls out" };
        let description = self.apply_to_servers(context, &remaining, verb, |_, _| {})?;
        if is_eviction {
            remaining.reverse();
        }
        let disruption = Disruption {
            remaining,
            ..Disruption::default()
        };
        // The fault may have fired in the middle of a server's step.
        self.check_disruption_after(context.injection, disruption, 0);
        Some(description)
    }

    fn check_disruption_after(&mut self, injection: usize, disruption: Disruption, delay_us: u64) {
        self.faults.disruptions.insert(injection, disruption);
        let (injection, step) = (injection as u32, 0);
        (self.queue).push(
            self.now.plus(delay_us),
            Event::ContinueFault { injection, step },
        );
    }

    /// Whether Kubernetes counts the server as available.
    fn is_available(&self, server: usize) -> bool {
        match self
            .hosts
            .as_ref()
            .filter(|it| it.pod_settings(server).is_some())
        {
            Some(hosts) => hosts.is_pod_ready(server),
            None => self.servers[server].serves(),
        }
    }

    /// Stops the next servers if the budget allows that, and checks the quorum.
    pub(super) fn continue_disruption(&mut self, injection: usize, mut state: Disruption) {
        let fault = &self.plan.faults[self.faults.injections[injection].fault];
        let is_eviction = matches!(fault.action, Action::Evict { .. });
        if self.faults.are_healed() {
            return;
        }
        state.absent.retain(|(server, incarnation)| {
            self.servers[*server].incarnation < *incarnation || !self.servers[*server].serves()
        });
        let all = 0..self.servers.len();
        let serves = |server: usize| self.servers[server].serves() && self.is_available(server);
        if state.absent.is_empty() && all.clone().all(serves) && !self.faults.any_active() {
            state.healthy_at_injection = Some(self.faults.injections.len());
        }
        self.check_quorum(&mut state, is_eviction);
        let pod = self.hosts.as_ref().and_then(|it| it.pod_settings(0));
        let budget = pod
            .filter(|_| is_eviction)
            .map_or(Some(1), |it| it.max_unavailable);
        // An operator begins only when the ensemble is healthy.
        while state.healthy_at_injection.is_some()
            && let Some(&server) = state.remaining.last()
            && self.servers[server].is_up()
        {
            let is_stopping = |it: usize| {
                let mut absent = state.absent.iter();
                absent.any(|(own, incarnation)| {
                    *own == it && self.servers[it].incarnation < *incarnation
                })
            };
            let unavailable = all
                .clone()
                .filter(|it| is_stopping(*it) || !self.is_available(*it));
            if budget.is_some_and(|it| unavailable.count() >= it as usize) {
                break;
            }
            state.remaining.pop();
            state
                .absent
                .push((server, self.servers[server].incarnation + 1));
            self.replace_pod(server);
            self.servers.backend().restart(self, server, REPLACEMENT_US);
        }
        if !state.remaining.is_empty() || !state.absent.is_empty() {
            self.check_disruption_after(injection, state, CHECK_US);
        }
    }

    /// Fails the run if this fault alone has left no quorum for longer than an election.
    fn check_quorum(&mut self, state: &mut Disruption, is_eviction: bool) {
        let is_present = |server: usize| state.absent.iter().all(|it| it.0 != server);
        let present = self
            .servers
            .iter()
            .enumerate()
            .filter(|it| is_present(it.0));
        let is_to_blame = self.plan.ensemble.voters >= 3
            && state.healthy_at_injection == Some(self.faults.injections.len())
            && !self
                .servers
                .memberships()
                .is_quorum(present.map(|it| it.1.id));
        state.no_quorum_since = is_to_blame.then(|| state.no_quorum_since.unwrap_or(self.now));
        let Some(pod) = self.hosts.as_ref().and_then(|it| it.pod_settings(0)) else {
            return;
        };
        if state
            .no_quorum_since
            .is_none_or(|it| self.now.since(it) < ELECTION_US_MAX)
        {
            return;
        }
        let tolerated = u32::from(self.plan.ensemble.voters - 1) / 2;
        let (setting, hint) = match pod.max_unavailable {
            budget if is_eviction && budget.is_none_or(|it| it > tolerated) => (
                "budget",
                format!("add a PodDisruptionBudget with `maxUnavailable: {tolerated}`"),
            ),
            _ => (
                "readiness",
                "use a readiness probe that succeeds only in a quorum, as `srvr` shows it".into(),
            ),
        };
        let names = Vec::from_iter(state.absent.iter().map(|it| self.pod_name(it.0))).join(", ");
        let actor = if is_eviction {
            "an eviction"
        } else {
            "a rollout"
        };
        let found = diagnosis!(
            "voluntary-quorum-loss",
            "{actor} took the quorum away, because it left {names} out at the same time\nhint: {hint}"
        );
        self.report_pod_violation(found.with("setting", setting));
    }
}
