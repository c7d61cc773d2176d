"""`cargo install --git URL` needs no package name."""

import json
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def output(*command):
    return subprocess.check_output(command, cwd=ROOT, text=True)


def test_only_one_package_has_a_binary():
    # Cargo searches every directory that is not hidden, even outside the workspace.
    packages = {}
    for manifest in output("git", "ls-files", "*Cargo.toml").splitlines():
        if "/." not in f"/{manifest}" and str(ROOT / manifest) not in packages:
            options = ["--no-deps", "--format-version=1", f"--manifest-path={manifest}"]
            found = json.loads(output("cargo", "metadata", *options))["packages"]
            packages |= {it["manifest_path"]: it for it in found}
    targets = [(it["name"], target) for it in packages.values() for target in it["targets"]]
    assert [name for name, target in targets if "bin" in target["kind"]] == ["zabsim-scenarios"]
