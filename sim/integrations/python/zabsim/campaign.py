"""Spends the rest of `ZABSIM_FOR` on a guided campaign of a simulated test."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from . import command, skips
from .failure import commands, describe, visible
from .scenario import SetupError


def search(
    item: pytest.Function, scenario: Path, first_seed: int, seconds: float, jobs: int
) -> str | None:
    """Return the message for the campaign's first failure, or `None` if no run fails."""
    out = scenario.with_name("campaign")
    shutil.rmtree(out, ignore_errors=True)
    done = subprocess.run(
        [os.path.abspath(command()), "campaign", str(scenario), f"--seeds={first_seed}..",
         f"--for={int(seconds * 1000) + 1}ms", f"--jobs={jobs}", f"--out={out}", "--fail-fast",
         "--no-shrink", "--json"],
        cwd=item.config.rootpath, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8",
    )
    if done.returncode == 0:
        return None
    failures = json.loads(done.stdout)["failures"] if done.stdout else []
    if not failures:
        raise SetupError(f"the campaign exited with code {done.returncode}:\n{done.stderr}")
    for failure in failures:
        saved = out / (failure.get("saved") or "")
        if (saved / "run.json").exists():
            report = json.loads((saved / "run.json").read_bytes())
            if not skips.find(report, saved):
                location = os.path.relpath(saved, item.config.invocation_params.dir)
                return f"{describe(report, saved)}\n\n{commands(location)}"
            item.warn(pytest.PytestWarning("the campaign ended early, because a host skipped"))
        # The test's own seeds decide what was exercised.
        elif failure["check"] != "not-exercised":
            return visible(f"{failure['check']}: {failure['message']}\nsee {out}/summary.txt")
    return None
