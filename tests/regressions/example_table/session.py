"""Runs rows as pytest tests. This file is both the plugin and the only test module."""

from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from tasklib.cpu import reaped_cpu_s

from .expectations import CampaignFails, MissedFlaw
from .rows import Row
from .runner import ExampleError, Runner
from .setups import prepare


@dataclass(eq=False)
class Session:
    rows: list[Row]
    zabsim: Path
    # The directory for the results of campaigns.
    out: Path
    # The number of missed flaws in each group of rows that share an expectation.
    missed_flaws: Counter[CampaignFails] = field(default_factory=Counter)

    def run(self) -> int:
        """Run every row, even after a failure, and return pytest's exit code."""
        options = ["--verbose", "--capture=no", "--no-header", "--noconftest", "--assert=plain",
                   "--disable-plugin-autoload", "-p", "no:cacheprovider"]
        return pytest.main([__file__, *options], plugins=[self])

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        cases = [pytest.param(self, row, id=row.label) for row in self.rows]
        metafunc.parametrize(("session", "row"), cases)

    def check(self, row: Row) -> None:
        for setup in row.setups:
            prepare(setup)
        row.scenario.write()
        runner = Runner(self.zabsim, row.scenario, self.out / row.label)
        seeds, start_s = row.budget.seeds, reaped_cpu_s()
        try:
            result = row.expectation.check(runner, seeds)
        except MissedFlaw as miss:
            assert isinstance(row.expectation, CampaignFails)
            self.missed_flaws[row.expectation] += 1
            flaws = sum(other.expectation == row.expectation for other in self.rows)
            if flaws - self.missed_flaws[row.expectation] < row.expectation.required:
                raise
            pytest.xfail(str(miss))
        cpu_s = reaped_cpu_s() - start_s
        print(f"\n  seeds {seeds[0]}..{seeds[-1]}, {cpu_s:.1f} s CPU: {result}", end=" ")


def test(session: Session, row: Row) -> None:
    try:
        session.check(row)
    except (ExampleError, OSError) as error:
        raise pytest.fail.Exception(f"{row.scenario.file}: {error}", pytrace=False) from None
