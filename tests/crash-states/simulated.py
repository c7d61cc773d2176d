"""Searches for the recorded crash states in zabsim.

A crash point is an operation of a sample, either in flight or completed. A trial is one host that
runs the sample up to that point, loses power, and prints its tree. One run holds many trials.
"""

import json
import random
import subprocess
import tempfile
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from native import Recording
from sequences import split

HOSTS_PER_RUN = 100
# After this many trials, only the first open point of each sample continues. If the model cannot
# produce its state, the later points probably fail for the same reason.
QUICK_TRIALS = 16
# The power fails this long after the last sleep could have ended.
CRASH_MS = 1000
# How long before the crash the completed operations start. This exceeds the differences between
# the hosts' start times, and the duration of the operations.
LEAD_MS = 700
# A slow disk stretches the operation in flight by this much, so that the crash can fall inside it.
SLOW_MS = 200


@dataclass(eq=False)
class CrashPoint:
    # The index of the sample.
    sample: int
    setup: list[str]
    operations: list[str]
    is_in_flight: bool
    # The real states to search for, and those that the neighboring crash points cover.
    observed: list[str]
    also_observed: list[str]
    produced: Counter[str] = field(default_factory=Counter)

    def __str__(self) -> str:
        sequence = f"{'; '.join(self.setup)} | {'; '.join(self.operations)}"
        return f"{'during' if self.is_in_flight else 'after'} '{sequence}'"

    def missing(self) -> list[str]:
        return [state for state in self.observed if state not in self.produced]

    def sleep_ms(self) -> int:
        return sum(1000 * int(op.split()[1]) for op in self.operations if op.startswith("sleep"))

    def arguments(self, crash_ms: int, rng: random.Random) -> list[str]:
        start = f"until {crash_ms - LEAD_MS - self.sleep_ms()}"
        prefix = ["once", *self.setup, "syncfs .", start]
        if not self.is_in_flight:
            return [*prefix, *self.operations, "print reached"]
        *completed, last = self.operations
        wait = f"until {crash_ms - rng.randrange(SLOW_MS * 5 // 4)}"
        return [*prefix, *completed, "print reached", wait, last]


def crash_points(recording: Recording) -> list[CrashPoint]:
    points = []
    for index, sample in enumerate(recording["samples"]):
        setup = split(sample["setup"])
        operations: list[str] = []
        before: list[str] = []
        for step in sample["steps"]:
            operations = [*operations, step["operation"]]
            # A state that already occurred before the operation needs no second search.
            if during := [state for state in step["during"] if state not in before]:
                neighbors = before + step["after"]
                points.append(CrashPoint(index, setup, operations, True, during, neighbors))
            points.append(CrashPoint(index, setup, operations, False, step["after"], []))
            before = step["after"]
    return points


def scenario(runner: Path, file_system: str, trials: list[CrashPoint], seed: int) -> str:
    rng, crash_ms = random.Random(seed), CRASH_MS + max(trial.sleep_ms() for trial in trials)
    text = f'name = "crash-states"\nservers = 0\nduration = "{crash_ms + 1000}ms"\n'
    for index, trial in enumerate(trials):
        # The runner must still be running when the power fails, or it would not restart.
        command = [str(runner), *trial.arguments(crash_ms, rng), "sleep 9999"]
        text += f'[[program]]\nname = "trial{index}"\nrun = {json.dumps(command)}\nkind = "job"\n'
        text += f'file_system = "{file_system}"\n'
    return text + f"""
        [[fault]]
        at = "{crash_ms - SLOW_MS * 3 // 2}ms"
        do = {{ slow_disk = "all", extra = "{SLOW_MS}ms" }}
        [[fault]]
        at = "{crash_ms}ms"
        do = {{ crash = "all" }}
        for = "100ms"
        """


def run(zabsim: Path, runner: Path, file_system: str, trials: list[CrashPoint], seed: int) -> None:
    """Run the trials, and add their states to `produced`."""
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
        file.write(scenario(runner, file_system, trials, seed))
        file.flush()
        command: list[str | Path] = [zabsim, "run", file.name, f"--seed={seed}", "--json"]
        result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode != 0:
        problem = json.loads(result.stdout).get("violation") if result.stdout else result.stderr
        raise SystemExit(f"error: zabsim exited with code {result.returncode}: {problem}")
    printed: dict[str, list[str]] = {}
    for entry in json.loads(result.stdout)["timeline"]:
        if entry["topic"] == "output":
            printed.setdefault(entry["who"], []).append(entry["what"].removeprefix("prints: "))
    for index, trial in enumerate(trials):
        match printed.get(f"trial{index}"):
            case ["reached", tree]:
                trial.produced[tree.removeprefix("tree").strip()] += 1
            case lines:
                raise SystemExit(f"error: the trial {trial} printed {lines} instead of its tree")


def first_open(points: list[CrashPoint]) -> list[CrashPoint]:
    """Return the first point of each sample that has a missing state."""
    return list({point.sample: point for point in reversed(points) if point.missing()}.values())


def next_trials(points: list[CrashPoint], trials_max: int) -> list[CrashPoint]:
    """Return the trials that double the effort on each open point."""
    first, trials = first_open(points), []
    for point in filter(CrashPoint.missing, points):
        limit = trials_max if point in first else min(trials_max, QUICK_TRIALS)
        trials += [point] * min(point.produced.total() or 1, limit - point.produced.total())
    return trials


def search(zabsim: Path, runner: Path, file_system: str, points: list[CrashPoint],
           trials_max: int) -> None:
    """Try each point until it has produced every observed state, or has reached the limit."""
    seed = 0
    while trials := next_trials(points, trials_max):
        for start in range(0, len(trials), HOSTS_PER_RUN):
            seed += 1
            if batch := [one for one in trials[start : start + HOSTS_PER_RUN] if one.missing()]:
                run(zabsim, runner, file_system, batch, seed)
