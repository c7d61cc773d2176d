//! Translates the programs' options into policies of the supervisor.

use crate::spec::programs::ProgramSpec;
use crate::spec::{ProgramKind, Readiness, RestartPolicy};
use std::collections::BTreeSet;
use zabsim_engine::spec::{
    KUBELET_BACKOFF_US, KUBELET_FIRST_RESTART_US, Platform, PodChange, STOP_TIMEOUT_US,
};
use zabsim_machine::supervisor::{Backoff, Goal, Lifetime, Policy, ReadyWhen, Restart};

/// The default of `start_timeout`, in microseconds.
const START_TIMEOUT_US: u64 = 120_000_000;

/// The constants of moby's `restartmanager.go`.
const DOCKER_BACKOFF: Backoff = Backoff {
    first_delay_us: None,
    delay_us_max: 60_000_000,
    reset_after_us: 10_000_000,
};

/// The kubelet forgets a failure after ten minutes.
const KUBERNETES_BACKOFF: Backoff = Backoff {
    first_delay_us: Some(KUBELET_FIRST_RESTART_US),
    delay_us_max: KUBELET_BACKOFF_US.1,
    reset_after_us: 600_000_000,
};

/// The Job controller waits before its first retry too.
const JOB_BACKOFF: Backoff = Backoff {
    first_delay_us: None,
    ..KUBERNETES_BACKOFF
};

/// Returns the policy of each copy of each program.
pub(super) fn policies(specs: &[ProgramSpec], platform: Platform) -> Vec<Policy> {
    let awaited = BTreeSet::from_iter(specs.iter().flat_map(|spec| &spec.host.after));
    let machines = ProgramSpec::machines(specs);
    let copies = specs
        .iter()
        .flat_map(|spec| std::iter::repeat_n(spec, spec.copies as usize));
    let policies = copies.zip(&machines).map(|(spec, machine)| {
        let shares_machine = machines.iter().filter(|it| *it == machine).count() > 1;
        let is_awaited = awaited.contains(&spec.name);
        policy(spec, platform, is_awaited, *machine, shares_machine)
    });
    policies.collect()
}

/// `is_awaited` is whether another program starts after this one. `machine` is the copy whose
/// machine this one runs on.
fn policy(
    spec: &ProgramSpec,
    platform: Platform,
    is_awaited: bool,
    machine: usize,
    shares_machine: bool,
) -> Policy {
    use RestartPolicy::{Always, Failure, Fault, Success};
    let (options, pod) = (&spec.host, spec.host.layers.common.pod.as_ref());
    let must_serve = !options.ports.is_empty() || options.kind == Some(ProgramKind::Service);
    let attempts = pod.and_then(|pod| pod.attempts);
    let kind = options.kind.or(attempts.map(|_| ProgramKind::Job));
    let checks_us = options
        .health_interval_us()
        .map(|us| us * u64::from(options.health_retries));
    Policy {
        program: spec.name.clone(),
        after: options.after.clone(),
        goal: kind.map(|kind| match kind {
            ProgramKind::Service => Goal::Service,
            ProgramKind::Job => Goal::Job,
            ProgramKind::Check => Goal::Check,
            ProgramKind::Workload => Goal::Workload,
        }),
        has_setup: !options.setup.is_empty(),
        ready_when: match (&options.ready, kind) {
            (Some(Readiness::Exit), _) => ReadyWhen::Succeeded,
            (Some(_), _) => ReadyWhen::Observed,
            (None, Some(ProgramKind::Job)) if is_awaited => ReadyWhen::Succeeded,
            (None, _) => ReadyWhen::Started,
        },
        health_retries: options.health_interval_us().map(|_| options.health_retries),
        unhealthy_after_us: options
            .health_start_us
            .zip(checks_us)
            .map(|(start, checks)| start + checks),
        attempts: attempts.filter(|_| kind == Some(ProgramKind::Job)),
        retries_in_new_pod: pod.is_some_and(|pod| pod.retries_in_new_pod),
        liveness_us: pod.and_then(|pod| pod.liveness.as_ref()).map(|probe| {
            probe.delay_us + u64::from(probe.failures) * probe.every_us.max(probe.timeout_us)
        }),
        is_sidecar: pod.is_some_and(|pod| pod.sidecar_after.is_some()),
        restart: spec.restart_us.map(|delay_us| Restart {
            delay_us,
            backoff: match pod {
                Some(_) if attempts.is_some() => Some(JOB_BACKOFF),
                Some(_) => Some(KUBERNETES_BACKOFF),
                None => (platform == Platform::Docker).then_some(DOCKER_BACKOFF),
            },
            only_after_faults: options.restart_on == Fault,
            after_success: match options.restart_on {
                Fault => must_serve,
                policy => matches!(policy, Always | Success),
            },
            after_error: matches!(options.restart_on, Always | Failure | Fault),
            after_signal: options.restart_on != Success,
        }),
        start_timeout_us: options.start_timeout_us.unwrap_or(START_TIMEOUT_US),
        stop_timeout_us: (options.stop_timeout_us.or(pod.map(|it| it.grace_us)))
            .unwrap_or(STOP_TIMEOUT_US),
        // Stopping a pod's first container replaces the pod.
        shares_machine: shares_machine && (pod.is_none() || options.shared_with.is_some()),
        pod: options.layers.has_pod().then_some(machine),
        lifetime: match options.layers.common.pod_change() {
            Some(PodChange::Adds) => Lifetime::FromUpgrade,
            Some(PodChange::Removes) => Lifetime::UntilUpgrade,
            _ => Lifetime::Whole,
        },
    }
}
