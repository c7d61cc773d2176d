"""The rows of the benchmark of causes in tests/causes."""

import re
from dataclasses import dataclass, replace
from pathlib import Path

from tasklib.paths import ROOT

from .expectations import CampaignFails, MissedFlaw
from .rows import Row, Search, Suite
from .runner import Runner, Scenario

ENTRY = re.compile(r"\[\[accept\]\]\n(?:.*\n)+?\s*reason = .*\n")


@dataclass(frozen=True)
class OtherBugFails(CampaignFails):
    """The scenario has one bug. With its printed entries and both bugs, a campaign still fails."""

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


def with_text(runner: Runner, text: str) -> Runner:
    scenario = replace(runner.scenario, text=text)
    scenario.write()
    return replace(runner, scenario=scenario)


def trials(file: Path) -> list[Row]:
    return [Row(f"{file.parent.name}-{file.stem}",
                Scenario(f"target/examples/causes/{file.stem}-{bug}.toml",
                         file.read_text().replace('BUGS = "AB"', f'BUGS = "{bug}"')),
                "causes", OtherBugFails(required=22), Search(24))
            for bug in "AB"]


CAUSES = Suite(
    "Check that accepting one bug hides no other. Needs Go 1.24.",
    [row for part in ("tuning", "held-out")
     for file in sorted(ROOT.glob(f"tests/causes/{part}/*.toml")) for row in trials(file)])
