"""zabsim gives the same results as the kubelet's packages and runc, on the inputs in ../platforms.

The fast tests compare zabsim with recordings. They fail for a new difference, and for an entry of
known_differences.py that no longer differs. The slow tests compare the recordings with the real
implementations, and need Go, runc and root. After changing an input, run the slow tests with
RECORD_PLATFORMS=1 to rewrite the recordings.
"""

import json
import os
import sys
from pathlib import Path

import pytest
import test_kubernetes as kubernetes
from images import Entry, libraries

PLATFORMS = Path(__file__).parents[1] / "platforms"
sys.path.append(str(PLATFORMS))

# ruff: noqa: E402 (these modules need the path above)
import container_cases
import expansion_cases
import known_differences
import probe_cases
import real_kubelet
import real_runc


def recording(name):
    return PLATFORMS / "recorded" / f"{name}.json"


def check_recording(name, real):
    if os.environ.get("RECORD_PLATFORMS") == "1":
        recording(name).write_text(json.dumps(real, indent=2, ensure_ascii=False) + "\n")
    assert real == json.loads(recording(name).read_text())


def check_differences(name, simulated, known):
    """`known` maps each reason to the observations that differ because of it."""
    real = json.loads(recording(name).read_text())
    assert simulated.keys() == real.keys()
    differing = [key for key in real if simulated[key] != real[key]]
    listed = [key for keys in known.values() for key in keys]
    problems = [
        f"new difference: {key}\n  real:   {real[key]}\n  zabsim: {simulated[key]}"
        for key in differing
        if key not in listed
    ]
    problems += [f"no longer differs: {key}" for key in listed if key not in differing]
    if problems:
        pytest.fail("\n".join(problems), pytrace=False)


@pytest.fixture(scope="module")
def kubelet(tmp_path_factory):
    return real_kubelet.build(tmp_path_factory.mktemp("kubelet"))


@pytest.mark.slow
def test_the_recorded_expansions_are_the_kubelets(kubelet):
    check_recording("expansion", real_kubelet.observe_expansion(kubelet))


def test_variables_expand_as_in_the_kubelet(project):
    project.image({"report": expansion_cases.REPORT}, Env=expansion_cases.IN_IMAGE)
    timed = kubernetes.run(
        project,
        kubernetes.resource("ConfigMap", "settings", data=expansion_cases.IMPORTED),
        kubernetes.service("web", "app", ports=[{"port": expansion_cases.SERVICE_PORT}]),
        kubernetes.workload("app", expansion_cases.container()),
        duration=5,
    )
    simulated = expansion_cases.parse(kubernetes.lines(timed))
    check_differences("expansion", simulated, known_differences.EXPANSION)


@pytest.mark.slow
def test_the_recorded_probes_are_the_kubelets(kubelet):
    check_recording("probes", real_kubelet.observe_probes(kubelet))


PROBED_VARIABLES = {"STATE": "/tmp", "PORT": "8080", "SECOND": "8081", "CLOSED": "8082"}

# The case is the startup probe's first attempt, at 1 s. If that passes, the readiness probe starts
# and creates /tmp/passed. Later attempts get a 200, so that every pod becomes ready.
PROBED_SERVER = """
export HOST=$(hostname -i)
LISTENER=PORT nc -ll -p $PORT -e sh /serve $1 &
LISTENER=SECOND nc -ll -p $SECOND -e sh /serve $1 &
sleep 8
passed=no; [ ! -e /tmp/passed ] || passed=yes
echo "$1 $HOST $passed"
# zabsim would mask the value of this header.
sed -e "s/^/$1 /" -e s/Authorization:/Renamed:/ /tmp/requests
: >/tmp/reported
wait
"""
PROBED_HANDLER = """
[ -e /tmp/reported ] || . /cases/$1
[ ! -e /tmp/reported ] || . /cases/healthy
"""


def probed_pod(index, case):
    startup = case.probe(int(PROBED_VARIABLES["PORT"]))
    container = kubernetes.container(
        "",
        command=["sh", "/server", str(index)],
        env=[{"name": name, "value": value} for name, value in PROBED_VARIABLES.items()],
        startupProbe=startup | {"initialDelaySeconds": 1, "periodSeconds": 10},
        readinessProbe={"exec": {"command": ["touch", "/tmp/passed"]}, "periodSeconds": 5},
    )
    return kubernetes.workload(f"case{index}", container)


def test_http_probes_behave_as_the_kubelets(project):
    cases = list(probe_cases.CASES.values())
    files = {f"cases/{index}": case.script() for index, case in enumerate(cases)}
    files["cases/healthy"] = probe_cases.Case().script()
    project.image(files | {"server": PROBED_SERVER, "serve": PROBED_HANDLER})
    pods = [probed_pod(index, case) for index, case in enumerate(cases)]
    lines = kubernetes.lines(kubernetes.run(project, *pods, host="", duration=1))
    simulated = {}
    for index, name in enumerate(probe_cases.CASES):
        summary, *log = (line.split(" ", 1)[1] for line in lines if line.startswith(f"{index} "))
        log = [line.replace("Renamed:", "Authorization:") for line in log]
        host, passed = summary.split()
        variables = PROBED_VARIABLES | {"HOST": host}
        simulated |= probe_cases.observations(name, passed == "yes", log, variables)
    check_differences("probes", simulated, known_differences.PROBES)


def write_observing_image(project):
    files = {
        path: Entry(data, mode=mode, owner=(user, group))
        for path, (data, mode, user, group) in container_cases.FILES.items()
    }
    for name, service in container_cases.SERVICES.items():
        files[container_cases.command(name)[-1]] = service.script()
    for program in container_cases.PROGRAMS:
        files |= {program: Path(program)} | libraries(program)
    project.image(files)


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="runc needs root for Docker's configuration")
def test_the_recorded_container_is_runcs(project):
    write_observing_image(project)
    real = real_runc.observe(project.directory / "bundles", project.directory / "app.tar")
    assert not [result for result in real.values() if "not found" in result]
    check_recording("container", real)


def test_a_container_looks_as_under_runc(project):
    write_observing_image(project)
    for path, text in container_cases.BOUND.items():
        project.write(path, text)
    services = {
        name: {"image": "./app.tar", "hostname": name, "command": container_cases.command(name)}
        | service.keys
        for name, service in container_cases.SERVICES.items()
    }
    extension = {"duration": "10s", "fault": []}
    project.write("compose.yaml", json.dumps({"services": services, "x-zabsim": extension}))
    project.run_file("compose.yaml")
    simulated = {}
    for name in services:
        simulated |= container_cases.parse(name, project.printed(name))
    check_differences("container", simulated, known_differences.CONTAINER)
