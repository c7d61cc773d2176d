"""The rows of the benchmark of causes in tests/causes."""

import json
import re
from dataclasses import dataclass, replace

from tasklib.paths import ROOT

from .expectations import CampaignFails, MissedFlaw
from .rows import Row, Search, Suite
from .runner import Report, Runner, Scenario

ENTRY = re.compile(r"\[\[accept\]\]\n(?:.*\n)+?\s*reason = .*\n")
SECOND_NIGHT = 1_000_001


@dataclass(frozen=True)
class OtherBugFails(CampaignFails):
    """The scenario has one bug. With its printed entries and both bugs, a campaign still fails."""

    # The trials of each group are counted separately.
    group: str = ""

    def check(self, runner: Runner, seeds: range) -> str:
        done, _ = runner.campaign(seeds)
        if not (entries := ENTRY.findall(done.stdout)):
            raise MissedFlaw("the campaign missed the bug to accept")
        alone = f"{runner.scenario.text}\n{''.join(entries)}"
        both = re.sub('BUGS = "[AB]"', 'BUGS = "AB"', alone)
        _, failures = with_text(runner, both).campaign(seeds)
        # The accepted bug alone must not explain the failure.
        runner = with_text(runner, alone)
        for seed in failures:
            if not runner.text_report(seed).returncode:
                return f"after accepting {len(entries)} causes, seed {seed} fails"
        raise MissedFlaw(f"the entries hide the other bug:\n{''.join(entries)}")


@dataclass(frozen=True)
class SecondNightIsQuiet(CampaignFails):
    """The scenario has one bug. A campaign on other seeds finds no failure that the first lacks."""

    def check(self, runner: Runner, seeds: range) -> str:
        done, _ = runner.campaign(seeds, "--json")
        if not (bugs := bugs_of(done.stdout)):
            raise MissedFlaw("the campaign missed the bug")
        second = replace(runner, out=runner.out.with_name(f"{runner.out.name}-second"))
        done, _ = second.campaign(range(SECOND_NIGHT, SECOND_NIGHT + len(seeds)), "--json",
                                  f"--after={runner.out}")
        result = f"{len(bugs)} entries, the first in {', '.join(functions(bugs[0])) or 'no code'}"
        if new := json.loads(done.stdout)["new_failures"]:
            raise MissedFlaw(f"{result}; the second night has {len(new)} new")
        return result


def bugs_of(summary_json: str) -> list[Report]:
    """Return the entries of a campaign's summary, the most frequent first."""
    summary = json.loads(summary_json)
    return [summary["causes"][failure["fingerprint"]][0] for failure in summary["failures"]]


def functions(bug: Report) -> list[str]:
    """Return the first three functions of the application that an entry shows."""
    frames = [frame for stack in bug.get("location", {}).get("stacks", [])
              for frame in stack["frames"] if frame["origin"] == "application"]
    return [frame["function"] for frame in frames[:3]]


def with_text(runner: Runner, text: str) -> Runner:
    scenario = replace(runner.scenario, text=text)
    scenario.write()
    return replace(runner, scenario=scenario)


def trials(parts: list[str], *expectations: CampaignFails) -> list[Row]:
    """Return a row for each bug in these directories and each expectation."""
    files = [file for part in parts for file in sorted(ROOT.glob(f"tests/causes/{part}/*.toml"))]
    return [Row(f"{file.parent.name}-{file.stem}",
                Scenario(f"target/examples/causes/{file.stem}-{bug}.toml",
                         file.read_text().replace('BUGS = "AB"', f'BUGS = "{bug}"')),
                "python" if file.with_suffix(".py").exists() else "causes", expectation, Search(24))
            for file in files for bug in "AB" for expectation in expectations]


CAUSES = Suite(
    "Check that each bug gets one entry, and that accepting it hides no other.",
    [*trials(["tuning", "held-out"], OtherBugFails(required=23)),
     *trials(["logged-tuning", "logged-held-out"], OtherBugFails(required=23, group="logged"),
             SecondNightIsQuiet(required=22))])
