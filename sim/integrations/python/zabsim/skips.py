"""Recognizes the runs in which a host called `pytest.skip` or `pytest.xfail`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from .account import host_lines
from .failure import tracebacks, visible
from .output import SKIP, SKIP_STATUS, XFAIL


def find(report: dict[str, Any], saved: Path) -> str | None:
    """Return a run's first skip line, or `None` if it has none or if the run also failed."""
    lines = [line for line in host_lines(saved) if line.startswith((SKIP, XFAIL))]
    if not lines or tracebacks(saved) or report["verdict"] not in ("pass", "crashed"):
        return None
    for check in report["checks"]:
        status = check.get("cause", {}).get("fields", {}).get("status")
        if not check["ok"] and status != str(SKIP_STATUS):
            return None
    return lines[0]


def conclude(item: pytest.Function, skipped: Sequence[str], runs: int) -> None:
    """Skip the test if all of its `runs` have a line in `skipped`, and otherwise warn."""
    prefix = XFAIL if skipped[0].startswith(XFAIL) else SKIP
    reason = visible(skipped[0][len(prefix):].strip())
    if len(skipped) < runs:
        item.warn(pytest.PytestWarning(f"skipped {len(skipped)} of {runs} seeds: {reason}"))
    elif prefix == XFAIL:
        pytest.xfail(reason)
    else:
        raise pytest.skip.Exception(reason, _use_item_location=True)
