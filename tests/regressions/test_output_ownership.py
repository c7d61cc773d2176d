"""zabsim replaces and deletes only the files that it wrote."""

import contextlib
import json
import os
import shutil
import sqlite3
import subprocess
from pathlib import Path

import pytest
from images import HERE

DATA = HERE.parent / "data"
LATEST = DATA / "released-7133495e"
MANIFEST = ".zabsim-files"
FAILOVER = """name = "failover"
duration = "6s"
fault = [{ at = "1s", do = { crash = "leader" }, for = "4s" }]
workload = [{ kind = "mixed", keys = 2, think = ["100ms", "400ms"] }]
"""
FAILS = """name = "fails"
servers = 0
duration = "5s"
random = { profile = "standard" }
program = [{ name = "app", run = ["sh", "-c", "echo 1 >state; sleep 3; echo error: x; exit 1"] }]
"""
CAMPAIGN = "campaign fails.toml --seeds 1..1 --jobs 1"
SERVE = "serve --port 0 --for 1ms"

# Each command that writes, its exit code, and the options with which it replaces its own output.
# `None` stands for a command that never does.
COMMANDS = [
    ("run failover.toml --trace --out out", 0, ""),
    ("run fails.toml --out out", 5, "--force"),
    (f"{CAMPAIGN} --out out", 5, "--resume"),
    ("campaign swarm --seeds 1..1 --jobs 1 --corpus corpus --out out", 0, "--resume"),
    ("search fails.toml --runs 1 --jobs 1 --out out", 5, None),
    ("merge ../night --out out", 5, None),
    ("test fails.toml --events 1 --seeds 1 --jobs 1 --out out", 1, ""),
    ("explore --bug ZOOKEEPER-4643 --max-states 1000 --out found.json", 1, ""),
    *((f"report ../passed --format {name} --out export.{name}", 0, "")
      for name in ["html", "sqlite", "chrome", "shiviz", "svg"]),
    ("report ../night --out export.html", 0, ""),
    ("check ../passed --html export.html", 0, ""),
    ("shrink fails.toml --budget 2 --jobs 1 --out small.toml", 0, "--force"),
    ("verify ../failed --runs 1 --jobs 1 --out variation.toml", 1, None),
    ("adopt ../failed --name bug --into regressions", 0, ""),
    ("init --name app -- sleep 1", 0, "--force"),
    ("certs keys", 0, "--force"),
    (SERVE, 0, ""),
    (f"{SERVE} --out out", 0, "--force"),
    ("record --to {servers} --port 0 --for 1ms", 0, "--force"),
    ("load failover.toml --to {servers} --for 1ms --out loaded.jsonl", 0, "--force"),
]

# Files of other tools that resemble zabsim's, by extension.
FOREIGN = {
    ".html": "<!DOCTYPE html><title>Unit tests of zabsim</title>",
    ".svg": '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 9 9" role="img"></svg>',
    ".chrome": '{"displayTimeUnit":"ms","traceEvents":[{"ph":"M"}]}',
    ".shiviz": '(?<event>.*)\\n(?<host>\\S*) (?<clock>{.*})\n\nStarted here\ns1 {"s1":1}\n',
    ".json": '{\n  "schema": 1,\n  "files": []\n}\n',
    ".jsonl": '{"time_us":0,"type":"login"}\n',
    ".toml": '# Mine.\nname = "mine"\n',
    ".xml": '<?xml version="1.0" encoding="UTF-8"?>\n<testsuites name="pytest"/>\n',
    ".pem": "-----BEGIN CERTIFICATE-----\nbWluZQ==\n-----END CERTIFICATE-----\n",
}


def start(directory, line):
    # stdin stays open, because `test` and `serve` stop when it closes.
    return subprocess.Popen(
        [os.environ["ZABSIM"], *line.split()], cwd=directory, text=True,
        env={"PATH": "/usr/bin:/bin", "XDG_CACHE_HOME": directory.parent / "cache"},
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )


def zabsim(directory, line, *codes):
    """Run a command, check its exit code, and return that code and all its output."""
    with start(directory, line) as process:
        output = process.stdout.read()
        process.wait()
    assert process.returncode in codes, f"{line}\n{output}"
    return process.returncode, output


@contextlib.contextmanager
def served(directory, options=""):
    with start(directory, f"serve --port 0 --until-stdin-closes --json {options}") as server:
        yield json.loads(server.stdout.readline())
        server.communicate("")


def contents(directory):
    """Return the files and links below `directory`."""
    return {
        path.relative_to(directory): path.readlink() if path.is_symlink() else path.read_bytes()
        for path in directory.rglob("*") if path.is_symlink() or path.is_file()
    }


def plant_file(path):
    if path.suffix == ".sqlite":
        with contextlib.closing(sqlite3.connect(path)) as database:
            database.execute("CREATE TABLE runs (id)")
    else:
        path.write_text(FOREIGN.get(path.suffix, "my notes\n"))


def plant_link(path):
    path.symlink_to("missing")


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    """Return a directory with the commands' inputs. Each command runs in a subdirectory."""
    root = tmp_path_factory.mktemp("outputs")
    inputs = root / "inputs"
    inputs.mkdir()
    (inputs / "failover.toml").write_text(FAILOVER)
    (inputs / "fails.toml").write_text(FAILS)
    zabsim(inputs, "run failover.toml --out ../passed", 0)
    zabsim(inputs, f"{CAMPAIGN} --out ../night", 5)
    shutil.copytree(next((root / "night/failures").iterdir()), root / "failed")
    return root


def fresh(root, source="inputs"):
    shutil.rmtree(root / "work", ignore_errors=True)
    return shutil.copytree(root / source, root / "work")


