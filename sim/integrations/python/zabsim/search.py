"""Runs a simulated test with the test driver, and translates the driver's events for pytest."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import re
import shlex
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from . import driver, fixtures, host_coverage, toolchain
from .failure import commands, describe
from .options import Simulation
from .scenario import SetupError, render


def _test_id(item: pytest.Function, start: Path) -> str:
    # xdist's `loadgroup` mode appends to the node ID, so build the ID from its parts.
    names = [n.name for n in item.listchain() if isinstance(n, (pytest.Class, pytest.Function))]
    return "::".join([os.path.relpath(item.path, start), *names])


def _seed_list(seeds: Sequence[int]) -> str:
    if isinstance(seeds, range) and seeds and seeds.step == 1:
        return f"{seeds[0]}..{seeds[-1]}"
    return ",".join(map(str, seeds))


def _announce(item: pytest.Function, message: str) -> None:
    """Print past pytest's capture. A worker of xdist has only its stderr for that."""
    capture = item.config.pluginmanager.getplugin("capturemanager")
    with capture.global_and_fixture_disabled() if capture else contextlib.nullcontext():
        print(f"\nzabsim: {item.name}: {message}", file=sys.stderr, flush=True)


def _search(
    simulation: Simulation, item: pytest.Function, arguments: Mapping[str, object]
) -> dict[str, list[dict[str, Any]]]:
    """Write the test's scenario, run it, and return the events."""
    root = item.config.rootpath
    name = re.sub(r"[^a-z0-9]+", "-", item.name.lower())[:40].strip("-")
    text = render(name, simulation, item, arguments)
    fixtures.check(item, arguments, simulation.ignore_fixtures)
    digest = hashlib.sha256(_test_id(item, root).encode()).hexdigest()
    directory = root / ".zabsim" / f"{name}-{digest[:8]}"
    directory.mkdir(parents=True, exist_ok=True)
    with contextlib.suppress(FileExistsError), (directory.parent / ".gitignore").open("x") as file:
        file.write("*\n")
    toolchain.record(root)
    scenario = directory / "scenario.toml"
    scenario.write_text(text, encoding="utf-8")
    options = [str(scenario), f"--seeds={_seed_list(simulation.seeds)}", f"--out={directory}"]
    if workers := os.environ.get("PYTEST_XDIST_WORKER_COUNT"):
        options.append(f"--jobs={max(1, (os.cpu_count() or 1) // int(workers))}")
    announce = functools.partial(_announce, item)
    if not (coverage := host_coverage.active(item)):
        return driver.run(options, root, announce)
    # Tracing changes a run's timing, and a failing seed must also reproduce without `--cov`.
    with tempfile.TemporaryDirectory(dir=directory) as scratch:
        recording, traced = Path(scratch, "arcs.jsonl"), Path(scratch, "traced.toml")
        variables = {**simulation.environment, **host_coverage.environment(coverage, recording)}
        text = render(name, simulation._replace(environment=variables), item, arguments)
        traced.write_text(text, encoding="utf-8")
        recording.touch()
        events = driver.run([*options, f"--coverage={traced}"], root, announce)
        host_coverage.save(coverage, recording, item)
    return events


def _describe_failure(item: pytest.Function, failure: dict[str, Any]) -> str:
    here = item.config.invocation_params.dir
    text = describe(failure) + "\n"
    if seed := failure["seed"]:
        words = [_test_id(item, here)]
        words += [f"-W{it}" for it in item.config.getoption("pythonwarnings") or []]
        if item.config.getoption("assertmode") == "plain":
            words.append("--assert=plain")
        text = f"seed {seed}: {text}\nreproduce with: ZABSIM_SEED={seed} pytest {shlex.join(words)}"
    if saved := failure["saved"]:
        location = os.path.relpath(saved, here)
        text += f"\n{commands(location)}\ndebug with: zabsim debug {shlex.quote(location)}"
        if Path(saved, "hosts").is_dir():
            text += f"\nhost files: {location}/hosts"
    return text


def _conclude(item: pytest.Function, events: dict[str, list[dict[str, Any]]]) -> str | None:
    """Return the message with which the test fails. Otherwise warn, and skip or return `None`."""
    result = events["result"][-1]
    outcome = result.get("outcome")
    item.add_report_section("call", "zabsim", result.get("summary") or "")
    warnings = [it["message"] for it in events["warning"]]
    problems = [_describe_failure(item, it) for it in events["failure"]]
    problems += [f"error: {it['message']}" for it in events["error"]]
    if problems or outcome not in ("passed", "skipped", "expected-failure"):
        problems = problems or [f'error: zabsim ended with the outcome "{outcome}"']
        return "\n\n".join([*problems, *(f"warning: {it}" for it in warnings)])
    for warning in warnings:
        item.warn(pytest.PytestWarning(warning))
    if outcome == "expected-failure":
        pytest.xfail(result["reason"])
    if outcome == "skipped":
        raise pytest.skip.Exception(result["reason"], _use_item_location=True)
    return None


def run_test(
    simulation: Simulation, request: pytest.FixtureRequest, arguments: Mapping[str, object]
) -> None:
    """Run a simulated test, and fail it if a seed fails or the test is invalid."""
    try:
        failure = _conclude(request.node, _search(simulation, request.node, arguments))
    except SetupError as error:
        failure = f"error: {error}"
    if failure:
        pytest.fail(failure, pytrace=False)
