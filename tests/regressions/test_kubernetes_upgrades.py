"""A second set of manifests is rolled out as kubernetes.io/docs describes it for StatefulSets."""

import base64
import json

import pytest
from images import fault
from test_kubernetes import (
    IDLE,
    SERVE,
    container,
    exec_probe,
    fetch,
    resource,
    service,
    workload,
    write,
)


def app(replicas=2, script="echo up", probe=":", **variables):
    keys = {
        "readinessProbe": exec_probe(probe, initialDelaySeconds=5),
        "env": [{"name": name, "value": value} for name, value in variables.items()],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    main = container(f"{script}; trap 'sleep 0.1; echo down; exit' TERM; sleep 9999 & wait", **keys)
    claims = [{"metadata": {"name": "data"}}]
    return workload("app", main, replicas=replicas, volumeClaimTemplates=claims)


def write_upgrade(project, first, second, **keys):
    write(project, *first, **keys)
    project.write("next.yaml", "\n---\n".join(map(json.dumps, second)))
    text = (project.directory / "app.toml").read_text()
    project.write("app.toml", f'upgrade = "next.yaml"\n{text}')


def events(project, hosts):
    """Return the lines of the hosts in order, each after its host's name."""
    found = [(at, f"{host} {line}") for host in hosts for at, line in project.timed(host)]
    return [line for _, line in sorted(found, key=lambda it: it[0])]


def test_an_update_replaces_the_whole_template_but_keeps_the_claims(project):
    """ "Rolling Updates"."""
    script = "echo up ${OLD:--} ${NEW:--} $(ls /data); touch /data/kept"
    write_upgrade(project, [app(2, script, OLD="old")], [app(2, script, NEW="new")])
    project.run_file("app.toml")
    assert events(project, ["app-0", "app-1"])[2:] == [
        "app-1 down",
        "app-1 up - new kept",
        "app-0 down",
        "app-0 up - new kept",
    ]
    project.zabsim("replay", "saved")


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [(1, 3, ["app-1 up", "app-2 up"]), (3, 1, ["app-2 down", "app-1 down"])],
)
def test_scaling_leaves_the_other_pods_alone(project, before, after, expected):
    """ "Deployment and Scaling Guarantees"."""
    write_upgrade(project, [app(before)], [app(after)])
    project.run_file("app.toml")
    assert events(project, ["app-0", "app-1", "app-2"])[before:] == expected
    project.zabsim("replay", "saved")


def test_a_service_follows_added_and_removed_pods(project):
    def objects(name):
        calls = "; ".join(fetch(f"{it}-0.peers") for it in ("old", "new"))
        client = workload("app", container(f"sleep 5; {calls}; sleep 30; {calls}; {IDLE}"))
        web = workload(name, container(f"{SERVE}; {IDLE}"), serviceName="peers")
        web["spec"]["template"]["metadata"]["labels"] = {"app": "web"}
        peers = service("peers", "web", clusterIP="None", publishNotReadyAddresses=True)
        return [client, web, peers]

    write_upgrade(project, objects("old"), objects("new"))
    project.run_file("app.toml")
    assert project.printed("app-0") == ["old-0", "failed", "failed", "new-0"]


@pytest.mark.slow
def test_a_rollout_stops_at_a_pod_that_never_becomes_ready(project):
    """ "Forced rollback"."""
    write_upgrade(project, [app(2)], [app(2, probe="echo wrong port; false")])
    output = project.zabsim("run", "app.toml", "--out=saved", code=5)
    assert 'its readiness probe fails with "wrong port"' in output
    assert project.printed("app-0") == ["up"]


def test_the_run_waits_for_slow_pods(project):
    slow = app(3, "echo new; sleep 50; touch /up", probe="test -e /up")
    write_upgrade(project, [app(3, "echo old")], [slow], duration=15)
    project.run_file("app.toml")
    assert project.printed("app-0") == ["old", "down", "new"]


def test_a_new_sidecar_replaces_each_pod_in_turn_and_shares_its_claim(project):
    first, second = (app(2, "echo up $(ls /data); touch /data/kept") for _ in range(2))
    pod = second["spec"]["template"]["spec"]
    mounts = [{"name": "data", "mountPath": "/data"}]
    sidecar = container(f"sleep 1; ls /data; {IDLE}", "backup", volumeMounts=mounts)
    pod["containers"] = [sidecar, *pod["containers"]]
    write_upgrade(project, [first], [second])
    project.run_file("app.toml")
    assert events(project, ["app-0", "app-1", "app-backup-0", "app-backup-1"])[2:] == [
        "app-1 down",
        "app-1 up kept",
        "app-backup-1 kept",
        "app-0 down",
        "app-0 up kept",
        "app-backup-0 kept",
    ]


