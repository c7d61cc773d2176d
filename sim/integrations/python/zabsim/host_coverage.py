"""Adds the arcs that `tracer` recorded on the hosts to pytest-cov's data."""

from __future__ import annotations

import importlib
import json
import re
from collections import defaultdict
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from . import tracer


def active(item: pytest.Function) -> Any:
    """Return the `coverage.Coverage` with which pytest-cov measures `item`, or `None`."""
    controller = getattr(item.config.pluginmanager.get_plugin("_cov"), "cov_controller", None)
    return controller.cov if controller and not item.get_closest_marker("no_cover") else None


def environment(coverage: Any, recording: Path) -> dict[str, str]:
    """Return the variables that make the hosts append their arcs to `recording`."""
    options = [coverage.get_option(f"run:{name}") for name in ("source", "source_pkgs", "include")]
    # An extra word only costs time, because `save` applies the exact rules.
    words = re.findall(r"\w+", " ".join(str(entry) for each in options for entry in each or []))
    return {tracer.OUTPUT: str(recording), tracer.PACKAGES: " ".join(words)}


def save(coverage: Any, recording: Path, item: pytest.Function) -> None:
    """Convert `recording` to a data file, which pytest-cov combines with its own at the end."""
    recorded = defaultdict(set)
    with recording.open("rb") as lines:
        for file, module, source, target in map(json.loads, set(lines)):
            recorded[file, module].add((source, target))
    name = item.config.invocation_params.dir / coverage.get_option("run:data_file")
    data = importlib.import_module("coverage").CoverageData(str(name), suffix=True)
    for (file, module), arcs in recorded.items():
        # coverage.py has no public API that applies `source`, `omit` and `relative_files`.
        decision = coverage._should_trace(file, SimpleNamespace(f_globals={"__name__": module}))
        # A module that a host generated in its own directory no longer exists.
        if not decision.trace or decision.file_tracer or not Path(file).is_file():
            continue
        path = coverage._file_mapper(decision.source_filename)
        if coverage.get_option("run:branch"):
            data.add_arcs({path: arcs})
        else:
            data.add_lines({path: {line for _, line in arcs if line > 0}})
    data.write()
