"""Lets a test's seeds share a host's imports through a checkpoint, but no random values."""

from __future__ import annotations

import contextlib
import os
import random
import time
from collections.abc import Callable, Iterator
from typing import Any

from .hooks import before

#: The variable that is set if the scenario has this warm-up.
VARIABLE = "ZABSIM_WARM_UP"
#: The length of the warm-up. Computation takes almost no virtual time, so this suffices.
DURATION_MS = 50
# A host that has not communicated runs up to 100 ms ahead, and would miss the change of seed.
WAIT_MS = DURATION_MS + 110
JITTER_MS_MAX = 10


class _Source:
    """A random function that first calls `wait`. Like the original, it never binds as a method."""

    def __init__(self, function: Callable[..., object], wait: Callable[[], None]) -> None:
        self._function, self._wait = function, wait

    def __call__(self, *arguments: object, **options: object) -> object:
        self._wait()
        return self._function(*arguments, **options)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._function, name)

    def __reduce__(self) -> Any:
        return self._function.__reduce__()


@contextlib.contextmanager
def shared() -> Iterator[None]:
    """Wait for the end of the warm-up after the block, or as soon as the block needs randomness."""
    if VARIABLE not in os.environ:
        yield
        return
    places = [(os, "urandom"), (random, "_urandom")]
    places += [(random, name) for name in random.__all__ if name.islower()]
    # The block may patch these.
    sleep, seed, uniform = time.sleep, random.seed, random.uniform

    def wait(*_: object, **__: object) -> None:
        if not places:
            return
        for module, name in places:
            if isinstance(source := getattr(module, name), _Source):
                setattr(module, name, source._function)
        places.clear()
        sleep(WAIT_MS / 1000)
        seed()
        # The seed must also decide which host starts first.
        sleep(uniform(0, JITTER_MS_MAX / 1000))

    for module, name in places:
        setattr(module, name, _Source(getattr(module, name), wait))
    before(random.Random, "seed", wait)
    yield
    wait()
