"""Campaigns that the machine disturbs at seeded moments resume to the undisturbed results."""

import json
import os
import random
import time
from signal import SIGHUP, SIGINT, SIGKILL, SIGTERM

import pytest
from images import job
from machine import children, descendants, private_disk, send, start, wait_for
from project_directory import Project

RUNS = 16
CAMPAIGN = ["campaign", "--jobs", "2", "--no-shrink", "--out", "night"]
BEGIN = [*CAMPAIGN, "app.toml", "--seeds", f"1..{RUNS}"]
# The service has child processes, runs code from its disk, and cannot restart after a kill.
SCRIPT = """cat /bin/busybox >/data/sleep; chmod +x /data/sleep
mkdir /data/lock; echo up
while /data/sleep 4; do cat /data/a; echo entry >>/data/log || :; done"""


def prepare(project):
    program = job(SCRIPT, kind="service", ready={"line": "^up$"}, expect=[{"prints": "old"}])
    project.scenario(program, random={"profile": "standard"})


def results(project):
    """Return a campaign's runs, summary, coverage and saved failures, without wall-clock times."""

    def parse(text):
        # Which run is the first with a finding depends on scheduling. coverage.json has their sum.
        timed = {"wall_ms", "at_ms", "slowest", "new"}
        return json.loads(text, object_hook=lambda it: {key: it[key] for key in it.keys() - timed})

    night = project.directory / "night"
    runs = [parse(it)["run"] for it in (night / "campaign.jsonl").read_text().splitlines()[1:]]
    tables = [parse((night / it).read_text()) for it in ["summary.json", "coverage.json"]]
    reports = [night / it["saved"] / "run.json" for it in tables[0]["failures"]]
    saved = [parse(it.read_text())["trace_hash"] for it in reports]
    return sorted(runs, key=lambda it: it["seed"]), tables, saved


@pytest.fixture(scope="module")
def undisturbed(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("undisturbed"))
    prepare(project)
    project.zabsim(*BEGIN, code=5)
    expected = results(project)
    assert {"pass", "crashed"} <= {run["verdict"] for run in expected[0]}
    return expected


def in_progress(project, rng):
    """Start the campaign, and return it with a worker's programs at a seeded moment."""
    campaign, lines = start(project, *BEGIN), rng.randint(1, RUNS // 2)
    journal = project.directory / "night/campaign.jsonl"
    wait_for(campaign, lambda: journal.exists() and journal.read_text().count("\n") >= lines)
    time.sleep(rng.uniform(0, 0.02))
    programs = wait_for(campaign, lambda: max(map(children, children(campaign.pid)), default=[]))
    return campaign, programs


def signal(project, rng, target, number):
    campaign, programs = in_progress(project, rng)
    everything = [campaign.pid, *descendants(campaign.pid)]
    victims = {
        "group": [-campaign.pid],
        "top-down": everything,
        "bottom-up": everything[::-1],
        "shuffled": rng.sample(everything, len(everything)),
        "worker": children(campaign.pid)[:1],
        "programs": programs,
        # A worker's oldest process is its checkpoint, once it has one.
        "checkpoint": programs[:1],
        "child": programs[-1:],
    }[target]
    send(victims, number)
    text = campaign.communicate(timeout=300)[0]
    if campaign.pid not in map(abs, victims):
        assert (campaign.returncode, text.count(f"{RUNS} runs in ")) == (5, 1), text


def damage(project, rng, moment, name):
    campaign, _ = in_progress(project, rng)
    if moment == "stopped":
        campaign.kill()
    [file] = project.directory.glob(f"cache/zabsim/images/*/root/{name}")
    os.truncate(file, 1)
    campaign.communicate(timeout=300)


def disk(project, rng, name, options):
    signal(project, rng, "group", SIGKILL)
    with private_disk(project, name, options):
        assert "a problem of this machine" in project.zabsim(*CAMPAIGN, "--resume", code=2)


def full_output(project, rng):
    with private_disk(project, "night", f"size={rng.randint(4, 6) * 4}k", then="cp -r night kept"):
        assert "cannot write" in project.zabsim(*BEGIN, code=2)
    (project.directory / "kept").rename(project.directory / "night")


WAYS = [
    *((signal, "group", it) for it in [SIGINT, SIGHUP, SIGKILL]),
    *((signal, "shuffled", it) for it in [SIGINT, SIGHUP, SIGKILL]),
    (signal, "top-down", SIGTERM),
    (signal, "bottom-up", SIGTERM),
    (signal, "bottom-up", SIGKILL),
    (signal, "programs", SIGTERM),
    *((signal, it, SIGKILL) for it in ["worker", "programs", "checkpoint", "child"]),
    (damage, "stopped", "data/a"),
    (damage, "running", "data/a"),
    (disk, "tmp", "size=1m"),
    (disk, "tmp", "noexec"),
    (disk, "cache", "noexec"),
    (full_output,),
]


@pytest.mark.parametrize("seed", range(int(os.environ.get("INTERRUPTIONS", len(WAYS)))))
def test_a_disturbed_campaign_resumes_to_the_same_results(project, undisturbed, seed):
    prepare(project)
    disturb, *arguments = WAYS[seed % len(WAYS)]
    disturb(project, random.Random(seed), *arguments)
    project.zabsim(*CAMPAIGN, "--resume", code=5)
    assert results(project) == undisturbed
