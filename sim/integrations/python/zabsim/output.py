"""The lines that a host writes for the scenario's claim patterns and for pytest's process."""

from __future__ import annotations

import os
import traceback
from typing import NoReturn

CLAIM = "zabsim: claim"
RELEASE = "zabsim: release"
SESSION_CLAIM = "zabsim: session claim"
SESSION_RELEASE = "zabsim: session release"
CREATED = "zabsim: created claim"
FAILURE = "zabsim: uncaught exception"
WARNING = "zabsim: warning:"

# A host replaces `os._exit`.
exit_process = os._exit


def report(text: str) -> None:
    # Writes to the descriptor, because the test may have replaced `sys.stderr`.
    data = f"{text}\n".encode(errors="backslashreplace")
    while data:
        data = data[os.write(2, data):]


def fail_with(text: str) -> NoReturn:
    """Print `text` and exit immediately, without waiting for other threads."""
    report(f"{FAILURE}\n{text.rstrip()}")
    exit_process(1)


def fail(error: BaseException, remark: str = "") -> NoReturn:
    """Like `fail_with`, for the traceback of `error` and then `remark`."""
    package = os.path.dirname(__file__)
    frames = error.__traceback__
    while frames and frames.tb_next:
        if os.path.dirname(frames.tb_frame.f_code.co_filename) != package:
            break
        frames = frames.tb_next
    fail_with("".join(traceback.format_exception(type(error), error, frames)) + remark)
