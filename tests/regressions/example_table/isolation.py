"""Runs one seed in different surroundings, and returns each run's trace hash. All must pass.

Only root can change the user, and that user must be able to read the repository and the binary.
"""

import os
import re
import subprocess
import tempfile
import warnings
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from tasklib.paths import ROOT, SYSTEM_PATH

from .runner import Runner, Scenario

OTHER_USER = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
LIMITS = {
    "soft ulimit": "ulimit -S -n 256 -s 16384 -f 500000; umask 077",
    "hard ulimit": "ulimit -n 4096 -s 8192 -f 600000 -c 0",
}


def trace_hash(runner: Runner, seed: int, *prefix: str) -> str:
    clean = ["env", "-i", f"PATH={SYSTEM_PATH}", f"TMPDIR={tempfile.gettempdir()}"]
    [report] = replace(runner, prefix=[*clean, *prefix]).reports(seed, must_pass=True)
    return str(report["trace_hash"])


def vary_user(runner: Runner, seed: int) -> dict[str, str]:
    run = partial(trace_hash, runner, seed)
    if os.geteuid() == 0:
        return {"first run": run(), "other user": run(*OTHER_USER), "later run": run()}
    warnings.warn("all runs have the same user, because only root can change it", stacklevel=1)
    return {"first run": run(), "second run": run(), "later run": run()}


def vary_machine(runner: Runner, seed: int) -> dict[str, str]:
    original = runner.scenario.path
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o755)
        # A program sees its own path, so that stays the same while zabsim's directories change.
        text = re.sub(r'\{here\}/|(?<=")(?=target/|examples/)', f"{ROOT}/", original.read_text())
        runner = replace(runner, scenario=Scenario(str(Path(directory, original.name)), text))
        runner.scenario.write()
        run = partial(trace_hash, runner, seed)
        hashes = vary_user(runner, seed)
        hashes["directory"] = run("env", "-C", directory, f"TMPDIR={directory}")
        hashes["time zone"] = run("env", "TZ=Asia/Kathmandu", "LC_ALL=POSIX")
        for name, limits in LIMITS.items():
            hashes[name] = run("bash", "-ec", f'{limits}; exec "$@"', "bash")
        with busy_cpu() as cpu:
            hashes["load"] = run("taskset", "-c", str(cpu))
        with ThreadPoolExecutor() as pool:
            runs = {f"concurrent run {number}": pool.submit(run) for number in (1, 2)}
        return hashes | {name: future.result() for name, future in runs.items()}


@contextmanager
def busy_cpu() -> Iterator[int]:
    """Keeps one CPU busy, and yields its number."""
    cpu = min(os.sched_getaffinity(0))
    with subprocess.Popen(["taskset", "-c", str(cpu), "yes"], stdout=subprocess.DEVNULL) as load:
        try:
            yield cpu
        finally:
            load.kill()
