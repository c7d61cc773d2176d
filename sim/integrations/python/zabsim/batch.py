"""Runs consecutive seeds in one process, so that they share a checkpoint."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from . import command
from .account import Account
from .failure import visible
from .output import SKIP, XFAIL
from .scenario import SetupError

# Limits the reports on disk.
SEEDS_MAX = 256
# Each job executes its own warm-up.
SEEDS_PER_JOB_MIN = 4
# A report's timeline shortens longer lines.
LINE_BYTES_MAX = 1000


def _result(report: dict[str, Any]) -> str:
    return visible((report.get("violation") or {}).get("message", report["verdict"]))


class Batches:
    """Runs a test's first seeds, until one fails or skips, or until the monotonic `deadline`."""

    def __init__(self, scenario: Path, scratch: str, cwd: Path, deadline: float | None) -> None:
        self._scenario, self._scratch, self._cwd, self._deadline = scenario, scratch, cwd, deadline
        self._stopped_at: dict[str, Any] | None = None

    def run(self, seeds: range, jobs: int, account: Account) -> Iterator[str]:
        """Add the seeds that pass to `account`, and yield them."""
        while seeds.step == 1 and len(batch := seeds[:SEEDS_MAX]) > 1:
            for report, entry in self._execute(batch, jobs):
                lines = [
                    event["what"][len("stderr: "):] for event in report["timeline"]
                    if event["what"].startswith("stderr: zabsim: ")
                ]
                # A run passes in spite of a skip if the host restarts.
                if not entry.endswith(b"\n") or any(
                    line.startswith((SKIP, XFAIL)) or len(line.encode()) >= LINE_BYTES_MAX
                    for line in lines
                ):
                    self._stopped_at = report
                    return
                account.add(entry, lines)
                yield str(seeds[0])
                seeds = seeds[1:]
            if batch[-1] in seeds:
                return

    def compare(self, alone: dict[str, Any]) -> str:
        """Return an error if `alone`, the next seed's report, differs from that of its batch."""
        first, self._stopped_at = self._stopped_at, None
        if not first or _result(first) == _result(alone):
            return ""
        return (
            f"error: the seed had another result in a batch: {_result(first)}\n"
            "hint: keep no state outside the hosts' directories, or report a bug in zabsim\n"
        )

    def _execute(self, seeds: range, jobs: int) -> Iterator[tuple[dict[str, Any], bytes]]:
        """Yield each run's report and its line of the account, which is empty if it failed."""
        reports, entries = Path(self._scratch, "reports.jsonl"), Path(self._scratch, "batch.jsonl")
        entries.write_bytes(b"")
        jobs = max(1, min(jobs, len(seeds) // SEEDS_PER_JOB_MIN))
        errors = None
        with reports.open("wb") as out, subprocess.Popen(
            [os.path.abspath(command()), "run", self._scenario, f"--seeds={seeds[0]}..{seeds[-1]}",
             f"--jobs={jobs}", "--json", f"--account={entries}"],
            cwd=self._cwd, stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.PIPE,
        ) as process, contextlib.suppress(subprocess.TimeoutExpired):
            try:
                timeout = self._deadline and self._deadline - time.monotonic()
                errors = process.communicate(timeout=timeout)[1].decode(errors="replace").strip()
            finally:
                process.terminate()
        with reports.open("rb") as lines, entries.open("rb") as accounted:
            # The deadline can interrupt a write.
            yield from ((json.loads(it), accounted.readline()) for it in lines if it[-1:] == b"\n")
        if errors is not None and process.returncode != 0:
            raise SetupError(f"zabsim exited with code {process.returncode}:\n{errors}")
