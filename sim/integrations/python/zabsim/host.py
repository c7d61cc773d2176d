"""The part of a simulated test that runs inside the simulation, once on each host."""

from __future__ import annotations

import base64
import contextlib
import gc
import importlib
import importlib.util
import inspect
import os
import pickle
import sys
import threading
import traceback
from collections import Counter
from collections.abc import Awaitable, Iterator
from types import ModuleType
from typing import Any

# Output lines that the scenario's claim patterns and the failure message look for.
CLAIM = "zabsim: claim"
RELEASE = "zabsim: release"
SESSION_CLAIM = "zabsim: session claim"
SESSION_RELEASE = "zabsim: session release"
FAILURE = "zabsim: uncaught exception"


class Host:
    """The simulated machine on which a test function runs."""

    def __init__(self, name: str, connect: str) -> None:
        #: The host name, such as `host-2`.
        self.name = name
        #: The ensemble's connection string.
        self.connect = connect
        self._depths: Counter[tuple[str, bool]] = Counter()
        self._lock = threading.Lock()

    @contextlib.contextmanager
    def claim(self, what: str, *, with_session: bool = False) -> Iterator[None]:
        """Hold `what` during a `with` block. The run fails if two hosts hold it concurrently.

        With `with_session`, the claim also ends when the host's newest session ends. Nested
        claims of one name last until the outermost block ends.
        """
        if not what or not what.isprintable() or what != what.strip():
            raise ValueError(f"invalid claim name {what!r}: expected one trimmed, nonempty line")
        start, end = (SESSION_CLAIM, SESSION_RELEASE) if with_session else (CLAIM, RELEASE)
        with self._lock:
            self._depths[what, with_session] += 1
            _report(f"{start} {what}")
        try:
            yield
        finally:
            with self._lock:
                self._depths[what, with_session] -= 1
                if not self._depths[what, with_session]:
                    _report(f"{end} {what}")


def _report(text: str) -> None:
    # Writes to the descriptor, because the test may have replaced `sys.stderr`.
    data = f"{text}\n".encode(errors="backslashreplace")
    while data:
        data = data[os.write(2, data):]


def _fail(error: BaseException) -> None:
    """Print the traceback and exit immediately, without waiting for other threads."""
    frames = error.__traceback__
    while frames and frames.tb_next and frames.tb_frame.f_code.co_filename == __file__:
        frames = frames.tb_next
    text = "".join(traceback.format_exception(type(error), error, frames))
    _report(f"{FAILURE}\n{text.rstrip()}")
    os._exit(1)


def _import(name: str, file: str) -> ModuleType:
    """Import the test's module, which is not on `sys.path` with `--import-mode=importlib`."""
    with contextlib.suppress(ModuleNotFoundError):
        found = importlib.util.find_spec(name)
        if found and found.origin == file:
            return importlib.import_module(name)
    spec = importlib.util.spec_from_file_location(name, file)
    if spec is None or spec.loader is None:
        raise ImportError(f"cannot import {file}")
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def _run(program: str, host: Host) -> None:
    test = pickle.loads(base64.b64decode(os.environ["ZABSIM_TEST"]))
    owner: Any = _import(test["module"], test["file"])
    for name in test["classes"]:
        owner = getattr(owner, name)
    functions = getattr(owner, test["function"]).zabsim_functions
    function = functions[program]
    if test["classes"] and program == next(iter(functions)):
        function = function.__get__(owner())
    values = {"host": host, **pickle.loads(test["parameters"])}
    wanted = inspect.signature(function).parameters
    result = function(**{name: value for name, value in values.items() if name in wanted})
    if inspect.iscoroutine(result):
        _run_async(result)


def _run_async(test: Awaitable[object]) -> None:
    """Run a coroutine. Also fail if a task raises an exception that no code retrieves."""
    # Importing asyncio is slow, and every host of every run would pay for it.
    import asyncio

    def on_error(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        if "exception" in context:
            _fail(context["exception"])
        loop.default_exception_handler(context)

    async def run() -> None:
        asyncio.get_running_loop().set_exception_handler(on_error)
        await test

    asyncio.run(run())
    # A task reports an unretrieved exception only when it is destroyed.
    gc.collect()


def main() -> None:
    """Run one function of the test. The arguments are the program, host name and servers."""
    program, name, connect = sys.argv[1:]

    def on_thread_error(arguments: threading.ExceptHookArgs) -> None:
        if arguments.exc_value and not isinstance(arguments.exc_value, SystemExit):
            _fail(arguments.exc_value)

    threading.excepthook = on_thread_error
    try:
        _run(program, Host(name, connect))
    except SystemExit:
        raise
    except BaseException as error:
        _fail(error)
