//! Reads and writes `pod` and `[[service]]`, which the translation of Kubernetes manifests
//! produces.

use super::reader::{FormatError, Table, Value};
use super::texts::{inline, nonempty_list};
use super::{duration_text, optional_list, quoted, target};
use zabsim_simulator::spec::{
    DEFAULT_NAMESPACE, KubernetesService, PodChange, PodProbe, PodSettings, ProcessSettings,
    ServicePort, Target,
};
use zabsim_types::error;

const SECOND_US: u64 = 1_000_000;

/// The longest time in a pod's settings.
const TIME_US_MAX: u64 = 86_400 * SECOND_US;

/// Reads a duration, or returns Kubernetes' default, which is given in seconds.
fn time_us(table: &Table<'_>, key: &'static str, default_s: u64) -> Result<u64, FormatError> {
    match table.get(key) {
        Some(value) if value.duration_us()? > TIME_US_MAX => {
            Err(value.error(format!("`{key}` must be at most 24h")))
        }
        value => value.map_or(Ok(default_s * SECOND_US), |it| it.duration_us()),
    }
}

fn port(value: &Value<'_>) -> Result<u16, FormatError> {
    value.int(1, u16::MAX.into())
}

/// Reads a `pod` table. `read_settings` reads the keys of another container.
pub(super) fn read(
    value: &Value<'_>,
    read_settings: fn(&Table<'_>) -> Result<ProcessSettings, FormatError>,
) -> Result<PodSettings, FormatError> {
    let table = value.table("`pod`")?;
    let probe = |key| table.optional(key, read_probe);
    let read_container = |value: &Value<'_>| {
        let table = value.table("a container")?;
        let settings = read_settings(&table)?;
        table.finish().and(Ok(settings))
    };
    let read_change = |value: Value<'_>| match value.is_str().then(|| value.str()).transpose()? {
        None => Ok(PodChange::Updates(read_container(&value)?.into())),
        Some("adds") => Ok(PodChange::Adds),
        Some("removes") => Ok(PodChange::Removes),
        Some(_) => Err(value.error("`rollout` must be \"adds\", \"removes\" or a table")),
    };
    let init = optional_list(&table, "init")?;
    let pod = PodSettings {
        namespace: table.optional("namespace", Value::string)?,
        subdomain: table.optional("subdomain", Value::string)?,
        after: table.optional("after", Value::string)?,
        init: init.iter().map(read_container).collect::<Result<_, _>>()?,
        startup: probe("startup")?,
        readiness: probe("readiness")?,
        liveness: probe("liveness")?,
        pre_stop: table.list("pre_stop", Value::string)?,
        pre_stop_us: time_us(&table, "pre_stop_delay", 0)?,
        grace_us: time_us(&table, "grace", 30)?,
        max_unavailable: table.optional("max_unavailable", |value| value.int(0, 1_000))?,
        sidecar_after: table.optional("sidecar_after", |value| value.int(0, 1_000))?,
        attempts: table.optional("attempts", |value| value.int(1, u32::MAX.into()))?,
        retries_in_new_pod: table
            .optional("retries_in_new_pod", Value::bool)?
            .unwrap_or(false),
        rollout: table.get("rollout").map(read_change).transpose()?,
    };
    table.finish().and(Ok(pod))
}

fn read_probe(value: &Value<'_>) -> Result<PodProbe, FormatError> {
    let table = value.table("a probe")?;
    let count = |key, default| {
        table
            .get(key)
            .map_or(Ok(default), |it| it.int(1, 1_000_000))
    };
    let probe = PodProbe {
        run: table.list("run", Value::string)?,
        port: table.get("port").as_ref().map_or(Ok(0), port)?,
        path: table.optional("path", Value::string)?,
        headers: table.list("headers", Value::string)?,
        delay_us: time_us(&table, "delay", 0)?,
        every_us: time_us(&table, "every", 10)?,
        timeout_us: time_us(&table, "timeout", 1)?,
        failures: count("failures", 3)?,
        successes: count("successes", 1)?,
    };
    table.finish()?;
    if probe.run.is_empty() == (probe.port == 0) {
        return Err(value.error("a probe needs either `run` or `port`"));
    }
    match probe.every_us.min(probe.timeout_us) < SECOND_US {
        true => Err(value.error("a probe's `every` and `timeout` must be at least 1s")),
        false => Ok(probe),
    }
}

fn time(us: u64) -> Option<String> {
    Some(quoted(&duration_text(us)))
}

