"""Every row of the table of examples is valid, and the harness fails when it should."""

import importlib
import inspect
import json
import os
import re
import shlex
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
import run_examples
from example_table import evidence
from example_table import expectations as expect
from example_table.rows import Row, Search
from example_table.runner import ExampleError, Runner, Scenario
from example_table.session import Session
from example_table.setups import SETUPS
from example_table.table import SUITES
from tasklib.paths import ROOT

KNOWN = expect.Known("its own bug", reason="it is reported", exit_code=3)


def select(line):
    return run_examples.select(run_examples.make_parser().parse_args(shlex.split(line)))


@pytest.mark.parametrize("title", SUITES)
def test_every_row_is_valid(title):
    rows = SUITES[title].rows
    assert len({row.label for row in rows}) == len(rows) > 0
    assert set(SUITES[title].on_request) < {row.name for row in rows}
    tasks = (ROOT / "tests/xtask/src/tasks.rs").read_text()
    assert re.search(rf'"{title.split()[0]}",\s+EXAMPLE_TABLE', tasks)
    installer = (ROOT / "examples/install").read_text()
    for row in rows:
        text = row.scenario.text or row.scenario.path.read_text()
        assert tomllib.loads(text)["name"] and row.budget.seeds, row.label
        assert row.setups or not re.search(r'["}]/?target/', text), row.label
        for name, *arguments in map(str.split, row.setups):
            inspect.signature(SETUPS[name]).bind(*arguments)
            assert name != "install" or f"install_{arguments[0]}()" in installer
        if isinstance(row.expectation, expect.Fails):
            # A report quotes `about`, so every failure would show such a symptom.
            assert not re.search(row.expectation.symptom, tomllib.loads(text).get("about", ""))


def test_every_example_has_a_row():
    # The manual, test_compose_examples.py and `known-bugs` run the examples in these directories.
    files = {file for file in ROOT.glob("examples/*/*.toml") if file.name != "Cargo.toml"
             and file.parent.name not in ("debugger", "compose", "bugs")}
    flawed = {file for file in files if file.stem.endswith("-flawed")}
    assert flawed <= {row.scenario.path for suite in SUITES.values() for row in suite.rows
                      if isinstance(row.expectation, expect.Fails)}
    assert files - flawed <= {row.scenario.path for row in select("correct-examples")}
    recipes = set(ROOT.glob("tests/clients/recipes/*.toml"))
    assert recipes <= {row.scenario.path for row in select("hints")}


def test_the_pipelines_run_every_row():
    text = (ROOT / ".ci/run").read_text() + (ROOT / ".ci/nightly").read_text()
    text = re.sub(r"\$\(\(.*?\)\)", "1", text)
    for title in SUITES.keys() - {"correct-examples"}:
        lines = re.findall(rf"xtask ({title}\b(?! --build).*)", text)
        assert ({row.label for line in lines for row in select(line)}
                == {row.label for row in SUITES[title].rows})


def test_the_writer_and_the_table_agree_on_inconclusive_runs(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "tests/databases")
    assert importlib.import_module("writer").INCONCLUSIVE == evidence.INCONCLUSIVE


@pytest.mark.parametrize(("line", "counts"), [
    ("properties ledger", [2, 100]),
    ("properties ledger --full --seeds 7", [2, 7, 100]),
    ("applications lock --runs 3 --correct-runs 0", [3]),
    ("correct-examples programs-go gallery-kafka", [20, 5]),
])
def test_options_select_budgets(monkeypatch, line, counts):
    monkeypatch.delenv("SEEDS", raising=False)
    assert [row.budget.count for row in select(line)] == counts


@pytest.fixture
def job(tmp_path):
    """Return a function that makes the runner of a shell script."""
    def make(script):
        text = ('name = "job"\nservers = 0\nduration = "1s"\n[[program]]\nname = "app"\n'
                f'kind = "job"\nrun = {json.dumps(["/bin/sh", "-c", script])}\n')
        scenario = Scenario("job.toml", text, tmp_path)
        scenario.write()
        return Runner(Path(os.environ["ZABSIM"]), scenario, tmp_path / "out")
    return make


@pytest.fixture
def fake(tmp_path):
    """Return a function that makes a runner whose zabsim is a shell script."""
    def make(script):
        zabsim = tmp_path / "zabsim"
        zabsim.write_text(f"#!/bin/sh\n{script}\n")
        zabsim.chmod(0o755)
        return Runner(zabsim, Scenario("job.toml"), tmp_path / "out")
    return make


