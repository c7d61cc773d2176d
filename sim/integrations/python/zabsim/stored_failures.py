"""Fails a host for an exception that a future, task or pool result stores and no code retrieves.

An exception is lost once its holder is destroyed or the host exits. Before that, the test may still
retrieve it. An endless or crashed host reaches neither point, so hosts also report what was stored
and retrieved, and the test driver warns about the difference.
"""

from __future__ import annotations

import atexit
import functools
import os
import sys
import weakref
from typing import Any

from .hooks import after, before, describe, is_assertion, on_import
from .output import RETRIEVED, STORED, fail, report_once, was_reported

LOST = "error: no code retrieved this exception\nhint: await the task, or call result() or get()"

# The failed outcomes by `id`, oldest first. Only their holders keep them alive.
_pending: weakref.WeakValueDictionary[int, _Stored] = weakref.WeakValueDictionary()
# The failed asyncio tasks. Their C implementation allows no hooks, so `_poll_tasks` examines them.
_tasks: dict[weakref.ref[Any], str] = {}
_test_file = ""
_is_excused = False


class _Stored:
    """The outcome of one future or pool result. It is destroyed with that holder."""

    def __init__(self) -> None:
        self.is_abandoned = False
        self._error: BaseException | None = None
        self._process = os.getpid()
        self._text = ""

    def store(self, error: BaseException) -> None:
        # SystemExit is not a failure in a thread either.
        if self._error is None and not isinstance(error, SystemExit):
            self._error, self._text = error, describe(error, _test_file)
            _pending[id(self)] = self
            report_once(f"{STORED} {self._text}")

    def retrieve(self) -> None:
        if self._error is not None:
            self._error = None
            report_once(f"{RETRIEVED} {self._text}")

    def check(self) -> None:
        # A forked child has a copy of its parent's futures.
        if self._error is None or _is_excused or self._process != os.getpid():
            return
        # A timeout cancels a future, and `Executor.map` cancels those after the first failure. The
        # caller cannot retrieve their exceptions, so only an unexpected assertion counts.
        is_expected = not is_assertion(self._error) or was_reported(f"{RETRIEVED} {self._text}")
        if not (self.is_abandoned and is_expected):
            fail(self._error, LOST)

    def __del__(self) -> None:
        if self._error is not None:
            self.check()


def _outcome(holder: object) -> _Stored:
    stored: _Stored = vars(holder).setdefault("_zabsim_outcome", _Stored())
    return stored


def _watch_futures(module: Any) -> None:
    def on_error(future: Any, exception: BaseException | None) -> None:
        if exception is not None and not future.done():
            _outcome(future).store(exception)

    def on_read(future: Any) -> None:
        if future.done():
            _outcome(future).retrieve()

    def on_inspect(future: Any) -> None:
        # `wait(return_when=FIRST_EXCEPTION)` calls `exception()`, but does not pass on the result.
        if sys._getframe(2).f_globals is not vars(module):
            on_read(future)

    def on_cancel(future: object) -> None:
        _outcome(future).is_abandoned = True

    before(module.Future, "set_exception", on_error)
    before(module.Future, "cancel", on_cancel)
    after(module.Future, "result", on_read)
    after(module.Future, "exception", on_inspect)
    # Since Python 3.15, asyncio copies the outcome of a wrapped future with this method.
    if hasattr(module.Future, "_get_snapshot"):
        after(module.Future, "_get_snapshot", on_read)


def _watch_pools(module: Any) -> None:
    def on_result(holder: Any, _: int, result: tuple[bool, Any]) -> None:
        if not result[0] and not holder._error_callback:
            _outcome(holder).store(result[1])

    def on_read(holder: Any) -> None:
        if holder.ready():
            _outcome(holder).retrieve()

    before(module.ApplyResult, "_set", on_result)
    before(module.MapResult, "_set", on_result)
    after(module.ApplyResult, "get", on_read)
    after(module.ApplyResult, "successful", on_read)


def _watch_tasks(module: Any) -> None:
    def on_done(task: Any) -> None:
        # `exception()` would mark the exception as retrieved.
        if task._log_traceback and not isinstance(task._exception, SystemExit):
            text = describe(task._exception, _test_file)
            report_once(f"{STORED} {text}")
            _tasks[weakref.ref(task)] = text

    def watch_results(name: str) -> None:
        original = getattr(module.BaseEventLoop, name)

        @functools.wraps(original)
        def start(*arguments: Any, **options: Any) -> Any:
            task = original(*arguments, **options)
            task.add_done_callback(on_done)
            return task

        setattr(module.BaseEventLoop, name, start)

    watch_results("create_task")
    watch_results("run_in_executor")
    before(module.BaseEventLoop, "_run_once", lambda _: _poll_tasks())


def _poll_tasks() -> list[BaseException]:
    """Report the tasks whose exceptions were retrieved, and return the other exceptions."""
    errors = []
    for reference, text in list(_tasks.items()):
        task = reference()
        if task is not None and task._log_traceback:
            errors.append(task._exception)
        else:
            # asyncio logs the exception of a task that is destroyed before it is retrieved.
            _tasks.pop(reference, None)
            report_once(f"{RETRIEVED} {text}")
    return errors


def _check_all(process: int) -> None:
    for stored in list(_pending.values()):
        stored.check()
    if (errors := _poll_tasks()) and not _is_excused and os.getpid() == process:
        fail(errors[0], LOST)


def check_logged(error: BaseException) -> None:
    """Fail for an exception that an event loop logs, such as that of a destroyed task."""
    if not _is_excused:
        fail(error)


def excuse_all() -> None:
    """Stop failing the host, because a fault interrupts the code that would retrieve exceptions."""
    global _is_excused
    _is_excused = True


def watch(test_file: str) -> None:
    """Install the hooks for the test that `test_file` defines."""
    global _test_file
    _test_file = test_file
    on_import("concurrent.futures._base", _watch_futures)
    on_import("multiprocessing.pool", _watch_pools)
    on_import("asyncio.base_events", _watch_tasks)
    # Runs after the last thread ends, because a thread may retrieve after the function returns.
    atexit.register(_check_all, os.getpid())
