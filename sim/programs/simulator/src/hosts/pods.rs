//! The state of the pods: which ones exist and are ready, and which must wait before they start.
//!
//! Programs and real servers follow the same rules here. A server depends only on servers, so that
//! it behaves the same in a replay without the programs.

use super::Hosts;
use super::launch::pod::POD_SUFFIX;
use std::net::Ipv4Addr;
use zabsim_engine::spec::{PodChange, PodSettings, ProcessSettings};
use zabsim_machine::HostId;
use zabsim_types::Time;
use zabsim_types::text::quoted;

/// A pod as the Services see it.
#[derive(Clone, Copy, PartialEq, Default)]
pub(super) struct Endpoint {
    /// `None` while the pod waits to be created.
    pub(super) address: Option<Ipv4Addr>,
    pub(super) is_ready: bool,
}

/// One long-running container of a pod.
pub(super) struct Container {
    pub(super) settings: PodSettings,
    pub(super) hostname: String,
    /// The host of the pod's first container.
    pub(super) owner: HostId,
    /// Whether the pod has been created. A replaced pod is created again.
    pub(super) exists: bool,
    /// Whether the container is due to start, but waits for another.
    pub(super) is_pending: bool,
    pub(super) is_ready: bool,
    /// Whether the container runs, and has passed its startup probe if it has one.
    pub(super) has_started: bool,
    /// The number of consecutive failures of a probe while the server was serving without faults.
    pub(super) healthy_failures: u32,
    /// The output of a failure of a probe while the server was serving, if there was one.
    pub(super) serving_failure: Option<String>,
    /// Whether a rollout has yet to add the container, or has removed it.
    is_absent: bool,
    /// The name and the output of the probe that failed last.
    pub(super) last_failure: Option<(&'static str, String)>,
    /// The changes of the pod's endpoint, oldest first. Only the first container has any.
    history: Vec<(Time, Endpoint)>,
}

impl Container {
    /// Returns the endpoint as it was at the time `at`.
    pub(super) fn endpoint_at(&self, at: Time) -> Endpoint {
        let latest = self.history.iter().rfind(|it| it.0 <= at);
        latest.map(|it| it.1).unwrap_or_default()
    }
}

impl Hosts {
    /// Registers `host` if its `settings` put it in a pod, whose first container is on `owner`.
    pub(super) fn add_pod(&mut self, host: HostId, owner: HostId, settings: &ProcessSettings) {
        let Some(pod) = &settings.pod else { return };
        let container = Container {
            settings: pod.clone(),
            hostname: settings
                .hostname
                .as_ref()
                .unwrap_or(&self.names[host])
                .replace(POD_SUFFIX, "*"),
            owner,
            exists: false,
            is_pending: false,
            is_ready: false,
            has_started: false,
            healthy_failures: 0,
            serving_failure: None,
            is_absent: pod.rollout == Some(PodChange::Adds),
            last_failure: None,
            history: Vec::new(),
        };
        self.pods.insert(host, container);
    }

    /// Returns the container on `host`, or `None` if that is not in a pod.
    pub(super) fn pod(&self, host: HostId) -> Option<&Container> {
        self.pods.get(&host)
    }

    /// Returns the settings of the pod on `host`, or `None` if that is not in one.
    pub(crate) fn pod_settings(&self, host: HostId) -> Option<&PodSettings> {
        self.pod(host).map(|it| &it.settings)
    }

    /// Whether all containers of the pod on `host` are ready.
    pub(crate) fn is_pod_ready(&self, host: HostId) -> bool {
        let mut containers = self.pods.values().filter(|it| it.owner == host);
        containers.all(|it| it.is_ready || it.is_absent)
    }

    /// Removes the container on `host` from its pod, and so its pod from the Services.
    pub(crate) fn remove_container(&mut self, now: Time, host: HostId) {
        if let Some(container) = self.pods.get_mut(&host) {
            (container.exists, container.is_absent) = (false, true);
        }
        self.set_pod_readiness(now, host, false);
    }

    /// Records the readiness of the container on `host`, if it is in a pod.
    pub(super) fn set_pod_readiness(&mut self, now: Time, host: HostId, is_ready: bool) {
        let Some(container) = self.pods.get_mut(&host) else {
            return;
        };
        container.is_ready = is_ready;
        let owner = container.owner;
        let (address, is_ready) = (self.network.address(owner), self.is_pod_ready(owner));
        if let Some(pod) = self.pods.get_mut(&owner) {
            let address = pod.exists.then_some(address);
            pod.history.push((now, Endpoint { address, is_ready }));
        }
    }

