"""Pods and Services follow Kubernetes' rules. Each test cites its page of kubernetes.io/docs."""

import base64
import itertools
import json

import pytest
from images import fault, toml

SERVE = "mkdir -p /www; hostname >/www/index.html; busybox httpd -p 80 -h /www"
IDLE = "trap exit TERM; sleep 9999 & wait"


def container(script, name="app", **keys):
    return {"name": name, "image": "./app.tar", "command": ["sh", "-ec", script]} | keys


def resource(kind, name, **keys):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}} | keys


def workload(name, *containers, kind="StatefulSet", pod=None, **spec):
    template = {
        "metadata": {"labels": {"app": name}},
        "spec": {"containers": containers} | (pod or {}),
    }
    return resource(kind, name, spec={"template": template} | spec)


def service(name, app, **spec):
    ports = [{"name": "web", "port": 8080, "targetPort": 80}]
    return resource("Service", name, spec={"selector": {"app": app}, "ports": ports} | spec)


def write(project, *objects, faults=(), duration=60, **keys):
    project.write("app.yaml", "\n---\n".join(map(json.dumps, objects)))
    # The check command keeps the default workloads away.
    check = (
        '[[program]]\nname = "done"\nkind = "check"\nimage = "./app.tar"\nrun = ["sh", "-c", ":"]'
    )
    text = f'extends = "app.yaml"\nduration = "{duration}s"\nfault = {toml(list(faults))}\n'
    text += "".join(f"{key} = {toml(value)}\n" for key, value in keys.items())
    project.write("app.toml", f'{text}random = {{ profile = "none" }}\n{check}\n')


def run(project, *objects, host="app-0", **keys):
    """Return the lines of one host, each with its time in whole seconds."""
    write(project, *objects, **keys)
    project.run_file("app.toml")
    return [(round(at), line) for at, line in project.timed(*host.split())]


def lines(timed):
    return [line for _, line in timed]


def exec_probe(script, **keys):
    return {"exec": {"command": ["sh", "-c", script]}, "periodSeconds": 1} | keys


def fetch(url):
    return f"busybox timeout 1 busybox wget -qO- {url} 2>/dev/null || echo failed"


def test_a_pod_has_its_names_and_search_list(project):
    """DNS for Services and Pods."""
    script = f"cat /etc/resolv.conf; hostname; hostname -f; {IDLE}"
    assert lines(run(project, workload("app", container(script), serviceName="peers"))) == [
        "search default.svc.cluster.local svc.cluster.local cluster.local",
        "nameserver 10.0.255.53",
        "options ndots:5",
        "app-0",
        "app-0.peers.default.svc.cluster.local",
    ]


@pytest.mark.parametrize(("publishes", "early"), [(False, "failed"), (True, "web-0")])
def test_a_headless_service_publishes_ready_pods(project, publishes, early):
    """DNS for Services and Pods, "Pod's hostname and subdomain fields"."""
    probe = exec_probe("test -e /ready")
    web = container(f"{SERVE}; sleep 10; touch /ready; {IDLE}", readinessProbe=probe)
    script = (
        f"sleep 5; {fetch('web-0.peers')}; sleep 10; {fetch('web-0.peers')}; {fetch('web-0')}\n"
    )
    script += (
        "busybox nslookup -type=srv _web._tcp.peers.default.svc.cluster.local | grep service\n"
    )
    peers = service("peers", "web", clusterIP="None", publishNotReadyAddresses=publishes)
    objects = workload("web", web, serviceName="peers"), workload("app", container(script + IDLE))
    *found, record = lines(run(project, peers, *objects))
    assert found == [early, "web-0", "failed"]
    assert record.endswith("80 web-0.peers.default.svc.cluster.local")


