"""The columns of the table."""

import re
from dataclasses import dataclass

from .expectations import Expectation
from .runner import Scenario


@dataclass(frozen=True)
class Budget:
    count: int
    first: int = 1

    @property
    def seeds(self) -> range:
        return range(self.first, self.first + self.count)


class Seeds(Budget):
    """Seeds that all run. `--seeds` changes their number."""


class Search(Budget):
    """Seeds in which a flaw must show. `--search-seeds` changes their number."""


class Fixed(Budget):
    """Seeds whose number no option changes."""


@dataclass(frozen=True)
class Row:
    # Selects the row on the command line. Related rows have the same name.
    name: str
    # A string is a file in examples/, without its extension.
    source: str | Scenario
    # Entries of setups.py, separated by commas.
    setup: str
    expectation: Expectation
    budget: Budget
    # Whether the row runs only with `--full`.
    full: bool = False

    @property
    def scenario(self) -> Scenario:
        if isinstance(self.source, str):
            return Scenario(f"examples/{self.source}.toml")
        return self.source

    @property
    def setups(self) -> list[str]:
        return self.setup.split(", ") if self.setup else []

    @property
    def label(self) -> str:
        """Identifies the row within its suite, as in `go/lock/passes-twice`."""
        kind = re.sub(r"\B(?=[A-Z])", "-", type(self.expectation).__name__).lower()
        return "/".join(dict.fromkeys([self.name, self.scenario.path.stem, kind]))


@dataclass(frozen=True)
class Suite:
    """The rows of one task."""

    about: str
    rows: list[Row]
    # The rows with these names run only if the command names them.
    on_request: tuple[str, ...] = ()
