"""A nightly template passes only if its whole campaign ran, and uploads no host's files."""

import json
import os
import re
import runpy
import subprocess

import pytest
import yaml
from images import HERE
from nights import SYSTEMS, TEMPLATES, Nights

WITH_BASELINE = ["github", "gitlab"]
BROKEN = {
    "missing": "",
    "unloadable": "exit 1",
    "killed": "kill -KILL $$",
    "panics-at-the-end": '"$REAL" "$@"; exit 101',
}


def files(script):
    program = f'name = "app"\nkind = "job"\nrun = ["sh", "-c", {json.dumps(script)}]\n'
    scenario = f'name = "app"\nservers = 0\nduration = "2s"\n[[program]]\n{program}'
    return {"coordination/app.toml": scenario}


PASSING = files("true")
FAILING = files("printf 'only-%s' on-the-host >08:30.log; exit 1")


def seeds(night):
    lines = map(json.loads, (night.artifacts / "night/campaign.jsonl").read_text().splitlines())
    return {line["run"]["seed"] for line in lines if "run" in line}


@pytest.mark.parametrize("system", SYSTEMS)
def test_a_correct_program_passes_with_new_seeds_each_night(system, tmp_path):
    nights = Nights(system, tmp_path, PASSING)
    first, second = nights.run(), nights.run()
    assert not first.failed | second.failed, first.log + second.log
    assert seeds(first) and seeds(second) and seeds(first).isdisjoint(seeds(second))


@pytest.mark.parametrize("system", SYSTEMS)
def test_a_failure_is_usable_without_the_files_of_its_hosts(system, tmp_path):
    nights = Nights(system, tmp_path, FAILING)
    night = nights.run()
    assert "merge" in night.failed, night.log
    assert list(tmp_path.rglob("hosts/app/08*.log"))
    for file in night.uploaded:
        assert re.fullmatch(r"[\w./-]+", str(file.relative_to(night.artifacts)))
        assert b"only-on-the-host" not in file.read_bytes()
    [failure] = night.artifacts.glob("night/failures/*")
    for arguments in [("report", night.artifacts / "night"), ("replay", failure)]:
        subprocess.run([os.environ["ZABSIM"], *arguments], cwd=nights.checkout, check=True)


@pytest.mark.parametrize("problem", BROKEN)
@pytest.mark.parametrize("system", SYSTEMS)
def test_a_job_fails_if_zabsim_does_not_finish(system, problem, tmp_path):
    nights = Nights(system, tmp_path, PASSING)
    night = nights.run(stubs=dict.fromkeys(["shard-2", "merge"], BROKEN[problem]))
    assert night.failed == {"shard-2", "merge"}, night.log
    assert not nights.cache.exists()


@pytest.mark.parametrize("system", SYSTEMS)
def test_a_missing_shard_fails_the_merge(system, tmp_path):
    night = Nights(system, tmp_path, PASSING).run(lost=2)
    assert night.failed == {"merge"}, night.log
    assert seeds(night)


@pytest.mark.parametrize("signal", ["TERM", "KILL"])
@pytest.mark.parametrize("system", SYSTEMS)
def test_a_shard_that_stops_after_its_first_run_fails_the_merge(system, signal, tmp_path):
    stub = f"""for out; do :; done
        "$REAL" $(echo "$@" | sed 's/--for [^ ]*/--for 5m/') &
        until grep -qs '^{{"run"' "$out/campaign.jsonl"; do kill -0 $! || exit; sleep 0.05; done
        kill -{signal} $!
        wait $!"""
    nights = Nights(system, tmp_path, PASSING)
    night = nights.run(stubs={"shard-2": stub})
    assert "merge" in night.failed and seeds(night), night.log
    assert not nights.cache.exists()


@pytest.mark.parametrize("system", WITH_BASELINE)
def test_only_a_complete_campaign_makes_a_failure_known(system, tmp_path):
    lock = runpy.run_path(str(HERE.parent / "nights/scenario.py"))["SCENARIO"]
    nights = Nights(system, tmp_path, {"coordination/lock.toml": lock})
    for lost, failed in [(1, {"merge"}), (None, {"merge"}), (None, set())]:
        night = nights.run(lost=lost)
        assert night.failed == failed, night.log


@pytest.mark.parametrize("system", WITH_BASELINE)
def test_a_retry_of_the_merge_keeps_its_result(system, tmp_path):
    nights = Nights(system, tmp_path, FAILING)
    # The first failure, the same one again, and then a new one.
    for code, failed in [(1, {"merge"}), (1, set()), (2, {"merge"})]:
        for name, text in files(f"echo works; sleep 3; exit {code}").items():
            (nights.checkout / name).write_text(text + 'expect = { prints = "works" }\n')
        first, retry = nights.run(), nights.retry_merge()
        assert first.failed == retry.failed == failed, first.log + retry.log


def test_the_gitlab_template_shares_no_name_with_the_jobs_of_a_project():
    text = (TEMPLATES / "gitlab.yml").read_text()
    assert all(name.lstrip(".").startswith("zabsim") for name in yaml.safe_load(text))
    # The test frameworks' packages read this variable as the path of the command.
    assert not re.search(r"\bZABSIM\b", text + (TEMPLATES / "github.yml").read_text())


def run_crontab(home, stub):
    """Run the guide's crontab with a `zabsim` that executes `stub`, unless that is empty."""
    guide = (HERE.parents[1] / "docs/guides/campaigns.md").read_text()
    [command] = re.findall(r"(?m)^0 22 \* \* \* +(.*)", guide)
    [script] = re.findall(r"(?s)```bash\n(.*?)```", guide)
    (home / "night.sh").write_text(script)
    if stub:
        (home / "zabsim").write_text(f"#!/bin/sh\n{stub}")
        (home / "zabsim").chmod(0o755)
    return subprocess.run(["sh", "-c", command], capture_output=True, text=True, cwd=home,
                          env={"HOME": home, "PATH": f"{home}:/usr/bin:/bin"})


@pytest.mark.parametrize("problem", ["missing", "killed"])
def test_the_crontab_mails_an_error(problem, tmp_path):
    done = run_crontab(tmp_path, BROKEN[problem])
    assert done.returncode != 0 and "FAILED" in done.stdout


def test_the_crontab_compares_with_the_latest_campaign(tmp_path):
    assert "--after" not in run_crontab(tmp_path, 'echo "$@"').stdout
    for date in ["2000-01-01", "2000-01-02"]:
        (tmp_path / "nights" / date).mkdir(parents=True)
        (tmp_path / "nights" / date / "summary.json").touch()
    arguments = run_crontab(tmp_path, 'echo "$@"').stdout
    assert f"--after {tmp_path}/nights/2000-01-02 --allow-known" in arguments