    /// Returns the first earlier pod of the same StatefulSet that is not ready, if any.
    fn unready_predecessor(&self, host: HostId) -> Option<&Container> {
        let (mut found, mut current) = (None, (host, self.pods.get(&host)?));
        // A predecessor has a lower ID, which excludes cycles.
        while let Some(name) = &current.1.settings.after
            && let Some((id, pod)) = self.pods.range(..current.0).find(|(id, it)| {
                (&it.hostname, it.settings.namespace()) == (name, current.1.settings.namespace())
                    && it.owner == **id
                    && self.is_server(**id) == self.is_server(host)
            })
        {
            found = (!self.is_pod_ready(*id)).then_some(pod).or(found);
            current = (*id, pod);
        }
        found
    }

    /// Whether the container on `host` must wait for its pod, an init container or a sidecar.
    fn awaits_earlier_container(&self, host: HostId) -> bool {
        let Container {
            owner, settings, ..
        } = &self.pods[&host];
        let (Some(pod), Some(machine)) = (self.pods.get(owner), &self.machines[*owner]) else {
            return false;
        };
        let initialized = match machine.pod.is_initializing {
            true => machine.pod.initialized as u32,
            false => u32::MAX,
        };
        // Containers start in the order of the init containers that precede them, and of their IDs.
        let position = match settings.sidecar_after {
            _ if *owner == host => (initialized, HostId::MAX),
            Some(count) => (count, host),
            None => (u32::MAX, HostId::MAX),
        };
        let mut sidecars = self.pods.iter().filter(|(_, other)| other.owner == *owner);
        let awaits_sidecar = sidecars.any(|(id, other)| {
            let precedes = other
                .settings
                .sidecar_after
                .is_some_and(|count| (count, *id) < position);
            precedes && !other.has_started && !other.is_absent
        });
        awaits_sidecar || *owner != host && (!pod.exists || initialized < position.0)
    }

    /// Decides whether the container on `host` starts now. Otherwise it becomes pending.
    pub(super) fn admit_container(&mut self, now: Time, host: HostId) -> bool {
        let Some(container) = self.pods.get(&host) else {
            return true;
        };
        let owner = container.owner;
        let is_blocked =
            owner == host && !container.exists && self.unready_predecessor(host).is_some();
        let must_wait = is_blocked || self.awaits_earlier_container(host);
        if let Some(container) = self.pods.get_mut(&host) {
            (container.is_pending, container.is_absent) = (must_wait, false);
            container.exists |= !must_wait || owner == host && !is_blocked;
            container.has_started = !must_wait && container.settings.startup.is_none();
        }
        self.set_pod_readiness(now, host, false);
        !must_wait
    }

    /// Returns the pending containers that an event of `host` can have unblocked.
    pub(super) fn pending_containers(&self, host: HostId) -> Vec<HostId> {
        let pending = self
            .pods
            .iter()
            .filter(|it| it.1.is_pending)
            .map(|it| *it.0);
        Vec::from_iter(pending.filter(|it| self.is_server(*it) == self.is_server(host)))
    }

    /// Explains why the container on `host` is not ready, and names the settings involved.
    pub(crate) fn describe_unready_pod(&self, host: HostId) -> Option<String> {
        let container = self.pods.get(&host)?;
        if let Some(blocker) = self
            .unready_predecessor(host)
            .filter(|_| container.is_pending)
        {
            return Some(format!(
                "it waits for {} to be ready, because `podManagementPolicy` is OrderedReady",
                blocker.hostname
            ));
        }
        let mut text = match &container.last_failure {
            _ if container.is_pending && container.owner == host => {
                "a sidecar has not started".into()
            }
            _ if self.machines[host].as_ref()?.pod.is_initializing => {
                "an init container has not succeeded".into()
            }
            Some((probe, output)) if output.is_empty() => format!("its {probe} probe fails"),
            Some((probe, output)) => format!("its {probe} probe fails with {}", quoted(output)),
            None => "no probe has succeeded".into(),
        };
        let blocked = (self.pods.iter()).find(|(id, it)| {
            it.is_pending
                && self
                    .unready_predecessor(**id)
                    .is_some_and(|it| it.owner == host)
        });
        if let Some((_, next)) = blocked {
            text += &format!(
                "; {} waits for it, because `podManagementPolicy` is OrderedReady",
                next.hostname
            );
        }
        let mut services = self.deployment.services.iter();
        let own = services.find(|it| Some(&it.name) == container.settings.subdomain.as_ref());
        if let Some(service) = own.filter(|it| !it.publishes_unready) {
            text += &format!(
                "; its peers cannot resolve it, because the Service {} lacks \
                 `publishNotReadyAddresses`",
                service.name
            );
        }
        Some(text)
    }
}
