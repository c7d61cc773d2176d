"""A Cargo test's failure is shrunk, replayed, debugged, adopted and verified in its own project."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve() / "cargo-project"
ZABSIM = os.environ["ZABSIM"]
SOURCE = Path(__file__).with_name("cargo_lock.rs").read_text()
FIXED = SOURCE.replace("IS_FIXED: bool = false", "IS_FIXED: bool = true")
WORKSPACE = 'workspace = { members = ["my-locks"], resolver = "3" }\nprofile.dev.debug = false'
PACKAGE = f"""
package = {{ name = "my-locks", edition = "2024" }}
features.simulation = []
[dev-dependencies]
zabsim.path = "{ROOT}/sim"
proptest = {{ version = "1", default-features = false, features = ["std"] }}
"""


class Workspace:
    """Has the same tests as an integration test, and as unit tests behind a feature."""

    def __init__(self, directory):
        self.directory = directory
        self.variables = {"CARGO_TARGET_DIR": TARGET, "RUST_BACKTRACE": "0"}
        self.write("Cargo.toml", WORKSPACE)
        self.write("Cargo.lock", (ROOT / "Cargo.lock").read_text())
        self.write("my-locks/Cargo.toml", PACKAGE)
        self.edit(SOURCE)

    def write(self, name, text):
        (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
        (self.directory / name).write_text(text)

    def edit(self, source):
        self.write("my-locks/tests/the-lock.rs", source)
        self.write("my-locks/src/lib.rs", f'#![cfg(all(test, feature = "simulation"))]\n{source}')

    def run(self, code, *command, **variables):
        done = subprocess.run(
            command, cwd=self.directory, env=os.environ | self.variables | variables, text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )
        print(*command, done.stdout[-6000:])
        assert done.returncode == code
        return done.stdout

    def test(self, code, name, **variables):
        return self.run(code, "cargo", "test", "--test=the-lock", name, **variables)


@pytest.fixture
def workspace(tmp_path):
    shutil.rmtree(TARGET / "zabsim", ignore_errors=True)
    return Workspace(tmp_path / "first")


def saved_run(output):
    return re.findall(r"zabsim explain (\S+)", output)[-1]


@pytest.mark.slow
@pytest.mark.parametrize("name, symptom", [("lock", "both hold"), ("restart", "stale pid")])
def test_a_bug_is_found_shrunk_replayed_adopted_and_verified(workspace, tmp_path, name, symptom):
    output = workspace.test(101, name)
    run = shutil.move(saved_run(output), tmp_path / "saved")
    (script,) = re.findall(r'(?s)\.script\(r#".*?"#\)', output)
    assert symptom in output and 1 <= script.count("do = ") <= 3
    assert "same: " in workspace.run(0, ZABSIM, "replay", run)
    assert re.search("To +[123] fault", workspace.run(0, ZABSIM, "shrink", run, "--budget=30"))
    if name == "lock":
        assert "no processes" in workspace.run(2, ZABSIM, "debug", run)
    else:
        output = workspace.run(0, ZABSIM, "debug", run, "--at=10ms", "--", "ls")
        assert "identical to the saved one" in output and "pid" in output
    assert "NOT FIXED" in workspace.run(1, ZABSIM, "verify", run)
    workspace.run(0, ZABSIM, "adopt", run, "--name=bug")

    # Without random faults, only the script or the regression can fail the test.
    calm, regressions = SOURCE.replace('"standard"', '"calm"'), "my-locks/zabsim-regressions"
    other = Workspace(tmp_path / "second")
    other.edit(calm.replace("// paste here", script))
    assert symptom in other.test(101, name)
    shutil.move(workspace.directory / regressions, other.directory / regressions)
    shutil.rmtree(workspace.directory)
    other.edit(calm)
    output = other.test(101, name)
    assert "zabsim-regressions/bug.toml fails" in output and symptom in output
    for search in [{"ZABSIM_SEEDS": "1..1"}, {"ZABSIM_FOR": "1ms"}]:
        assert "zabsim-regressions/bug.toml fails" in other.test(101, name, **search)
    other.test(0, name, ZABSIM_SEED="1")
    other.edit(calm.replace(f"fn {name}()", "fn renamed()"))
    assert "this test has its failure" in other.test(101, "renamed")

    other.edit(FIXED)
    other.test(0, name)
    assert "fixed: " in other.run(0, ZABSIM, "verify", regressions, "--runs=8")
    assert "DIVERGED" in other.run(4, ZABSIM, "replay", run)
    assert "does not reproduce" in other.run(2, ZABSIM, "adopt", run)
    if name == "lock":
        other.edit(FIXED.replace("zabsim::check([1], |_| async {});", ""))
        assert "bug.toml did not run" in other.test(0, name)
    other.edit(FIXED.replace(f"fn {name}()", "fn renamed()"))
    assert "did not run the simulation" in other.run(2, ZABSIM, "verify", regressions)
    assert "warning: the regression" in other.test(0, "renamed")
    assert "undecided: the regression" in other.test(101, "renamed", NEXTEST="1")
    assert "undecided: the regression" in other.run(101, "cargo", "test", "--test=the-lock")


@pytest.mark.slow
def test_the_commands_rerun_the_input_that_proptest_shrank_to(workspace):
    output = workspace.test(101, "inputs", PROPTEST_RNG_SEED="1")
    run, last = saved_run(output), output.split("Test failed")[-1]
    (value,) = re.findall(r"minimal failing input: delay_us = (\d+)", last)
    assert ".script(" in last
    assert "same: " in workspace.run(0, ZABSIM, "replay", run)
    workspace.run(0, ZABSIM, "adopt", run)
    workspace.edit(SOURCE.replace("delay_us < 40", f"delay_us != {value}"))
    assert "NOT FIXED" in workspace.run(1, ZABSIM, "verify", run)
    workspace.edit(FIXED)
    workspace.run(0, ZABSIM, "verify", "my-locks/zabsim-regressions", "--runs=8")


@pytest.mark.slow
@pytest.mark.parametrize("runner, code", [("test", 101), ("nextest run", 100)])
def test_a_unit_test_and_its_namesake_save_their_own_runs(workspace, runner, code):
    if "nextest" in runner and not shutil.which("cargo-nextest"):
        if not shutil.which("micromamba"):
            pytest.skip("put cargo-nextest or micromamba on the PATH")
        prefix = TARGET.with_name("cargo-nextest")
        if not (prefix / "bin/cargo-nextest").exists():
            workspace.run(0, "micromamba", "create", "--yes", "--quiet", "--prefix", prefix,
                          "--channel", "conda-forge", "cargo-nextest")
        workspace.variables["PATH"] = f"{os.environ['PATH']}:{prefix}/bin"
    options = ["--no-fail-fast", "--features=simulation", "--tests", "lock"]
    output = workspace.run(code, "cargo", *runner.split(), *options)
    runs = set(re.findall(r"zabsim explain (\S+)", output))
    assert len(runs) == 2
    for run in runs:
        assert "same: " in workspace.run(0, ZABSIM, "replay", run)


@pytest.mark.slow
def test_the_failures_that_a_release_stored_reproduce(workspace):
    samples = ROOT / "tests/data/released-e232a93b"
    source = (samples / "cargo-test.rs").read_text()
    shutil.copytree(samples / "clients", workspace.directory / "my-locks/tests/clients")
    workspace.edit(source)
    for run in ["cargo-test", "cargo-derived"]:
        copy = shutil.copytree(samples / run, workspace.directory / run)
        assert "same: " in workspace.run(0, ZABSIM, "replay", copy)
    assert "NOT FIXED" in workspace.run(1, ZABSIM, "verify", "cargo-test", "--runs=2")

    shutil.copytree(samples / "cargo-derived", TARGET / "zabsim/failovers-1279")
    for name, run, seed, symptom in [
        ("failovers", "cargo-derived", "1279", "too many failovers"),
        ("restart", "cargo-aimed", "63", "app failed with exit code 1"),
    ]:
        workspace.test(0, name, ZABSIM_SEED=seed)
        branch = json.loads((samples / run / "test.json").read_text())["branch"]
        assert symptom in workspace.test(101, name, ZABSIM_SEED=seed, ZABSIM_BRANCH=branch)

    # Without random faults, only the regression can fail the test.
    workspace.edit(source.replace('"standard"', '"calm"'))
    regressions = workspace.directory / "my-locks/zabsim-regressions"
    shutil.copytree(samples / "zabsim-regressions", regressions)
    output = workspace.test(101, "lock")
    assert "zabsim-regressions/bug.toml fails" in output and "both hold" in output


@pytest.fixture
def mocked(tmp_path):
    """Return a workspace with a saved run. Its Cargo only logs the commands that would build."""
    workspace = Workspace(tmp_path)
    workspace.write("mock", '#!/bin/sh\necho "$*" >>calls\n[ $1 = test ] || exec cargo "$@"')
    (tmp_path / "mock").chmod(0o755)
    workspace.variables["CARGO"] = tmp_path / "mock"
    shutil.copytree(ROOT / "tests/data/released-4fdc47ab/cargo-test", tmp_path / "run")
    return workspace


def record(workspace, **changes):
    keys = {
        "schema": 1, "package": "my-locks", "target": "the_lock", "name": "restart", "cause": "",
        "profile": "debug", "situation": "[]", "call": 0, "location": 0, "failed_calls": [],
    }
    lines = [f"{key} = {json.dumps(value)}" for key, value in (keys | changes).items()]
    workspace.write("run/script.toml", "\n".join(["seed = 1", "[test]", *lines]))


@pytest.mark.parametrize("command", ["replay", "shrink", "debug", "verify", "adopt"])
def test_a_rerun_without_the_test_is_an_error(mocked, command):
    assert "earlier release" in mocked.run(2, ZABSIM, command, "run")
    record(mocked, features=["simulation", "other/feature"])
    assert "did not run the simulation" in mocked.run(2, ZABSIM, command, "run")
    assert (mocked.directory / "calls").read_text().endswith(
        "--test=the-lock --features=simulation --no-default-features "
        "-- --exact --include-ignored restart\n"
    )


@pytest.mark.parametrize("key, value, problem", [
    ("name", "--list", "invalid name"),
    ("package", "zabsim", "has no package"),
    ("target", "*", "has no package"),
    ("command", "true", "unknown key"),
    ("schema", 2, "upgrade zabsim"),
])
def test_a_record_can_only_name_a_test_of_the_workspace(mocked, key, value, problem):
    record(mocked, **{key: value})
    mocked.write("calls", "")
    assert problem in mocked.run(2, ZABSIM, "replay", "run")
    assert "test" not in (mocked.directory / "calls").read_text()


def test_reading_a_run_executes_nothing(mocked):
    record(mocked)
    mocked.run(0, ZABSIM, "explain", "run")
    mocked.run(0, ZABSIM, "report", "run", "--out=run.html")
    assert not (mocked.directory / "calls").exists()
