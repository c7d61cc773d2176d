"""Paths, builds and zabsim runs that the three measurements share."""

import json
import os
import resource
import subprocess
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", HERE.parents[1] / "target")).resolve()
WORK = TARGET / "races"


class MeasurementError(Exception):
    """A tool failed, so the measurement has no result."""


@dataclass
class Run:
    """The result of one seed."""

    seed: int
    verdict: str
    # The lines of stdout and stderr.
    output: list[str]
    # The reasons that the programs failed, such as "failed with exit code 1".
    failures: list[str]

    def found(self) -> set[str]:
        """Return the names from the `FOUND <name>` lines of the output."""
        return {line.removeprefix("FOUND ") for line in self.output if line.startswith("FOUND ")}


def execute(*command: str | Path) -> None:
    """Run a build step, and show its output only if it fails."""
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode != 0:
        raise MeasurementError(f"{command[0]} failed:\n{result.stdout}{result.stderr}")


def work_directory(*parts: str) -> Path:
    directory = WORK.joinpath(*parts)
    directory.mkdir(parents=True, exist_ok=True)
    return directory


def compile_java(source: Path, classes: Path, *options: str) -> None:
    execute("javac", "--release", "17", "-proc:none", "-d", classes, *options, source)


def fetch_jars(pom: Path, jars: Path, *properties: str) -> None:
    """Copy the dependencies of `pom` into the directory `jars`, unless it already exists."""
    if not jars.exists():
        partial = jars.with_name(f"{jars.name}.partial")
        execute("mvn", "--batch-mode", "--quiet", "--file", pom, "dependency:copy-dependencies",
                f"-DoutputDirectory={partial}", *properties)
        partial.rename(jars)


def write_job(directory: Path, name: str, command: list[str]) -> Path:
    """Write a scenario that runs one job without servers, and fails if the job prints FOUND."""
    path = directory / f"{name}.toml"
    path.write_text(f'name = "{name}"\nservers = 0\nduration = "5s"\n\n'
                    f'[[program]]\nname = "app"\nrun = {json.dumps(command)}\nkind = "job"\n'
                    'expect = [{ never_prints = "^FOUND " }]\n')
    return path


def simulate(zabsim: Path, scenario: Path, seeds: range) -> list[Run]:
    """Run the seeds of a scenario. Its `{here}` is the directory that contains it."""
    if not seeds:
        return []
    result = subprocess.run(
        [zabsim, "run", scenario.name, "--json", "--seeds", f"{seeds[0]}..{seeds[-1]}"],
        cwd=scenario.parent, capture_output=True, text=True)
    runs = [parse_report(line) for line in result.stdout.splitlines()]
    if len(runs) != len(seeds):
        raise MeasurementError(
            f"zabsim reported {len(runs)} of {len(seeds)} seeds of {scenario}:\n{result.stderr}")
    return runs


def parse_report(line: str) -> Run:
    report = json.loads(line)
    output = [entry["what"].partition(": ")[2]
              for entry in report["timeline"] if entry["topic"] in ("output", "error-output")]
    events = [entry.get("event", {}) for entry in report["timeline"]]
    failures = [event["summary"] for event in events if event.get("type") == "program-failed"]
    return Run(int(report["seed"], 16), report["verdict"], output, failures)


def describe_seeds(runs: list[Run]) -> str:
    """Return the number of runs and their first ten seeds, as in "2 (4, 17)"."""
    seeds = [str(run.seed) for run in runs[:10]] + ["..."] * (len(runs) > 10)
    return f"{len(runs)} ({', '.join(seeds)})" if runs else "0"


def children_cpu_seconds() -> float:
    """Return the user and system time of all descendants that have exited."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
