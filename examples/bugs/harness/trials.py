"""Searches one release for the symptoms of several bugs, each within its own CPU budget."""

import time
from collections import defaultdict
from dataclasses import dataclass
from typing import Literal

from .campaign import Campaign, Failure
from .catalog import Bug, Release

Side = Literal["affected", "fixed"]
SIDES: tuple[Side, ...] = ("affected", "fixed")
LIBRARY_BUDGET_S = 600
SYSTEM_BUDGET_S = 3600
FIXED_SHARE = 0.2
POLL_INTERVAL_S = 0.25


@dataclass
class Trial:
    """The search for one bug in one release. `detection` is `None` until the symptom appears."""

    bug: Bug
    side: Side
    budget_s: float
    runs: int = 0
    crashed_runs: int = 0
    cpu_s: float = 0.0
    detection: Failure | None = None

    @property
    def finished(self) -> bool:
        return self.detection is not None or self.cpu_s >= self.budget_s

    @property
    def outcome(self) -> str:
        # A workload that mostly crashes, or cannot start, has little chance to show the symptom.
        if not self.detection and 2 * self.crashed_runs >= self.runs:
            return "untested"
        if self.side == "affected":
            return "found" if self.detection else "missed"
        return "present" if self.detection else "absent"

    def matches(self, failure: Failure) -> bool:
        return self.bug.is_shown_by(failure.text, failure.circumstances)

    def __str__(self) -> str:
        seed = f", seed {self.detection.seed}" if self.detection else ""
        return (f"{self.bug.name} ({self.side}): {self.outcome} after run {self.runs}{seed}, "
                f"{self.cpu_s:.1f} s of CPU time")


def plan(bugs: list[Bug], sides: tuple[Side, ...], scale: float) -> dict[Release, list[Trial]]:
    """Groups the trials by release, because one campaign serves all trials of a release."""
    trials = defaultdict(list)
    for bug in bugs:
        budget_s = scale * (SYSTEM_BUDGET_S if bug.system else LIBRARY_BUDGET_S)
        for side in sides:
            version, share = (bug.affected, 1) if side == "affected" else (bug.fixed, FIXED_SHARE)
            trials[Release(bug.project, version)].append(Trial(bug, side, share * budget_s))
    return trials


def follow(campaign: Campaign, trials: list[Trial]) -> list[list[Failure]]:
    """Finishes and prints each trial. Returns the other failures, grouped by fingerprint."""
    others = defaultdict(list)
    while pending := [trial for trial in trials if not trial.finished]:
        time.sleep(POLL_INTERVAL_S)
        failures = campaign.poll()
        for trial in pending:
            trial.detection = next(filter(trial.matches, failures), None)
            trial.runs = trial.detection.run if trial.detection else campaign.runs
            trial.crashed_runs = campaign.crashed_runs
            trial.cpu_s = campaign.cpu_s
            if trial.finished:
                print(f"  {trial}", flush=True)
        for failure in failures:
            if not any(trial.detection and trial.matches(failure) for trial in trials):
                others[failure.fingerprint].append(failure)
    return list(others.values())
