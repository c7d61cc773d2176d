"""Run workloads for publicly fixed races on a buggy and a fixed release."""

import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

import common

SOURCES = common.HERE / "public"
POMS = {"curator": SOURCES / "pom.xml", "zookeeper": common.HERE.parent / "servers/pom.xml"}


@dataclass
class Race:
    project: str
    main_class: str
    buggy: str
    fixed: str


RACES = {
    "curator-218": Race("curator", "Curator218", buggy="2.8.0", fixed="2.9.0"),
    "curator-294": Race("curator", "Curator294", buggy="2.9.1", fixed="2.10.0"),
    "curator-452": Race("curator", "Curator452", buggy="4.0.1", fixed="4.1.0"),
    "curator-518": Race("curator", "Curator518", buggy="5.4.0", fixed="5.5.0"),
    "zookeeper-4537": Race("zookeeper", "ZooKeeper4537", buggy="3.8.0", fixed="3.8.1"),
}


def prepare(name: str, version: str) -> Path:
    """Fetch a release and compile the race's workload against it. Return the scenario."""
    race, directory = RACES[name], common.work_directory("public", name, version)
    common.fetch_jars(POMS[race.project], directory / "jars", f"-D{race.project}.version={version}")
    common.compile_java(SOURCES / f"{race.main_class}.java", directory / "classes",
                        "-cp", f"{directory}/jars/*")
    return Path(shutil.copy(SOURCES / f"{name}.toml", directory))


def measure(zabsim: Path, name: str, seeds: range) -> bool:
    """Print the failing seeds of both releases, and return whether the fixed one passed."""
    race = RACES[name]
    report(zabsim, name, "buggy", race.buggy, seeds)
    if report(zabsim, name, "fixed", race.fixed, seeds):
        return True
    print(f"error: {name} failed on the fixed release {race.fixed}", file=sys.stderr)
    return False


def report(zabsim: Path, name: str, label: str, version: str, seeds: range) -> bool:
    """Print the failing seeds of one release, and return whether all seeds passed."""
    runs = common.simulate(zabsim, prepare(name, version), seeds)
    found = [run for run in runs if run.found()]
    others = [run for run in runs if run.verdict != "pass" and not run.found()]
    print(f"{name:15}{version:7}{label}: found in {common.describe_seeds(found)} of {len(seeds)}"
          f" seeds, other failures {common.describe_seeds(others)}", flush=True)
    return not found and not others
