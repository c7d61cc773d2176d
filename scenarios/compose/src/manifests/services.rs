//! Translates Services, and the variables that announce them to pods.

use super::object::Object;
use super::objects::Objects;
use super::pods::Pod;
use super::selectors::has_labels;
use crate::Result;
use crate::node::Node;
use crate::project::Inputs;
use crate::scenario::toml::inline;
use std::net::Ipv4Addr;
use zabsim_types::error;

/// The address before that of the first Service. It is in kubeadm's default range.
const BASE_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 96, 0, 10);

/// The address of the API server's Service. Nothing responds there.
const API_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 96, 0, 1);

/// The predecessor of `publishNotReadyAddresses`, which Kubernetes 1.24 removed.
const OLD_ANNOTATION: &str = "service.alpha.kubernetes.io/tolerate-unready-endpoints";

pub struct Service<'a> {
    object: &'a Object,
    spec: &'a Node,
    /// The `spec` in the second set of manifests, if both have the Service.
    next_spec: Option<&'a Node>,
    /// `None` if the Service is headless.
    address: Option<Ipv4Addr>,
}

pub struct Services<'a>(pub Vec<Service<'a>>);

/// Returns the port of `pod` to which one of a Service's ports leads.
fn target_port(entry: &Node, pod: &Pod) -> Option<u32> {
    pod.port(entry.get("targetPort").or(entry.get("port"))?)
}

impl Service<'_> {
    fn spec_for(&self, pod: &Pod) -> &Node {
        let next = self.next_spec.filter(|_| pod.objects.is_upgrade);
        next.unwrap_or(self.spec)
    }

    fn selects(&self, pod: &Pod) -> bool {
        let selector = self.spec_for(pod).get("selector");
        let selector = selector.filter(|it| it.entries().next().is_some());
        pod.owner.namespace == self.object.namespace
            && selector.is_some_and(|it| has_labels(pod, it))
    }

    fn tcp_ports(&self) -> impl Iterator<Item = &Node> {
        let ports = self.spec.items_of("ports").iter();
        ports.filter(|it| it.text("protocol").is_none_or(|it| it == "TCP"))
    }

    /// Whether the Service leads to the same ports in both versions of a pod, or to neither.
    fn keeps_routes(&self, old: &Pod, new: &Pod) -> bool {
        let routes = |pod| {
            let ports = self.spec_for(pod).items_of("ports").iter();
            ports.map(move |it| (it.text("port"), target_port(it, pod)))
        };
        match (self.selects(old), self.selects(new)) {
            (true, true) => routes(old).all(|route| routes(new).any(|it| it == route)),
            (before, after) => before == after,
        }
    }

    /// Returns the `[[service]]` table. `targets` has the host of each of the `pods`.
    pub fn table(&self, pods: &[Pod], targets: &[String], inputs: &Inputs) -> Result<Node> {
        let at = &self.object.node;
        let selected = Vec::from_iter(pods.iter().zip(targets).filter(|it| self.selects(it.0)));
        if selected.is_empty() {
            let name = &self.object.name;
            inputs.warn(at, format!("the Service {name} selects no pod"));
        }
        let mut table = at.new_map([
            ("name", at.new_text(&self.object.name)),
            ("namespace", at.new_text(&self.object.namespace)),
        ]);
        if let Some(address) = self.address {
            table.set("address", at.new_text(address.to_string()));
        }
        for (_, host) in &selected {
            table.add("hosts", at.new_list([at.new_text(*host)]));
        }
        if self.spec.flag("publishNotReadyAddresses")? == Some(true) {
            table.set("publish_unready", at.new_plain(true));
        }
        for entry in self.tcp_ports() {
            let port = entry.require("port")?;
            let Some(target) = selected.iter().find_map(|it| target_port(entry, it.0)) else {
                if let Some(name) = entry.text("targetPort").filter(|_| !selected.is_empty()) {
                    let warning = format!(
                        "the Service {} leads to the port `{name}`, which none of its pods names\n\
                         hint: check its `targetPort`",
                        self.object.name
                    );
                    inputs.warn(entry, warning);
                }
                continue;
            };
            let mut keys = entry.new_map([
                ("port", port.new_plain(port.number()?)),
                ("target", port.new_plain(target)),
            ]);
            if let Some(name) = entry.text("name") {
                keys.set("name", entry.new_text(name));
            }
            table.add("ports", entry.new_list([keys]));
        }
        Ok(table)
    }
}

