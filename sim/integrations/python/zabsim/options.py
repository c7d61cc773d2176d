"""The options of a simulated test, as the `simulate` decorator collects them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import NamedTuple


class Program(NamedTuple):
    """A function, the number of hosts that run it, and more TOML for their `[[program]]`."""

    function: Callable[..., object]
    copies: int
    keys: str = ""


class Simulation(NamedTuple):
    """The options of one simulated test. The first program is the test function."""

    programs: dict[str, Program]
    endless: bool
    seeds: Sequence[int]
    servers: int
    duration: str
    faults: str
    environment: Mapping[str, str]
    scenario: str
    held_within: Mapping[str, str]
    strict: bool | None
    ignore_fixtures: Collection[str]
