"""Fails a host for exceptions and exits that would not reach the test function's caller.

Client libraries catch and log the exceptions of callbacks, and thread pools store those of tasks.
An exception that a library caught fails the test only if it is a failed assertion, because a test
may raise other exceptions on purpose.
"""

from __future__ import annotations

import concurrent.futures
import functools
import logging
import os
import sys
import threading
import traceback
from collections.abc import Callable
from typing import Any, NoReturn

from .output import WARNING, exit_process, fail, fail_with, report

EXITED = (
    "error: the host exited before its function returned\n"
    "hint: return from the function, or catch SystemExit as in pytest.raises(SystemExit)"
)


def _before(owner: object, name: str, hook: Callable[..., None]) -> None:
    """Call `hook` before each call of the method `name` of `owner`, with the same arguments."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def hooked(*arguments: Any, **options: Any) -> Any:
        hook(*arguments, **options)
        return original(*arguments, **options)

    setattr(owner, name, hooked)


def _is_assertion(error: object) -> bool:
    # `pytest.fail` and `pytest.raises` raise an exception that is not an AssertionError.
    pytest = sys.modules.get("pytest")
    return isinstance(error, (AssertionError, pytest.fail.Exception) if pytest else AssertionError)


def _watch_logging(test_file: str) -> None:
    """Examine the exceptions that code outside `test_file` catches and logs."""
    warned: set[str] = set()
    main_thread = threading.get_ident()

    def examine(error: BaseException | None) -> None:
        frames = list(traceback.walk_tb(error.__traceback__)) if error else []
        in_test = [line for frame, line in frames if frame.f_code.co_filename == test_file]
        if error is None or not frames or frames[0][0].f_code.co_filename == test_file:
            return
        if _is_assertion(error):
            fail(error)
        if in_test:
            place = f"{os.path.basename(test_file)}:{in_test[-1]}"
            text = f"a callback raised {type(error).__name__} at {place}, which was only logged"
            if text not in warned:
                warned.add(text)
                report(f"{WARNING} {text}")

    # A logger asks this first, so the hook also sees the calls that its level discards. In the
    # main thread, a warning is more likely a failed attempt of a retry helper than a callback's.
    def on_level_test(_: logging.Logger, level: int) -> None:
        is_main = threading.get_ident() == main_thread
        if level >= (logging.ERROR if is_main else logging.WARNING):
            examine(sys.exc_info()[1])

    _before(logging.Logger, "isEnabledFor", on_level_test)


def watch_pools() -> None:
    """Watch the pools of `multiprocessing`, if the test has imported that slow module."""
    def on_result(_: object, __: int, result: tuple[bool, Any]) -> None:
        if not result[0] and _is_assertion(result[1]):
            fail(result[1])

    if "multiprocessing" in sys.modules:
        from multiprocessing import pool

        for results in (pool.ApplyResult, pool.MapResult):
            _before(results, "_set", on_result)


def watch(test_file: str) -> None:
    """Install the hooks for the test that `test_file` defines."""
    def on_thread_error(arguments: threading.ExceptHookArgs) -> None:
        if arguments.exc_value and not isinstance(arguments.exc_value, SystemExit):
            fail(arguments.exc_value)

    def on_future_error(_: object, exception: BaseException) -> None:
        if _is_assertion(exception):
            fail(exception)

    def on_unraisable(arguments: Any) -> None:
        if _is_assertion(arguments.exc_value):
            fail(arguments.exc_value)

    host_process = os.getpid()

    def on_exit(status: int) -> NoReturn:
        # Forked children end this way too, and any other status fails the host anyway.
        if status % 256 == 0 and os.getpid() == host_process:
            fail_with("".join(traceback.format_stack(sys._getframe(1), 3)) + EXITED)
        exit_process(status)

    threading.excepthook = on_thread_error
    os._exit = on_exit
    _before(sys, "unraisablehook", on_unraisable)
    _before(concurrent.futures.Future, "set_exception", on_future_error)
    _watch_logging(test_file)
