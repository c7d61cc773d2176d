"""Translates a simulated test into a scenario file."""

from __future__ import annotations

import base64
import contextlib
import json
import os
import pickle
import re
import sys
from collections.abc import Mapping

import pytest
from _pytest.config import parse_warning_filter

from . import output, toolchain, warm_up
from .options import Simulation

# Finds tables and the keys of a program that depend on when it starts.
TIMED_KEYS = re.compile(r"""^\s*(\[|["']?(ready|after|setup|expect)\b)""", re.M)


class SetupError(Exception):
    """The test cannot run as written. The message has the problem and a hint."""


def _string(text: str) -> str:
    return json.dumps(text, ensure_ascii=False).replace("\x7f", "\\u007f")


def _literal(text: str) -> str:
    """Quote text in which zabsim must not expand placeholders."""
    return _string(text.replace("{", "{lbrace}"))


def _paths(text: str, root: str) -> str:
    """Quote a list of paths. Those in `root` start with `{here}`, to work in any checkout."""
    entries = []
    for path in text.split(os.pathsep):
        is_inside = f"{path}/".startswith(f"{root}/")
        start, rest = ("{here}", path[len(root):]) if is_inside else ("", path)
        entries.append(start + rest.replace("{", "{lbrace}"))
    return _string(os.pathsep.join(entries))


def _warning_filters(item: pytest.Function) -> list[tuple[object, ...]]:
    """Return pytest's filters in the order in which it adds them, unless none makes an error."""
    texts = [(it, False) for it in item.config.getini("filterwarnings")]
    texts += [(it, True) for it in item.config.getoption("pythonwarnings") or []]
    texts += [(it, False) for mark in item.iter_markers("filterwarnings") for it in mark.args]
    filters: list[tuple[object, ...]] = []
    for text, escape in texts:
        # pytest also ignores a filter whose category it cannot import.
        with contextlib.suppress(ImportError):
            parsed = parse_warning_filter(text, escape=escape)
            # Hosts never issue these warnings, and would have to import pytest for the class.
            if not issubclass(parsed[2], pytest.PytestWarning):
                filters.append(parsed)
    return filters if any(action == "error" for action, *_ in filters) else []


def _describe(item: pytest.Function, arguments: Mapping[str, object]) -> str:
    """Encode what a host needs to find the test function and call it."""
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    for name, value in arguments.items():
        if name not in parameters:
            raise SetupError(
                f'a simulated test cannot use the fixture "{name}", because it runs in another '
                "process\nhint: create the value in the test, or pass it with parametrize"
            )
        try:
            pickle.dumps(value)
        except (pickle.PicklingError, TypeError, AttributeError) as error:
            raise SetupError(
                f'cannot send the parameter "{name}" to the hosts: {error}\n'
                "hint: use a value that pickle supports, such as a module-level function"
            ) from None
    rewrites = item.config.getoption("assertmode") == "rewrite"
    test = {
        # pickle encodes equal names differently if they are one object, so make them one.
        "module": sys.intern(item.module.__name__),
        "classes": [node.name for node in item.listchain() if isinstance(node, pytest.Class)],
        "function": sys.intern(item.originalname),
        "rewrite": ["conftest.py", *item.config.getini("python_files")] if rewrites else [],
        # Unpickled after the import, because a value's class may be defined in the test's module.
        "parameters": pickle.dumps(dict(sorted(arguments.items()))),
    }
    if filters := _warning_filters(item):
        test["warnings"] = pickle.dumps(filters)
    return base64.b64encode(pickle.dumps(test)).decode()


def render(
    name: str, simulation: Simulation, item: pytest.Function, arguments: Mapping[str, object]
) -> str:
    """Return the scenario's TOML."""
    scripts = os.path.dirname(sys.executable)
    root = os.path.realpath(item.config.rootpath)
    # A warm-up would shift the user's script, or disturb the start order.
    is_timed = any(TIMED_KEYS.search(it.keys) for it in simulation.programs.values())
    has_warm_up = not (simulation.scenario.strip() or is_timed)
    environment = {
        "PATH": _paths(f"{scripts}:/usr/local/bin:/usr/bin:/bin", root),
        "PYTHONPATH": _paths(os.pathsep.join(toolchain.search_path()), root),
        "ZABSIM_TEST": _literal(_describe(item, arguments)),
        "ZABSIM_TEST_FILE": _paths(item.module.__file__, root),
        **({warm_up.VARIABLE: '"1"'} if has_warm_up else {}),
        **{name: _literal(value) for name, value in simulation.environment.items()},
    }
    variables = ", ".join(f"{_string(k)} = {v}" for k, v in environment.items())
    lines = [
        f"name = {_string(name)}",
        f"servers = {simulation.servers}",
        f"duration = {_string(str(simulation.duration))}",
        *([] if simulation.strict is None else [f"strict = {str(simulation.strict).lower()}"]),
        simulation.scenario,
        *(["[warm_up]", f'duration = "{warm_up.DURATION_MS}ms"'] if has_warm_up else []),
        "[random]",
        f"profile = {_string(simulation.faults)}",
    ]
    for program, (_, copies, keys) in simulation.programs.items():
        options = ["-c", "import zabsim.host; zabsim.host.main()", program]
        command = [_paths(sys.executable, root), *map(_literal, options)]
        lines += [
            "[[program]]",
            f"name = {_string(program)}",
            f"copies = {copies}",
            f'run = [{", ".join(command)}, "{{name}}", "{{servers}}"]',
            f"environment = {{ {variables} }}",
            # A test that blocks before its assertions must not pass.
            'kind = "job"' if program == "host" and not simulation.endless else "",
            keys,
            "[[program.claims]]",
            "framework = true",
            f"from = '{output.CLAIM} (?<what>.+)$'",
            f"until = '{output.RELEASE} (?<what>.+)$'",
            "[[program.claims]]",
            "framework = true",
            f"from = '{output.SESSION_CLAIM} (?<what>.+)$'",
            f"until = '{output.SESSION_RELEASE} (?<what>.+)$'",
            "with_session = true",
        ]
        for what, within in simulation.held_within.items() if program == "host" else []:
            # This rule matches no line. It only adds a deadline to the claims of the other rules.
            lines += ["[[program.claims]]", "framework = true", r"from = '^\b$'"]
            lines += [f"what = {_string(what)}", f"within = {_string(str(within))}"]
    return "\n".join(lines) + "\n"
