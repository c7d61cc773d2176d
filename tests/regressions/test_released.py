"""The files of commits 4fdc47ab and later, and the flags and keys of 7133495e, keep working."""

import gzip
import json
import os
import shutil
import sqlite3
import subprocess

import pytest
from images import HERE

FIRST, SECOND, THIRD = "4fdc47ab", "e232a93b", "7133495e"
BUILT_IN_FAILURE = {
    FIRST: "campaign/failures/4b19828d5c7f77ee-0x000000000000002a-b39b824b",
    SECOND: "campaign/failures/4b19828d5c7f77ee-0x000000000000002a-14059385",
}
PROGRAM_FAILURE = {
    FIRST: "programs/failures/c37b0c9b8e2ee3d8-0x000000000000000e-2872973f",
    SECOND: "programs/failures/73fc68d1a068edfd-0x0000000000000007-23ad8ed5",
    THIRD: "programs/failures/37fba46fb389cf6c-0x0000000000000007-88890e19",
}
LITERALS = "dotenv-value file-value ${UNSET} {env:UNSET} {secret:UNSET}"
STABLE_VALUES = {"version", "seed", "outcome", "reason", "runs"}
EXPLANATIONS = [
    (FIRST, BUILT_IN_FAILURE[FIRST], "no-illegal-event"),
    (FIRST, PROGRAM_FAILURE[FIRST], "FileExistsError"),
    (FIRST, "compose", LITERALS),
    (FIRST, "real-servers", "linearizable-writes"),
    (FIRST, "cargo-test", "app failed with exit code 1"),
    (SECOND, BUILT_IN_FAILURE[SECOND], "no-illegal-event"),
    (SECOND, PROGRAM_FAILURE[SECOND], "a stale pid file"),
    (SECOND, "cargo-test", 'both hold "lock"'),
    (SECOND, "cargo-derived", "too many failovers"),
    (SECOND, "cargo-aimed", "app failed with exit code 1"),
    (THIRD, PROGRAM_FAILURE[THIRD], 'os.mkdir("lock")'),
    (THIRD, "writes", "error: full"),
    (THIRD, "cargo-test", 'both hold "lock"'),
    (THIRD, "cargo-aimed", "app failed with exit code 1"),
]


def written_by(*commits):
    return pytest.mark.parametrize("commit", commits)


@pytest.fixture
def samples(commit):
    return HERE.parent / f"data/released-{commit}"


@pytest.fixture
def zabsim(project, samples):
    """Run a command in a copy of the samples, check its exit code, and return all its output."""
    shutil.copytree(samples, project.directory, dirs_exist_ok=True)
    # A stored run must not need the sources of its values.
    (project.directory / "app.env").unlink(missing_ok=True)

    def call(line, codes=(0,), **variables):
        # stdin stays open, because `zabsim test` stops when it closes.
        with subprocess.Popen(
            [os.environ["ZABSIM"], *line.split()], cwd=project.directory, text=True,
            env={"PATH": "/usr/bin:/bin", "XDG_CACHE_HOME": project.directory / "cache"}
            | variables,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        ) as process:
            output = process.stdout.read()
        assert process.returncode in codes, output
        return output

    return call


def leaves(value, path=()):
    """Return each scalar of a JSON value with its path."""
    if not isinstance(value, dict | list):
        return {(path, value)}
    items = value.items() if isinstance(value, dict) else enumerate(value)
    return set().union(*(leaves(it, (*path, key)) for key, it in items))


def read(path):
    return json.loads(path.read_text())


def journal_runs(campaign):
    lines = map(json.loads, (campaign / "campaign.jsonl").read_text().splitlines())
    return {it["run"]["seed"]: it["run"] for it in lines if "run" in it}


@pytest.mark.parametrize(("commit", "run", "symptom"), EXPLANATIONS)
def test_a_failure_is_explained_and_reported(run, symptom, zabsim):
    explanation = zabsim(f"explain {run}")
    assert symptom in explanation
    assert "warning:" not in explanation + zabsim(f"report {run}")


@written_by(FIRST)
def test_a_recording_supplies_the_events_of_real_servers(zabsim, samples, tmp_path):
    stored = json.loads(gzip.decompress((samples / "real-servers/recording.json.gz").read_bytes()))
    zabsim("report real-servers --format sqlite --out run.db")
    [(events,)] = sqlite3.connect(tmp_path / "run.db").execute("SELECT count(*) FROM events")
    assert events >= len(stored["recording"]["steps"]) > 100


@written_by(FIRST, SECOND)
def test_a_run_without_programs_reproduces(commit, zabsim):
    for run in ["built-in", BUILT_IN_FAILURE[commit]]:
        zabsim(f"replay {run}")


@written_by(THIRD)
def test_runs_with_and_without_written_files_open(zabsim):
    zabsim("replay built-in")
    assert "error: full" in zabsim("logs writes")
    assert "error: full" in zabsim("run writes.toml", (5,))


@written_by(FIRST)
def test_a_replay_finds_the_checkout_from_its_origin(commit, zabsim):
    # The trace hash depends on this machine's Python.
    output = zabsim(f"replay {PROGRAM_FAILURE[commit]}", (0, 4))
    assert 'the run was saved in "/srv/demo"' in output


