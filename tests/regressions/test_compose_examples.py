"""The systems in examples/compose pass under random faults, and their flawed variants fail."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from images import HERE
from project_directory import Project

ROOT = HERE.parents[1]


def build(*images):
    subprocess.run([sys.executable, "-B", ROOT / "examples/compose/build.py", *images], check=True)


def copy_image(tag, layout):
    """Copy one image of the examples to a layout that every user can read."""
    source = ROOT / "target/images"
    index = json.loads((source / "index.json").read_text())
    [entry] = index["manifests"] = [
        it for it in index["manifests"] if tag in it["annotations"].values()
    ]
    manifest = json.loads(source.joinpath("blobs", *entry["digest"].split(":")).read_text())
    (layout / "blobs/sha256").mkdir(parents=True)
    (layout / "index.json").write_text(json.dumps(index))
    blobs = [it["digest"] for it in (entry, manifest["config"], *manifest["layers"])]
    for name in "oci-layout", *(f"blobs/{it.replace(':', '/')}" for it in blobs):
        shutil.copyfile(source / name, layout / name)


@pytest.mark.slow
def test_the_lock_needs_no_privileges():
    build("lock")
    with tempfile.TemporaryDirectory() as directory:
        project = Project(Path(directory))
        shutil.copytree(ROOT / "examples/compose", project.directory / "examples/compose")
        copy_image("lock", project.directory / "target/images")
        account = project.drop_privileges()
        campaign = ["campaign", "--seeds=1..20", "--no-shrink"]
        project.zabsim(*campaign, "examples/compose/lock/compose.yaml", "--out=a", **account)
        flawed = [*campaign, "examples/compose/lock/flawed.toml", "--out=b"]
        assert "one-holder" in project.zabsim(*flawed, code=1, **account)


def campaign(scenario, seeds, out, fail_fast=True):
    command = ["campaign", scenario, f"--seeds=1..{seeds}", "--no-shrink"]
    command += ["--fail-fast"] if fail_fast else []
    return subprocess.run(
        [os.environ["ZABSIM"], *command, "--out", out], cwd=ROOT, text=True, stdout=subprocess.PIPE
    )


@pytest.mark.slow
@pytest.mark.parametrize(("system", "seeds"), [("kafka", 16), ("patroni", 30)])
def test_only_the_flawed_variant_loses_data(system, seeds, tmp_path):
    build(system, "zookeeper-3.9")
    correct = campaign(f"examples/compose/{system}/compose.yaml", 5, tmp_path / "a")
    assert correct.returncode == 0, correct.stdout
    flawed = campaign(f"examples/compose/{system}/flawed.toml", seeds, tmp_path / "b")
    assert "check failed with exit code 1" in flawed.stdout


def unchanged(system, *suffixes, directory):
    """Return a scenario for a file in `unchanged` and its override files."""
    build(system, *["zookeeper-3.9"] * (system != "redis"))
    files = [str(ROOT / f"examples/compose/unchanged/{system}{end}.yaml") for end in suffixes]
    (directory / "app.toml").write_text(f"extends = {json.dumps(files)}")
    return directory / "app.toml"


# ClickHouse, Solr and Patroni have failures of their own, which examples/compose/README.md lists.
@pytest.mark.slow
@pytest.mark.parametrize("system", ["redis", "kafka", "cp-kafka"])
def test_an_unchanged_file_passes_with_its_workload(system, tmp_path):
    result = campaign(unchanged(system, "", directory=tmp_path), 11, tmp_path / "out")
    assert result.returncode == 0, result.stdout
    assert "-writer " in result.stdout
