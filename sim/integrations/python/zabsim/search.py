"""Runs the seeds of a simulated test in parallel, and reports the first one that fails."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import time
from collections import deque
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from . import campaign, command, fixtures, host_coverage, skips
from .account import Account, host_lines
from .batch import Batches
from .failure import commands, describe
from .scenario import SetupError, render
from .simulation import Simulation

SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600}


def _deadline() -> float | None:
    """Return the monotonic time at which `ZABSIM_FOR` ends, or `None` if it is not set."""
    if not (limit := os.environ.get("ZABSIM_FOR")):
        return None
    if not (found := re.fullmatch(r"([1-9]\d*)(ms|s|m|h)", limit)):
        raise SetupError(f"ZABSIM_FOR: invalid duration {limit!r}\nhint: add a unit, as in 90s")
    return time.monotonic() + int(found[1]) * SECONDS[found[2]]


def _jobs() -> int:
    return max(1, (os.cpu_count() or 1) // int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1")))


def choose_seeds(own: Sequence[int]) -> Sequence[int | str]:
    """Return the seeds that the environment selects, or else the test's `own`."""
    if seed := os.environ.get("ZABSIM_SEED"):
        return [seed]
    if seeds := os.environ.get("ZABSIM_SEEDS"):
        if not (found := re.fullmatch(r"(\d+)\.\.(\d+)", seeds)):
            raise SetupError(f"ZABSIM_SEEDS: invalid range {seeds!r}\nhint: write it as in 1..100")
        own = range(int(found[1]), int(found[2]) + 1)
    if not own:
        raise SetupError("no seeds: the test would pass without running\nhint: pass at least one")
    return own


def _until(deadline: float | None, seeds: Iterable[int | str]) -> Iterator[str]:
    """Yield the first seed, and then the others until the monotonic time `deadline`."""
    for seed in seeds:
        yield str(seed)
        if deadline and time.monotonic() >= deadline:
            return


class Run:
    """One `zabsim run` process, which saves its run below `scratch`."""

    def __init__(self, scenario: Path, seed: str, scratch: str, cwd: Path) -> None:
        self.seed = seed
        self.directory = Path(tempfile.mkdtemp(dir=scratch))
        self.out = self.directory / "run"
        self.log = self.directory / "stderr"
        self.account = self.directory / "account.jsonl"
        arguments = ["run", str(scenario), f"--seed={seed}", "--out", str(self.out)]
        arguments += ["--account", str(self.account)]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                [os.path.abspath(command()), *arguments],
                cwd=cwd, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=log,
            )

    def wait(self) -> dict[str, Any]:
        """Return the run's report."""
        code = self.process.wait()
        if not self.account.exists():
            message = self.log.read_text(errors="replace").strip()
            raise SetupError(f"zabsim exited with code {code} for seed {self.seed}:\n{message}")
        report: dict[str, Any] = json.loads((self.out / "run.json").read_bytes())
        return report


def _runs(
    scenario: Path, seeds: Iterator[str], scratch: str, cwd: Path
) -> Generator[Run, None, None]:
    """Yield the runs in seed order, while later ones execute. Closing kills those."""
    jobs = _jobs()
    pending: deque[Run] = deque()
    try:
        while True:
            while len(pending) < jobs and (seed := next(seeds, None)) is not None:
                pending.append(Run(scenario, seed, scratch, cwd))
            if not pending:
                return
            yield pending[0]
            shutil.rmtree(pending.popleft().directory)
    finally:
        for run in pending:
            run.process.terminate()
        for run in pending:
            run.process.wait()


def _run_traced(text: str, seeds: list[str], scratch: str, cwd: Path) -> str | None:
    """Run the scenario `text` to measure coverage, and describe the first failure, if any.

    Tracing changes a run's timing. These runs are therefore separate from those that decide the
    test's result, so that a failing seed also reproduces without `--cov`.
    """
    scenario = Path(scratch, "traced.toml")
    scenario.write_text(text, encoding="utf-8")
    failure = None
    with contextlib.closing(_runs(scenario, iter(seeds), scratch, cwd)) as runs:
        for run in runs:
            report = run.wait()
            if run.process.returncode != 0 and not failure and not skips.find(report, run.out):
                failure = (
                    f"seed {run.seed} failed only while measuring coverage: "
                    f"{describe(report, run.out)}\nhint: search more seeds with ZABSIM_FOR=10m"
                )
    return failure


