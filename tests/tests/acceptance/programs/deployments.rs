//! Tests Compose files and Kubernetes manifests, with an image of this machine's shell.
//!
//! `tests/regressions` compares more of the platforms' rules, with BusyBox and real servers.

use super::path_str;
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

/// Runs a deployment without random faults. `{image}` in `yaml` names the image.
fn deploy(yaml: &str, faults: &str) -> Ran {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let mut build = Command::new("sh");
    build.args(["-ec", BUILD_IMAGE]).current_dir(temp.path());
    assert!(build.status().expect("sh starts").success());
    let [image, file, scenario] =
        ["app.tar", "app.yaml", "app.toml"].map(|name| temp.path().join(name));
    let text = format!(
        "extends = {:?}\nduration = '30s'\nrandom.profile = 'none'\n{faults}",
        path_str(&file)
    );
    fs::write(file, yaml.replace("{image}", path_str(&image))).expect("the directory is writable");
    fs::write(&scenario, text).expect("the directory is writable");
    zabsim(["run", path_str(&scenario), "-v"])
}

/// Returns the lines that the containers printed, each after its time in whole seconds.
fn printed(ran: &Ran) -> Vec<String> {
    let lines = ran.out.lines().filter_map(|line| {
        let (start, text) = line.split_once("prints: ")?;
        let (seconds, _) = start.trim_start().split_once('.')?;
        Some(format!("{seconds} {text}"))
    });
    lines.collect()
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

#[test]
fn a_stateful_set_starts_a_pod_when_the_previous_one_is_ready() {
    let probe = "readinessProbe: {exec: {command: [sh, -c, ':']}, initialDelaySeconds: 5}";
    let script = "echo $HOSTNAME; sleep 999 & wait";
    let ran = deploy(&workload("StatefulSet", "replicas: 3", script, probe), "");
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
