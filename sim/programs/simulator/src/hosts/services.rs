//! Kubernetes Services: their DNS records, and the pods to which their virtual addresses lead.
//! Both follow the pods after a delay.

use super::Hosts;
use super::name_server::Published;
use crate::spec::fixed_hosts;
use std::net::{Ipv4Addr, SocketAddrV4};
use zabsim_engine::spec::KubernetesService;
use zabsim_engine::spec::service::service_name;
use zabsim_machine::HostId;
use zabsim_programs::Control;
use zabsim_programs::dns::ServiceRecord;
use zabsim_types::Time;

/// The time until DNS and kube-proxy see a change of a pod, in microseconds.
const PROPAGATION_US: u64 = 2_000_000;

impl Hosts {
    /// Returns the pods that `service` uses at `now`, as far as the host `viewer` can see them.
    fn endpoints(
        &self,
        service: &KubernetesService,
        now: Time,
        viewer: HostId,
    ) -> Vec<(HostId, Ipv4Addr)> {
        let selected = service.hosts.iter();
        let selected = selected.flat_map(|it| fixed_hosts(it, &self.names, &self.programs.specs));
        let visible = selected.filter(|it| self.is_server(*it) || !self.is_server(viewer));
        Vec::from_iter(visible.filter_map(|host| {
            let Some(pod) = self.pod(host) else {
                return Some((host, self.network.address(host)));
            };
            let endpoint = pod.endpoint_at(Time(now.0.checked_sub(PROPAGATION_US)?));
            let is_used = endpoint.is_ready || service.publishes_unready;
            Some((host, endpoint.address.filter(|_| is_used)?))
        }))
    }

    /// Returns the server that a connection meant for `server` reaches through the first Service that
    /// leads to its client port, or `None` if that Service has no endpoint.
    pub(crate) fn route_client(&self, now: Time, server: usize) -> Option<usize> {
        let port = self.deployment.client_port(server);
        let serves_clients = |service: &&KubernetesService| {
            let selects =
                |hosts| fixed_hosts(hosts, &self.names, &self.programs.specs).contains(&server);
            service.ports.iter().any(|own| own.target == port) && service.hosts.iter().any(selects)
        };
        // Applications use a virtual address if there is one.
        let services = self.deployment.services.iter().filter(serves_clients);
        let Some(service) = services.min_by_key(|service| service.address.is_none()) else {
            return Some(server);
        };
        let endpoints = self.endpoints(service, now, server).into_iter();
        (endpoints.map(|(host, _)| host)).min_by_key(|host| (*host < server, *host))
    }

    /// Returns the records that `viewer` can resolve. The pods' own names come first, for reverse
    /// lookups.
    pub(super) fn service_records(
        &self,
        now: Time,
        viewer: HostId,
    ) -> (Vec<Published>, Vec<ServiceRecord>) {
        let (mut own, mut shared, mut ports) = (Vec::new(), Vec::new(), Vec::new());
        for service in &self.deployment.services {
            let name = service_name(&service.name, &service.namespace);
            let mut add_ports = |target: &str, is_headless: bool| {
                for port in &service.ports {
                    let number = if is_headless { port.target } else { port.port };
                    let named = port.name.iter().map(|it| format!("_{it}._tcp.{name}"));
                    ports.extend(
                        named
                            .chain([name.clone()])
                            .map(|it| (it, number, target.into())),
                    );
                }
            };
            if let Some(address) = service.address {
                add_ports(&name, false);
                shared.push((name, None, address));
                continue;
            }
            let mut endpoints = self.endpoints(service, now, viewer);
            endpoints.retain(|it| !self.name_server.is_missing(it.0));
            for (host, address) in endpoints {
                let pod = self.pod(host);
                let pod = pod.filter(|it| it.settings.subdomain.as_ref() == Some(&service.name));
                let label = pod.map_or(address.to_string().replace('.', "-"), |it| {
                    it.hostname.clone()
                });
                let full_name = format!("{label}.{name}");
                add_ports(&full_name, true);
                own.push((full_name, Some(host), address));
                shared.push((name.clone(), Some(host), address));
            }
        }
        ([own, shared].concat(), ports)
    }

    /// Whether a virtual address leads `host` to `address`. That can be a pod's former address, which
    /// the host itself never saw.
    pub(crate) fn is_service_endpoint(&self, host: HostId, address: SocketAddrV4) -> bool {
        let mut forwards = self.known_forwards.get(&host).into_iter().flatten();
        forwards.any(|(_, target)| *target == address && address.port() != 0)
    }

    /// Tells the host where the virtual addresses lead, if that has changed.
    pub(super) fn refresh_forwards(&mut self, now: Time, host: HostId) {
        let mut forwards = Vec::new();
        for service in &self.deployment.services {
            let Some(address) = service.address else {
                continue;
            };
            let endpoints = self.endpoints(service, now, host);
            for port in &service.ports {
                let source = SocketAddrV4::new(address, port.port);
                let targets = endpoints
                    .iter()
                    .map(|it| SocketAddrV4::new(it.1, port.target));
                // kube-proxy rejects the connections to a Service without endpoints.
                let refusal = endpoints.is_empty().then(|| SocketAddrV4::new(address, 0));
                forwards.extend(targets.chain(refusal).map(|target| (source, target)));
            }
        }
        if !forwards.is_empty() && self.known_forwards.get(&host) != Some(&forwards) {
            self.known_forwards.insert(host, forwards.clone());
            forwards.extend(self.machine(host).options.forwards.clone());
            self.machine(host).control(Control::Forwards { forwards });
        }
    }
}
