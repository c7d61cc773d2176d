//! Prepares the start of a container on Kubernetes: its fresh writable layer, its resolver, and its
//! probes.

use super::image::{discard_layer, discard_pod_volumes};
use crate::hosts::host::Host;
use std::io;
use std::net::IpAddr;
use zabsim_engine::spec::service::service_name;
use zabsim_engine::spec::{PodProbe, ProcessSettings};
use zabsim_programs::{self as shim, Kubelet};
use zabsim_types::cause::digest;

/// The placeholder for the random end of the name of a pod that is not a StatefulSet's.
pub(crate) const POD_SUFFIX: &str = "{pod.suffix}";

/// The characters of such a suffix.
const SUFFIX_LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";

/// Returns the placeholders for the identity of the pod at `address`, which a replacement changes.
pub(crate) fn identity(address: IpAddr) -> [(&'static str, String); 2] {
    let [high, low] = ["high", "low"].map(|half| digest([half, &*address.to_string()]));
    let letter = |pair: &[u8]| {
        let number = 256 * usize::from(pair[0]) + usize::from(pair[1]);
        char::from(SUFFIX_LETTERS[number % SUFFIX_LETTERS.len()])
    };
    let groups = [&high[..8], &high[8..12], &high[12..], &low[..4], &low[4..]];
    [
        (
            POD_SUFFIX,
            low.as_bytes().chunks(2).take(5).map(letter).collect(),
        ),
        ("{pod.uid}", groups.join("-")),
    ]
}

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
        request: probe.path.as_ref().map_or(Vec::new(), |path| {
            request(path, probe, &expand("{host.address}"))
        }),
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

/// Returns the kubelet's request to the pod at `address`. The probe's own headers replace the defaults.
fn request(path: &str, probe: &PodProbe, address: &str) -> Vec<u8> {
    let host = match address.contains(':') {
        true => format!("[{address}]:{}", probe.port),
        false => format!("{address}:{}", probe.port),
    };
    let defaults = [
        ("Host", &*host),
        ("User-Agent", "kube-probe/1.34"),
        ("Accept", "*/*"),
        ("Connection", "close"),
    ];
    let own = Vec::from_iter(probe.headers.iter().filter_map(|line| line.split_once(':')));
    let is_named = |header: &(&str, &str), name: &str| header.0.eq_ignore_ascii_case(name);
    // An empty value removes a default, except that of `Host`.
    let is_sent = |header: &&(&str, &str)| {
        !header.1.trim().is_empty() || !defaults.iter().any(|(name, _)| is_named(header, name))
    };
    let kept = defaults.iter().filter(|(name, _)| {
        !own.iter()
            .any(|header| is_named(header, name) && (*name != "Host" || is_sent(&header)))
    });
    let headers = kept.chain(own.iter().filter(is_sent));
    let lines = Vec::from_iter(headers.map(|(name, value)| format!("{name}: {}", value.trim())));
    let path = path.split('#').next().unwrap_or_default().bytes();
    let path = String::from_iter(path.map(|byte| match byte.is_ascii_graphic() {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    }));
    format!("GET {path} HTTP/1.1\r\n{}\r\n\r\n", lines.join("\r\n")).into_bytes()
}
