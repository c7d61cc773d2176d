"""A simulated ZooKeeper ensemble for tests: real clients connect to it, it breaks on command, and it judges what they were told."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from typing import Any

from .failure import commands
from .host import Host
from .regressions import verify
from .simulation import simulate
from .toolchain import command

__all__ = ["Ensemble", "Host", "Refused", "Violation", "command", "simulate", "verify"]

# The shell removes the saved run even if the test process is killed. It keeps a run that failed or
# that `Ensemble.keep_run` has marked.
START = """trap : INT TERM
directory=$1
shift
mkdir -m 700 "$directory" || exit
"$@" --out "$directory/run" || touch "$directory/keep"
test -e "$directory/keep" && test -e "$directory/run/run.json" || rm -rf "$directory"
"""


class Refused(Exception):
    """A command that cannot be done, and why."""


class Violation(AssertionError):
    """A test that did not pass: clients were told what ZooKeeper never says, or two held at once what they claimed."""


def seconds(span: str) -> float:
    """`200ms`, `5s` or `1m` as a number."""
    found = re.fullmatch(r"(\d+)(ms|s|m)", span)
    if not found:
        raise ValueError(f"{span!r} is no time; expected 200ms, 5s or 1m")
    return int(found[1]) * {"ms": 0.001, "s": 1, "m": 60}[found[2]]


class Ensemble:
    """A `zabsim serve`, with three servers unless `options` say otherwise.

    `connect` is what clients take: `KazooClient(ensemble.connect)`.
    """

    connect: str

    def __init__(self, *options: str) -> None:
        self._directory = os.path.join(tempfile.gettempdir(), f"zabsim-{os.urandom(6).hex()}")
        words = ["sh", "-c", START, "sh", self._directory, command(), "serve", "--port", "0", "--json", "--until-stdin-closes", *options]
        self._errors = tempfile.TemporaryFile("w+")
        # Ctrl-C is for the tests: they still ask for verdicts after it.
        self._process = subprocess.Popen(
            words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._errors, text=True, start_new_session=True)
        line = self._process.stdout.readline()
        if not line:
            with self._process, self._errors:
                self._process.wait()
                raise RuntimeError(f"zabsim serve did not start: {self._complaints()}")
        ready = json.loads(line)
        self._has_test = self._has_failed = False
        self.connect, self.servers, self._control = ready["connect"], ready["servers"], ready["control"]

    def control(self, *lines: str) -> Any:
        """Asks for a fault, or whatever `zabsim control` can: `control('crash = "leader"', 'for = "5s"')`."""
        request = urllib.request.Request(
            f"http://{self._control}/", "\n".join(lines).encode(),
            {"Content-Type": "application/toml", "Zabsim-Control": "1"})
        # Whatever proxy is set, this stays on the machine.
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(request) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            raise Refused(json.load(error).get("error", str(error))) from None

    def claim(self, what: str, who: str) -> None:
        """From now on `who` holds `what`. Two at once are a violation."""
        self.control(f"claim {what} {who}")

    def release(self, what: str, who: str) -> None:
        """`who` holds it no longer."""
        try:
            self.control(f"release {what} {who}")
        except Refused:
            # The end of a test has released everything, and what cleans up behind it comes late.
            if self._has_test:
                raise

    def wait(self, span: str) -> None:
        """Lets time pass: `wait("200ms")`."""
        time.sleep(seconds(span))

    def begin(self, test: str) -> None:
        """A test begins with an empty tree, without faults, sessions and claims."""
        self.close()
        self.control("reset")
        self.control("wait leader")
        self.control(f"begin {test}")
        self._has_test = True

    def end(self) -> None:
        """The test ends, if there is one; raises `Violation` unless everything was right that clients were told and claimed."""
        if self._has_test:
            self._has_test = False
            self._judge(self.control("end"))

    def close(self) -> None:
        """Ends a test whose verdict nobody wants."""
        if self._has_test:
            self._has_test = False
            self.control("end")

    def keep_run(self) -> str:
        """Keep the run, which is saved when the ensemble stops, and return the commands for it."""
        try:
            open(os.path.join(self._directory, "keep"), "w").close()
        except OSError as error:
            return f"cannot keep the run: {error}"
        saved = os.path.join(self._directory, "run")
        return f"saved when the ensemble stops: {saved}\n{commands(saved)}"

    def stop(self) -> Any:
        """Ends the ensemble. What it says of the whole run, as `run.json` has it."""
        with self._process, self._errors:
            if self._process.poll() is None:
                os.killpg(self._process.pid, signal.SIGINT)
            report = self._process.stdout.read()
            if not report:
                raise RuntimeError(f"zabsim serve ended without a verdict: {self._complaints()}")
            return json.loads(report)

    def _judge(self, told: Any, where: str = "") -> None:
        if told["verdict"] != "pass":
            self._has_failed = True
            why = told.get("violation") or {"check": told["verdict"], "message": told.get("why", "")}
            raise Violation(f"{where}{why['check']}: {why['message']}\n\n{self.keep_run()}")

    def _complaints(self) -> str:
        self._errors.seek(0)
        return self._errors.read().strip()

    def __enter__(self) -> Ensemble:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        report = self.stop()
        # No test has told what was wrong outside of them.
        if kind is None and not self._has_failed:
            self._judge(report, "outside of tests, ")
