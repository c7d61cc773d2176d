//! Prepares the start of a container on Kubernetes: its fresh writable layer, its resolver, and its
//! probes.

use super::image::{discard_layer, discard_pod_volumes};
use crate::hosts::host::Host;
use std::io;
use zabsim_engine::internal::spec::service::service_name;
use zabsim_engine::internal::spec::{PodProbe, ProcessSettings};
use zabsim_programs::internal::{self as shim, Kubelet};

/// Discards the files that the previous container leaves behind, and returns the settings of the
/// container that starts next.
pub(super) fn next_container<'a>(
    host: &mut Host,
    main: &'a ProcessSettings,
) -> io::Result<&'a ProcessSettings> {
    let is_on_kubernetes = host.options.namespace.is_some();
    if std::mem::replace(&mut host.pod.needs_new_layer, is_on_kubernetes) {
        // A crash must not restore a file in a directory that is gone.
        host.flush_disk("container");
        discard_layer(&host.launch.folder, main.pod.is_some())?;
    }
    if std::mem::take(&mut host.pod.is_replaced) && main.pod.is_some() {
        host.pod.initialized = 0;
        discard_pod_volumes(&host.launch)?;
    }
    let init = main
        .pod
        .as_ref()
        .and_then(|it| it.init.get(host.pod.initialized));
    host.pod.is_initializing = init.is_some();
    Ok(init.unwrap_or(main))
}

/// Configures the names and the probes of the host's next start.
pub(super) fn configure(host: &mut Host, main: &ProcessSettings, expand: &dyn Fn(&str) -> String) {
    let Some(pod) = &main.pod else { return };
    let options = &mut host.options;
    let hostname = options.hostname.as_ref().unwrap_or(&host.launch.host);
    let domain = pod
        .subdomain
        .as_ref()
        .map(|it| service_name(it, pod.namespace()));
    options.full_name = domain.map(|it| format!("{hostname}.{it}"));
    options.namespace = Some(pod.namespace().into());
    let words = |words: &[String]| Vec::from_iter(words.iter().map(|it| expand(it).into_bytes()));
    let probe = |probe: &PodProbe| shim::PodProbe {
        command: words(&probe.run),
        port: probe.port,
        request: probe
            .path
            .as_ref()
            .map_or(Vec::new(), |it| request(it, &probe.headers)),
        delay_ns: probe.delay_us * 1_000,
        every_ns: probe.every_us * 1_000,
        timeout_ns: probe.timeout_us * 1_000,
        failures: probe.failures,
        successes: probe.successes,
    };
    options.kubelet = (!host.pod.is_initializing).then(|| Kubelet {
        startup: pod.startup.as_ref().map(probe),
        readiness: pod.readiness.as_ref().map(probe),
        liveness: pod.liveness.as_ref().map(probe),
        pre_stop: words(&pod.pre_stop),
        pre_stop_ns: pod.pre_stop_us * 1_000,
    });
}

fn request(path: &str, headers: &[String]) -> Vec<u8> {
    let has_host = headers
        .iter()
        .any(|it| it.to_lowercase().starts_with("host:"));
    let own = ["Connection: close"]
        .into_iter()
        .chain((!has_host).then_some("Host: localhost"));
    let lines = Vec::from_iter(headers.iter().map(|it| &**it).chain(own));
    format!("GET {path} HTTP/1.1\r\n{}\r\n\r\n", lines.join("\r\n")).into_bytes()
}
