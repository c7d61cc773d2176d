//! Tests Compose files and Kubernetes manifests, with an image of this machine's shell.
//!
//! `tests/regressions` compares more of the platforms' rules, with BusyBox and real servers.

use super::cluster::fault;
use super::{path_str, printed};
use std::fs;
use std::process::Command;
use zabsim_tests::{Ran, zabsim};

/// Writes `app.tar` in the format of `docker save`. Its layer is reproducible, so it is cached once.
const BUILD_IMAGE: &str = r#"
    mkdir -p root/bin root/tmp root/data
    cp /bin/sh /bin/sleep root/bin
    cp --parents $(ldd /bin/sh /bin/sleep | grep -o '/[^ :]*\.so[^ ]*' | sort -u) root
    tar --create --file layer.tar --sort=name --mtime=@0 --owner=0 --group=0 --directory root .
    digest=$(sha256sum layer.tar | cut -c1-64)
    printf '{"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/bin"]},
        "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' "$digest" >config.json
    echo '[{"Config": "config.json", "RepoTags": [], "Layers": ["layer.tar"]}]' >manifest.json
    tar --create --file app.tar manifest.json config.json layer.tar
"#;

/// A probe that makes a pod ready 5 s after its start.
const SLOW_READINESS: &str =
    "readinessProbe: {exec: {command: [sh, -c, ':']}, initialDelaySeconds: 5}";

/// Runs a deployment without random faults. `{image}` in `yaml` names the image.
fn deploy(yaml: &str, faults: &str) -> Ran {
    deploy_files(&[("app.yaml", yaml)], faults)
}

/// Like [`deploy`], but writes several files, among them `app.yaml`. `keys` is additional TOML.
fn deploy_files(files: &[(&str, &str)], keys: &str) -> Ran {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let mut build = Command::new("sh");
    build.args(["-ec", BUILD_IMAGE]).current_dir(temp.path());
    assert!(build.status().expect("sh starts").success());
    let [image, scenario] = ["app.tar", "app.toml"].map(|name| temp.path().join(name));
    for (name, yaml) in files {
        let yaml = yaml.replace("{image}", path_str(&image));
        fs::write(temp.path().join(name), yaml).expect("the directory is writable");
    }
    let text = format!("extends = 'app.yaml'\nduration = '30s'\nrandom.profile = 'none'\n{keys}");
    fs::write(&scenario, text).expect("the directory is writable");
    zabsim(["run", path_str(&scenario), "-v"])
}

/// Returns a manifest with one container, which runs `script`. The other arguments are further keys.
fn workload(kind: &str, spec: &str, script: &str, container: &str) -> String {
    format!(
        "
apiVersion: apps/v1
kind: {kind}
metadata: {{name: app}}
spec:
  {spec}
  template:
    metadata: {{labels: {{app: app}}}}
    spec:
      volumes: [{{name: data, emptyDir: {{}}}}]
      containers:
        - name: app
          image: '{{image}}'
          command: [sh, -c, 'trap exit TERM; {script}']
          volumeMounts: [{{name: data, mountPath: /data}}]
          {container}
"
    )
}

/// Returns a StatefulSet whose container runs `script`. `pod` is a further key of its pod.
fn stateful_set_with(pod: &str, script: &str) -> String {
    let manifest = workload("StatefulSet", "", script, "");
    manifest.replace("containers:", &format!("{pod}\n      containers:"))
}