def test_a_virtual_address_follows_readiness_after_a_delay(project):
    """Virtual IPs and Service Proxies; Service, "Environment variables"."""
    script = f"{SERVE}; sleep 20; test $(hostname) = web-0 || rm /www/index.html; {IDLE}"
    web = container(script, readinessProbe={"httpGet": {"port": 80}, "periodSeconds": 1})
    twice = f"{fetch('web:8080')}; {fetch('$WEB_SERVICE_HOST:$WEB_SERVICE_PORT')}"
    client = container(
        f"{twice}; sleep 10; for i in 1 2 3; do {twice}; done; sleep 20; {twice}; {IDLE}"
    )
    objects = workload("web", web, replicas=2), workload("app", client), service("web", "web")
    write(project, *objects)
    assert "web-1 is a service, but is not running" in project.zabsim(
        "run", "app.toml", "--out=saved", code=5
    )
    found = project.printed("app-0")
    assert (found[:2], set(found[2:8]), found[8:]) == (
        ["failed"] * 2,
        {"web-0", "web-1"},
        ["web-0"] * 2,
    )


@pytest.mark.parametrize(
    ("policy", "times"), [("OrderedReady", [0, 5, 10]), ("Parallel", [0, 0, 0])]
)
def test_a_stateful_set_starts_its_pods_in_order(project, policy, times):
    """StatefulSets, "Deployment and Scaling Guarantees"."""
    app = container(f"echo up; {IDLE}", readinessProbe=exec_probe(":", initialDelaySeconds=5))
    found = run(project, workload("app", app, replicas=3, podManagementPolicy=policy), host="")
    assert [at for at, _ in found] == times


