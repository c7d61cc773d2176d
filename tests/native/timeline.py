"""The clock of a replay, and its log of requests, transactions, output and faults."""

import time
from typing import TextIO


class Timeline:
    def __init__(self, file: TextIO) -> None:
        self.file = file
        self.origin: float | None = None
        """The monotonic time of the scenario's time 0. `None` until the programs have started."""

    def now(self) -> float:
        """Returns the scenario's time in seconds."""
        return 0 if self.origin is None else time.monotonic() - self.origin

    def note(self, source: str, text: str) -> None:
        self.file.write(f"{self.now():8.3f} {source:10} {text}\n")
