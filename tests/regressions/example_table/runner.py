"""Runs zabsim on one scenario. A missing run is always an error, and never a symptom."""

import json
import os
import shlex
import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tasklib.paths import ROOT

# One run, as `zabsim run --json` prints it.
Report = dict[str, Any]
Process = subprocess.CompletedProcess[str]
VERDICT_EXIT_CODES = (0, 1, 3, 4, 5, 6)


class ExampleError(Exception):
    """An example could not run, or did not meet its expectation."""


def require(condition: object, problem: str) -> None:
    if not condition:
        raise ExampleError(problem)


@dataclass(frozen=True)
class Scenario:
    """A scenario file, and the other inputs of its runs."""

    # Relative to `directory`.
    file: str
    # The contents of a generated file, or None if the file already exists.
    text: str | None = None
    # zabsim's working directory, which is the scenario's `{here}`.
    directory: Path = ROOT
    # The programs' PATH, or None for the caller's PATH, JDK and virtual environment.
    search_path: str | None = None
    options: tuple[str, ...] = ()

    @property
    def path(self) -> Path:
        return self.directory / self.file

    def write(self) -> None:
        if self.text is not None:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            self.path.write_text(self.text)

    def environment(self) -> dict[str, str]:
        if self.search_path is None:
            return dict(os.environ)
        names = os.environ.keys() - {"JAVA_HOME", "VIRTUAL_ENV", "CONDA_PREFIX"}
        return {name: os.environ[name] for name in names} | {"PATH": self.search_path}


@dataclass(frozen=True)
class Runner:
    zabsim: Path
    scenario: Scenario
    # The directory for a campaign's results.
    out: Path
    # A command that starts zabsim, such as `env TZ=UTC`.
    prefix: Sequence[str] = ()

    def execute(self, command: str, *options: str) -> Process:
        scenario = self.scenario
        done = subprocess.run(
            [*self.prefix, str(self.zabsim), command, scenario.file, *scenario.options, *options],
            cwd=scenario.directory, env=scenario.environment(), capture_output=True, text=True)
        require(done.returncode in VERDICT_EXIT_CODES, self.describe(done))
        return done

    def describe(self, done: Process) -> str:
        """Return a command that repeats the process, its exit code and its stderr."""
        path = [f"PATH={self.scenario.search_path}"] if self.scenario.search_path else []
        command = shlex.join(["env", "-C", str(self.scenario.directory), *path, *done.args])
        return f"`{command}` exited with {done.returncode}\n{done.stderr[-3000:]}"

    def text_report(self, seed: int) -> Process:
        return self.execute("run", f"--seed={seed}")

    def reports(self, seeds: int | range, must_pass: bool = False) -> list[Report]:
        """Return a report for each seed. `must_pass` covers the verdicts and the exit code."""
        option, count = ((f"--seed={seeds}", 1) if isinstance(seeds, int)
                         else (seeds_option(seeds), len(seeds)))
        done = self.execute("run", option, "--json")
        reports = [json.loads(line) for line in done.stdout.split("\n") if line]
        require(len(reports) == count, f"{len(reports)} of {count} runs: {self.describe(done)}")
        if must_pass:
            failures = [summary(report) for report in reports if report["verdict"] != "pass"]
            require(not failures and not done.returncode,
                    "\n".join([*failures, self.describe(done)]))
        return reports

    def campaign(self, seeds: range, *options: str) -> tuple[Process, dict[int, str]]:
        """Return a campaign's process, and the violated check of each failing seed.

        Every seed must run, unless `--fail-fast` stops the campaign at a failure.
        """
        shutil.rmtree(self.out, ignore_errors=True)
        done = self.execute(
            "campaign", seeds_option(seeds), "--no-shrink", f"--out={self.out}", *options)
        # The summary lists only a few seeds for each failure, so read the record of every run.
        lines = (self.out / "campaign.jsonl").read_bytes().splitlines()
        runs = [entry["run"] for entry in map(json.loads, lines) if "run" in entry]
        failures = {seed_of(run): run["failure"]["check"] for run in runs if run.get("failure")}
        is_complete = len(runs) == len(seeds) or (failures and "--fail-fast" in options)
        require(is_complete and (failures or not done.returncode),
                f"{len(runs)} of {len(seeds)} runs: {self.describe(done)}{done.stdout}")
        return done, dict(sorted(failures.items()))


def seeds_option(seeds: range) -> str:
    return f"--seeds={seeds[0]}..{seeds[-1]}"


def seed_of(report: Report) -> int:
    return int(report["seed"], 16)


def message(report: Report) -> str:
    """Return the message of the run's violation, or nothing."""
    return str((report.get("violation") or {}).get("message", ""))


def output(report: Report) -> list[str]:
    """Return the lines of the programs' stdout and stderr."""
    return [entry["what"].partition(": ")[2]
            for entry in report["timeline"] if entry["topic"] in ("output", "error-output")]


def summary(report: Report) -> str:
    last_line = "".join(f", after {line[:160]!r}" for line in output(report)[-1:])
    return f"seed {seed_of(report)}: {report['verdict']}: {message(report)}{last_line}"
