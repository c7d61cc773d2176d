"""Attaches pdb to all threads of a running program.

zabsim runs this code in a new thread of the program, and defines the descriptors INPUT and OUTPUT.
The first prompt shows the main thread. While a prompt is open, every other thread stops at its
next line.
"""

from __future__ import annotations

import pdb
import sys
import threading
import time
import traceback
from types import FrameType
from typing import Any, NoReturn

commands = open(globals()["INPUT"], encoding="utf-8", errors="replace")  # noqa: SIM115
output = open(globals()["OUTPUT"], "w", encoding="utf-8", errors="replace")  # noqa: SIM115
OWN_THREAD = threading.get_ident()
# Held by the thread that runs the debugger's code.
lock = threading.RLock()


def leave() -> NoReturn:
    """Ask zabsim to end the run, with a zero byte, and wait for that."""
    output.write("\0")
    output.flush()
    while True:
        time.sleep(3600)


def program_frames() -> dict[int, FrameType]:
    """Return the innermost frame of the program's own code in each thread, by thread ID."""
    frames = {}
    for ident, innermost in sys._current_frames().items():
        frames[ident] = innermost
        for frame, _ in traceback.walk_stack(innermost):
            if frame.f_back and frame.f_code in (dispatch.__code__, start_tracing.__code__):
                frames[ident] = frame.f_back
    frames.pop(OWN_THREAD, None)
    return frames


def thread_list() -> list[tuple[int, str]]:
    """Return the ID and name of each thread, starting with the main thread."""
    names = {thread.ident: thread.name for thread in threading.enumerate()}
    main = threading.main_thread().ident
    idents = sorted(program_frames(), key=lambda ident: (ident != main, -ident))
    return [(ident, names.get(ident, "unnamed")) for ident in idents]


class Debugger(pdb.Pdb):
    """A pdb whose breakpoints apply to all threads, and whose steps apply to the selected one."""

    selected = 0

    def stop_here(self, frame: FrameType) -> bool:
        return threading.get_ident() == self.selected and super().stop_here(frame)

    def set_continue(self) -> None:
        # pdb would stop tracing if there is no breakpoint, and `botframe` never runs again.
        self._set_stopinfo(self.botframe, None, -1)  # type: ignore[attr-defined]

    def interaction(self, frame: FrameType | None, error: Any) -> None:
        if threading.get_ident() != OWN_THREAD:
            self.selected = threading.get_ident()
        super().interaction(frame, error)
        # A function that is already running may have a new breakpoint.
        for innermost in program_frames().values():
            for running, _ in traceback.walk_stack(innermost):
                running.f_trace = dispatch

    def do_thread(self, argument: str) -> None:
        """thread [number]
        List the threads, or select one.
        """
        threads = thread_list()
        if not argument:
            for number, (ident, name) in enumerate(threads, 1):
                self.message(f"{'*' if ident == self.selected else ' '} {number} {name}")
        elif argument.isdecimal() and 1 <= int(argument) <= len(threads):
            self.selected = threads[int(argument) - 1][0]
            self.setup(program_frames()[self.selected], None)
            self.print_stack_entry(self.stack[self.curindex])
        else:
            self.error(f"expected a thread number from 1 to {len(threads)}")

    def do_quit(self, arg: str) -> NoReturn:
        """quit
        End the run and exit.
        """
        leave()

    def do_EOF(self, arg: str) -> NoReturn:
        """EOF
        End the run and exit.
        """
        self.message("")
        leave()

    do_q = do_exit = do_quit


def dispatch(frame: FrameType, event: str, argument: Any) -> Any:
    """The trace function of all threads."""
    with lock:
        return dispatch if debugger.trace_dispatch(frame, event, argument) is not None else None


def start_tracing(_object: Any, frame: FrameType, event: int, _argument: Any) -> int:
    """The C trace function that each thread runs once, to install `dispatch` for itself."""
    line_event = 2
    sys.settrace(dispatch)
    if event == line_event:
        dispatch(frame, "line", None)
    return 0


def trace_all_threads() -> object:
    """Install `dispatch` in all other threads. The caller must keep the result alive."""
    if sys.version_info >= (3, 12):
        threading.settrace_all_threads(dispatch)
        sys.settrace(None)
        return None
    import ctypes

    def function(name: str, result: Any, *arguments: Any) -> Any:
        return ctypes.PYFUNCTYPE(result, *arguments)((name, ctypes.pythonapi))

    threading.settrace(dispatch)
    pointer, integer = ctypes.c_void_p, ctypes.c_int
    callback_type = ctypes.PYFUNCTYPE(integer, pointer, ctypes.py_object, integer, pointer)
    callback = callback_type(start_tracing)
    set_trace = function("_PyEval_SetTrace", integer, pointer, callback_type, pointer)
    own = function("PyThreadState_Get", pointer)()
    interpreter = function("PyInterpreterState_Get", pointer)()
    state = function("PyInterpreterState_ThreadHead", pointer, pointer)(interpreter)
    while state:
        if state != own:
            set_trace(state, callback, None)
        state = function("PyThreadState_Next", pointer, pointer)(state)
    return callback


# pdb would import readline, which may write to the program's stdout.
sys.modules.setdefault("readline", None)  # type: ignore[arg-type]
try:
    debugger = Debugger(stdin=commands, stdout=output, nosigint=True, readrc=False)
    debugger.reset()
    debugger.botframe = sys._getframe()
    debugger.set_continue()
    with lock:
        callback = trace_all_threads()
        debugger.selected = thread_list()[0][0]
        debugger.interaction(program_frames()[debugger.selected], None)
except Exception:
    output.write(f"pdb failed in Python {sys.version.split()[0]}:\n{traceback.format_exc()}")
    leave()
