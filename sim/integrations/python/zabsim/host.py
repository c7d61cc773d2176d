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
import re
import signal
import sys
import threading
import traceback
import warnings
from collections import Counter
from collections.abc import Iterator
from types import ModuleType
from typing import Any

from . import assertions, lost_failures, output, stored_failures, tracer, warm_up
from .hooks import after, before
from .output import CLAIM, CREATED, RELEASE, SESSION_CLAIM, SESSION_RELEASE, fail, fail_with, report

NOT_ENTERED = (
    'the claim "{what}" was never entered, so no host held it\n'
    'hint: write `with host.claim("{what}"):`'
)
MILLISECONDS = {"ms": 1, "s": 1000, "m": 60_000}
GRACE_MS_MAX = 86_400_000


def _grace_prefix(grace: str | None) -> str:
    """Return the text before a claim's line that gives the simulator its grace period."""
    if grace is None:
        return ""
    found = re.fullmatch(r"(\d*\.?\d+)(ms|s|m)", str(grace))
    if not found or (ms := round(float(found[1]) * MILLISECONDS[found[2]])) > GRACE_MS_MAX:
        raise ValueError(f'invalid grace {grace!r}: expected at most a day, as in "1200ms" or "2s"')
    return f"[grace {ms}ms] "


class _Intent:
    """A claim that the test has created. Fails the host if it is dropped before it is entered."""

    def __init__(self, what: str) -> None:
        self.what = what
        self.is_pending = True
        caller = sys._getframe(2)
        self._place = (caller.f_code.co_filename, caller.f_lineno)

    def __del__(self) -> None:
        if self.is_pending:
            file, line = self._place
            fail_with(f'  File "{file}", line {line}\nerror: {NOT_ENTERED.format(what=self.what)}')


class Host:
    """The simulated machine on which a test function runs."""

    def __init__(self, name: str, connect: str) -> None:
        #: The host name, such as `host-2`.
        self.name = name
        #: The ensemble's connection string.
        self.connect = connect
        self._depths: Counter[tuple[str, bool]] = Counter()
        self._lock = threading.Lock()

    def claim(
        self, what: str, *, with_session: bool = False, grace: str | None = None
    ) -> contextlib._GeneratorContextManager[None]:
        """Hold `what` during a `with` block. The run fails if two hosts hold it concurrently.

        With `with_session`, the claim also ends when the host's newest session ends. Nested
        claims of one name last until the outermost block ends. A claim that is never entered
        fails the test.

        `grace` is the time that the host may take to notice a lost claim after a pause or a
        session expiry. The default is "100ms".
        """
        if not what or not what.isprintable() or what != what.strip():
            raise ValueError(f"invalid claim name {what!r}: expected one trimmed, nonempty line")
        prefix = _grace_prefix(grace)
        with self._lock:
            # An endless function may never drop the claim, so the test driver checks it too.
            if (what, with_session) not in self._depths:
                self._depths[what, with_session] = 0
                report(f"{CREATED} {what}")
        return self._hold(_Intent(what), with_session, prefix)

    @contextlib.contextmanager
    def _hold(self, intent: _Intent, with_session: bool, prefix: str) -> Iterator[None]:
        what, intent.is_pending = intent.what, False
        start, end = (SESSION_CLAIM, SESSION_RELEASE) if with_session else (CLAIM, RELEASE)
        with self._lock:
            self._depths[what, with_session] += 1
            report(f"{prefix}{start} {what}")
        try:
            yield
        finally:
            with self._lock:
                self._depths[what, with_session] -= 1
                if not self._depths[what, with_session]:
                    report(f"{end} {what}")


def _import(name: str, file: str, patterns: list[str]) -> ModuleType:
    """Import the test's module, which is not on `sys.path` with `--import-mode=importlib`.

    `patterns` select the other files whose assertions show values. If it is empty, no file's do.
    """
    if patterns:
        assertions.rewrite_on_import(file, patterns)
    with contextlib.suppress(ModuleNotFoundError):
        found = importlib.util.find_spec(name)
        if found and found.origin == file:
            return importlib.import_module(name)
    loader = assertions.Loader(name, file) if patterns else None
    # The type stubs still ask for `load_module`, which Python 3.15 has removed.
    spec = importlib.util.spec_from_file_location(
        name, file, loader=loader)  # type: ignore[arg-type]
    if spec is None or spec.loader is None:
        raise ImportError(f"cannot import {file}")
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def _run(program: str, host: Host) -> None:
    test = pickle.loads(base64.b64decode(os.environ["ZABSIM_TEST"]))
    # Scenarios that older versions saved have the key "file", and lack "rewrite".
    file = test.get("file") or os.environ["ZABSIM_TEST_FILE"]
    lost_failures.watch(file)
    with warm_up.shared():
        owner: Any = _import(test["module"], file, test.get("rewrite", []))
    # pytest's process has already measured the import.
    tracer.start()
    for each in pickle.loads(test["warnings"]) if "warnings" in test else []:
        warnings.filterwarnings(*each)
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
        # Importing asyncio is slow, and every host of every run would pay for it.
        import asyncio

        asyncio.run(result)
        # A plain asyncio future reports an unretrieved exception only when it is destroyed.
        gc.collect()


def _was_terminated(error: SystemExit) -> bool:
    """Whether the SIGTERM handler raised `error`, as it may when a fault restarts the host."""
    handler = getattr(signal.getsignal(signal.SIGTERM), "__code__", None)
    return any(frame.f_code is handler for frame, _ in traceback.walk_tb(error.__traceback__))


def main() -> None:
    """Run one function of the test. The arguments are the program, host name and servers."""
    program, name, connect = sys.argv[1:]
    # The test may redirect stdout. A line on stderr would become the reason of a silent crash.
    process, stdout = os.getpid(), os.dup(1)
    identity = os.fstat(stdout)

    def report_progress(line: str) -> None:
        if os.getpid() != process:
            return
        # The test may have closed the descriptor, and opened a file with its number.
        with contextlib.suppress(OSError):
            if os.path.samestat(identity, os.fstat(stdout)):
                report(line, stdout)
                return
        report(line)

    def allow_exit(*_: object, **__: object) -> None:
        # The test may have left an unfinished line.
        report_progress(f"\n{output.RETURNED}")

    # Native code can exit without running any hook, so the driver requires both lines.
    report_progress(output.STARTED)
    for function in ("execv", "execve"):
        before(os, function, allow_exit)
        after(os, function, lambda _: report_progress(output.STARTED))
    try:
        _run(program, Host(name, connect))
    except SystemExit as error:
        if os.getpid() != process or _was_terminated(error):
            stored_failures.excuse_all()
            allow_exit()
            raise
        fail(error, lost_failures.EXITED)
    except BaseException as error:
        fail(error)
    allow_exit()
