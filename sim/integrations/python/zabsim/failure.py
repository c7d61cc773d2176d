"""Describes a failed run: the violation, tracebacks, last events and debugging commands."""

from __future__ import annotations

import json
import re
import shlex
from pathlib import Path
from typing import Any

from .output import FAILURE

EVENTS_MAX = 12
EVENT_COLUMNS_MAX = 200
# Control characters, and the starts of CI logging commands.
UNSAFE = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]|#(?=#(?:vso|teamcity)?\[)|^\s*:(?=:)", re.M)


def tracebacks(saved: Path) -> list[str]:
    """Return the traceback of each host that raised an exception."""
    inputs = saved / "inputs.jsonl"
    if not inputs.exists():
        return []
    names: dict[int, str] = {}
    current: dict[int, list[str]] = {}
    found: list[list[str]] = []
    for line in inputs.read_bytes().splitlines():
        entry = json.loads(line)
        event = entry.get("event")
        if entry["type"] != "program" or not isinstance(event, dict):
            continue
        program, text = entry["program"], event.get("prints_error")
        if "starts" in event:
            names[program] = event["starts"]
            current.pop(program, None)
        elif text is not None and program in current:
            current[program].append(text)
        elif text is not None and text.endswith(FAILURE):
            current[program] = [f"{names[program]} failed at {entry['at_us'] / 1e6:.3f}s:"]
            found.append(current[program])
    return ["\n".join(lines) for lines in found]


def _last_events(report: dict[str, Any], has_traceback: bool) -> str:
    """Return the faults and the hosts' activity just before the violation."""
    end_ms = (report.get("violation") or {}).get("at_ms", report["virtual_ms"])
    lines = [
        f"  {entry['at_us'] / 1e6:7.3f}s {entry['who']} {entry['what']}"[:EVENT_COLUMNS_MAX]
        for entry in report["timeline"]
        if entry["at_us"] // 1000 <= end_ms
        and (entry["topic"] == "fault" or not re.fullmatch(r"s\d+", entry["who"]))
        and not (has_traceback and entry["topic"] == "error-output")
    ]
    return "\n".join(["last events:", *lines[-EVENTS_MAX:]])


def commands(saved: str) -> str:
    """Return the commands that examine the saved run in the directory `saved`, one per line."""
    location = shlex.quote(saved)
    return (
        f"explain with: zabsim explain {location}\n"
        f"HTML report: zabsim report {location}\n"
        f"replay with: zabsim replay {location}"
    )


def describe(report: dict[str, Any], saved: Path) -> str:
    """Describe the run that is saved in `saved`, whose `run.json` is `report`."""
    if violation := report.get("violation"):
        summary = f"{violation['check']}: {violation['message']}"
    else:
        summary = f"{report['verdict']}: {'; '.join(report['unmet'])}"
    raised = tracebacks(saved)
    return visible("\n\n".join([summary, *raised, _last_events(report, bool(raised))]))


def visible(text: str) -> str:
    """Escape the parts of a host's text that a terminal or a CI system would interpret."""
    return UNSAFE.sub(lambda found: f"{found[0][:-1]}\\x{ord(found[0][-1]):02x}", text)
