"""Jobs, hooks, sidecars and the names of pods follow Kubernetes and Helm."""

import re

import pytest
from images import fault
from test_compose_defaults import run as run_with_warnings
from test_kubernetes import (
    IDLE,
    SERVE,
    container,
    exec_probe,
    lines,
    resource,
    run,
    service,
    workload,
    write,
)

COUNT = "echo . >>/data/starts; echo attempt; test $(grep -c . /data/starts) -ge 3"
DATA = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
VOLUMES = {"volumes": [{"name": "data", "emptyDir": {}}]}


def job(name, script, annotations=None, **spec):
    pod = VOLUMES | {"restartPolicy": "OnFailure"}
    found = workload(name, container(script, **DATA), kind="Job", pod=pod, **spec)
    found["metadata"]["annotations"] = annotations or {}
    return found


def sidecar(script, name="proxy", **keys):
    return container(script, name=name, restartPolicy="Always", **keys)


@pytest.mark.parametrize(
    ("script", "spec", "code", "text"),
    [
        (COUNT, {"backoffLimit": 2}, 0, "migrate-0"),
        (COUNT, {"backoffLimit": 1}, 5, "migrate-0 failed with exit code 1"),
        ("sleep 200", {}, 0, "has finished"),
        (IDLE, {}, 3, "migrate-0"),
    ],
)
def test_a_job_must_complete_within_its_attempts(project, script, spec, code, text):
    write(project, job("migrate", script, **spec), workload("app", container(IDLE)), strict=False)
    assert text in project.zabsim("run", "app.toml", code=code)


def test_pre_install_hooks_run_by_weight_before_the_other_pods(project):
    def hook(name, weight):
        annotations = {"helm.sh/hook": "pre-install,pre-upgrade", "helm.sh/hook-weight": weight}
        return job(name, f"echo {name}; sleep 2", annotations)

    objects = workload("app", container(f"echo app; {IDLE}")), hook("a", "10"), hook("b", "-1")
    assert run(project, *objects, host="") == [(0, "b"), (2, "a"), (4, "app")]


def test_containers_start_after_the_sidecars_before_them_and_stop_first(project):
    stops = "trap 'echo {} stops; sleep 1; exit' TERM; sleep 9999 & wait"
    proxy = sidecar(
        f"echo proxy; sleep 2.5; touch /up; {stops.format('proxy')}",
        startupProbe=exec_probe("test -e /up", failureThreshold=9),
    )
    setups = [container(f"echo {name}; sleep 1", name=name) for name in ["first", "second"]]
    pod = {"initContainers": [setups[0], proxy, setups[1]]}
    app = workload("app", container(f"echo app; {stops.format('app')}"), pod=pod)
    found = run(project, app, host="", faults=[fault({"rollout": "app-0"}, at=10)])
    start = [(0, "first"), (1, "proxy"), (4, "second"), (5, "app")]
    assert found[:6] == [*start, (15, "app stops"), (16, "proxy stops")]
    assert found[6:] == [(at + 17, line) for at, line in start]


def test_a_pod_that_runs_once_ends_with_its_sidecar(project):
    proxy = sidecar(f"{SERVE}; {IDLE}", startupProbe={"tcpSocket": {"port": 80}})
    spec = {"restartPolicy": "Never", "initContainers": [proxy]}
    app = container("busybox wget -qO- http://127.0.0.1/")
    assert lines(run(project, resource("Pod", "once", spec=spec | {"containers": [app]}), host=""))


@pytest.mark.parametrize(
    ("kind", "name"), [("Deployment", r"app-\w{10}-\w{5}"), ("StatefulSet", "app-0")]
)
def test_a_replaced_pod_gets_a_new_uid_and_only_a_stateful_set_keeps_its_name(project, kind, name):
    fields = [
        {"name": key.upper(), "valueFrom": {"fieldRef": {"fieldPath": f"metadata.{key}"}}}
        for key in ["name", "uid"]
    ]
    app = container(f"echo $(hostname) $NAME $UID; {IDLE}", env=fields)
    rollout = fault({"rollout": "app-0"}, at=5)
    found = lines(run(project, workload("app", app, kind=kind), faults=[rollout]))
    pods = [re.fullmatch(rf"({name}) \1 ([-0-9a-f]{{36}})", line).groups() for line in found]
    distinct = [len(set(values)) for values in zip(*pods, strict=True)]
    assert distinct == [1 + (kind != "StatefulSet"), 2]


def test_the_namespace_applies_to_the_objects_that_name_none(project):
    secret = resource("Secret", "login", stringData={"password": "example-password"})
    script = f"grep search /etc/resolv.conf; echo ${{#password}} $KUBERNETES_SERVICE_PORT; {IDLE}"
    app = container(script, envFrom=[{"secretRef": {"name": "login"}}])
    write(project, secret, workload("app", app))
    project.write("app.toml", 'namespace = "prod"\n' + (project.directory / "app.toml").read_text())
    search, variables = project.run_file("app.toml")
    assert (search.split()[1], variables) == ("prod.svc.cluster.local", "16 443")


@pytest.mark.parametrize("is_wrong", [False, True])
def test_a_trial_warns_of_a_closed_target_port_and_of_a_heap_above_the_limit(project, is_wrong):
    variables = [{"name": "JAVA_TOOL_OPTIONS", "value": f"-Xmx{2 if is_wrong else 1}g"}]
    app = container(f"{SERVE}; {IDLE}", env=variables, resources={"limits": {"memory": "1Gi"}})
    ports = [{"port": 80, "targetPort": 81 if is_wrong else 80}]
    write(project, workload("app", app), service("web", "app", ports=ports))
    output = run_with_warnings(project, "run", "app.yaml")
    assert ("the Service web leads to port 81" in output) == is_wrong
    assert ("a heap of 2048 MiB, but its container has 1024 MiB" in output) == is_wrong


