"""The lines that a host writes for the scenario's claim patterns and for the test driver."""

from __future__ import annotations

import contextlib
import os
import signal
import sys
import traceback
from typing import NoReturn

STARTED = "zabsim: test started"
RETURNED = "zabsim: test returned"
CLAIM = "zabsim: claim"
RELEASE = "zabsim: release"
SESSION_CLAIM = "zabsim: session claim"
SESSION_RELEASE = "zabsim: session release"
CREATED = "zabsim: created claim"
STORED = "zabsim: stored"
RETRIEVED = "zabsim: retrieved"
FAILURE = "zabsim: uncaught exception"
WARNING = "zabsim: warning:"
SKIP = "zabsim: skip"
XFAIL = "zabsim: xfail"
# The exit status of a host that has reported SKIP or XFAIL.
SKIP_STATUS = 77

# A host replaces `os._exit`.
exit_process = os._exit
# The ID of the process that runs the host's function. Its child processes have the same value.
host_process = os.getpid()
_reported: set[str] = set()


def report(text: str, descriptor: int = 2) -> None:
    # Writes to the descriptor, because the test may have replaced `sys.stderr`.
    data = f"{text}\n".encode(errors="backslashreplace")
    while data:
        data = data[os.write(descriptor, data):]


def report_once(text: str) -> None:
    if text not in _reported:
        _reported.add(text)
        report(text)


def was_reported(text: str) -> bool:
    """Whether this process has passed `text` to `report_once`."""
    return text in _reported


def fail_with(text: str) -> NoReturn:
    """Print `text` and end the host immediately, without waiting for other threads."""
    report(f"{FAILURE}\n{text.rstrip()}")
    if os.getpid() != host_process:
        report("note: this failure is in a child process, which now kills its host")
        # The host may ignore its child's exit status, or never wait for it.
        with contextlib.suppress(OSError):
            os.kill(host_process, signal.SIGKILL)
    exit_process(1)


def _exit_if_skipped(error: BaseException) -> None:
    for module, name, prefix in [
        ("_pytest.outcomes", "Skipped", SKIP),
        ("_pytest.outcomes", "XFailed", XFAIL),
        ("unittest", "SkipTest", SKIP),
    ]:
        # The module may be missing, or another thread may still be importing it.
        kind = getattr(sys.modules.get(module), name, ())
        if isinstance(error, kind) and os.getpid() == host_process:
            # The test may have left an unfinished line.
            report(f"\n{prefix} {' '.join(str(error).split())}")
            exit_process(SKIP_STATUS)


def fail(error: BaseException, remark: str = "") -> NoReturn:
    """Like `fail_with`, for the traceback of `error` and then `remark`. A skip only exits."""
    _exit_if_skipped(error)
    package = os.path.dirname(__file__)
    frames = error.__traceback__
    while frames and frames.tb_next:
        if os.path.dirname(frames.tb_frame.f_code.co_filename) != package:
            break
        frames = frames.tb_next
    fail_with("".join(traceback.format_exception(type(error), error, frames)) + remark)
