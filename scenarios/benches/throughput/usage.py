"""Measures the CPU time, wall time and memory of a command and all its descendants.

The caller becomes a subreaper, so it also waits for orphans such as checkpoints and daemons. It
must have no other children. Linux discards the CPU time of a child whose parent ignores SIGCHLD.
"""

import ctypes
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3] / "tests/xtask/scripts"))
from tasklib.cpu import reaped_cpu_s as reaped_cpu_s

PR_SET_CHILD_SUBREAPER = 36
SAMPLE_INTERVAL_MAX_S = 2.0
ORPHAN_TIMEOUT_S = 10.0

Command = Sequence[str | Path]


class InvalidMeasurement(Exception):
    """A command did not do the work that was to be measured."""


@dataclass(frozen=True)
class Usage:
    cpu_s: float
    wall_s: float
    # The largest sampled sum of proportional set sizes. It excludes unmapped files in a tmpfs.
    peak_mib: float

    def per_run(self, runs: int) -> Usage:
        return Usage(self.cpu_s / runs, self.wall_s / runs, self.peak_mib)

    def __str__(self) -> str:
        return f"{self.cpu_s:.2f} s CPU, {self.wall_s:.2f} s wall, peak {self.peak_mib:.0f} MiB"


def adopt_orphans() -> None:
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise OSError(ctypes.get_errno(), "cannot become a subreaper")


def descendants() -> list[int]:
    children: dict[int, list[int]] = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError):
            parent = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[1]
            children.setdefault(int(parent), []).append(int(pid))
    found = [os.getpid()]
    for ancestor in found:
        found.extend(children.pop(ancestor, []))
    return found[1:]


def kill(pids: list[int]) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def reap_all(timeout_s: float = ORPHAN_TIMEOUT_S) -> None:
    """Wait for every descendant, and kill those that outlast the timeout."""
    deadline = time.monotonic() + timeout_s
    with suppress(ChildProcessError):
        while True:
            if os.waitpid(-1, os.WNOHANG)[0] == 0:
                if time.monotonic() >= deadline:
                    kill(descendants())
                time.sleep(0.02)


def pss_mib(pid: int) -> float:
    with suppress(FileNotFoundError, ProcessLookupError, PermissionError):
        if match := re.search(r"\nPss: +(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text()):
            return int(match[1]) / 1024
    return 0


def measure(command: Command, cwd: Path, directory: Path, codes: Sequence[int] = (0,)) -> Usage:
    """Run a command and require one of the exit codes.

    `directory` holds its caches, and receives the files `stdout` and `stderr`.
    """
    samples, finished = [0.0], threading.Event()

    def sample() -> None:
        interval_s = 0.05
        while not finished.wait(interval_s):
            samples.append(sum(map(pss_mib, descendants())))
            interval_s = min(1.5 * interval_s, SAMPLE_INTERVAL_MAX_S)

    adopt_orphans()
    environment = os.environ | {"TMPDIR": str(directory), "XDG_CACHE_HOME": str(directory)}
    threading.Thread(target=sample, daemon=True).start()
    cpu_before_s, start = reaped_cpu_s(), time.monotonic()
    try:
        with (directory / "stdout").open("w") as out, (directory / "stderr").open("w") as err:
            code = subprocess.call(command, cwd=cwd, env=environment, stdout=out, stderr=err)
        wall_s = time.monotonic() - start
    finally:
        finished.set()
        reap_all()
    if code not in codes:
        output = "".join((directory / name).read_text()[-1500:] for name in ("stdout", "stderr"))
        raise InvalidMeasurement(f"{command[0]} exited with {code} in {directory}:\n{output}")
    return Usage(reaped_cpu_s() - cpu_before_s, wall_s, max(samples))