@pytest.mark.parametrize(("claim", "replicas", "found"), [("a", 2, "kept"), ("b", 1, "")])
def test_data_follows_the_name_of_its_claim(project, claim, replicas, found):
    def objects(claim, replicas, version):
        script = f"echo {version} $(ls /data); sleep 2; touch /data/kept; {IDLE}"
        main = container(script, volumeMounts=[{"name": "data", "mountPath": "/data"}])
        pod = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]}
        return [workload("app", main, kind="Deployment", pod=pod, replicas=replicas)]

    write_upgrade(project, objects("a", 1, "old"), objects(claim, replicas, "new"))
    project.run_file("app.toml")
    assert project.printed("app-0") == ["old", f"new {found}".strip()]


@pytest.mark.parametrize(("script", "code"), [("true", 0), ("false", 5)])
def test_an_upgrade_hook_must_succeed(project, script, code):
    """helm.sh/docs, "Chart Hooks"."""
    hook = workload("migrate", container(f"echo run; {script}"), kind="Job")
    hook["metadata"]["annotations"] = {"helm.sh/hook": "pre-upgrade"}
    write_upgrade(project, [app(1), hook], [app(1), hook])
    project.zabsim("run", "app.toml", "--out=saved", code=code)
    assert project.timed("migrate-0")[0][0] > 10


def test_pre_upgrade_hooks_run_by_weight_before_any_pod_changes(project):
    def hook(name, weight):
        job = workload(name, container("echo run; sleep 30; echo done"), kind="Job")
        keys = {"helm.sh/hook": "pre-upgrade", "helm.sh/hook-weight": weight}
        job["metadata"]["annotations"] = keys
        return job

    write_upgrade(project, [app(1)], [app(2, NEW="new"), hook("a", "2"), hook("b", "1")])
    project.run_file("app.toml")
    assert events(project, ["app-0", "app-1", "a-0", "b-0"]) == [
        *["app-0 up", "b-0 run", "b-0 done", "a-0 run", "a-0 done"],
        *["app-1 up", "app-0 down", "app-0 up"],
    ]


def test_a_service_must_keep_its_pods(project):
    mistaken = app()
    mistaken["spec"]["template"]["metadata"]["labels"] = {"app": "typo"}
    write_upgrade(project, [app(), service("web", "app")], [mistaken, service("web", "app")])
    assert "the Service web reaches app-0" in project.zabsim("run", "app.toml", code=2)


def test_a_scenarios_own_faults_do_not_replace_the_rollout(project):
    write_upgrade(project, [app(1)], [app(2)], faults=[fault({"restart": "app-0"})])
    project.run_file("app.toml")
    assert events(project, ["app-0", "app-1"]) == ["app-0 up", "app-0 down", "app-0 up", "app-1 up"]


def test_a_new_secret_reaches_the_pod_but_no_result(project):
    def objects(password):
        data = {"password": base64.b64encode(password.encode()).decode()}
        variables = [{"secretRef": {"name": "keys"}}]
        main = container(f"echo ${{#password}}; {IDLE}", envFrom=variables)
        return [resource("Secret", "keys", data=data), workload("app", main)]

    write_upgrade(project, objects("example-password"), objects("example-password-next"))
    project.run_file("app.toml")
    assert project.printed("app-0") == ["16", "21"]
    saved = [it.read_bytes() for it in (project.directory / "saved").rglob("*") if it.is_file()]
    assert not any(b"example-password" in it for it in saved)


@pytest.mark.slow
@pytest.mark.parametrize(("before", "after"), [(2, 3), (3, 2)])
def test_a_correct_upgrade_passes_random_faults(project, before, after):
    def objects(replicas, version):
        probe = {"tcpSocket": {"port": 80}, "periodSeconds": 2}
        web = container(f"echo {version}; {SERVE}; {IDLE}", readinessProbe=probe)
        return json.dumps(
            resource(
                "List", None, items=[workload("web", web, replicas=replicas), service("web", "web")]
            )
        )

    project.write("app.yaml", objects(before, "old"))
    project.write("next.yaml", objects(after, "new"))
    project.write("app.toml", 'extends = "app.yaml"\nupgrade = "next.yaml"\nduration = "60s"')
    output = project.zabsim("campaign", "app.toml", "--seeds=1..11", "--jobs=1", "--recheck=20%")
    assert "no failure in 11 runs" in output


@pytest.mark.parametrize(
    ("scenario", "text"),
    [
        ('extends = "app.yaml"\nupgrade = "app.yaml"', "have the same pods"),
        ('extends = "app.yaml"\nupgrade = "missing.yaml"', "missing.yaml"),
        ('extends = "compose.yaml"\nupgrade = "app.yaml"', "this is a Compose file"),
        ('name = "app"\nupgrade = "app.yaml"', "needs Kubernetes manifests in `extends`"),
    ],
)
def test_errors_name_the_cause(project, scenario, text):
    write(project, app())
    project.write("compose.yaml", "services: {app: {image: ./app.tar}}")
    project.write("app.toml", scenario)
    assert text in project.zabsim("run", "app.toml", code=2)


def test_an_empty_second_set_is_an_error(project):
    write_upgrade(project, [app()], [])
    assert "next.yaml: the file is empty" in project.zabsim("run", "app.toml", code=2)