impl<'a> Services<'a> {
    /// Reads the Services of all `sets` of manifests. Each has its first definition for the whole
    /// run.
    pub fn read(sets: &'a [Objects], inputs: &Inputs) -> Result<Services<'a>> {
        let mut services: Vec<Service> = Vec::new();
        for (object, number) in sets.iter().flat_map(|it| it.of_kind("Service")).zip(1..) {
            let spec = object.node.require("spec")?;
            if let Some(first) = services.iter_mut().find(|it| it.object.is_same(object)) {
                first.next_spec = Some(spec);
                if inline(first.spec) != inline(spec) {
                    inputs.ignore(spec, &format!("the change of the Service {}", object.name));
                }
                continue;
            }
            if let Some(name) = spec.get("externalName") {
                inputs.ignore(name, "externalName");
                continue;
            }
            let address = Ipv4Addr::from_bits(BASE_ADDRESS.to_bits() + number);
            let service = Service {
                object,
                spec,
                next_spec: None,
                address: (spec.text("clusterIP") != Some("None")).then_some(address),
            };
            let annotations = object.node.find("metadata.annotations");
            if let Some(old) = annotations.and_then(|it| it.get(OLD_ANNOTATION))
                && spec.get("publishNotReadyAddresses").is_none()
            {
                inputs.ignore(old, &format!("{OLD_ANNOTATION}, as Kubernetes 1.24 does"));
            }
            if service.address.is_some()
                && service.tcp_ports().count() < spec.items_of("ports").len()
            {
                inputs.ignore(spec, "the UDP and SCTP ports of a virtual address");
            }
            // The API server gives both families to a headless Service without a selector.
            let mut families = spec.items_of("ipFamilies").iter();
            if spec.get("selector").is_some()
                && (spec.text("ipFamilyPolicy") == Some("RequireDualStack")
                    || families.any(|family| family.as_str() == Some("IPv6")))
            {
                inputs.ignore(spec, "the IPv6 addresses of a Service");
            }
            services.push(service);
        }
        Ok(Services(services))
    }

    /// Refuses an upgrade from `old` to `new` that changes how a Service reaches the pod.
    pub fn check_upgrade(&self, old: &Pod, new: &Pod) -> Result<()> {
        let mut lasting = self.0.iter().filter(|it| it.next_spec.is_some());
        match lasting.find(|it| !it.keeps_routes(old, new)) {
            None => Ok(()),
            Some(service) => Err(new.template.error(error!("the upgrade changes whether or on which ports the Service {} reaches {}, which \
                 is not supported", service.object.name, new.name).hint("check the pod's labels and ports, or test each set of \
                 manifests alone"))),
        }
    }

    /// Returns the ports of `pod` to which a virtual address leads.
    pub fn ports_of(&self, pod: &Pod) -> Vec<u32> {
        let services = self
            .0
            .iter()
            .filter(|it| it.address.is_some() && it.selects(pod));
        let entries = services.flat_map(Service::tcp_ports);
        let mut ports = Vec::from_iter(entries.filter_map(|it| target_port(it, pod)));
        ports.sort_unstable();
        ports.dedup();
        ports
    }

    /// Returns the variables that the kubelet sets for the API server, and for the Services of a
    /// namespace.
    pub fn links(&self, namespace: Option<&str>) -> Vec<(String, String)> {
        let mut links = links_of(
            "kubernetes",
            API_ADDRESS,
            [(Some("https"), "443")].into_iter(),
        );
        for service in self
            .0
            .iter()
            .filter(|service| Some(&*service.object.namespace) == namespace)
        {
            let ports = service.tcp_ports();
            let ports =
                ports.map(|entry| (entry.text("name"), entry.text("port").unwrap_or_default()));
            let own = service
                .address
                .map(|address| links_of(&service.object.name, address, ports));
            links.extend(own.unwrap_or_default());
        }
        links
    }
}

/// Returns the variables for one Service (`envvars.go`). `ports` has each name and number.
fn links_of<'a>(
    service: &str,
    address: Ipv4Addr,
    ports: impl Iterator<Item = (Option<&'a str>, &'a str)>,
) -> Vec<(String, String)> {
    let (mut links, constant) = (Vec::new(), |name: &str| {
        name.to_uppercase().replace('-', "_")
    });
    let mut add =
        |suffix: &str, value| links.push((format!("{}_{suffix}", constant(service)), value));
    add("SERVICE_HOST", address.to_string());
    for (index, (name, port)) in ports.enumerate() {
        let url = format!("tcp://{address}:{port}");
        if index == 0 {
            add("SERVICE_PORT", port.into());
            add("PORT", url.clone());
        }
        if let Some(name) = name {
            add(&format!("SERVICE_PORT_{}", constant(name)), port.into());
        }
        let parts = [
            ("", url),
            ("_PROTO", "tcp".into()),
            ("_PORT", port.into()),
            ("_ADDR", address.to_string()),
        ];
        for (suffix, value) in parts {
            add(&format!("PORT_{port}_TCP{suffix}"), value);
        }
    }
    links
}
