"""Consecutive seeds of `nightly --short` cover every row, and a share keeps its thresholds."""

import contextlib
import importlib
import re
import runpy
import subprocess
import sys
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

import conftest
import pytest
import run_examples
from example_table.expectations import CampaignFails, MissedFlaw
from example_table.rows import Row, Search
from example_table.session import Session
from example_table.table import SUITES
from tasklib.paths import ROOT
from tasklib.rotation import share

NIGHTLY = (ROOT / ".ci/nightly").read_text()
CYCLE = int(re.findall(r"cycle=(\d+) form='--short", NIGHTLY)[0])
SEEDS = range(20_001, 20_001 + CYCLE)
# Replaces the step runner, and every command with an effect in the steps that these tests name.
DRY_RUN = """
    cargo() { echo "run cargo $*"; }
    zabsim() { echo "run zabsim $*"; }
    apt_install() { :; }; unshare() { :; }; python3() { :; }
    ZABSIM=zabsim
    echo "rotation $ROTATION"
    for current_step; do "step_${current_step//-/_}"; done
"""


def assert_covers(rows: Collection[Any], select: Callable[[], Collection[Any]]) -> None:
    """Each seed must select some rows, and a cycle all of them."""
    shares = []
    with pytest.MonkeyPatch.context() as patch:
        for seed in SEEDS:
            patch.setenv("ROTATION", f"{seed}/{CYCLE}")
            shares.append(set(select()))
    assert all(0 < len(each) < max(len(rows), 2) for each in shares)
    assert set().union(*shares) == set(rows)


def dry_run(*arguments: str) -> subprocess.CompletedProcess[str]:
    script = NIGHTLY.removesuffix('run_steps "$@"\n')
    assert script != NIGHTLY
    command = ["bash", "-c", script + DRY_RUN, str(ROOT / ".ci/nightly"), *arguments]
    return subprocess.run(command, capture_output=True, text=True)


def commands(*arguments: str) -> list[str]:
    done = dry_run(*arguments)
    assert done.returncode == 0, done.stderr
    return re.findall(r"(?m)^run (.*)", done.stdout)


@pytest.mark.parametrize("count", [1, 2, CYCLE - 1, CYCLE, CYCLE + 1, 170])
def test_a_cycle_covers_a_list_of_any_length(count: int) -> None:
    assert_covers(range(count), lambda: share(range(count)))
    assert share(range(count)) == list(range(count))


@pytest.mark.parametrize("title", SUITES)
def test_a_cycle_covers_each_suite(title: str) -> None:
    rows = SUITES[title].rows
    assert_covers([row.label for row in rows],
                  lambda: [row.label for row in run_examples.rotate(rows)[0]])


def test_a_cycle_covers_the_pytest_suite(pytestconfig: pytest.Config,
                                         monkeypatch: pytest.MonkeyPatch) -> None:
    def select() -> list[Any]:
        items: list[Any] = list(range(40))
        conftest.pytest_collection_modifyitems(pytestconfig, items)
        return items

    monkeypatch.setattr(pytestconfig.hook, "pytest_deselected", lambda items: None)
    assert_covers(range(40), select)


def test_a_cycle_covers_the_manual(monkeypatch: pytest.MonkeyPatch,
                                   capsys: pytest.CaptureFixture[str]) -> None:
    def select() -> list[str]:
        runpy.run_path(str(ROOT / "tests/xtask/scripts/examples"))
        return capsys.readouterr().out.split()

    monkeypatch.setattr(sys, "argv", ["examples", "--list"])
    assert "README.md" in (pages := select())
    assert_covers(pages, select)


@pytest.mark.parametrize(("step", "rows"), [
    ("native", [file.stem for file in ROOT.glob("tests/native/bugs/*.toml")]),
    ("platforms", re.findall(r"(?m)^ +([\w-]+)\) arguments=",
                             (ROOT / "tests/xtask/scripts/platforms").read_text())),
    ("program-clients", re.findall(r"(?m)^ +(\w+)\)$",
                                   (ROOT / "sim/programs/tests/clients/run").read_text())),
])
def test_a_cycle_covers_the_lists_in_the_script(step: str, rows: list[str]) -> None:
    assert commands(step) == [f"cargo xtask {step}"]
    ran = {line for seed in SEEDS for line in commands("--short", "--seed", str(seed), step)}
    assert ran == {f"cargo xtask {step} {row}" for row in rows}


def test_each_seed_runs_one_long_step_whole() -> None:
    steps = re.findall(r"LONG_STEPS=\((.*)\)", NIGHTLY)[0].split()
    whole = set()
    for seed in SEEDS:
        output = dry_run("--short", "--seed", str(seed), *steps).stdout
        [step] = set(steps) - set(re.findall(r"a quick part of (\S+)", output))
        whole.add(step)
        assert output.count("\nrun ") - output.count("--check-tools") == len(steps)
    assert whole == set(steps)
    assert "a quick part" not in dry_run(*steps).stdout


def test_the_printed_seed_reproduces_the_rotation() -> None:
    first = dry_run("--short", "platforms").stdout
    seed = re.findall(r"reproduce with: cargo xtask nightly --short --seed (\d+)", first)[0]
    assert f"rotation {seed}/{CYCLE}\n" in first
    assert dry_run("--seed", seed, "--short", "platforms").stdout == first
    assert dry_run("--seed", "today").returncode == dry_run("--seed").returncode == 2


@pytest.mark.parametrize(("misses", "passes", "trials"), [
    ([], True, 2),
    ([0], True, 5),
    ([0, 1], True, 10),
    ([0, 2, 3, 4], True, 20),
    ([0, 2, 3, 4, 5], False, 5),
])
def test_a_share_grows_until_it_decides_its_threshold(
    monkeypatch: pytest.MonkeyPatch, misses: list[int], passes: bool, trials: int,
) -> None:
    def run_row(row: Row) -> None:
        ran.append(int(row.name))
        if ran[-1] in misses:
            raise MissedFlaw

    ran: list[int] = []
    rows = [Row(str(it), "job", "", CampaignFails(required=16), Search(1)) for it in range(20)]
    session = Session(rows[:2], Path(), Path(), spare_rows=rows[2:])
    monkeypatch.setattr(session, "run_row", run_row)
    with contextlib.nullcontext() if passes else pytest.raises(MissedFlaw):
        for row in session.rows:
            with contextlib.suppress(pytest.xfail.Exception):
                session.check(row)
    assert len(ran) == len(set(ran)) == trials


@pytest.mark.parametrize(("missed", "code"), [("curator-476", 0), (".*", 1)])
def test_a_share_of_known_bugs_tolerates_only_rare_misses(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, missed: str, code: int,
) -> None:
    def measure(_zabsim: None, _release: Any, trials: list[Any], _out: Path, _seed: int) -> None:
        for trial in trials:
            trial.runs, trial.cpu_s = 1, trial.budget_s
            trial.detection = None if re.fullmatch(missed, trial.bug.name) else "a failure"
            ran.append(trial.bug.name)

    def select() -> list[str]:
        ran.clear()
        assert cli.run_command() == code
        return ran

    ran: list[str] = []
    monkeypatch.syspath_prepend(ROOT / "examples/bugs")
    cli = importlib.import_module("harness.cli")
    monkeypatch.setattr(cli, "INSTALLED", tmp_path)
    monkeypatch.setattr(cli, "find_zabsim", lambda: None)
    monkeypatch.setattr(cli, "measure", measure)
    monkeypatch.setattr(sys, "argv", ["check", "--side", "affected"])
    assert_covers(list(select()), select)