@pytest.mark.parametrize(("expectation", "good", "bad", "problem"), [
    (expect.Fails("lost 3"), "echo lost 3 >&2; false", "echo lost 4 >&2; false", "no seed shows"),
    (expect.Fails("app"), "false", "true", "every seed passes"),
    (expect.FailsWith(evidence.prints_no_race), "false", "echo FOUND a; false", "no seed shows"),
    (expect.FailsWith(evidence.prints_no_race), "false", "true", "every seed passes"),
    (expect.Passes(), "true", "false", "seed 1: .*exit code 1"),
    (expect.Passes(evidence.prints_no_race), "true", "echo FOUND a", "but not `prints_no_race`"),
    (expect.PassesTwice(), "true", "false", "seed 1: .*exit code 1"),
    (expect.CampaignPasses(), "true", "false", "these seeds fail"),
    (expect.CampaignFails(1), "false", "true", "missed the flaw"),
    (expect.FindsRaces(2), "echo FOUND a; echo FOUND b", "echo FOUND a", "fewer than 2 races"),
])
def test_an_expectation_rejects_the_wrong_result(job, expectation, good, bad, problem):
    expectation.check(job(good), range(1, 2))
    with pytest.raises(ExampleError, match=problem):
        expectation.check(job(bad), range(1, 2))


def prints(**fields):
    """Return a script that prints a passing report, with its process ID as the trace hash."""
    report = json.dumps({"seed": "1", "verdict": "pass", "trace_hash": "%s", **fields})
    return f"printf '{report}' $$"


HERD = prints(client_ops={"ok": 1}, checks=[{"name": "herd", "detail": "hints.md#herd"}],
              violation=None)
LOST = prints(client_ops={"ok": 1}, checks=[{"name": "herd", "detail": ""}],
              violation={"check": "lost-watch", "message": "a watch is missing"})


@pytest.mark.filterwarnings("ignore:all runs have the same user")
@pytest.mark.parametrize(("expectation", "script", "problem"), [
    (expect.Reproduces(), prints(), "does not reproduce"),
    (expect.PassesTwice(), prints(), "does not reproduce"),
    (expect.PassesAnywhere(), prints(), "does not reproduce"),
    (expect.Reproduces(), "true", "0 of 1 runs"),
    (expect.Passes(), prints() + "; exit 1", "exited with 1"),
    (expect.Fails("lost"), "echo lost; exit 2", "exited with 2"),
    (expect.Fails("lost", exit_code=3), "echo lost; exit 1", "no seed shows"),
    (expect.PassesUnless(KNOWN), "echo another bug; exit 3", "seed=1` exited with 3"),
    (expect.PassesUnless(KNOWN, {"upgraded": 2}), "echo upgraded", "seed 1 reports"),
    (expect.NoHints(KNOWN), HERD, "unexpected hint herd"),
    (expect.NoHints(), LOST, "unexpected hint lost-watch"),
    (expect.NoHints(), HERD.replace('"ok": 1', '"ok": 0'), "did not check the hints"),
    (expect.Raises("lost-watch"), HERD, "no seed raises lost-watch"),
])
def test_a_wrong_report_fails(fake, monkeypatch, expectation, script, problem):
    # Another user cannot read pytest's directories.
    monkeypatch.setattr("example_table.isolation.OTHER_USER", [])
    with pytest.raises(ExampleError, match=problem):
        expectation.check(fake(script), range(1, 2))


def test_a_known_failure_needs_two_passing_seeds(fake):
    def check(failing):
        runner = fake(f"case $3 in --seed=[{failing}]) echo its own bug; exit 3; esac")
        return expect.PassesUnless(KNOWN).check(runner, range(1, 2))

    with pytest.warns(match="seed 1 is a known failure: it is reported"):
        assert check("14") == "the other seeds pass"
        with pytest.raises(ExampleError, match="seed=3` exited with 3"):
            check("13")


def test_campaigns_must_find_the_required_number_of_flaws(job):
    runner = job("true")
    row = Row("job", runner.scenario, "", expect.CampaignFails(required=2), Search(1))
    session = Session([row] * 3, runner.zabsim, runner.out)
    for expected in (pytest.xfail.Exception, expect.MissedFlaw):
        with pytest.raises((pytest.xfail.Exception, expect.MissedFlaw)) as raised:
            session.check(row)
        assert raised.type is expected


@pytest.mark.parametrize(("line", "code", "text"), [
    ("gallery kafk", 2, 'error: unknown example "kafk"'),
    ("gallery -k nothing", 2, "error: no row is selected"),
    ("applications --runs 0 --correct-runs 0", 2, "error: no row is selected"),
    ("programs go --seeds 1 --search-seeds 1", 1, "3 failed"),
])
def test_the_command_fails(fake, line, code, text):
    command = [sys.executable, run_examples.__file__, *line.split(), "--no-build",
               "--zabsim", fake(prints()).zabsim]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == code and text in done.stdout, done.stdout
