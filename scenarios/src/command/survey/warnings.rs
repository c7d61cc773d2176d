//! Reports the problems of a deployment that its files alone do not show.

use super::trial::{Trial, host_names, hosts};
use std::collections::BTreeSet;
use zabsim_format::format::Scenario;
use zabsim_simulator::spec::{ProcessSettings, fixed_hosts};
use zabsim_simulator::{ProgramSpec, find_servers, image_configuration};
use zabsim_types::{Error, error};

/// Fails if a program cannot start here. The error also names the other missing images, and has the
/// warnings of the translation.
pub(super) fn check_runnable(scenario: &Scenario) -> Result<(), Error> {
    let checked = scenario.check_resolved(|resolved| {
        let all = hosts(resolved);
        let missing = BTreeSet::from_iter(all.iter().flat_map(|(_, settings)| images(settings)));
        let missing = Vec::from_iter(
            missing
                .into_iter()
                .filter(|image| image_configuration(image).is_none()),
        );
        let servers = resolved.plan.ensemble.real_servers.as_ref();
        let checked = ProgramSpec::check_all(&resolved.programs).map_err(|error| error!("{error}"));
        let Err(mut error) = checked.and_then(|()| servers.map_or(Ok(()), find_servers)) else {
            return Ok(());
        };
        if missing.len() > 1 {
            error = error!(
                "{error}\nnote: these images are unavailable: {}",
                missing.join(", ")
            );
        }
        Err(error)
    });
    let warnings = scenario
        .warnings
        .0
        .iter()
        .map(|warning| format!("\nwarning: {warning}"));
    checked.map_err(|error| error!("{error}{}", String::from_iter(warnings)))
}

fn images(settings: &ProcessSettings) -> impl Iterator<Item = &str> {
    let all = settings
        .pod
        .iter()
        .flat_map(|pod| &pod.init)
        .chain([settings]);
    all.filter_map(|container| container.image.as_deref())
}

/// Returns the warnings about the processes of a trial.
pub(super) fn of_trial(scenario: &Scenario, trial: &Trial) -> Vec<String> {
    let mut warnings = Vec::from_iter(large_heaps(scenario, trial));
    if trial.is_complete {
        warnings.extend(dead_service_ports(scenario, trial));
    }
    warnings
}

/// Parses the value of `-Xmx` into mebibytes.
fn heap_mib(size: &str) -> Option<u64> {
    let digits = size.trim_end_matches(char::is_alphabetic);
    let power = ["", "k", "m", "g", "t"]
        .iter()
        .position(|unit| size[digits.len()..].eq_ignore_ascii_case(unit))?;
    Some(
        digits
            .parse::<u64>()
            .ok()?
            .saturating_mul(1 << (10 * power))
            >> 20,
    )
}

/// Returns a warning for each limit of memory that the heap of a JVM exceeds.
fn large_heaps(scenario: &Scenario, trial: &Trial) -> impl Iterator<Item = String> {
    let mut seen = BTreeSet::new();
    hosts(scenario).into_iter().filter_map(move |(name, settings)| {
        let limit_mib = settings.container?.memory_mib?;
        let own = trial.listeners.iter().filter(|listener| listener.host == name);
        let heaps = own.filter_map(|listener| {
            heap_mib(listener.java_options().rev().find_map(|option| option.strip_prefix("-Xmx"))?)
        });
        let heap_mib = heaps.max().filter(|mib| *mib > limit_mib.into())?;
        seen.insert((settings.image, limit_mib, heap_mib)).then(|| format!(
            "the JVM of {name} may use a heap of {heap_mib} MiB, but its container has {limit_mib} MiB\n\
             hint: lower -Xmx or raise the limit, because the platform kills a container that exceeds it"
        ))
    })
}

/// Returns a warning for each Service with a virtual address that leads to no listening port, or not
/// to the client port of the ZooKeeper servers that it selects. A single closed port is common.
fn dead_service_ports(scenario: &Scenario, trial: &Trial) -> impl Iterator<Item = String> {
    let (deployment, servers) = (
        &scenario.plan.deployment,
        scenario.plan.ensemble.servers() as usize,
    );
    let names = host_names(scenario);
    let machines = ProgramSpec::machines(&scenario.programs);
    deployment.services.iter().filter_map(move |service| {
        let selected = fixed_hosts(service.hosts.as_ref()?, &names, &scenario.programs);
        let is_selected = |name: &String| {
            let host = names.iter().position(|other| other == name);
            host.is_some_and(|host| {
                selected.contains(
                    &host
                        .checked_sub(servers)
                        .map_or(host, |copy| servers + machines[copy]),
                )
            })
        };
        let own = trial
            .listeners
            .iter()
            .filter(|listener| is_selected(&listener.host));
        let open = BTreeSet::from_iter(own.map(|listener| listener.port));
        let is_useful = |port: u16| match selected.first().filter(|host| **host < servers) {
            Some(server) => port == deployment.client_port(*server),
            None => open.contains(&port),
        };
        let dead = service
            .ports
            .iter()
            .find(|port| !open.contains(&port.target))?;
        let is_dead = service.address.is_some()
            && !open.is_empty()
            && !service.ports.iter().any(|port| is_useful(port.target));
        is_dead.then(|| {
            format!(
                "the Service {} leads to port {}, on which none of its pods listens\n\
             hint: check its `targetPort`; the pods listen on {}",
                service.name,
                dead.target,
                Vec::from_iter(open.iter().map(u16::to_string)).join(", ")
            )
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heap_size_has_a_binary_unit() {
        let sizes = ["2G", "512m", "1048576", "1x", ""].map(heap_mib);
        assert_eq!(sizes, [Some(2_048), Some(512), Some(1), None, None]);
    }
}
