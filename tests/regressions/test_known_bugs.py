"""The benchmark of known bugs selects bugs, separates invocations and counts only valid runs."""

import fcntl
import importlib
import json
import subprocess
import sys
from pathlib import Path

import pytest

BENCHMARK = Path(__file__).parents[2] / "examples/bugs"


def list_bugs(*arguments):
    command = [sys.executable, BENCHMARK / "check", "--list", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def selected(*arguments):
    result = list_bugs(*arguments)
    assert result.returncode == 0, result.stderr
    return {line.split()[0] for line in result.stdout.splitlines()}


def test_skip_leaves_out_projects_and_single_bugs():
    skipped = selected("helix") | {"kazoo-374"}
    assert selected() ^ selected("--skip", "helix", "kazoo-374") == skipped
    assert selected("kazoo") ^ selected("kazoo", "--skip", "kazoo-374") == {"kazoo-374"}


@pytest.mark.parametrize(("arguments", "message"), [
    ("--skip kazo", "no bug or project named 'kazo'"),
    ("kazoo --skip kazoo", "--skip leaves no bug"),
])
def test_a_wrong_skip_is_an_error(arguments, message):
    result = list_bugs(*arguments.split())
    assert (result.returncode, result.stdout) == (1, "")
    assert message in result.stderr


@pytest.fixture
def cli(monkeypatch, tmp_path):
    """The benchmark's command, without campaigns and with a stopped clock."""
    monkeypatch.syspath_prepend(BENCHMARK)
    module = importlib.import_module("harness.cli")
    monkeypatch.setattr(module, "INSTALLED", tmp_path)
    monkeypatch.setattr(module, "find_zabsim", lambda: None)
    monkeypatch.setattr(module, "plan", lambda *_: {})
    monkeypatch.setattr(module.time, "strftime", lambda *_: "20270101-000000")
    monkeypatch.setattr(sys, "argv", ["check"])
    return module


def test_invocations_in_the_same_second_have_separate_results(cli, tmp_path):
    assert [cli.run_command(), cli.run_command()] == [0, 0]
    assert len(list((tmp_path / "results").iterdir())) == 2


def test_out_must_be_a_new_directory(cli, tmp_path):
    sys.argv += ["--out", str(tmp_path / "new/out")]
    assert cli.run_command() == 0
    with pytest.raises(cli.CheckError, match="already exists"):
        cli.run_command()


def measure(cli, monkeypatch, directory, verdicts, on_poll=lambda: None):
    """Returns the trial of a fixed version, given the verdicts of its campaign."""
    failure = {"fingerprint": "0", "check": "program", "message": "a cannot be started"}
    runs = [{"seed": "1", "verdict": it, "failure": it != "pass" and failure} for it in verdicts]
    zabsim = directory / "zabsim"
    zabsim.write_text('#!/bin/sh\n[ "$2" = --resume ] || exec sleep 600\n')
    zabsim.chmod(0o755)
    release = cli.Release("kazoo", "1")
    journal = directory / str(release) / "campaign.jsonl"
    journal.parent.mkdir()
    journal.write_text("".join(json.dumps({"run": run}) + "\n" for run in runs))
    monkeypatch.setattr("harness.install.INSTALLED", directory)
    monkeypatch.setattr("harness.install.INSTALLERS", {"requirements.txt": lambda *_: None})
    monkeypatch.setattr("harness.campaign.SHUTDOWN_TIMEOUT_S", 0)
    monkeypatch.setattr("harness.campaign.tree_cpu_s", lambda _: on_poll() or 1)
    trial = cli.Trial(cli.load_bugs()["kazoo-374"], "fixed", budget_s=1)
    cli.measure(zabsim, release, [trial], directory, seed=1)
    return trial


@pytest.mark.parametrize(("verdicts", "outcome"), [
    ("", "untested"),
    ("crashed crashed pass", "untested"),
    ("crashed fail pass", "absent"),
])
def test_crashed_runs_do_not_confirm_a_fix(cli, monkeypatch, tmp_path, verdicts, outcome):
    trial = measure(cli, monkeypatch, tmp_path, verdicts.split())
    assert (trial.outcome, cli.summarize([trial])) == (outcome, outcome == "absent")


@pytest.mark.parametrize(("check", "stage", "is_shown"), [
    ("no-holder", "stages.MessageDispa", True),
    ("no-holder", "GenericHelixControl", False),
    ("one-holder", "stages.MessageDispa", False),
])
def test_a_circumstance_separates_bugs_with_one_symptom(cli, check, stage, is_shown):
    printed = f"controller printed '[#] ERROR org.apache.helix.controller.{stage}…'"
    circumstances = ["controller lost its connection", printed]
    assert cli.load_bugs()["helix-970"].is_shown_by(f"{check}: text", circumstances) == is_shown


def test_a_release_is_locked_during_its_campaign(cli, monkeypatch, tmp_path):
    def lock():
        with (tmp_path / "kazoo-1.lock").open("w") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)

    with pytest.raises(BlockingIOError):
        measure(cli, monkeypatch, tmp_path, ["pass"], on_poll=lock)
    lock()
