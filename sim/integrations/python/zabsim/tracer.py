"""Records the lines that a host executes, for `host_coverage`.

coverage.py saves its data at exit, which a crashed or endless host never reaches. This tracer
instead appends each new *arc* to a real file immediately. As in coverage.py, an arc is a pair of
consecutively executed lines, and a function's negated first line represents its entry and exit.
"""

from __future__ import annotations

import functools
import json
import os
import sys
import threading
from opcode import opname
from types import FrameType
from typing import Any

#: The variable that names the file. Each line is a JSON list: source file, module and arc.
OUTPUT = "ZABSIM_COVERAGE"
#: The variable that lists the installed packages to trace, separated by spaces.
PACKAGES = "ZABSIM_COVERAGE_PACKAGES"


def _is_suspended(frame: FrameType) -> bool:
    """Whether the frame's `return` event is a `yield` or an `await`."""
    names = [opname[code] for code in frame.f_code.co_code[frame.f_lasti:frame.f_lasti + 4:2]]
    return names[0] in ("YIELD_VALUE", "RESUME") or names[1:] == ["YIELD_FROM"]


def start() -> None:
    """Trace this thread and all new threads, if the run measures coverage."""
    if OUTPUT not in os.environ:
        return
    output = open(os.environ[OUTPUT], "ab", buffering=0)
    packages = os.environ[PACKAGES].split()
    ignored = ("<", os.path.dirname(os.__file__) + "/", os.path.dirname(__file__) + "/")
    # The test may patch `json.dumps`.
    encode = json.JSONEncoder().encode

    @functools.lru_cache(None)
    def is_traced(file: str) -> bool:
        for directory in ("/site-packages/", "/dist-packages/"):
            if directory in file:
                return file.split(directory)[-1].split("/")[0].split(".")[0] in packages
        return not file.startswith(ignored)

    @functools.lru_cache(None)
    def record(file: str, module: str | None, source: int, target: int) -> None:
        output.write(f"{encode([file, module, source, target])}\n".encode())

    def on_call(frame: FrameType, _event: str, _argument: object) -> Any:
        file = frame.f_code.co_filename
        # A resumed generator keeps its trace function, and so its last line.
        if frame.f_trace or not is_traced(file):
            return frame.f_trace
        module = frame.f_globals.get("__name__")
        last = entry = -frame.f_code.co_firstlineno

        def on_event(frame: FrameType, event: str, _argument: object) -> Any:
            nonlocal last
            if event == "line" and frame.f_lineno:
                record(file, module, last, frame.f_lineno)
                last = frame.f_lineno
            elif event == "return" and not _is_suspended(frame):
                record(file, module, last, entry)
            return frame.f_trace

        return on_event

    threading.settrace(on_call)
    sys.settrace(on_call)
