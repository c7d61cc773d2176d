"""Fails a host for exceptions and exits that would not reach the test function's caller.

Client libraries catch and log the exceptions of callbacks, and `multiprocessing` prints those of
child processes. Such an exception fails the test only if it is a failed assertion or a callback's
programming error, because a test may raise other exceptions on purpose. `stored_failures` covers
futures, tasks and pools.
"""

from __future__ import annotations

import functools
import logging
import os
import sys
import threading
import traceback
from collections.abc import Callable
from typing import Any, NoReturn

from . import output, stored_failures, tracer
from .hooks import before, describe, is_assertion, on_import
from .output import WARNING, exit_process, fail, fail_with, report_once

# No test raises these on purpose.
MISTAKES = (NameError, AttributeError, TypeError)

EXITED = (
    "error: the host exited before its function returned\n"
    "hint: return from the function, or catch SystemExit as in pytest.raises(SystemExit)"
)


def _watch_logging(test_file: str) -> None:
    """Examine the exceptions that code outside `test_file` catches and logs."""
    main_thread = threading.get_ident()

    def examine(error: BaseException | None) -> None:
        frames = traceback.walk_tb(error.__traceback__ if error else None)
        files = [frame.f_code.co_filename for frame, _ in frames]
        if error is None or not files or files[0] == test_file:
            return
        if is_assertion(error) or (test_file in files and isinstance(error, MISTAKES)):
            fail(error)
        if test_file in files:
            text = describe(error, test_file)
            report_once(f"{WARNING} a callback raised {text}, which was only logged")

    # A logger asks this first, so the hook also sees the calls that its level discards. In the
    # main thread, a warning is more likely a failed attempt of a retry helper than a callback's.
    def on_level_test(_: logging.Logger, level: int) -> None:
        is_main = threading.get_ident() == main_thread
        if level >= (logging.ERROR if is_main else logging.WARNING):
            examine(sys.exc_info()[1])

    # An event loop logs outside the `except` block, and passes the exception as an argument.
    def on_error(logger: logging.Logger, /, *_: object, **options: Any) -> None:
        error = options.get("exc_info")
        if logger.name == "asyncio" and isinstance(error, tuple) and error[1] is not None:
            stored_failures.check_logged(error[1])

    before(logging.Logger, "isEnabledFor", on_level_test)
    before(logging.Logger, "error", on_error)


def _run_child(run: Callable[[], None], test_file: str, host_process: int) -> None:
    """Call the `run` method of a `multiprocessing.Process`, in the child."""
    # Only the start method `fork` inherits the hooks.
    if output.host_process != host_process:
        output.host_process = host_process
        watch(test_file)
        tracer.start()
    try:
        run()
    except BaseException as error:
        if is_assertion(error):
            fail(error)
        if isinstance(error, Exception):
            report_once(f"{WARNING} a child process raised {describe(error, test_file)}")
        raise


def _watch_children(test_file: str, module: Any) -> None:
    original = module.BaseProcess.start

    @functools.wraps(original)
    def start(process: Any) -> None:
        # An attribute reaches the child with every start method, and also wraps a subclass's `run`.
        process.run = functools.partial(_run_child, process.run, test_file, output.host_process)
        try:
            original(process)
        finally:
            del process.run

    module.BaseProcess.start = start


def _watch_gather(module: Any) -> None:
    """Fail at an assertion that `asyncio.gather` returns instead of raising."""
    original = module.gather

    def on_done(future: Any) -> None:
        if not future.cancelled() and future.exception() is None:
            for error in filter(is_assertion, future.result()):
                fail(error)

    @functools.wraps(original)
    def gather(*tasks: Any, **options: Any) -> Any:
        future = original(*tasks, **options)
        if options.get("return_exceptions"):
            future.add_done_callback(on_done)
        return future

    module.gather = gather


def watch(test_file: str) -> None:
    """Install the hooks for the test that `test_file` defines."""
    def on_thread_error(arguments: threading.ExceptHookArgs) -> None:
        if isinstance(error := arguments.exc_value, SystemExit):
            if error.code not in (None, 0):
                text = describe(error, test_file)
                report_once(f"{WARNING} a thread raised {text}, which ended only that thread")
        elif error is not None:
            fail(error)

    def on_unraisable(arguments: Any) -> None:
        if is_assertion(arguments.exc_value):
            fail(arguments.exc_value)

    def on_exit(status: int) -> NoReturn:
        # Forked children end this way too, and any other status fails the host anyway.
        if status % 256 == 0 and os.getpid() == output.host_process:
            fail_with("".join(traceback.format_stack(sys._getframe(1), 3)) + EXITED)
        exit_process(status)

    threading.excepthook = on_thread_error
    os._exit = on_exit
    before(sys, "unraisablehook", on_unraisable)
    on_import("multiprocessing.process", functools.partial(_watch_children, test_file))
    on_import("asyncio", _watch_gather)
    stored_failures.watch(test_file)
    _watch_logging(test_file)
