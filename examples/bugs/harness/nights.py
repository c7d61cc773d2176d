"""Measures whether a second campaign, on new seeds, recognizes the bugs that the first found."""

import json
import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .campaign import Campaign, Failure
from .catalog import Bug, Release
from .install import install
from .trials import POLL_INTERVAL_S

NIGHT_BUDGET_S = 120
SECOND_NIGHT_SEED = 1_000_001
ENTRIES_MAX = 3
LOCATIONS_MAX = 3


@dataclass(frozen=True)
class Nights:
    """The entries that show one bug: in each campaign, and those that the second calls new."""

    bug: Bug
    first: int
    second: int
    new: int
    # The title and the first functions of the first campaign's most frequent entry.
    location: str

    @property
    def is_quiet(self) -> bool:
        return not self.new and max(self.first, self.second) <= ENTRIES_MAX

    def __str__(self) -> str:
        if not self.first:
            return f"{self.bug.name}: missed in the first campaign"
        return (f"{self.bug.name}: {'quiet' if self.is_quiet else 'NOISY'}, with {self.first} and "
                f"then {self.second} entries, {self.new} of them new\n  {self.location}")


@dataclass(frozen=True)
class Entry:
    is_new: bool
    location: str


def shown_functions(stack: dict[str, Any]) -> list[str]:
    """Returns the functions that `explain` shows: those closest to the user, and their callees."""
    origins = [frame["origin"] for frame in stack["frames"]]
    own = "application" if "application" in origins else "library"
    return [frame["function"] for index, frame in enumerate(stack["frames"])
            if own in origins[index:index + 2]]


def describe_location(cause: dict[str, Any]) -> str:
    stacks = cause.get("location", {}).get("stacks", [])
    functions = [function for stack in stacks for function in shown_functions(stack)]
    return f"{cause.get('behavior', {}).get('text')}: {', '.join(functions[:LOCATIONS_MAX])}"


def entries(bug: Bug, failures: list[Failure], out: Path) -> list[Entry]:
    """Returns the entries of a campaign that list a run with the bug, the most frequent first."""
    seeds = {each.seed for each in failures if bug.is_shown_by(each.text, each.circumstances)}
    summary = json.loads((out / "summary.json").read_text())
    return [Entry(failure["fingerprint"] in summary.get("new_failures", []),
                  describe_location(cause))
            for failure in summary["failures"]
            for cause in summary.get("causes", {}).get(failure["fingerprint"], [failure])
            if any(int(run["seed"], 16) in seeds for run in cause["seeds"])]


def measure_nights(zabsim: Path, release: Release, bugs: list[Bug], out: Path,
                   scale: float) -> list[Nights]:
    """Runs both campaigns. The second is skipped if the first finds none of the bugs."""

    def night(name: Path, *options: str) -> list[list[Entry]]:
        failures: list[Failure] = []
        scenario = release.sources / "scenario.toml"
        with closing(Campaign(zabsim, scenario, executables, name, options)) as campaign:
            while campaign.cpu_s < scale * NIGHT_BUDGET_S:
                time.sleep(POLL_INTERVAL_S)
                failures += campaign.poll()
        return [entries(bug, failures, name) for bug in bugs]

    with install(release) as executables:
        first = night(out / f"{release}-first")
        second = first if not any(first) else night(
            out / f"{release}-second", f"--seeds={SECOND_NIGHT_SEED}..",
            f"--after={out}/{release}-first")
    return [Nights(bug, len(before), len(after), sum(entry.is_new for entry in after),
                   before[0].location if before else "")
            for bug, before, after in zip(bugs, first, second, strict=True)]
