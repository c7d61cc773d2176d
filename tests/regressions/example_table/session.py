"""Runs rows as pytest tests. This file is both the plugin and the only test module."""

from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from tasklib.cpu import reaped_cpu_s
from tasklib.rotation import needs_more_trials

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
    # The rows that the rotation left out. They run only to decide a threshold after a miss.
    spare_rows: list[Row] = field(default_factory=list)
    # The number of spare rows that have run, in each group of rows that share an expectation.
    added_rows: Counter[CampaignFails] = field(default_factory=Counter)
    # The number of missed flaws in each group.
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
        try:
            self.run_row(row)
        except MissedFlaw as miss:
            assert isinstance(row.expectation, CampaignFails)
            self.missed_flaws[row.expectation] += 1
            if not self.tolerates_misses(row.expectation):
                raise
            pytest.xfail(str(miss))

    def tolerates_misses(self, group: CampaignFails) -> bool:
        """Return whether a group can still meet its threshold. Runs spare rows as needed."""
        selected = sum(row.expectation == group for row in self.rows)
        spares = [row for row in self.spare_rows if row.expectation == group]
        total = selected + len(spares)
        tolerated = total - group.required
        while needs_more_trials(self.missed_flaws[group], selected + self.added_rows[group],
                                tolerated, total):
            spare = spares[self.added_rows[group]]
            self.added_rows[group] += 1
            print(f"\n  after a miss, also running {spare.label}", end=" ")
            try:
                self.run_row(spare)
            except MissedFlaw as miss:
                self.missed_flaws[group] += 1
                print(f"\n  {miss}", end=" ")
        return self.missed_flaws[group] <= tolerated

    def run_row(self, row: Row) -> None:
        for setup in row.setups:
            prepare(setup)
        row.scenario.write()
        runner = Runner(self.zabsim, row.scenario, self.out / row.label)
        seeds, start_s = row.budget.seeds, reaped_cpu_s()
        result = row.expectation.check(runner, seeds)
        cpu_s = reaped_cpu_s() - start_s
        print(f"\n  seeds {seeds[0]}..{seeds[-1]}, {cpu_s:.1f} s CPU: {result}", end=" ")


def test(session: Session, row: Row) -> None:
    try:
        session.check(row)
    except (ExampleError, OSError) as error:
        raise pytest.fail.Exception(f"{row.scenario.file}: {error}", pytrace=False) from None
