"""Measures whether a second campaign, on new seeds, recognizes the bugs that the first found."""

import json
import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from .campaign import Campaign, Failure
from .catalog import Bug, Release
from .install import install
from .trials import POLL_INTERVAL_S

NIGHT_BUDGET_S = 120
SECOND_NIGHT_SEED = 1_000_001
ENTRIES_MAX = 3


@dataclass(frozen=True)
class Nights:
    """The entries that show one bug: in each campaign, and those that the second calls new."""

    bug: Bug
    first: int
    second: int
    new: int

    @property
    def is_quiet(self) -> bool:
        return not self.new and max(self.first, self.second) <= ENTRIES_MAX

    def __str__(self) -> str:
        if not self.first:
            return f"{self.bug.name}: missed in the first campaign"
        return (f"{self.bug.name}: {'quiet' if self.is_quiet else 'NOISY'}, with {self.first} and "
                f"then {self.second} entries, {self.new} of them new")


def entries(bug: Bug, failures: list[Failure], out: Path) -> list[bool]:
    """Returns, for each entry of a campaign that lists a run with the bug, whether it is new."""
    seeds = {each.seed for each in failures if bug.is_shown_by(each.text, each.circumstances)}
    summary = json.loads((out / "summary.json").read_text())
    details = json.loads((out / "insights.json").read_text()).get("failures", {})
    found = []
    for failure in summary["failures"]:
        causes = details.get(failure["fingerprint"], {}).get("causes") or [failure]
        # A known failure is listed as new too if only some of its causes are.
        is_new = (failure["fingerprint"] in summary.get("new_failures", [])
                  and not any(cause.get("is_new") for cause in causes))
        found += [is_new or cause.get("is_new", False) for cause in causes
                  if any(int(run["seed"], 16) in seeds for run in cause["seeds"])]
    return found


def measure_nights(zabsim: Path, release: Release, bugs: list[Bug], out: Path,
                   scale: float) -> list[Nights]:
    """Runs both campaigns. The second is skipped if the first finds none of the bugs."""

    def night(name: Path, *options: str) -> list[list[bool]]:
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
    return [Nights(bug, len(before), len(after), sum(after))
            for bug, before, after in zip(bugs, first, second, strict=True)]
