"""The files, flags and scenario keys of commit 4fdc47ab keep working."""

import gzip
import json
import os
import shutil
import sqlite3
import subprocess

import pytest
from images import HERE

SAMPLES = HERE.parent / "data/released-4fdc47ab"
BUILT_IN_FAILURE = "campaign/failures/4b19828d5c7f77ee-0x000000000000002a-b39b824b"
PROGRAM_FAILURE = "programs/failures/c37b0c9b8e2ee3d8-0x000000000000000e-2872973f"
LITERALS = "dotenv-value file-value ${UNSET} {env:UNSET} {secret:UNSET}"
EXPLANATIONS = {
    BUILT_IN_FAILURE: "no-illegal-event",
    PROGRAM_FAILURE: "FileExistsError",
    "compose": LITERALS,
    "real-servers": "linearizable-writes",
    "cargo-test": "app failed with exit code 1",
}


@pytest.fixture
def zabsim(project):
    """Run a command in a copy of the samples, check its exit code, and return all its output."""
    shutil.copytree(SAMPLES, project.directory, dirs_exist_ok=True)
    # A stored run must not need the sources of its values.
    (project.directory / "app.env").unlink()

    def call(line, codes=(0,)):
        done = subprocess.run(
            [os.environ["ZABSIM"], *line.split()], cwd=project.directory, text=True, input="",
            env={"PATH": "/usr/bin:/bin", "XDG_CACHE_HOME": project.directory / "cache"},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )
        assert done.returncode in codes, done.stdout
        return done.stdout

    return call


def leaves(value, path=()):
    """Return each scalar of a JSON value with its path."""
    if not isinstance(value, dict | list):
        return {(path, value)}
    items = value.items() if isinstance(value, dict) else enumerate(value)
    return set().union(*(leaves(it, (*path, key)) for key, it in items))


def read(path):
    return json.loads(path.read_text())


@pytest.mark.parametrize("run", EXPLANATIONS)
def test_a_failure_is_explained_and_reported(run, zabsim):
    explanation = zabsim(f"explain {run}")
    assert EXPLANATIONS[run] in explanation
    assert "warning:" not in explanation + zabsim(f"report {run}")


def test_a_recording_supplies_the_events_of_real_servers(zabsim, tmp_path):
    stored = json.loads(gzip.decompress((SAMPLES / "real-servers/recording.json.gz").read_bytes()))
    zabsim("report real-servers --format sqlite --out run.db")
    [(events,)] = sqlite3.connect(tmp_path / "run.db").execute("SELECT count(*) FROM events")
    assert events >= len(stored["recording"]["steps"]) > 100


@pytest.mark.parametrize("run", ["built-in", BUILT_IN_FAILURE])
def test_a_run_without_programs_reproduces(run, zabsim):
    zabsim(f"replay {run}")


def test_a_replay_finds_the_checkout_from_its_origin(zabsim):
    # The trace hash depends on this machine's Python.
    assert 'the run was saved in "/srv/demo"' in zabsim(f"replay {PROGRAM_FAILURE}", (0, 4))


def test_literal_variables_reach_the_program(zabsim, tmp_path):
    # The trace hash depends on this machine's BusyBox.
    zabsim("replay compose", (0, 4))
    assert LITERALS in zabsim("run compose/scenario.toml", (5,))
    scenario = tmp_path / "compose/scenario.toml"
    exit_code = "test $DB_PASSWORD = shell-'value' && exit 7"
    scenario.write_text(scenario.read_text().replace("exit 1", exit_code))
    assert "exit code 7" in zabsim("run compose/scenario.toml", (5,))


@pytest.mark.parametrize(("campaign", "code"), [("campaign", 1), ("programs", 5)])
def test_a_campaign_merges_without_loss(campaign, code, zabsim, tmp_path):
    zabsim(f"report {campaign}")
    zabsim(f"merge {campaign} --out merged", (code,))
    old, new = SAMPLES / campaign, tmp_path / "merged"
    for file in old.glob("*.json"):
        lost = leaves(read(file)) - leaves(read(new / file.name))
        # `version` names the build that wrote the file.
        assert {path for path, _ in lost} <= {("wall_ms",), ("version",)}, file.name
    for file in old.glob("*/**/*"):
        assert file.is_dir() or file.read_bytes() == (new / file.relative_to(old)).read_bytes()


def test_a_campaign_is_a_baseline_for_a_new_one(zabsim, tmp_path):
    zabsim("campaign app.toml --seeds 1..4 --no-shrink --after programs --out next", (5,))
    assert read(tmp_path / "next/summary.json")["new_failures"] == []


def test_regressions_fail_until_they_are_fixed(zabsim, tmp_path):
    for name in ["compose", "restart"]:
        assert "NOT FIXED" in zabsim(f"verify regressions/{name}.toml --runs 2", (1,))
    (tmp_path / "state.py").write_text("def open_once(): pass\n")
    zabsim("verify regressions/restart.toml --runs 2")


def test_every_flag_is_recognized(zabsim):
    def is_known(line):
        # The command prints its help or rejects a missing value, so it never starts.
        output = zabsim(f"{line} --help --help", (0, 2))
        return "unexpected argument" not in output and "unrecognized subcommand" not in output

    assert not is_known("run --never-released") and not is_known("never-released")
    for line in (SAMPLES / "flags.txt").read_text().splitlines():
        command, flags = line.split(":")
        assert [it for it in ["", *flags.split()] if not is_known(f"{command} {it}")] == [], command


def test_every_scenario_key_remains(zabsim):
    def keys(schema):
        return {tuple(key for parent, key in zip(path, path[1:], strict=False)
                      if parent == "properties") for path, _ in leaves(schema)}

    released = keys(read(SAMPLES / "scenario.schema.json"))
    assert ("program", "environment") in released
    assert not released - keys(json.loads(zabsim("list schema")))
