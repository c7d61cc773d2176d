"""Runs `zabsim campaign`, follows its journal and measures its CPU time."""

import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from tasklib.cpu import tree_cpu_s
from tasklib.paths import SYSTEM_PATH

from .catalog import ROOT, CheckError

SHUTDOWN_TIMEOUT_S = 30


@dataclass(frozen=True)
class Failure:
    """A failed run. `text` has the form "CHECK: MESSAGE", and `run` counts from 1."""

    run: int
    seed: int
    fingerprint: str
    text: str
    circumstances: list[str]


class Campaign:
    """A campaign that runs until `close`. Its results go to `out`, and its output to OUT.log."""

    def __init__(self, zabsim: Path, scenario: Path, executables: Path, out: Path,
                 options: Sequence[str] = ()) -> None:
        self.runs = 0
        self.crashed_runs = 0
        self.cpu_s = 0.0
        self._journal = out / "campaign.jsonl"
        self._journal_offset = 0
        self._log = Path(f"{out}.log")
        # Programs inherit PATH and JAVA_HOME, so the caller's environment would change the runs.
        environment = {"PATH": f"{executables}:{SYSTEM_PATH}", "TMPDIR": tempfile.gettempdir()}
        self._environment = environment
        self._resume = [str(zabsim), "campaign", "--resume", "--out", str(out), "--no-shrink",
                        *(option for option in options if option.startswith("--after"))]
        with self._log.open("x") as log:
            # In its own process group, the campaign receives Ctrl-C only once, from `close`.
            self._process = subprocess.Popen(
                [zabsim, "campaign", scenario.relative_to(ROOT), "--jobs", "1", "--for", "1000h",
                 "--no-shrink", "--out", out, *options],
                cwd=ROOT, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                process_group=0)

    def poll(self) -> list[Failure]:
        """Updates the counters, and returns the failures since the previous call."""
        if (code := self._process.poll()) is not None:
            output = self._log.read_text(errors="replace").strip()
            raise CheckError(f"the campaign ended early with exit code {code}:\n{output}")
        failures = []
        for line in self._new_lines():
            if run := json.loads(line).get("run"):
                self.runs += 1
                self.crashed_runs += run["verdict"] == "crashed"
                if failure := run.get("failure"):
                    failures.append(Failure(self.runs, int(run["seed"], 16), failure["fingerprint"],
                                            f"{failure['check']}: {failure['message']}",
                                            failure.get("circumstances", {}).get("texts", [])))
        # A sample misses a process that is reaped during the scan.
        self.cpu_s = max(self.cpu_s, tree_cpu_s(self._process.pid))
        return failures

    def _new_lines(self) -> list[bytes]:
        if not self._journal.exists():
            return []
        with self._journal.open("rb") as journal:
            journal.seek(self._journal_offset)
            *lines, incomplete = journal.read().split(b"\n")
            self._journal_offset = journal.tell() - len(incomplete)
        return lines

    def close(self) -> None:
        """Interrupts the campaign, and lets it write its summary and save its failures."""
        self._process.send_signal(signal.SIGINT)
        try:
            self._process.wait(SHUTDOWN_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        # An interrupted campaign has too little time to save the run of a large system.
        with self._log.open("a") as log:
            subprocess.run([*self._resume, "--for", "1ms"], cwd=ROOT, env=self._environment,
                           stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=False)