def _search(
    simulation: Simulation, item: pytest.Function, arguments: Mapping[str, object]
) -> str | None:
    """Return the message for the first failing seed or for untested parts, or else `None`."""
    root = item.config.rootpath
    # xdist's `loadgroup` mode appends to the node ID, so build the ID from its parts.
    names = [n.name for n in item.listchain() if isinstance(n, (pytest.Class, pytest.Function))]
    identity = "::".join([os.path.relpath(item.path, root), *names])
    name = re.sub(r"[^a-z0-9]+", "-", item.name.lower())[:40].strip("-")
    text = render(name, simulation, item, arguments)
    fixtures.check(item, arguments, simulation.ignore_fixtures)
    directory = root / ".zabsim" / f"{name}-{hashlib.sha256(identity.encode()).hexdigest()[:8]}"
    directory.mkdir(parents=True, exist_ok=True)
    (directory.parent / ".gitignore").write_text("*\n")
    scenario = directory / "scenario.toml"
    scenario.write_text(text, encoding="utf-8")
    with tempfile.TemporaryDirectory(dir=directory) as scratch:
        account = Account(Path(scratch, "account.jsonl"))
        failure = None
        skipped = []
        has_exact_seeds = os.environ.get("ZABSIM_SEED") or os.environ.get("ZABSIM_SEEDS")
        chosen, deadline = choose_seeds(simulation.seeds), _deadline()
        batches = Batches(scenario, scratch, root, deadline)
        seeds = list(batches.run(chosen, _jobs(), account)) if isinstance(chosen, range) else []
        runs = _runs(scenario, _until(deadline, chosen[len(seeds):]), scratch, root)
        try:
            for run in runs:
                report = run.wait()
                seeds.append(run.seed)
                difference = batches.compare(report)
                if not difference and (skip := skips.find(report, run.out)):
                    skipped.append(skip)
                    continue
                account.add(run.account.read_bytes(), host_lines(run.out))
                if difference or run.process.returncode != 0:
                    saved = directory / f"seed-{run.seed}"
                    shutil.rmtree(saved, ignore_errors=True)
                    run.out.rename(saved)
                    description = difference + describe(report, saved)
                    failure = _describe_failure(item, names, run, description, saved)
                    break
        finally:
            runs.close()
        if coverage := host_coverage.active(item):
            recording = Path(scratch, "arcs.jsonl")
            variables = {**simulation.environment, **host_coverage.environment(coverage, recording)}
            traced = render(name, simulation._replace(environment=variables), item, arguments)
            recording.touch()
            if (failed := _run_traced(traced, seeds, scratch, root)) and not failure:
                item.warn(pytest.PytestWarning(failed))
            host_coverage.save(coverage, recording, item)
        if skipped and not failure:
            skips.conclude(item, skipped, len(seeds))
        seconds = deadline - time.monotonic() if deadline and not has_exact_seeds else 0
        if seconds > 0 and not failure:
            first_seed = (max(map(int, seeds)) + 1) % 2**64
            failure = campaign.search(item, scenario, first_seed, seconds, _jobs())
        return account.conclude(item, scenario, failure)


def _describe_failure(
    item: pytest.Function, names: list[str], run: Run, description: str, saved: Path
) -> str:
    here = item.config.invocation_params.dir
    test = shlex.quote("::".join([os.path.relpath(item.path, here), *names]))
    if item.config.getoption("assertmode") == "plain":
        test += " --assert=plain"
    location = os.path.relpath(saved, here)
    hosts = f"\nhost files: {location}/hosts" if (saved / "hosts").is_dir() else ""
    return (
        f"seed {run.seed}: {description}\n\n"
        f"reproduce with: ZABSIM_SEED={run.seed} pytest {test}\n"
        f"{commands(location)}\n"
        f"debug with: zabsim debug {shlex.quote(location)}{hosts}"
    )


def run_test(
    simulation: Simulation, request: pytest.FixtureRequest, arguments: Mapping[str, object]
) -> None:
    """Run a simulated test, and fail it if a seed fails or the test is invalid."""
    try:
        failure = _search(simulation, request.node, arguments)
    except SetupError as error:
        failure = f"error: {error}"
    if failure:
        pytest.fail(failure, pytrace=False)
