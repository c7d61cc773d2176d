//! Translates health checks, published ports and restart policies.

use super::values::{duration_us, literals, timeout};
use crate::Result;
use crate::node::Node;
use crate::project::{Inputs, Service};
use zabsim_types::error;

/// Docker's default for both the interval and the timeout of a health check.
const DEFAULT_US: u64 = 30_000_000;
/// The longest interval between the probes of a starting service. A longer one would only delay the
/// faults.
const EVERY_US_MAX: u64 = 5_000_000;
/// A scenario's default `start_timeout`.
const START_TIMEOUT_US: u64 = 120_000_000;
/// Docker's first restart delay, which is also the shortest that a scenario allows.
const RESTART_US_MIN: u64 = 100_000;

/// Sets `ready` from the service's health check, whose defaults come from the image's. `condition`
/// is the entry with which another service waits for that health, if there is one.
pub fn health_check(
    service: &Service,
    condition: Option<&Node>,
    inputs: &Inputs,
    program: &mut Node,
) -> Result<()> {
    let without_check = || match condition.filter(|_| inputs.image(&service.image).is_some()) {
        Some(condition) if service.extension().get("ready").is_none() => Err(condition.error(
            error!(
                "`{}` has no health check, so `service_healthy` cannot be met",
                service.name
            )
            .hint("give it a `healthcheck`, or wait for `service_started`"),
        )),
        _ => Ok(()),
    };
    let absent = service.keys.new_map([]);
    let check = service.keys.get("healthcheck").unwrap_or(&absent);
    if check.flag("disable")? == Some(true) {
        return without_check();
    }
    let image = inputs
        .image(&service.image)
        .and_then(|it| it.health_check)
        .unwrap_or_default();
    let shell =
        |script: &[Node]| [&["/bin/sh", "-c"].map(|it| check.new_text(it)), script].concat();
    let command = match check.items_of("test") {
        [] => image.command.iter().map(|it| check.new_text(it)).collect(),
        script if check.text("test").is_some() => shell(script),
        [kind, rest @ ..] => match kind.str()? {
            "NONE" => Vec::new(),
            "CMD" => rest.to_vec(),
            "CMD-SHELL" => shell(rest),
            _ => return Err(kind.expected("CMD, CMD-SHELL or NONE as the first item")),
        },
    };
    if command.is_empty() {
        return without_check();
    }
    // In Docker, zero selects the inherited value.
    let time_us = |key, inherited: Option<u64>| -> Result<_> {
        let own = check.get(key).map(duration_us).transpose()?;
        Ok(own.into_iter().chain(inherited).find(|us| *us > 0))
    };
    let interval_us = time_us("interval", image.interval_us)?.unwrap_or(DEFAULT_US);
    let every_us = time_us("start_interval", None)?
        .unwrap_or(interval_us)
        .min(EVERY_US_MAX);
    let timeout_us = time_us("timeout", image.timeout_us)?.unwrap_or(DEFAULT_US);
    let retries = check.get("retries").map(Node::number).transpose()?;
    let retries = retries
        .into_iter()
        .chain(image.retries)
        .find(|it| *it > 0)
        .unwrap_or(3);
    let start_us = time_us("start_period", image.start_period_us)?.unwrap_or(0);
    let mut ready = check.new_map([
        ("run", literals(&command, check)?),
        ("every", timeout(every_us, check)),
        ("timeout", timeout(timeout_us, check)),
    ]);
    // A command from `x-zabsim` may succeed only once, and only a service must stay healthy.
    let extension = service.extension();
    let is_other_kind = |(key, it): (&str, &Node)| key == "kind" && it.as_str() != Some("service");
    if extension.find("ready.run").is_none() && !extension.entries().any(is_other_kind) {
        ready.set("retries", check.new_plain(retries));
        ready.set("interval", timeout(interval_us, check));
        if condition.is_some() {
            ready.set("start_period", timeout(start_us, check));
        }
    }
    program.set("ready", ready);
    program.set("kind", check.new_text("service"));
    let start_us = start_us.saturating_add(interval_us.saturating_mul(retries.into()));
    if start_us > START_TIMEOUT_US {
        program.set("start_timeout", timeout(start_us, check));
    }
    Ok(())
}

/// Sets `ports` to the container's published TCP ports.
pub fn ports(service: &Service, program: &mut Node) {
    for entry in service.keys.items_of("ports") {
        for port in super::ports::inner(entry) {
            program.add("ports", entry.new_list([entry.new_plain(port)]));
        }
    }
}

/// Sets `restart`. A job restarts only after a failure, because it could not finish otherwise.
pub fn restart(service: &Service, is_job: bool, inputs: &Inputs, program: &mut Node) -> Result<()> {
    let Some(policy) = service
        .keys
        .find("deploy.restart_policy")
        .or(service.keys.get("restart"))
    else {
        return Ok(());
    };
    let condition = if policy.is_map() {
        policy.text("condition").unwrap_or("any")
    } else {
        policy.str()?
    };
    match condition {
        "" | "no" | "none" | "false" => return Ok(()),
        "always" | "unless-stopped" | "any" if !is_job => {
            program.set("restart_on", policy.new_text("always"));
            program.set("kind", policy.new_text("service"));
        }
        "always" | "unless-stopped" | "any" | "on-failure" => {}
        _ if condition.starts_with("on-failure:") => inputs.ignore(policy, "the limit of restart"),
        _ => return Err(policy.expected("no, always, unless-stopped or on-failure")),
    }
    let delay_us = policy.get("delay").map_or(Ok(0), duration_us)?;
    program.set("restart", timeout(delay_us.max(RESTART_US_MIN), policy));
    Ok(())
}