#[test]
fn a_stateful_set_starts_a_pod_when_the_previous_one_is_ready() {
    let script = "echo $HOSTNAME; sleep 999 & wait";
    let ran = deploy(
        &workload("StatefulSet", "replicas: 3", script, SLOW_READINESS),
        "",
    );
    assert_eq!(printed(&ran), ["0 app-0", "5 app-1", "10 app-2"], "{ran:?}");
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[test]
fn a_restarted_container_keeps_its_volume_but_not_its_root() {
    let script = "echo /data/m* /m*; : >/data/mark; : >/mark; sleep 999 & wait";
    let crash = "[[fault]]\nat = '2s'\ndo = { crash = 'app-0', unsynced = 'kept' }\nfor = '1s'";
    let ran = deploy(&workload("StatefulSet", "", script, ""), crash);
    assert_eq!(
        printed(&ran),
        ["0 /data/m* /m*", "3 /data/mark /m*"],
        "{ran:?}"
    );
}

#[test]
fn an_upgrade_replaces_one_pod_at_a_time_starting_with_the_last() {
    let [old, new] = ["old", "new"].map(|version| {
        let script = format!("echo {version} $HOSTNAME; sleep 999 & wait");
        workload("StatefulSet", "replicas: 2", &script, SLOW_READINESS)
    });
    let files = [("app.yaml", old.as_str()), ("next.yaml", new.as_str())];
    let ran = deploy_files(&files, "upgrade = 'next.yaml'");
    let expected = ["0 old app-0", "5 old app-1", "20 new app-1", "25 new app-0"];
    assert_eq!(printed(&ran), expected, "{ran:?}");
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[test]
fn an_eviction_erases_the_pod_and_respects_the_disruption_budget() {
    let spec = "replicas: 2\n  podManagementPolicy: Parallel";
    let script = "echo /data/*; : >/data/mark; sleep 999 & wait";
    let pods = workload("StatefulSet", spec, script, SLOW_READINESS);
    for (max_unavailable, last_start) in [(1, "12 /data/*"), (2, "7 /data/*")] {
        let yaml = format!(
            "{pods}---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{name: app}}
spec: {{maxUnavailable: {max_unavailable}, selector: {{matchLabels: {{app: app}}}}}}"
        );
        let ran = deploy(&yaml, &fault("2s", "evict = 'programs'", None));
        let expected = ["0 /data/*", "0 /data/*", "7 /data/*", last_start];
        assert_eq!(printed(&ran), expected, "{ran:?}");
    }
}

#[test]
fn a_pre_stop_hook_finishes_before_a_rollout_sends_sigterm() {
    let hook = "lifecycle: {preStop: {exec: {command: [sh, -c, 'sleep 3; : >/drained']}}}";
    let script = "trap \"echo /drain*; exit\" TERM; sleep 999 & wait";
    let rollout = fault("2s", "rollout = 'app-0'", None);
    for (keys, expected) in [("", "2 /drain*"), (hook, "5 /drained")] {
        let ran = deploy(&workload("StatefulSet", "", script, keys), &rollout);
        assert_eq!(printed(&ran), [expected], "{ran:?}");
    }
}

#[test]
fn a_failing_liveness_or_startup_probe_restarts_the_container() {
    // The probe fails until the second start.
    let script = "echo up; test -e /data/mark && : >/well; : >/data/mark; sleep 999 & wait";
    let probe = "{exec: {command: [sh, -c, 'test -e /well']}, periodSeconds: 2}";
    for kind in ["livenessProbe", "startupProbe"] {
        let keys = format!("{kind}: {probe}");
        let ran = deploy(&workload("StatefulSet", "", script, &keys), "");
        assert_eq!(printed(&ran), ["0 up", "5 up"], "{kind}: {ran:?}");
    }
}

#[test]
fn an_init_container_runs_first_and_shares_the_volume() {
    let init = "initContainers:
        - name: setup
          image: '{image}'
          command: [sh, -c, 'sleep 3; : >/data/mark']
          volumeMounts: [{name: data, mountPath: /data}]";
    let ran = deploy(
        &stateful_set_with(init, "echo /data/*; sleep 999 & wait"),
        "",
    );
    assert_eq!(printed(&ran), ["3 /data/mark"], "{ran:?}");
}

#[test]
fn the_fs_group_owns_the_new_files_of_a_volume() {
    // `test -G` succeeds if the file belongs to the process's primary group.
    let script = ": >/data/file; test -G /data/file && echo own || echo other; sleep 999 & wait";
    for (group, expected) in [("", "0 own"), (", fsGroup: 2000", "0 other")] {
        let context = format!("securityContext: {{runAsUser: 1000, runAsGroup: 5{group}}}");
        let ran = deploy(&stateful_set_with(&context, script), "");
        assert_eq!(printed(&ran), [expected], "{ran:?}");
    }
}

#[test]
fn a_job_must_finish() {
    for (script, code) in [("sleep 1", 0), ("sleep 9999 & wait", 3)] {
        let ran = deploy(&workload("Job", "", script, ""), "");
        assert_eq!(ran.code, code, "{ran:?}");
    }
}

#[test]
fn a_compose_service_waits_for_a_healthy_dependency() {
    let yaml = "
services:
  store:
    image: '{image}'
    command: [sh, -c, 'trap exit TERM; sleep 3.5; : >/ready; sleep 999 & wait']
    healthcheck: {test: 'test -e /ready', interval: 1s, retries: 9}
  app:
    image: '{image}'
    command: [sh, -c, 'trap exit TERM; echo up; sleep 999 & wait']
    depends_on: {store: {condition: service_healthy}}
";
    let ran = deploy(yaml, "");
    assert_eq!(
        (ran.code, printed(&ran)),
        (0, vec!["4 up".into()]),
        "{ran:?}"
    );
}
