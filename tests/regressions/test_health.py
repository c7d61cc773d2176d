"""Health checks keep running, and a service that publishes a port must listen."""

import json
import re

import pytest
from images import fault, job, service

CHECK = ["sh", "-c", "test -e /ok || { echo first; echo no session >&2; exit 1; }"]


def compose(project, script, *, faults=(), others=None, **keys):
    app = {"image": "./app.tar", "command": ["sh", "-c", script]} | keys
    settings = {"duration": "10s", "fault": list(faults)}
    services = {"app": app} | (others or {})
    project.write("compose.yaml", json.dumps({"x-zabsim": settings, "services": services}))


def health(**keys):
    return {"test": ["CMD", *CHECK], "interval": "10s", "start_interval": "1s"} | keys


def run(project, code=0):
    """Return the output of a run, which is saved, and its duration in virtual seconds."""
    output = project.zabsim("run", "compose.yaml", "-v", "--out=saved", "--force", code=code)
    report = json.loads((project.directory / "saved/run.json").read_text())
    return output, report["virtual_ms"] / 1000


def test_a_service_that_stays_unhealthy_fails_without_faults(project):
    compose(project, "touch /ok; sleep 5; rm /ok; sleep 9999", healthcheck=health())
    output, seconds = run(project, code=5)
    message = "app stays unhealthy until the end; its health check last printed: first no session"
    assert message in output
    assert 1200 < seconds < 1300
    project.zabsim("replay", "saved")
    (project.directory / "app.tar").unlink()
    assert message in project.zabsim("explain", "saved")


@pytest.mark.parametrize(("outage", "is_unhealthy"), [(20, False), (30, True), (600, True)])
def test_a_run_continues_only_until_the_service_is_healthy(project, outage, is_unhealthy):
    script = f"touch /ok; sleep 5; rm /ok; sleep {outage}; touch /ok; sleep 9999"
    compose(project, script, healthcheck=health())
    output, seconds = run(project)
    assert ("is unhealthy" in output) == ("is healthy again" in output) == is_unhealthy
    assert outage < seconds < outage + 25


def test_failures_that_begin_late_are_followed_up(project):
    compose(project, "touch /ok; sleep 25; rm /ok; sleep 9999", healthcheck=health(retries=5))
    run(project, code=5)


@pytest.mark.parametrize("redirection", ["", "exec >/dev/null 2>&1;"])
def test_a_check_that_hangs_times_out(project, redirection):
    check = health(test=f"{redirection} test -e /ok || sleep 9999", timeout="2s", interval="30s")
    compose(project, "touch /ok; sleep 9; rm /ok; sleep 9999", healthcheck=check)
    assert "last printed: timed out" in run(project, code=5)[0]


@pytest.mark.parametrize(("delay", "code"), [(300, 0), (9999, 5)])
def test_a_restarted_service_gets_as_long_to_become_healthy(project, delay, code):
    script = f"rm /ok && sleep {delay}; touch /ok; sleep 9999"
    check, kill = health(start_interval="5s"), fault({"crash": "app", "unsynced": "kept"})
    compose(project, script, healthcheck=check, faults=[kill])
    assert ("last printed: first no session" in run(project, code)[0]) == bool(code)


@pytest.mark.parametrize(
    "extension", [{"ready": {"retries": 0}}, {"ready": {"run": CHECK}}, {"kind": None}]
)
def test_an_extension_can_end_the_checks(project, extension):
    keys = {"healthcheck": health(), "x-zabsim": extension}
    compose(project, "touch /ok; sleep 5; rm /ok; sleep 9999", **keys)
    run(project)


def test_a_readiness_command_is_repeated_only_with_retries(project):
    ready = {"run": ["mkdir", "/once"]}
    project.run(service("true", ready=ready))
    error = project.error(service("true", ready=ready | {"retries": 1, "interval": "20s"}), code=5)
    assert "File exists" in error
    assert "`retries`" in project.error(service("true", ready=ready | {"interval": "20s"}))


def test_the_output_of_a_check_is_masked(project):
    check = health(test="test -e /ok || ! echo denied: $$DB_PASSWORD")
    environment = {"DB_PASSWORD": "${DB_PASSWORD}"}
    project.variables = {"DB_PASSWORD": "made-up-value"}
    script = "touch /ok; sleep 5; rm /ok; sleep 9999"
    compose(project, script, healthcheck=check, environment=environment)
    output, _ = run(project, code=5)
    saved = [it.read_bytes() for it in (project.directory / "saved").iterdir() if it.is_file()]
    assert "denied: " in output
    assert not any(b"made-up-value" in it for it in [output.encode(), *saved])


@pytest.mark.parametrize(
    "keys",
    [
        {"ports": ["8080:80"]},
        {"ports": ["53:53/udp", "[::1]:8080-8081:80-81/tcp"]},
        {"ports": [{"target": 80, "published": 8080}]},
        {"ports": [80], "restart": "always"},
    ],
)
def test_a_service_must_not_quit_without_listening(project, keys):
    compose(project, "echo no such directory >&2; sleep 1", **keys)
    output, _ = run(project, code=5)
    assert re.search(r"publishes port 80, but quit without ever listening: no such dir", output)
    assert "quit without ever listening" in project.zabsim("explain", "saved")


@pytest.mark.parametrize(
    ("script", "keys"),
    [
        ("sleep 9999", {}),
        ("nc -l -p 81 & sleep 2", {}),
        ("true", {"x-zabsim": {"kind": "job"}}),
        ("true", {"ports": ["80:80/udp", {"target": 80, "protocol": "udp"}]}),
    ],
)
def test_a_published_port_requires_nothing_else(project, script, keys):
    compose(project, script, **{"ports": ["8080:80"]} | keys)
    run(project)


def test_a_neighbor_may_listen_instead(project):
    command = ["sh", "-c", "nc -l -p 80 & sleep 9999"]
    side = {"image": "./app.tar", "command": command, "network_mode": "service:app"}
    compose(project, "sleep 2", ports=[80], others={"side": side})
    run(project)


def test_ports_must_be_valid(project):
    assert "65535" in project.error(job("true", ports=[0]))
