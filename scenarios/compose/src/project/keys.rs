//! Classifies the keys of a Compose file as accepted, ignored with a warning, or refused.

use super::inputs::Inputs;
use crate::Result;
use crate::node::Node;

/// For each kind of mapping: its path, the keys that apply or cannot affect a simulation, and the
/// keys that are ignored although they could. `*` stands for any name.
const MAPPINGS: [(&str, &str, &str); 15] = [
    (
        "",
        "name version services networks volumes configs secrets models",
        "",
    ),
    (
        "/services/*",
        "annotations attach build cgroup cgroup_parent command configs container_name cpus \
         depends_on deploy develop domainname entrypoint environment expose extra_hosts \
         healthcheck hostname image init isolation label_file labels links logging mem_limit \
         network_mode networks platform ports profiles pull_policy pull_refresh_after read_only \
         restart scale secrets stop_grace_period stop_signal tmpfs user volumes working_dir",
        "blkio_config cap_add cap_drop cpu_count cpu_percent cpu_period cpu_quota cpu_rt_period \
         cpu_rt_runtime cpu_shares cpuset credential_spec device_cgroup_rules dns dns_opt \
         dns_search group_add ipc mac_address mem_reservation mem_swappiness \
         memswap_limit oom_kill_disable oom_score_adj pid pids_limit privileged runtime \
         security_opt shm_size stdin_open storage_opt sysctls tty ulimits use_api_socket \
         userns_mode uts",
    ),
    (
        "/services/*/deploy",
        "replicas restart_policy mode labels placement endpoint_mode update_config rollback_config \
         resources",
        "",
    ),
    ("/services/*/deploy/resources", "limits", "reservations"),
    ("/services/*/deploy/resources/limits", "cpus memory", "pids"),
    (
        "/services/*/deploy/restart_policy",
        "condition delay window",
        "max_attempts",
    ),
    ("/services/*/depends_on/*", "condition required restart", ""),
    (
        "/services/*/healthcheck",
        "test interval timeout retries start_period start_interval disable",
        "",
    ),
    (
        "/services/*/networks/*",
        "aliases priority gw_priority",
        "ipv4_address ipv6_address link_local_ips mac_address interface_name driver_opts",
    ),
    (
        "/services/*/volumes/*",
        "type source target read_only consistency bind volume tmpfs image",
        "",
    ),
    ("/services/*/volumes/*/volume", "labels nocopy", ""),
    ("/services/*/configs/*", "source target", "uid gid mode"),
    ("/volumes/*", "name labels driver", "external driver_opts"),
    (
        "/configs/*",
        "name labels file content environment external",
        "driver driver_opts",
    ),
    (
        "/networks/*",
        "name labels driver driver_opts attachable external internal ipam enable_ipv4",
        "enable_ipv6",
    ),
];

/// The keys whose omission would give wrong results, with a hint.
const REFUSED: [(&str, &str); 6] = [
    ("volumes_from", "mount a named volume in both services"),
    ("subpath", "use a separate volume for that directory"),
    ("template_driver", "render the file first"),
    (
        "pre_start post_start pre_stop",
        "run the command from the entrypoint, or as another service",
    ),
    (
        "devices gpus",
        "simulated hosts have no devices; remove the key in an override file",
    ),
    (
        "external_links provider models",
        "a simulation reaches only its own containers; add the dependency as a service",
    ),
];

/// Checks the keys of `node` and its descendants. `path` is as in [`MAPPINGS`].
pub fn check(node: &Node, path: &str, inputs: &Inputs) -> Result<()> {
    let named = format!("{path}/*");
    if MAPPINGS.iter().any(|it| it.0 == named) {
        return node
            .entries()
            .try_for_each(|it| check(it.1, &named, inputs));
    }
    let Some((_, accepted, ignored)) = MAPPINGS.iter().find(|it| it.0 == path) else {
        return Ok(());
    };
    node.check_map()?;
    for (key, value) in node.entries().filter(|it| !it.0.starts_with("x-")) {
        let is_in = |keys: &str| keys.split(' ').any(|it| it == key);
        let is_set = !value.items().is_empty() && value.as_str() != Some("false");
        if is_in(accepted) {
            check(
                value,
                &format!("{path}/{}", key.replace("secrets", "configs")),
                inputs,
            )?;
        } else if ["pid", "ipc"].contains(&key) && value.as_str().is_some_and(|it| it.contains(':'))
        {
            return Err(value.unsupported("run both processes in one container"));
        } else if is_in(ignored) {
            if is_set {
                inputs.ignore(value, key);
            }
        } else if let Some((_, hint)) = REFUSED.iter().find(|it| is_in(it.0)) {
            if is_set {
                return Err(value.unsupported(hint));
            }
        } else {
            let hint = match path {
                "" => "services belong under `services`, and scenario keys under `x-zabsim`",
                _ => "check its spelling and indentation; zabsim's keys belong under `x-zabsim`",
            };
            return Err(value.error(format!("unknown key `{key}`\nhint: {hint}")));
        }
    }
    Ok(())
}
