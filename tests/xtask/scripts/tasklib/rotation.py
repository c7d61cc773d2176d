"""Selects the share of a task's rows that `nightly --short` runs.

The script sets ROTATION to SEED/CYCLE. Any CYCLE consecutive seeds select every row, and each seed
selects at least one. Without the variable, a task runs all rows. `share` in .ci/nightly applies the
same rule to lists in that script.
"""

import os
import re
import sys
from collections.abc import Sequence


def share[T](rows: Sequence[T]) -> list[T]:
    """Return the rows that ROTATION selects. A list shorter than the cycle repeats sooner."""
    value = os.environ.get("ROTATION") or "0/1"
    if not (match := re.fullmatch(r"([0-9]+)/([1-9][0-9]*)", value)):
        sys.exit(f'error: invalid ROTATION "{value}"\nhint: use SEED/CYCLE, as in 7/16')
    parts = min(int(match[2]), len(rows)) or 1
    return list(rows[int(match[1]) % parts::parts])


def needs_more_trials(missed: int, tried: int, tolerated: int, total: int) -> bool:
    """Return whether a share must grow to decide a threshold of `tolerated` misses in `total`.

    One known miss can put a small share below the threshold's rate. The share then grows until it
    reaches that rate, which passes, or has more misses than all rows may have, which fails.
    """
    return missed <= tolerated and missed * total > tolerated * tried
