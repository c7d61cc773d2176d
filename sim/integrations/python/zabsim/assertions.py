"""Applies pytest's assertion rewriting on a host, so that a failed `assert` shows its values.

The host ignores pytest's bytecode cache and verbosity, because a run must not depend on them.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from pathlib import PurePath
from types import CodeType, ModuleType

DIFF_LINES_MAX = 20
# pytest shortens a container with more items, or a text with more characters.
ITEMS_MAX = 4
CHARACTERS_MAX = 200


def _compare(operator: str, left: object, right: object) -> str | None:
    """Explain a failed `==` of long values. `None` selects pytest's plain explanation."""
    import difflib
    import pprint
    import reprlib

    if operator != "==" or not isinstance(left, (str, bytes, list, tuple, dict, set, frozenset)):
        return None
    if len(left) <= (CHARACTERS_MAX if isinstance(left, (str, bytes)) else ITEMS_MAX):
        return None
    try:
        old, new = (pprint.pformat(value).splitlines() for value in (right, left))
    except Exception:
        # A broken `__repr__` must not replace the AssertionError.
        return None
    diff = list(difflib.unified_diff(old, new, n=1))[2:]
    lines = ["..." if line[0] == "@" else f"{line[0]} {line[1:]}" for line in diff[1:]]
    if len(lines) > DIFF_LINES_MAX:
        lines[DIFF_LINES_MAX:] = ["..."]
    # pytest uses the result as a format string, in which "\n~" starts a line.
    return "\n~".join([f"{reprlib.repr(left)} == {reprlib.repr(right)}", *lines]).replace("%", "%%")


class Loader(SourceFileLoader):
    """Loads a module with rewritten assertions."""

    def get_code(self, fullname: str) -> CodeType:
        source = self.get_data(self.path)
        tree = ast.parse(source, self.path)
        if b"assert" in source:
            # Importing pytest is slow, and every host of every run would pay for it.
            from _pytest.assertion import rewrite, util

            util._reprcompare = _compare
            rewrite.rewrite_asserts(tree, source, self.path)
        return compile(tree, self.path, "exec", dont_inherit=True)


def rewrite_on_import(test_file: str, patterns: Sequence[str]) -> None:
    """Rewrite `test_file`, and the files that match one of the glob `patterns`."""
    class Finder:
        def find_spec(
            self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
        ) -> ModuleSpec | None:
            # Test the name first, to avoid searching `sys.path` twice for every import.
            file = PurePath(name.rpartition(".")[2] + ".py")
            if not any(file.match(pattern) for pattern in names):
                return None
            spec = PathFinder.find_spec(name, path, target)
            if not (spec and spec.origin and isinstance(spec.loader, SourceFileLoader)):
                return None
            if spec.origin != test_file and not any(map(PurePath(spec.origin).match, patterns)):
                return None
            spec.loader = Loader(name, spec.origin)
            return spec

    names = [PurePath(pattern).name for pattern in (test_file, *patterns)]
    # Python 3.15 imports modules for the first match, which would enter the finder again.
    for pattern in (*names, *patterns):
        PurePath(test_file).match(pattern)
    sys.meta_path.insert(sys.meta_path.index(PathFinder), Finder())
