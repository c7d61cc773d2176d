//! Validates a plan's ensemble, settings and environment.

use super::rules::{CheckResult, SERVERS_MAX, TICK_MS_MAX, check_range, require};
use crate::spec::fields::Field;
use crate::spec::settings::{ENVIRONMENT, SETTINGS};
use crate::spec::{Ensemble, Environment, Plan};
use std::collections::BTreeSet;
use zabsim_types::{ServerId, error};

/// Checks the ensemble's size, tick, weights and quorum groups, and that any real servers can run.
pub(super) fn check_ensemble(ensemble: &Ensemble) -> CheckResult {
    let servers = ensemble.servers();
    require(ensemble.voters > 0, || {
        format!("an ensemble needs at least one voter, but 0 of {servers} servers vote")
    })?;
    require(servers <= SERVERS_MAX, || {
        format!("the ensemble has {servers} servers, and the limit is {SERVERS_MAX}")
    })?;
    let has_real_servers = ensemble.real_servers.is_some();
    let runs_programs = cfg!(all(
        target_os = "linux",
        target_arch = "x86_64",
        target_env = "gnu"
    ));
    require(
        !has_real_servers || runs_programs,
        || "real servers require Linux on x86-64 with glibc",
    )?;
    let is_zookeeper = has_real_servers && !ensemble.is_opaque();
    require(!is_zookeeper || ensemble.voters > 1 || servers == 1, || {
        error!("ZooKeeper does not support observers or joiners with a single voter")
            .hint("set `servers = 2` or more")
    })?;
    require(ensemble.tick_ms <= TICK_MS_MAX, || {
        format!(
            "the tick is {} ms, and the limit is one hour ({TICK_MS_MAX} ms)",
            ensemble.tick_ms
        )
    })?;
    let (min_ms, max_ms) = ensemble.session_timeouts_ms();
    require(min_ms <= max_ms, || {
        format!("the minimum session timeout ({min_ms} ms) exceeds the maximum ({max_ms} ms)")
    })?;
    check_weights(ensemble)?;
    check_groups(ensemble)
}

fn is_voter(ensemble: &Ensemble, server: ServerId) -> bool {
    (1..=ensemble.voters).contains(&server.0)
}

/// Returns the part of an error message that lists the voters.
fn voters_text(ensemble: &Ensemble) -> String {
    format!("the voters are s1 to s{}", ensemble.voters)
}

/// Checks that only voters have weights, and that some weight is positive.
fn check_weights(ensemble: &Ensemble) -> CheckResult {
    for &server in ensemble.weights.keys() {
        require(is_voter(ensemble, server), || {
            format!("{server} has a weight, but {}", voters_text(ensemble))
        })?;
    }
    let weight = |server: u8| {
        ensemble
            .weights
            .get(&ServerId(server))
            .copied()
            .unwrap_or(1)
    };
    require(
        (1..=ensemble.voters).any(|s| weight(s) > 0),
        || "all voters have weight 0, so no quorum is possible",
    )
}

/// Checks that every voter is in exactly one quorum group, if there are groups.
fn check_groups(ensemble: &Ensemble) -> CheckResult {
    let mut seen = BTreeSet::new();
    for (number, group) in (1..).zip(&ensemble.groups) {
        require(!group.is_empty(), || {
            format!("quorum group {number} is empty")
        })?;
        for &server in group {
            require(is_voter(ensemble, server), || {
                format!(
                    "quorum group {number} contains {server}, but {}",
                    voters_text(ensemble)
                )
            })?;
            require(seen.insert(server), || {
                format!("{server} is in two quorum groups")
            })?;
        }
    }
    let missing = (1..=ensemble.voters)
        .map(ServerId)
        .find(|s| !seen.contains(s));
    match missing {
        Some(server) if !ensemble.groups.is_empty() => {
            Err(error!("{server} is not in a quorum group")
                .hint("put every voter in exactly one group"))
        }
        _ => Ok(()),
    }
}

/// Rejects settings with which no run could work. The scenario parser enforces tighter bounds.
pub(super) fn check_settings(plan: &Plan) -> CheckResult {
    let mut defaults = Plan::of(plan.ensemble.voters, plan.clients);
    let mut given = Plan {
        ensemble: plan.ensemble.clone(),
        environment: plan.environment.clone(),
        ..defaults.clone()
    };
    // `setting.of` borrows the setting's field from a plan. Zero is invalid for a duration whose
    // default is positive, and for a number whose lower bound is positive.
    for setting in SETTINGS.iter().chain(ENVIRONMENT) {
        let key = setting.key;
        let is_zero = match ((setting.of)(&mut given), (setting.of)(&mut defaults)) {
            (Field::Range(ends), _) => check_range(&format!("`{key}`"), *ends).map(|()| false)?,
            (Field::Millis(ms), Field::Millis(default)) => *ms == 0 && *default > 0,
            (Field::Number(number, bounds), _) => number.get() == 0 && *bounds.start() > 0,
            _ => false,
        };
        require(!is_zero, || format!("`{key}` must be greater than zero"))?;
    }
    Ok(())
}

/// Checks the bounds on client latency and clock drift.
pub(super) fn check_environment(environment: &Environment) -> CheckResult {
    require(environment.client_link_us.0 >= 1_000, || {
        let min = environment.client_link_us.0;
        format!("the client link latency starts at {min} µs, but the minimum is 1,000 µs")
    })?;
    require(environment.clock_drift_ppm_max <= 500_000, || {
        format!(
            "the clock drift is {} ppm, and the limit is 500,000",
            environment.clock_drift_ppm_max
        )
    })
}
