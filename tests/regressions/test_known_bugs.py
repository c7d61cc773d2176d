"""The benchmark of known bugs selects the requested bugs and keeps each invocation's results."""

import importlib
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
    assert selected() ^ selected("--skip", "helix", "kazoo-374") == {"helix-970", "kazoo-374"}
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
