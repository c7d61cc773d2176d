"""Describes a failed run: the violation, tracebacks, last events and debugging commands."""

from __future__ import annotations

import shlex
from typing import Any


def commands(saved: str) -> str:
    """Return the commands that examine the saved run in the directory `saved`, one per line."""
    location = shlex.quote(saved)
    return (
        f"explain with: zabsim explain {location}\n"
        f"HTML report: zabsim report {location}\n"
        f"replay with: zabsim replay {location}"
    )


def describe(failure: dict[str, Any]) -> str:
    """Describe a `failure` event."""
    parts = [failure["summary"]]
    for host in failure["hosts"]:
        if host["is_traceback"]:
            title = f"{host['name']} failed at {host['at_us'] / 1e6:.3f}s:"
            parts.append("\n".join([title, *host["lines"]]))
    if failure["last_events"]:
        parts.append("\n".join(["last events:", *failure["last_events"]]))
    return "\n\n".join(parts)