@pytest.mark.parametrize("group", [{}, {"fsGroup": 1000}])
def test_a_claim_of_an_unprivileged_user_needs_a_group(project, group):
    pod = {"securityContext": {"runAsUser": 1000} | group}
    claims = [{"metadata": {"name": "data"}}]
    write(project, workload("app", container(IDLE, **DATA), pod=pod, volumeClaimTemplates=claims))
    assert ("set `fsGroup`" in run_with_warnings(project, "run", "app.toml")) == (not group)


def test_the_group_of_a_pod_owns_its_volumes_and_their_new_files(project):
    context = {"runAsUser": 1000, "runAsGroup": 5, "fsGroup": 2000, "supplementalGroups": [7]}
    script = (
        "busybox id -G; echo . >>/data/file; busybox stat -c '%u %g' /data /data/file; "
        f"busybox chmod 700 /data 2>&1 || :; {IDLE}"
    )
    claims = [{"metadata": {"name": "data"}}]
    pod = {"securityContext": context}
    app = workload("app", container(script, **DATA), pod=pod, volumeClaimTemplates=claims)
    found = lines(run(project, app, faults=[fault({"rollout": "app-0"}, at=5)]))
    assert found == ["5 7 2000", "0 2000", "1000 2000", "chmod: /data: Operation not permitted"] * 2


@pytest.mark.parametrize(("context", "owner"), [({}, "0 0"), ({"fsGroup": 2000}, "0 2000")])
def test_two_containers_share_a_volume(project, context, owner):
    first = container(f"echo . >/data/file; {IDLE}", **DATA)
    second = container(f"sleep 1; busybox stat -c '%u %g' /data/file; {IDLE}", name="b", **DATA)
    app = workload("app", first, second, pod=VOLUMES | {"securityContext": context})
    assert lines(run(project, app, host="")) == [owner]


@pytest.mark.parametrize(("policy", "code"), [("OnFailure", 0), ("Never", 5)])
def test_only_a_job_that_restarts_on_failure_keeps_its_pod(project, policy, code):
    migration = job("migrate", COUNT, backoffLimit=2)
    migration["spec"]["template"]["spec"]["restartPolicy"] = policy
    write(project, migration, strict=False)
    project.zabsim("run", "app.toml", code=code)


def test_no_fault_excuses_a_job_that_fails_without_faults(project):
    migration = job("migrate", "sleep 1; busybox wget -qO- http://web/missing", backoffLimit=1)
    web = workload("app", container(f"{SERVE}; {IDLE}")), service("web", "app", clusterIP="None")
    write(project, migration, *web, faults=[fault({"pause": "app-0"}, at=1, lasts=1)])
    assert "migrate-0 failed" in project.zabsim("run", "app.toml", code=5)


@pytest.mark.parametrize(("path", "code"), [("/", 0), ("/healthz", 5)])
def test_a_run_waits_for_a_late_liveness_probe(project, path, code):
    probe = {"httpGet": {"path": path, "port": 80}, "initialDelaySeconds": 90}
    write(project, workload("app", container(f"{SERVE}; {IDLE}", livenessProbe=probe)))
    output = project.zabsim("run", "app.toml", code=code)
    assert bool(re.search("Violation .*liveness probe.*404", output)) == bool(code)


def annotated(resource, event, weight):
    resource["metadata"]["annotations"] = {"helm.sh/hook": event, "helm.sh/hook-weight": weight}
    return resource


def test_a_hook_can_use_a_server_that_is_an_earlier_hook(project):
    database = annotated(workload("db", container(f"echo db; {IDLE}")), "pre-install", "-5")
    migration = annotated(job("migrate", "sleep 1; echo migrate"), "pre-install", "0")
    assert run(project, database, migration, host="") == [(0, "db"), (1, "migrate")]


def test_post_install_hooks_run_by_weight(project):
    hooks = [annotated(job(name, f"echo {name}; sleep 2"), "post-install", weight)
             for name, weight in [("a", "2"), ("b", "1")]]
    assert run(project, *hooks, host="") == [(0, "b"), (2, "a")]


@pytest.mark.parametrize(("event", "code"), [("pre-install", 0), ("post-install", 2)])
def test_a_pre_install_hook_lacks_the_charts_ordinary_secrets(project, event, code):
    secret = annotated(resource("Secret", "login", stringData={"key": "value"}), event, "-1")
    hook = annotated(job("migrate", ":"), "pre-install", "0")
    first = hook["spec"]["template"]["spec"]["containers"][0]
    first["envFrom"] = [{"secretRef": {"name": "login"}}]
    write(project, secret, hook)
    output = project.zabsim("run", "app.toml", code=code)
    assert ("needs the Secret `login`" in output) == bool(code)


def test_a_ports_name_must_exist_where_kubernetes_looks_for_it(project):
    app = container(f"{SERVE}; {IDLE}", ports=[{"name": "http", "containerPort": 80}])
    misspelled = [{"port": 80, "targetPort": "htp"}]
    write(project, workload("app", app), service("web", "app", ports=misspelled))
    assert "the port `htp`, which none" in run_with_warnings(project, "run", "app.toml")
    other = container(IDLE, name="b", readinessProbe={"tcpSocket": {"port": "http"}})
    write(project, workload("app", app, other))
    assert "this container's ports" in project.zabsim("run", "app.toml", code=2)
