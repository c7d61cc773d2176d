"""Collects what the runs of a test exercised. The `zabsim` command decides whether it suffices."""

from __future__ import annotations

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from . import command, output
from .failure import visible
from .host import NOT_ENTERED

SEED_VARIABLES = ("ZABSIM_SEED", "ZABSIM_SEEDS", "ZABSIM_FOR")
# Finds the lines of `output` in `inputs.jsonl`, which is too large to parse for every run.
HOST_LINE = re.compile(rb'"prints_error": ?("zabsim: (?:[^"\\]|\\.)*")')
REMARK = re.compile(r"^(?=(?:error|warning|note): )", re.M)
NOT_RETRIEVED = (
    "a task raised {error}, and no run retrieved the exception\n"
    "hint: await the task, or call result() or get()"
)


def host_lines(saved: Path) -> list[str]:
    """Return the lines of `output` that the hosts wrote in the run that is saved in `saved`."""
    return [json.loads(line) for line in HOST_LINE.findall((saved / "inputs.jsonl").read_bytes())]


class Account:
    """The runs of one test so far, which `file` stores."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._host_lines: dict[str, None] = {}

    def add(self, entry: bytes, lines: list[str]) -> None:
        """Add a run's `entry` from `zabsim run --account`, and its hosts' `lines` of `output`."""
        with self._file.open("ab") as file:
            file.write(entry)
        self._host_lines.update(dict.fromkeys(lines))

    def conclude(self, item: pytest.Function, scenario: Path, failure: str | None) -> str | None:
        """Report the warnings and notes, and return the test's failure message, if any.

        `failure` describes the failed run, or is `None` if all runs passed.
        """
        arguments = ["run", str(scenario), "--conclude", str(self._file)]
        if not any(os.environ.get(name) for name in SEED_VARIABLES):
            arguments.append("--all-seeds")
        done = subprocess.run(
            [os.path.abspath(command()), *arguments], cwd=item.config.rootpath,
            stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", errors="replace",
        )
        item.add_report_section("call", "zabsim", done.stdout)
        remarks = [visible(f"warning: {text}") for text in self._after(output.WARNING)]
        remarks += [text.strip() for text in REMARK.split(done.stderr) if text.strip()]
        if failure:
            return "\n\n".join([failure, *remarks])
        retrieved = self._after(output.RETRIEVED)
        kept = [text for text in self._after(output.STORED) if text not in retrieved]
        remarks += [visible(f"warning: {NOT_RETRIEVED.format(error=text)}") for text in kept]
        entered = {*self._after(output.CLAIM), *self._after(output.SESSION_CLAIM)}
        unentered = [what for what in self._after(output.CREATED) if what not in entered]
        remarks += [visible(f"error: {NOT_ENTERED.format(what=what)}") for what in unentered]
        if done.returncode or unentered:
            # pytest's summary shows only the first line.
            remarks.sort(key=lambda remark: not remark.startswith("error: "))
            return "\n".join(remarks) or f"error: zabsim exited with code {done.returncode}"
        for remark in remarks:
            item.warn(pytest.PytestWarning(re.sub("^warning: ", "", remark)))
        return None

    def _after(self, prefix: str) -> list[str]:
        """Return the rest of each distinct line of the hosts that starts with `prefix`."""
        lines = self._host_lines
        return [line[len(prefix) + 1:] for line in lines if line.startswith(f"{prefix} ")]
