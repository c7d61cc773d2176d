"""Conditions on a run's JSON report that a regular expression cannot express."""

import re
from collections.abc import Callable

from .runner import Report, message, output

# The exit code of tests/databases/writer.py if it wrote too little.
INCONCLUSIVE = 3


def follows_failover(report: Report) -> bool:
    """The Spark worker's master crashed, and the other master took the worker over."""
    timeline = "\n".join(entry["what"] for entry in report["timeline"])
    old = re.search("registered with master spark://(.*):", timeline)
    new = re.search("new master is at spark://(.*):", timeline)
    if not old or not new or old[1] == new[1]:
        return False
    return report["faults"][0]["what"] == f"crashes {old[1]}" and any(
        entry["who"] == new[1] and "has been re-registered" in entry["what"]
        for entry in report["timeline"])


def every_sdk_reaches_its_mark(report: Report) -> bool:
    marks = "\n".join(entry["mark"] for entry in report["reached"] if entry["count"] > 0)
    return all(f"{language} renews again" in marks for language in ("go", "python", "rust", "java"))


def late_renewal(language: str, file: str) -> Callable[[Report], bool]:
    def assertion_with_location_and_details(report: Report) -> bool:
        parts = (f"{language} renews in time", f"{file}:", "gap_ms")
        return all(part in message(report) for part in parts)
    return assertion_with_location_and_details


def damage(report: Report) -> bool:
    """The database's run failed after a power loss, and not for a lack of writes."""
    is_inconclusive = message(report).endswith(f"exit code {INCONCLUSIVE}")
    return not is_inconclusive and any(fault["kind"] == "crash" for fault in report["faults"])


def prints_no_race(report: Report) -> bool:
    return not any(line.startswith("FOUND ") for line in output(report))
