"""Runs the regression tests that `zabsim adopt` stores."""

from __future__ import annotations

import os
import subprocess

from . import toolchain


def verify(failures: str | os.PathLike[str]) -> None:
    """Fail unless `zabsim verify` finds a failure, or each one in a directory, to be fixed."""
    __tracebackhide__ = True
    result = subprocess.run(
        [toolchain.command(), "verify", "--", os.fspath(failures)],
        env={**os.environ, **toolchain.variables()},
        stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", check=False,
    )
    if result.returncode != 0:
        raise AssertionError((result.stdout + result.stderr).strip())
