"""Helpers that hook into the standard library and classify the exceptions that it catches."""

from __future__ import annotations

import builtins
import functools
import os
import sys
import traceback
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any


def before(owner: object, name: str, hook: Callable[..., object]) -> None:
    """Call `hook` before each call of the method `name` of `owner`, with the same arguments."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def hooked(*arguments: Any, **options: Any) -> Any:
        hook(*arguments, **options)
        return original(*arguments, **options)

    setattr(owner, name, hooked)


def after(owner: object, name: str, hook: Callable[[Any], None]) -> None:
    """Call `hook` with the first argument when the method `name` of `owner` returns or raises."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def hooked(*arguments: Any, **options: Any) -> Any:
        try:
            return original(*arguments, **options)
        finally:
            hook(arguments[0] if arguments else None)

    setattr(owner, name, hooked)


def on_import(name: str, hook: Callable[[Any], None]) -> None:
    """Call `hook` with the module `name` once it is loaded.

    Importing asyncio or multiprocessing is slow, and every host of every run would pay for it.
    """
    def on_load(module: ModuleType) -> None:
        # The modules of a ZIP file share one loader.
        if module.__name__ == name:
            hook(module)

    class Finder:
        def find_spec(
            self, wanted: str, path: Sequence[str] | None, target: ModuleType | None = None
        ) -> ModuleSpec | None:
            spec = PathFinder.find_spec(name, path, target) if wanted == name else None
            if spec:
                after(spec.loader, "exec_module", on_load)
            return spec

    if name in sys.modules:
        hook(sys.modules[name])
    else:
        sys.meta_path.insert(0, Finder())


def is_assertion(error: object) -> bool:
    """Return whether `error` is a failed assertion, or an exception group that contains one."""
    if isinstance(error, getattr(builtins, "BaseExceptionGroup", ())):
        return any(map(is_assertion, getattr(error, "exceptions", ())))
    # `pytest.fail` and `pytest.raises` raise an exception that is not an AssertionError.
    pytest = sys.modules.get("pytest")
    return isinstance(error, (AssertionError, pytest.fail.Exception) if pytest else AssertionError)


def describe(error: BaseException, test_file: str) -> str:
    """Return the type of `error` and its innermost line, in `test_file` if possible."""
    frames = traceback.walk_tb(error.__traceback__)
    places = [(frame.f_code.co_filename, line) for frame, line in frames]
    places = [place for place in places if place[0] == test_file] or places
    suffix = f" at {os.path.basename(places[-1][0])}:{places[-1][1]}" if places else ""
    return type(error).__name__ + suffix