@written_by(FIRST)
def test_literal_variables_reach_the_program(zabsim, tmp_path):
    # The trace hash depends on this machine's BusyBox.
    zabsim("replay compose", (0, 4))
    assert LITERALS in zabsim("run compose/scenario.toml", (5,))
    scenario = tmp_path / "compose/scenario.toml"
    exit_code = "test $DB_PASSWORD = shell-'value' && exit 7"
    scenario.write_text(scenario.read_text().replace("exit 1", exit_code))
    assert "exit code 7" in zabsim("run compose/scenario.toml", (5,))


@pytest.mark.parametrize(("commit", "campaign", "code"), [
    (FIRST, "campaign", 1), (FIRST, "programs", 5),
    (SECOND, "campaign", 1), (SECOND, "programs", 5), (SECOND, "accepted", 0),
    (THIRD, "programs", 5),
])
def test_a_campaign_merges_without_loss(commit, campaign, code, zabsim, samples, tmp_path):
    zabsim(f"report {campaign}")
    zabsim(f"merge {campaign} --out merged", (code,))
    old, new = samples / campaign, tmp_path / "merged"
    for file in old.glob("*.json"):
        # The command of a derived run names its scenario in the new directory.
        moved = file.read_text().replace(f"run {campaign}/derived/", "run merged/derived/")
        lost = leaves(json.loads(moved)) - leaves(read(new / file.name))
        # `version` names the build that wrote the file.
        assert {path for path, _ in lost} <= {("wall_ms",), ("version",)}, file.name
    if commit != FIRST:
        # These journals need no conversion of their runs.
        before, after = (journal_runs(it) for it in [old, new])
        assert len(before) == len(after) and not leaves(before) - leaves(after)
    for file in old.glob("*/**/*"):
        assert file.is_dir() or file.read_bytes() == (new / file.relative_to(old)).read_bytes()


@written_by(FIRST, SECOND, THIRD)
def test_a_campaign_is_a_baseline_for_a_new_one(zabsim, tmp_path):
    zabsim("campaign app.toml --seeds 1..4 --no-shrink --after programs --out next", (5,))
    assert read(tmp_path / "next/summary.json")["new_failures"] == []


@written_by(FIRST)
def test_regressions_fail_until_they_are_fixed(zabsim, tmp_path):
    for name in ["compose", "restart"]:
        assert "NOT FIXED" in zabsim(f"verify regressions/{name}.toml --runs 2", (1,))
    (tmp_path / "state.py").write_text("def open_once(): pass\n")
    zabsim("verify regressions/restart.toml --runs 2")


@written_by(SECOND)
def test_a_shrunk_failure_and_its_regression_still_fail(commit, zabsim):
    assert "a stale pid file" in zabsim(f"run {PROGRAM_FAILURE[commit]}/minimal.toml", (5,))
    assert "NOT FIXED" in zabsim("verify regressions/restart.toml --runs 2", (1,))


@written_by(THIRD)
def test_a_stored_behavior_is_still_accepted(zabsim, samples, tmp_path):
    [[cause]] = read(samples / "programs/summary.json")["causes"].values()
    entry = f'property = "program"\nbehavior = {json.dumps(cause["behavior"]["text"])}'
    scenario = f'extends = "app.toml"\n[[accept]]\n{entry}\nreason = "Known."\n'
    (tmp_path / "accepted.toml").write_text(scenario)
    zabsim("run app.toml --seed 7", (5,))
    zabsim("run accepted.toml --seed 7")


@written_by(SECOND)
def test_accept_entries_cover_the_same_causes(zabsim, samples, tmp_path):
    zabsim("campaign accepted.toml --seeds 1..8 --out next")
    old, new = (read(it / "summary.json") for it in [samples / "accepted", tmp_path / "next"])
    assert leaves(old["properties"]) <= leaves(new["properties"])


@pytest.mark.parametrize(("commit", "seeds", "variables"), [
    (SECOND, "4,7", {}),
    # Only a search sends the event `found`.
    (THIRD, "1..8", {"ZABSIM_FOR": "10m"}),
])
def test_version_1_of_the_event_stream_keeps_its_fields(seeds, variables, zabsim, samples):
    def fields(stream):
        events = [json.loads(it) for it in stream.splitlines()]
        return {
            (event["event"], *(key for key in path if isinstance(key, str)),
             value if path[-1] in STABLE_VALUES else type(value))
            for event in events for path, value in leaves(event)
        }

    line = f"test app.toml --events 1 --seeds {seeds} --jobs 1 --out events"
    stream = zabsim(line, (1,), **variables)
    assert not fields((samples / "events.jsonl").read_text()) - fields(stream)


@written_by(THIRD)
def test_every_flag_is_recognized(zabsim, samples):
    def is_known(line):
        # The command prints its help or rejects a missing value, so it never starts.
        output = zabsim(f"{line} --help --help", (0, 2))
        return "unexpected argument" not in output and "unrecognized subcommand" not in output

    assert not is_known("run --never-released") and not is_known("never-released")
    for line in (samples / "flags.txt").read_text().splitlines():
        command, flags = line.split(":")
        assert [it for it in ["", *flags.split()] if not is_known(f"{command} {it}")] == [], command


@written_by(THIRD)
def test_every_scenario_key_remains(zabsim, samples):
    def keys(schema):
        return {tuple(key for parent, key in zip(path, path[1:], strict=False)
                      if parent == "properties") for path, _ in leaves(schema)}

    released = keys(read(samples / "scenario.schema.json"))
    assert ("program", "environment") in released
    assert not released - keys(json.loads(zabsim("list schema")))