@pytest.mark.parametrize(("line", "code", "again"), COMMANDS, ids=[row[0] for row in COMMANDS])
def test_no_command_changes_a_foreign_file(root, line, code, again):
    """Put a foreign file at each path that the command writes, with and without its output."""
    with contextlib.ExitStack() as stack:
        if "{servers}" in line:
            ready = stack.enter_context(served(root / "inputs", "--out ../ensemble --force"))
            line = line.format(servers=ready["connect"])
        work = fresh(root)
        zabsim(work, line, code)
        written = sorted(contents(work).keys() - contents(root / "inputs").keys())
        assert written
        cases = [("inputs", line, plant_file), ("inputs", line, plant_link)]
        if again is not None:
            repeated = line.replace(" ", f" {again} ", 1)
            shutil.rmtree(root / "earlier", ignore_errors=True)
            shutil.copytree(work, root / "earlier")
            cases.append(("earlier", repeated, plant_file))
            zabsim(work, repeated, code)
            for manifest in list(work.rglob(MANIFEST)):
                manifest.unlink()
            zabsim(work, repeated, code)

        for source, command, plant in cases:
            for name in written:
                path = fresh(root, source) / name
                path.parent.mkdir(parents=True, exist_ok=True)
                path.unlink(missing_ok=True)
                plant(path)
                before = contents(work)
                status, output = zabsim(work, command, code, 2)
                after = contents(work)
                assert after.get(name) == before[name], f"{command} changed {name}"
                assert not path.with_name("missing").exists(), f"{command} followed {name}"
                if status == 2:
                    assert after == before, f"{command} refused {name} too late\n{output}"
                    assert "hint: " in output


def test_temporary_names_are_not_reused(root):
    work = fresh(root)
    names = [".run.json.part", ".run.json.earlier", ".summary.json.part", ".report.html.part",
             "campaign.jsonl.new", "merged.jsonl", ".may-grow"]
    for name in names:
        (work / name).write_text("mine")
    zabsim(work, "run failover.toml --out .", 0)
    zabsim(work, "run failover.toml --out .", 0)
    zabsim(work, "report run.json", 0)
    zabsim(work, "merge ../night --out .", 5)
    assert [(work / name).read_text() for name in names] == ["mine"] * len(names)


def test_an_edited_file_and_another_kind_of_output_are_kept(root):
    work = fresh(root, "passed")
    with (work / "scenario.toml").open("a") as scenario:
        scenario.write("# My change.\n")
    before = contents(work)
    _, output = zabsim(work, "run ../inputs/failover.toml --out . --force", 2)
    assert "scenario.toml was changed after zabsim wrote it" in output
    zabsim(work, "report . --out run.json", 2)
    zabsim(work, "shrink ../failed --force --out run.json", 2)
    assert contents(work) == before


def test_notes_in_the_directory_of_a_test_or_a_failure_remain(root):
    work = fresh(root)
    test = "test fails.toml --events 1 --seeds 1 --jobs 1 --out out"
    zabsim(work, test, 1)
    zabsim(work, "report out/seed-1", 0)
    zabsim(work, f"{CAMPAIGN} --out night", 5)
    notes = [work / "out/seed-1/notes", next((work / "night/failures").iterdir()) / "notes"]
    for file in notes:
        file.write_text("mine")
    assert "cannot save" not in zabsim(work, test, 1)[1]
    zabsim(work, f"{CAMPAIGN} --out night --resume", 5)
    assert [file.read_text() for file in notes] == ["mine", "mine"]
    assert not (work / "out/seed-1/report.html").exists()


def test_a_failed_recording_is_never_replaced(root):
    work = fresh(root)
    # The first server has no failure, and ends after the second has saved one.
    with served(work), served(work) as ready:
        for holder in "ab":
            zabsim(work, f"control --at {ready['control']} claim leader {holder}", 0)
    failed = contents(work / "zabsim-serve")
    assert json.loads(failed[Path("run.json")])["verdict"] == "fail"
    assert "Saved      zabsim-serve-2" in zabsim(work, SERVE, 0)[1]
    for line in [SERVE, "run failover.toml"]:
        assert "failed recording" in zabsim(work, f"{line} --out zabsim-serve --force", 2)[1]
    assert contents(work / "zabsim-serve") == failed


def released(pattern):
    paths = sorted(path.relative_to(DATA) for path in DATA.glob(f"released*/{pattern}"))
    return pytest.mark.parametrize("sample", paths, ids=str)


@released("**/run.json")
def test_a_run_of_an_earlier_release_is_replaced(root, sample):
    zabsim(fresh(root, DATA / sample.parent), "run ../inputs/fails.toml --out . --force", 5)


@released("*/campaign.jsonl")
def test_a_campaign_of_an_earlier_release_is_recognized(root, sample):
    assert "already contains a campaign" in zabsim(
        fresh(root, DATA / sample.parent), "campaign ../inputs/fails.toml --out .", 2
    )[1]


@released("**/minimal.toml")
def test_a_shrunk_scenario_of_an_earlier_release_is_recognized(root, sample):
    work = fresh(root, DATA / sample.parent)
    assert "pass --force" in zabsim(work, "shrink ../failed --out minimal.toml", 2)[1]


def test_the_exports_of_an_earlier_release_are_replaced(root):
    work = fresh(root, LATEST / "exports")
    shutil.copy(DATA / "released-0efd9edc/counterexample.json", work)
    zabsim(work, "explore --bug ZOOKEEPER-4643 --max-states 1000 --out counterexample.json", 1)
    for path in (LATEST / "exports").iterdir():
        zabsim(work, f"report ../passed --format {path.suffix[1:]} --out {path.name}", 0)
        assert (work / path.name).read_bytes() != path.read_bytes()
