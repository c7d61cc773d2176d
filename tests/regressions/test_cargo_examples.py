"""The flawed variant of each Cargo example is found, replayed, adopted and verified."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve() / "cargo-examples"
ZABSIM = os.environ["ZABSIM"]
VARIABLES = {
    "CARGO_TARGET_DIR": str(TARGET),
    "CARGO_PROFILE_DEV_DEBUG": "false",
    "RUSTFLAGS": "--cfg madsim",
    "RUST_BACKTRACE": "0",
}


def run(project, code, *command, **variables):
    done = subprocess.run(
        command, cwd=project, env=os.environ | VARIABLES | variables, text=True,
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )
    print(*command, done.stdout[-6000:])
    assert done.returncode == code
    return done.stdout


@pytest.fixture
def examples(tmp_path):
    """Return a copy of the examples with the core and Cargo's default profile, to build faster."""
    project = shutil.copytree(ROOT / "examples/cargo", tmp_path / "examples")
    core = f'package = "zabsim-core", path = "{ROOT}/sim/core/api"'
    manifest = (project / "Cargo.toml").read_text().replace('path = "../../sim"', core)
    (project / "Cargo.toml").write_text(manifest.split("[profile")[0])
    shutil.copy(ROOT / "Cargo.lock", project)
    return project


@pytest.mark.parametrize("name", ["lock", "store", "queue"])
def test_the_flaw_is_found_replayed_adopted_and_verified(examples, name):
    file = examples / f"tests/{name}.rs"
    (symptom,) = re.findall(r'#\[should_panic = "([a-z ]+)', file.read_text())
    flawed = re.sub(r"#\[should_panic.*\n", "", file.read_text())
    file.write_text(flawed)
    test = ["cargo", "test", f"--test={name}", "flawed"]

    output = run(examples, 101, *test)
    (seed,) = re.findall(r"reproduce with: ZABSIM_SEED=(\d+)", output)
    (saved,) = re.findall(r"zabsim explain (\S+)", output)
    assert symptom in output and symptom in run(examples, 101, *test, ZABSIM_SEED=seed)
    explanation = run(examples, 0, ZABSIM, "explain", saved)
    assert symptom in explanation
    assert name != "lock" or re.search(r"> +\d+ \|.*claim\(", explanation)
    run(examples, 0, ZABSIM, "report", saved, "--out=run.html")
    assert "same: " in run(examples, 0, ZABSIM, "replay", saved)
    assert "NOT FIXED" in run(examples, 1, ZABSIM, "verify", saved, "--runs=4")
    run(examples, 0, ZABSIM, "adopt", saved, "--name=bug")
    assert "zabsim-regressions/bug.toml fails" in run(examples, 101, *test)

    file.write_text(flawed.replace("test(false)", "test(true)"))
    assert "fixed: " in run(examples, 0, ZABSIM, "verify", "zabsim-regressions", "--runs=4")
