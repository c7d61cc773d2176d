"""Finds fixtures and decorators that apply to pytest's process instead of the test's hosts."""

from __future__ import annotations

import inspect
from collections.abc import Collection, Iterator

import pytest

from .scenario import SetupError


def _fixtures(item: pytest.Function, arguments: Collection[str]) -> Iterator[tuple[str, bool]]:
    """Yield each fixture that the hosts miss, and whether it was written for this test."""
    used = {name for mark in item.iter_markers("usefixtures") for name in mark.args}
    plugins = item.config.pluginmanager.list_plugin_distinfo()
    installed = {getattr(plugin, "__name__", "").partition(".")[0] for plugin, _ in plugins}
    info = item._fixtureinfo
    for name in info.initialnames:
        if not (definitions := info.name2fixturedefs.get(name)):
            continue
        function = definitions[-1].func
        # The hosts receive the value of a parameter, but not the side effects of its fixture.
        is_plain = set(definitions[-1].argnames) <= {"request"}
        if name in arguments and is_plain and not inspect.isgeneratorfunction(function):
            continue
        is_local = function.__module__ == item.module.__name__
        # pytest implements methods such as `setup_method` as fixtures with this prefix.
        is_setup = name.startswith("_xunit_")
        is_own = is_local or is_setup or name in used
        # A plugin adds its autouse fixtures to every test. A project's package can be a plugin too.
        parts = function.__module__.split(".")
        is_of_plugin = parts[0] in installed and parts[-1] != "conftest"
        if is_own or name in arguments or not is_of_plugin:
            yield name, is_own and name not in arguments


def check(item: pytest.Function, arguments: Collection[str], ignored: Collection[str]) -> None:
    """Reject the test if it depends on setup in pytest's process, and warn if it may."""
    shared = []
    for name, is_own in _fixtures(item, arguments):
        if name in ignored:
            continue
        if is_own:
            raise SetupError(
                f'the fixture "{name}" runs in pytest\'s process, so it would not affect the '
                "hosts\nhint: move its code into the test, or pass "
                f'ignore_fixtures=["{name}"] if the test does not need it'
            )
        shared.append(name)
    if shared:
        item.warn(pytest.PytestWarning(
            f"these fixtures run in pytest's process, and do not affect the hosts: "
            f"{', '.join(shared)}\nhint: if the test does not need them, list them in "
            "ignore_fixtures"
        ))
    wrapper = item.function
    while wrapper is not wrapper.zabsim_test:
        problem = (
            "a decorator above @zabsim.simulate runs in pytest's process, so it does not affect "
            "the hosts\nhint: move it below @zabsim.simulate"
        )
        if getattr(wrapper, "__globals__", {}).get("__name__") in ("unittest.mock", "mock.mock"):
            raise SetupError(problem)
        item.warn(pytest.PytestWarning(problem))
        wrapper = getattr(wrapper, "__wrapped__", wrapper.zabsim_test)