pub(super) fn write(pod: &PodSettings, write_settings: fn(&ProcessSettings) -> String) -> String {
    let probe = |probe: &Option<PodProbe>| {
        let probe = probe.as_ref()?;
        Some(inline([
            ("run", nonempty_list(&probe.run)),
            ("port", (probe.port > 0).then(|| probe.port.to_string())),
            ("path", probe.path.as_deref().map(quoted)),
            ("headers", nonempty_list(&probe.headers)),
            ("delay", time(probe.delay_us)),
            ("every", time(probe.every_us)),
            ("timeout", time(probe.timeout_us)),
            ("failures", Some(probe.failures.to_string())),
            ("successes", Some(probe.successes.to_string())),
        ]))
    };
    let container = |settings: &ProcessSettings| {
        let keys = write_settings(settings);
        format!("{{ {} }}", Vec::from_iter(keys.lines()).join(", "))
    };
    let init = Vec::from_iter(pod.init.iter().map(container));
    let rollout = pod.rollout.as_ref().map(|change| match change {
        PodChange::Adds => quoted("adds"),
        PodChange::Removes => quoted("removes"),
        PodChange::Updates(next) => container(next),
    });
    inline([
        ("namespace", pod.namespace.as_deref().map(quoted)),
        ("subdomain", pod.subdomain.as_deref().map(quoted)),
        ("after", pod.after.as_deref().map(quoted)),
        ("startup", probe(&pod.startup)),
        ("readiness", probe(&pod.readiness)),
        ("liveness", probe(&pod.liveness)),
        ("pre_stop", nonempty_list(&pod.pre_stop)),
        (
            "pre_stop_delay",
            time(pod.pre_stop_us).filter(|_| pod.pre_stop_us > 0),
        ),
        ("grace", time(pod.grace_us)),
        (
            "max_unavailable",
            pod.max_unavailable.map(|it| it.to_string()),
        ),
        (
            "init",
            init.first().map(|_| format!("[{}]", init.join(", "))),
        ),
        (
            "sidecar_after",
            pod.sidecar_after.map(|count| count.to_string()),
        ),
        (
            "retries_in_new_pod",
            pod.retries_in_new_pod.then(|| "true".into()),
        ),
        ("attempts", pod.attempts.map(|count| count.to_string())),
        ("rollout", rollout),
    ])
}

/// Reads a `[[service]]`. `read_hosts` reads a selection of fixed hosts.
pub(super) fn read_service(
    value: &Value<'_>,
    read_hosts: impl Fn(&Value<'_>) -> Result<Target, FormatError>,
) -> Result<KubernetesService, FormatError> {
    let table = value.table("[[service]]")?;
    let read_port = |value: &Value<'_>| {
        let table = value.table("a port")?;
        let own = port(&table.require("port")?)?;
        let port = ServicePort {
            name: table.optional("name", Value::string)?,
            port: own,
            target: table.get("target").as_ref().map_or(Ok(own), port)?,
        };
        table.finish().and(Ok(port))
    };
    let address = table.get("address").map(|it| {
        let invalid = |_| it.error(error!("invalid address").hint("use one such as \"10.96.0.1\""));
        it.str()?.parse().map_err(invalid)
    });
    let ports = optional_list(&table, "ports")?;
    let service = KubernetesService {
        name: table.require("name")?.string()?,
        namespace: table
            .optional("namespace", Value::string)?
            .unwrap_or(DEFAULT_NAMESPACE.into()),
        address: address.transpose()?,
        hosts: table.optional("hosts", read_hosts)?,
        publishes_unready: table
            .get("publish_unready")
            .map_or(Ok(false), |it| it.bool())?,
        ports: ports.iter().map(read_port).collect::<Result<_, _>>()?,
    };
    table.finish().and(Ok(service))
}

pub(super) fn write_service(service: &KubernetesService) -> String {
    let ports = service.ports.iter().map(|it| {
        inline([
            ("name", it.name.as_deref().map(quoted)),
            ("port", Some(it.port.to_string())),
            ("target", Some(it.target.to_string())),
        ])
    });
    let keys = [
        ("name", Some(quoted(&service.name))),
        ("namespace", Some(quoted(&service.namespace))),
        ("address", service.address.map(|it| format!("\"{it}\""))),
        ("hosts", service.hosts.as_ref().map(target::write)),
        (
            "publish_unready",
            service.publishes_unready.then(|| "true".into()),
        ),
        (
            "ports",
            Some(format!("[{}]", Vec::from_iter(ports).join(", "))),
        ),
    ];
    let lines = keys
        .into_iter()
        .filter_map(|(key, it)| Some(format!("{key} = {}\n", it?)));
    format!("\n[[service]]\n{}", String::from_iter(lines))
}
