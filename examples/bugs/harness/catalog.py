"""Reads the benchmark's bugs from each project's bugs.toml."""

import re
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

PROJECTS = Path(__file__).resolve().parent.parent
ROOT = PROJECTS.parent.parent


class CheckError(Exception):
    """The benchmark cannot run. The message may end with a `hint:` line."""


@dataclass(frozen=True)
class Release:
    """One version of the project in examples/bugs/PROJECT."""

    project: str
    version: str

    def __str__(self) -> str:
        return f"{self.project}-{self.version}"

    @property
    def sources(self) -> Path:
        return PROJECTS / self.project


@dataclass(frozen=True)
class Bug:
    """One table of a bugs.toml. README.md describes the keys."""

    name: str
    project: str
    url: str
    effect: str
    affected: str
    fixed: str
    symptom: str
    held_out: bool
    system: bool = False
    circumstance: str | None = None

    def is_shown_by(self, text: str, circumstances: Iterable[str]) -> bool:
        if self.circumstance and not any(re.search(self.circumstance, it) for it in circumstances):
            return False
        return re.search(self.symptom, text) is not None


def load_bugs() -> dict[str, Bug]:
    bugs: dict[str, Bug] = {}
    for file in sorted(PROJECTS.glob("*/bugs.toml")):
        try:
            for name, table in tomllib.loads(file.read_text()).items():
                if name in bugs:
                    raise ValueError(f"{bugs[name].project} also has a bug named {name}")
                bugs[name] = Bug(name, file.parent.name, **table)
                re.compile(bugs[name].symptom)
                re.compile(bugs[name].circumstance or "")
        except (TypeError, ValueError, re.error) as error:
            raise CheckError(f"invalid {file.relative_to(ROOT)}: {error}") from error
    return bugs
