"""Verdicts for programs that use client libraries, and for released ZooKeeper servers."""

import json
import os
import subprocess
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent


def zabsim(*arguments):
    command = [os.environ["ZABSIM"], *map(str, arguments)]
    return subprocess.run(command, cwd=HERE, capture_output=True, text=True, timeout=900)


def run_on_release(scenario, version):
    jars = Path(os.environ["ZOOKEEPER_RELEASES"]) / version
    return zabsim("run", HERE / scenario, "--seed", 1, "--zookeeper", jars, "--json")


def test_aiozk_connects():
    done = zabsim("run", HERE / "aiozk-lock.toml", "--seed", 1)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
def test_a_missed_tree_expectation_fails_and_shrinks(tmp_path):
    scenario, saved = HERE / "provider-trusting.toml", tmp_path / "saved"
    # Which seeds expose the flaw depends on the Python build, so take the first that does.
    for seed in range(1, 41):
        done = zabsim("run", scenario, "--seed", seed, "--json", "--out", saved, "--force")
        if done.returncode != 0:
            break
    assert done.returncode == 1, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert (report["verdict"], report["violation"]["check"]) == ("fail", "expectation")

    minimal = tmp_path / "minimal.toml"
    done = zabsim("shrink", saved, "--out", minimal)
    assert done.returncode == 0, done.stdout + done.stderr
    assert 0 < minimal.read_text().count("[[fault]]") < len(report["faults"])


@pytest.mark.parametrize("version, verdict, code", [("3.9.3", "fail", 1), ("3.9.5", "pass", 0)])
@pytest.mark.slow
def test_zookeeper_4925_shows_only_before_its_fix(version, verdict, code):
    done = run_on_release("hole-handed-on.toml", version)
    assert done.returncode == code, done.stdout + done.stderr
    assert json.loads(done.stdout)["verdict"] == verdict


@pytest.mark.parametrize(
    "scenario, is_established",
    [("leader-without-epoch.toml", False), ("leader-without-followers.toml", True)],
)
def test_a_real_leader_is_established_only_if_it_serves(scenario, is_established):
    done = run_on_release(scenario, "3.9.3")
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert report["untriggered"] == []
    events = [entry.get("event") or {} for entry in report["timeline"]]
    epochs = [event["epoch"] for event in events if event.get("type") == "leader-established"]
    assert epochs[0] == 1 and (2 in epochs) == is_established


@pytest.mark.parametrize("scenario", ["history-from-a-snapshot.toml", "idle-epochs.toml"])
@pytest.mark.slow
def test_a_snapshot_from_a_new_leader_causes_no_false_alarm(scenario):
    done = run_on_release(scenario, "3.9.3")
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert report["untriggered"] == []
    assert "sync-snap" in [reached["mark"] for reached in report["reached"]]
