"""Starts `zabsim test`, which runs a test's seeds and decides the result, and reads its events."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .scenario import SetupError
from .toolchain import command

EVENTS_VERSION = 1
# The exit code of a release that has no `test` command.
USAGE = 2


def run(
    arguments: list[str], cwd: Path, announce: Callable[[str], None]
) -> dict[str, list[dict[str, Any]]]:
    """Return the command's events by their names. They include a result.

    `announce` receives the message of a failure as soon as a search finds it.
    """
    zabsim = os.path.abspath(command())
    events = defaultdict(list)
    with tempfile.TemporaryFile() as log:
        # The command stops when its stdin closes, so it never outlives this block or process.
        with subprocess.Popen(
            [zabsim, "test", f"--events={EVENTS_VERSION}", *arguments],
            cwd=cwd, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
        ) as process:
            for line in process.stdout or []:
                # A wrapper script may print other lines, and a kill may truncate the last one.
                with contextlib.suppress(ValueError, TypeError, KeyError):
                    event = json.loads(line)
                    events[event["event"]].append(event)
                    if event["event"] == "found":
                        announce(event["message"])
        if "result" in events:
            return events
        if process.returncode == USAGE and not events:
            raise SetupError(
                f"{zabsim} is older than the Python package\n"
                "hint: upgrade zabsim, or set ZABSIM to a newer one"
            )
        log.seek(0)
        details = [*(it["message"] for it in events["error"]), log.read().decode(errors="replace")]
    problem = f"zabsim ended without a result (exit code {process.returncode})"
    raise SetupError("\n".join([problem, *details]).strip())
