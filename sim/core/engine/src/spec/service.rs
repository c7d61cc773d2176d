//! The settings of Kubernetes Services.

use super::Target;
use std::net::Ipv4Addr;

/// A name for some pods.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KubernetesService {
    /// The name.
    pub name: String,
    /// The namespace.
    pub namespace: String,
    /// The virtual address. With `None`, the Service is headless, and resolves to its pods.
    pub address: Option<Ipv4Addr>,
    /// The pods, or `None` if its selector matches none.
    pub hosts: Option<Target>,
    /// Whether it also uses the pods that are not ready.
    pub publishes_unready: bool,
    /// The TCP ports.
    pub ports: Vec<ServicePort>,
}

/// A port of a Service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServicePort {
    /// The name in SRV records, if any.
    pub name: Option<String>,
    /// The port of the virtual address.
    pub port: u16,
    /// The port of the pods.
    pub target: u16,
}

/// Returns the DNS name of the Service `name`.
pub fn service_name(name: &str, namespace: &str) -> String {
    format!("{name}.{namespace}.svc.cluster.local")
}
