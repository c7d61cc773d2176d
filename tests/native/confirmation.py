"""Decides whether a failure is confirmed, from a replay of its faults and from its controls."""

import asyncio
import re
from dataclasses import dataclass, replace
from pathlib import Path

from replay import Outcome, Setup, replay
from scenario import Scenario

# Real time is not deterministic, so one replay can miss a narrow window.
ATTEMPTS = 3


@dataclass(frozen=True)
class Case:
    name: str
    scenario: Scenario
    symptom: re.Pattern[str]
    affected: Setup
    fixed: Setup | None
    """`None` if no release has the fix."""


def describe(outcome: Outcome) -> str:
    not_fired = f"; not fired: {', '.join(outcome.not_fired)}" if outcome.not_fired else ""
    return f"{outcome.violation or 'no violation'} ({outcome.seconds:.0f} s{not_fired})"


async def confirm(case: Case, out: Path, startup: asyncio.Lock) -> bool:
    """Prints one line for each replay. The controls run only once, and must have no violation."""

    async def execute(name: str, scenario: Scenario, setup: Setup, must_fail: bool) -> bool:
        outcome = await replay(scenario, setup, out / case.name / name, startup)
        if must_fail:
            is_expected = bool(outcome.violation and case.symptom.search(outcome.violation))
            verdict = "reproduced" if is_expected else "MISSED"
        else:
            is_expected = not outcome.violation and not outcome.not_fired
            verdict = "passed" if is_expected else "FAILED"
        print(f"{case.name:21} {name:9} {verdict:10} {describe(outcome)}", flush=True)
        return is_expected

    for attempt in range(1, ATTEMPTS + 1):
        if reproduced := await execute(f"faults-{attempt}", case.scenario, case.affected, True):
            break
    controls = [await execute("no-faults", replace(case.scenario, faults=[]), case.affected, False)]
    if case.fixed:
        controls.append(await execute("fixed", case.scenario, case.fixed, False))
    return reproduced and all(controls)


async def confirm_all(cases: list[Case], out: Path) -> list[bool]:
    """Confirms the cases concurrently, because a replay mostly waits."""
    startup = asyncio.Lock()
    return await asyncio.gather(*(confirm(case, out, startup) for case in cases))
