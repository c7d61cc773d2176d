"""Locates zabsim, this interpreter and its packages, to which adopted regressions only refer."""

from __future__ import annotations

import os
import shutil
import sys
import sysconfig
from pathlib import Path


def command() -> str:
    """Return the path of `zabsim`: $ZABSIM, the one that came with this package, or one on PATH."""
    named = os.environ.get("ZABSIM")
    bundled = os.path.join(sysconfig.get_path("scripts"), "zabsim")
    found = shutil.which(named) if named else shutil.which(bundled) or shutil.which("zabsim")
    if not found:
        missing = f"zabsim on the PATH, nor {bundled}"
        if named:
            missing = f"program {named}, which ZABSIM names"
        raise FileNotFoundError(
            f"there is no {missing}: set ZABSIM to the program, "
            "or leave it unset and put zabsim on the PATH"
        )
    return found


def search_path() -> list[str]:
    """Return the directories from which the hosts import."""
    # The run must not depend on how pytest was started. `python -m pytest` adds the working
    # directory to the path, and the `pytest` script adds its own directory.
    scripts = os.path.dirname(sys.executable)
    return list(dict.fromkeys(os.path.abspath(path) for path in sys.path if path != scripts))


def variables() -> dict[str, str]:
    return {
        "ZABSIM_PYTHON": sys.executable,
        "ZABSIM_PYTHON_BIN": os.path.dirname(sys.executable),
        "ZABSIM_PYTHON_PATH": os.pathsep.join(search_path()),
    }


def record(root: Path) -> None:
    """Store the variables for the commands that the user runs in the project's `root`."""
    lines = [f"# {root.resolve()}", *(f"{name}={value}" for name, value in variables().items())]
    # Other processes may be reading or writing the record.
    temporary = root / ".zabsim" / f"toolchain.{os.getpid()}"
    temporary.write_bytes(os.fsencode("\n".join(lines) + "\n"))
    temporary.replace(temporary.with_suffix(".env"))
