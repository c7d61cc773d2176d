"""The downtime that runs and campaigns report, and the expectations that limit it."""

import json

import pytest
from images import KILL, fault, service, without_image
from raw_scenarios import script

CLAIM = {"what": "lock", "from": "^acquired", "until": "^released"}
WORKLOAD = {"servers": 3, "duration": "30s", "workload": [{"kind": "registers", "think": "1s"}]}


def shell(text, **keys):
    return without_image(service(text, **keys))


def downtime(project):
    return json.loads(project.zabsim("run", "app.toml", "--json"))["downtime"]


def test_a_gap_that_lasts_to_the_end_counts(project):
    app = shell("sleep 2; echo acquired; sleep 1; echo released; sleep 2\n"
                "echo acquired; sleep 1; echo released", claims=[CLAIM])
    project.scenario(app)
    gaps = downtime(project)["claims"]["lock"]
    assert gaps["lasts_to_end"] and gaps["longest_ms"] == pytest.approx(34_000, abs=500)
    assert gaps["total_ms"] - gaps["longest_ms"] == pytest.approx(2_000, abs=100)
    summary = project.zabsim("campaign", "app.toml", "--seeds=1..=2", "--out=all", "-v")
    assert '"lock" had no holder for up to 33 s' in summary
    assert "until the end in 2 runs" in summary
    project.scenario(app, expect={"downtime": {"lock": "30s"}})
    assert "but `downtime` allows 30s" in project.zabsim("run", "app.toml", code=1)


def test_a_claim_that_is_never_held_is_down_throughout(project):
    project.scenario(shell("true", claims=[CLAIM]))
    assert downtime(project)["claims"]["lock"]["longest_ms"] == 40_000


@pytest.mark.parametrize(("copies", "longest_ms"), [(1, 5_000), (2, 0)])
def test_a_service_is_down_until_a_copy_is_ready(project, copies, longest_ms):
    app = shell("sleep 2; echo up", ready={"line": "up"}, copies=copies)
    crash = fault(KILL | {"crash": "app" if copies == 1 else "app-1"}, 2, 3)
    project.scenario(app, fault=[crash])
    gaps = downtime(project)["services"]["app"]
    assert gaps.get("longest_ms", 0) == pytest.approx(longest_ms, abs=300)
    project.scenario(app, fault=[crash], expect={"downtime": {"app": "4s"}})
    project.zabsim("run", "app.toml", code=int(copies == 1))


@pytest.mark.parametrize("action", [{"crash": "all"}, {"pause": "leader"}])
def test_the_time_without_a_leader_can_be_limited(project, action):
    def run(limit, code):
        limits = {"downtime": {"ensemble": limit}}
        project.scenario(**WORKLOAD, tick="2s", fault=[fault(action, 5, 3)], expect=limits)
        return project.zabsim("run", "app.toml", "--out=saved", "--force", code=code)

    assert "Downtime   the ensemble had no leader for 3." in run("5s", 0)
    assert "no leader for up to 3" in project.zabsim("campaign", "app.toml", "--seeds=1..=2", "-v")
    assert "from 5.000s, but `downtime` allows 2s" in run("2s", 1)
    project.zabsim("shrink", "saved", "--budget=20")
    assert "downtime = " in (project.directory / "saved/minimal.toml").read_text()


def test_expired_sessions_can_be_limited(project):
    def write(limit):
        expiry = fault({"client_expire": [1, 2]}, 5)
        project.scenario(**WORKLOAD, fault=[expiry], expect={"expired_sessions": limit})

    write(2)
    assert "2 sessions expired" in project.zabsim("run", "app.toml")
    summary = project.zabsim("campaign", "app.toml", "--seeds=1..=2", "-v")
    assert "up to 2 sessions expired" in summary
    write(1)
    assert "`expired_sessions` allows 1" in project.zabsim("run", "app.toml", code=1)


def test_a_crashed_programs_session_counts_but_the_end_of_the_run_does_not(project):
    app = script("from reconnecting import Client\nClient().repeat()", kind="service")
    project.scenario(app, servers=1, fault=[fault(KILL, 2, 1)])
    assert downtime(project)["expired_sessions"] == 1


@pytest.mark.parametrize("name", ["ensemble", "lokc"])
def test_a_limit_that_measures_nothing_fails(project, name):
    project.scenario(shell("echo acquired", claims=[CLAIM]), expect={"downtime": {name: "1s"}})
    output = project.zabsim("run", "app.toml", code=1)
    assert f'the downtime of "{name}" was not evaluated' in output
