//! The keys of a Compose file, in the notation of [`super::fields`]. The types are those after
//! [`super::normalize`].

use super::fields::{EMPTY, Mapping};

pub const MAPPINGS: &[Mapping] = &[
    Mapping {
        name: "File",
        modeled: "configs:{Config} include:[Include?] name:text secrets:{Secret} \
            services:{Service} volumes:{Volume} networks:{Network}",
        irrelevant: "models version:text",
        ..EMPTY
    },
    Mapping {
        name: "Include",
        modeled: "env_file path project_directory",
        ..EMPTY
    },
    Mapping {
        name: "Service",
        modeled: "build:Build? command:[text] configs:{FileMount} container_name:text cpus \
            depends_on:{Dependency} deploy:Deploy domainname:text entrypoint:[text] \
            env_file:[EnvFile] environment:{scalar} extends:Extends? extra_hosts group_add:[] \
            healthcheck:HealthCheck hostname:text image:text init:bool links:[text] mem_limit:size \
            network_mode:text networks:{Attachment} ports:[Port?] profiles:[text] read_only:bool \
            restart:text scale secrets:{FileMount} stop_grace_period stop_signal:text tmpfs \
            user:text volumes:{Mount} working_dir:text",
        irrelevant: "annotations attach cgroup cgroup_parent develop expose:[] isolation \
            label_file labels logging platform pull_policy pull_refresh_after",
        ignored: "blkio_config cap_add:[text] cap_drop:[text] cpu_count cpu_percent cpu_period \
            cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpuset credential_spec \
            device_cgroup_rules dns dns_opt dns_search ipc mac_address \
            mem_reservation mem_swappiness memswap_limit oom_kill_disable:bool oom_score_adj pid \
            pids_limit privileged:bool runtime security_opt:[text] shm_size stdin_open:bool \
            storage_opt sysctls tty:bool ulimits use_api_socket:bool userns_mode uts",
        refused: &[
            ("volumes_from", "mount a named volume in both services"),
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
        ],
        ..EMPTY
    },
    // The image must already be built.
    Mapping {
        name: "Build",
        irrelevant: "additional_contexts args cache_from cache_to context dockerfile \
            dockerfile_inline entitlements extra_hosts isolation labels network no_cache \
            no_cache_filter platforms privileged provenance pull sbom secrets shm_size ssh tags \
            target ulimits",
        ..EMPTY
    },
    Mapping {
        name: "EnvFile",
        modeled: "format path required",
        ..EMPTY
    },
    Mapping {
        name: "Extends",
        modeled: "file service",
        ..EMPTY
    },
    Mapping {
        name: "Dependency",
        modeled: "condition! required",
        irrelevant: "restart",
        ..EMPTY
    },
    Mapping {
        name: "HealthCheck",
        modeled: "disable interval retries start_interval start_period test:test timeout",
        ..EMPTY
    },
    // Only Swarm uses the irrelevant keys.
    Mapping {
        name: "Deploy",
        modeled: "replicas resources:Resources restart_policy:RestartPolicy",
        irrelevant: "endpoint_mode labels mode placement rollback_config update_config",
        ..EMPTY
    },
    Mapping {
        name: "Resources",
        modeled: "limits:Limits",
        ignored: "reservations",
        ..EMPTY
    },
    Mapping {
        name: "Limits",
        modeled: "cpus memory:size",
        ignored: "pids",
        ..EMPTY
    },
    Mapping {
        name: "RestartPolicy",
        modeled: "condition delay",
        irrelevant: "window",
        ignored: "max_attempts",
        ..EMPTY
    },
    Mapping {
        name: "Port",
        modeled: "protocol published target!",
        irrelevant: "app_protocol host_ip mode name",
        ..EMPTY
    },
    Mapping {
        name: "Attachment",
        modeled: "aliases:[text]",
        irrelevant: "gw_priority priority",
        ignored: "driver_opts interface_name ipv4_address ipv6_address link_local_ips \
            mac_address",
        ..EMPTY
    },
    Mapping {
        name: "Mount",
        modeled: "read_only source target type! volume:VolumeOptions",
        irrelevant: "bind:BindOptions consistency image:ImageOptions tmpfs:TmpfsOptions",
        ..EMPTY
    },
    Mapping {
        name: "BindOptions",
        irrelevant: "propagation recursive selinux",
        ignored: "create_host_path:bool=true",
        ..EMPTY
    },
    Mapping {
        name: "ImageOptions",
        refused: &[("subpath", "use a separate volume for that directory")],
        ..EMPTY
    },
    Mapping {
        name: "VolumeOptions",
        base: "ImageOptions",
        modeled: "nocopy",
        irrelevant: "labels",
        ..EMPTY
    },
    Mapping {
        name: "TmpfsOptions",
        ignored: "mode size",
        label: "the options of a tmpfs",
        ..EMPTY
    },
    Mapping {
        name: "FileMount",
        modeled: "source target",
        ignored: "gid mode uid",
        ..EMPTY
    },
    Mapping {
        name: "Volume",
        modeled: "name",
        irrelevant: "labels",
        ignored: "driver=local driver_opts external",
        ..EMPTY
    },
    Mapping {
        name: "Config",
        modeled: "content environment file",
        irrelevant: "labels name",
        ignored: "external",
        refused: &[("template_driver", "render the file first")],
        ..EMPTY
    },
    // A secret has `content` only after its `environment` has been resolved.
    Mapping {
        name: "Secret",
        base: "Config",
        ignored: "driver driver_opts",
        ..EMPTY
    },
    // A simulation has no outside network, and assigns its own addresses.
    Mapping {
        name: "Network",
        modeled: "name",
        irrelevant: "attachable external internal ipam labels",
        ignored: "driver=bridge|default|overlay driver_opts enable_ipv4:bool=true \
            enable_ipv6:bool",
        ..EMPTY
    },
];