def test_a_liveness_probe_restarts_after_the_startup_probe_with_a_backoff(project):
    """Configure Liveness, Readiness and Startup Probes; Pod Lifecycle, "Container restarts"."""
    probes = {
        "startupProbe": exec_probe("test -e /started", failureThreshold=30),
        "livenessProbe": exec_probe("test $(grep -c . /data/starts) -gt 2", failureThreshold=2),
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    app = container(f"echo up; echo . >>/data/starts; sleep 4.5; touch /started; {IDLE}", **probes)
    found = run(project, workload("app", app, pod={"volumes": [{"name": "data", "emptyDir": {}}]}))
    assert [later[0] - earlier[0] for earlier, later in itertools.pairwise(found)] == [7, 16]


@pytest.mark.parametrize(("handler", "restart"), [("trap 'echo stop; exit' TERM", 5), (":", 9)])
def test_pre_stop_precedes_the_signal_within_the_grace_period(project, handler, restart):
    """Pod Lifecycle, "Termination of Pods"."""
    hook = {"preStop": {"exec": {"command": ["sleep", "3"]}}}
    app = container(f"{handler}; echo up; sleep 9999 & wait", lifecycle=hook)
    objects = workload("app", app, pod={"terminationGracePeriodSeconds": 7})
    assert run(project, objects, faults=[fault({"restart": "app-0"})])[-1] == (restart, "up")


@pytest.mark.parametrize(
    ("action", "second"),
    [
        ({"crash": "app-0", "unsynced": "kept"}, ["claim 1 pod 1"]),
        ({"restart": "app-0"}, ["init", "claim 1 pod 0"]),
    ],
)
def test_files_last_as_long_as_their_container_pod_or_claim(project, action, second):
    """Volumes, "emptyDir" and "Using subPath"; Init Containers, "Pod restart reasons"."""
    mounts = [
        {"name": "claim", "mountPath": "/claim", "subPath": "sub"},
        {"name": "pod", "mountPath": "/pod"},
    ]
    script = "test ! -e /layer; echo claim $(grep -c . /claim/log) pod $(grep -c . /pod/log)\n"
    script += f"for file in /layer /claim/log /pod/log; do echo . >>$file; done; {IDLE}"
    whole = [{"name": "claim", "mountPath": "/all"}, {"name": "pod", "mountPath": "/init"}]
    init = container(
        "echo init; mkdir -p /all/sub; touch /all/sub/log /init/log", "init", volumeMounts=whole
    )
    pod = {"initContainers": [init], "volumes": [{"name": "pod", "emptyDir": {}}]}
    claims = [{"metadata": {"name": "claim"}}]
    app = workload(
        "app", container(script, volumeMounts=mounts), pod=pod, volumeClaimTemplates=claims
    )
    assert lines(run(project, app, faults=[fault(action)])) == ["init", "claim 0 pod 0", *second]


def test_a_sidecar_shares_the_address_and_follows_the_init_containers(project):
    """Pods, "Pod networking"; Sidecar Containers."""
    sidecar = container(f"sleep 1; {fetch('localhost')}; {IDLE}", "proxy")
    pod = {"initContainers": [container("sleep 3", "init")]}
    app = workload("app", container(f"{SERVE}; {IDLE}"), sidecar, pod=pod)
    assert run(project, app, host="app-proxy-0") == [(4, "app-0")]


def test_a_replaced_pod_stops_all_containers_and_loses_their_empty_dir(project):
    """Pod Lifecycle, "Termination of Pods"; Volumes, "emptyDir"."""
    mounts = {"volumeMounts": [{"name": "pod", "mountPath": "/pod"}]}
    script = "sleep 1; echo $(ls /pod); touch /pod/old; trap 'sleep 4; exit' TERM; sleep 999 & wait"
    pod = {
        "initContainers": [container("touch /pod/init", "init", **mounts)],
        "volumes": [{"name": "pod", "emptyDir": {}}],
    }
    app = workload("app", container(IDLE), container(script, "proxy", **mounts), pod=pod)
    found = run(project, app, faults=[fault({"evict": "app-0"})], host="app-proxy-0")
    assert found == [(1, "init"), (7, "init")]


def test_pods_in_two_namespaces_can_have_the_same_name(project):
    """Namespaces."""
    first, second = (workload("app", container(f"hostname; {IDLE}")) for _ in range(2))
    second["metadata"]["namespace"] = "test"
    assert lines(run(project, first, second, host="app-test-0")) == ["app-0"]


def test_configuration_reaches_the_container_but_secrets_no_result(project):
    """Configure a Pod to Use a ConfigMap; Downward API; Define Dependent Environment Variables."""
    password = "example-password"
    secret = resource(
        "Secret", "keys", data={"password": base64.b64encode(password.encode()).decode()}
    )
    settings = resource("ConfigMap", "settings", data={"mode": "{fast}", "other": "x"})
    variables = [
        {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
        {"name": "IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
        {
            "name": "MIB",
            "valueFrom": {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Mi"}},
        },
        {"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "keys", "key": "password"}}},
        {"name": "TEXT", "value": "$(POD) $(IP) $(MIB) $$(POD) $(MISSING)"},
    ]
    keys = {
        "env": variables,
        "envFrom": [{"prefix": "MY_", "configMapRef": {"name": "settings"}}],
        "resources": {"limits": {"memory": "1Gi"}},
        "securityContext": {"runAsUser": 70, "runAsGroup": 5},
        "volumeMounts": [
            {"name": "keys", "mountPath": "/data"},
            {"name": "settings", "mountPath": "/etc/mode", "subPath": "mode"},
        ],
    }
    script = 'echo "$TEXT"; echo $MY_mode `cat /etc/mode` `ls /data` ${#KEY} `id -u` `id -g`\n'
    script += (
        f'test "$KEY" = "`cat /data/password`"; echo $KEY; touch /data/a 2>&1 || {{ {IDLE}; }}'
    )
    volumes = [
        {"name": "keys", "secret": {"secretName": "keys"}},
        {"name": "settings", "configMap": {"name": "settings"}},
    ]
    found = lines(
        run(
            project,
            secret,
            settings,
            workload("app", container(script, **keys), pod={"volumes": volumes}),
        )
    )
    assert found[:2] == ["app-0 10.0.1.1 1024 $(POD) $(MISSING)", "{fast} {fast} password 16 70 5"]
    assert "Read-only file system" in found[3]
    saved = [it.read_bytes() for it in (project.directory / "saved").rglob("*") if it.is_file()]
    assert not any(password.encode() in it for it in saved)
    project.zabsim("replay", "saved")


@pytest.mark.parametrize(
    ("action", "budget", "order"),
    [
        ("rollout", 2, [(2, "app-2"), (7, "app-1"), (12, "app-0")]),
        ("evict", 2, [(2, "app-0"), (2, "app-1"), (7, "app-2")]),
        ("evict", 0, []),
    ],
)
def test_rollouts_and_evictions_wait_for_readiness(project, action, budget, order):
    """StatefulSets, "Rolling Updates"; Disruptions, "Pod disruption budgets"."""
    app = container(f"hostname; {IDLE}", readinessProbe=exec_probe(":", initialDelaySeconds=5))
    spec = {"minAvailable": 3 - budget, "selector": {"matchLabels": {"app": "app"}}}
    objects = (
        workload("app", app, replicas=3, podManagementPolicy="Parallel"),
        resource("PodDisruptionBudget", "app", spec=spec),
    )
    found = run(project, *objects, faults=[fault({action: ["app-0", "app-1", "app-2"]})], host="")
    assert sorted((at - 5, line) for at, line in found[3:]) == order


def test_random_evictions_occur_and_replay(project):
    write(project, workload("app", container(IDLE), replicas=3))
    text = 'extends = "app.yaml"\nrandom = { profile = "standard", kinds = ["eviction"] }'
    project.write("app.toml", text)
    assert "evicts app-" in project.zabsim("run", "app.toml", "-v", "--out=saved")
    project.zabsim("replay", "saved")


def test_pods_that_wait_for_each_other_name_the_service(project):
    """DNS for Services and Pods: a pod has a record only if it is ready."""
    probe = exec_probe(
        "busybox nslookup -type=a app-0.peers.default.svc.cluster.local", periodSeconds=10
    )
    app = workload("app", container(IDLE, readinessProbe=probe), serviceName="peers")
    write(project, app, service("peers", "app", clusterIP="None"))
    assert "the Service peers lacks `publishNotReadyAddresses`" in project.zabsim(
        "run", "app.toml", code=3
    )


def test_a_directory_of_manifests_passes_a_default_campaign(project):
    web = container(f"{SERVE}; {IDLE}", readinessProbe={"tcpSocket": {"port": 80}})
    setup = workload("setup", container("sleep 15; busybox wget -qO- web:8080"), kind="Job")
    project.write(
        "deploy/web.yaml", json.dumps(workload("web", web, kind="Deployment", replicas=2))
    )
    project.write(
        "deploy/other.json",
        json.dumps(resource("List", None, items=[service("web", "web"), setup])),
    )
    output = project.zabsim("campaign", "deploy", "--seeds=1..11", "--jobs=1", "--recheck=20%")
    assert "no failure in 11 runs" in output
    assert "the check http-reader succeeds" in output


@pytest.mark.parametrize(
    ("objects", "text"),
    [
        (
            [workload("app", container(IDLE), pod={"hostNetwork": True})],
            "`hostNetwork: true` is not supported",
        ),
        (
            [workload("app", container(IDLE, envFrom=[{"secretRef": {"name": "a"}}]))],
            "the Secret `a` is not in",
        ),
        ([workload("app", container(IDLE), replicas=51)], "at most 50"),
        (
            [resource("Kafka", "app") | {"apiVersion": "kafka.strimzi.io/v1"}],
            "ignores the kind Kafka",
        ),
        ([workload("app", container(IDLE)), {"replicas": 1}], "is not a Kubernetes object"),
    ],
)
def test_errors_name_the_field(project, objects, text):
    write(project, *objects)
    assert text in project.zabsim("run", "app.yaml", code=2)


def test_a_released_scenario_gets_a_search_list_and_a_new_layer(project):
    script = "ls /srv 2>&1 || true; mkdir /srv; cat /data/a; echo new >/data/a; sleep 1\n"
    script += f"{fetch('web.peers')}; {IDLE}"
    programs = [
        {"name": "app", "image": "./app.tar", "run": ["sh", "-ec", script], "volumes": ["/data"]},
        {"name": "web", "image": "./app.tar", "run": ["sh", "-ec", f"{SERVE}; {IDLE}"]},
    ]
    names = {"web.peers.default.svc.cluster.local": "web"}
    found = project.run(
        *programs, platform="kubernetes", names=names, fault=[fault({"restart": "app"})]
    )
    missing = "ls: /srv: No such file or directory"
    assert found == [missing, "old", "web", missing, "new", "web"]
