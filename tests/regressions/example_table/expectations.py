"""What a row can expect. Each `check` returns a line of results, or raises ExampleError."""

import json
import re
import warnings
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Protocol

from . import isolation
from .runner import ExampleError, Process, Report, Runner, output, require, seed_of, summary


class Expectation(Protocol):
    def check(self, runner: Runner, seeds: range) -> str: ...


@dataclass(frozen=True)
class Known:
    """A flaw of a third-party system. `symptom` is a regular expression."""

    symptom: str
    reason: str
    # None accepts any failing verdict.
    exit_code: int | None = None

    def warn(self, what: str) -> None:
        warnings.warn(f"{what} is a known failure: {self.reason}", stacklevel=1)


def shows(done: Process, symptom: str, exit_code: int | None) -> re.Match[str] | None:
    has_failed = done.returncode != 0 and exit_code in (None, done.returncode)
    return re.search(symptom, done.stdout) if has_failed else None


@dataclass(frozen=True)
class Passes:
    """Every seed passes, and its report has the evidence, if any."""

    evidence: Callable[[Report], bool] | None = None

    def check(self, runner: Runner, seeds: range) -> str:
        for report in runner.reports(seeds[0] if len(seeds) == 1 else seeds, must_pass=True):
            if self.evidence:
                require(self.evidence(report),
                        f"seed {seed_of(report)} passes, but not `{self.evidence.__name__}`")
        return "every seed passes"


@dataclass(frozen=True)
class PassesUnless:
    """Every seed passes, except that a few may show a known failure if two others pass."""

    known: Known
    # The number of times that each text occurs in the report of a passing run.
    counts: Mapping[str, int] = field(default_factory=dict)
    # The number of seeds that may show the failure.
    at_most: int = 1

    def check(self, runner: Runner, seeds: range) -> str:
        pending, excused = list(seeds), 0
        while pending:
            done = runner.text_report(seed := pending.pop(0))
            if excused < self.at_most and shows(done, self.known.symptom, self.known.exit_code):
                self.known.warn(f"seed {seed}")
                excused += 1
                pending += range(max([seed, *pending]) + 1, seeds.start + excused + 2)
                continue
            require(not done.returncode, runner.describe(done) + done.stdout[-5000:])
            counts = {text: done.stdout.count(text) for text in self.counts}
            require(counts == self.counts, f"seed {seed} reports {counts}; expected {self.counts}")
        return "the other seeds pass" if excused else "every seed passes"


@dataclass(frozen=True)
class Reproduces:
    """Every seed has the same verdict and trace hash twice."""

    def check(self, runner: Runner, seeds: range) -> str:
        run_twice(runner, seeds)
        return "every seed reproduces"


@dataclass(frozen=True)
class PassesTwice:
    """Every seed passes twice, with the same trace hash."""

    def check(self, runner: Runner, seeds: range) -> str:
        for report in run_twice(runner, seeds):
            require(report["verdict"] == "pass", summary(report))
        return "every seed passes and reproduces"


def run_twice(runner: Runner, seeds: range) -> list[Report]:
    reports = runner.reports(seeds)
    for seed, *pair in zip(seeds, reports, runner.reports(seeds), strict=True):
        first, second = (f"{report['verdict']} {report['trace_hash']}" for report in pair)
        require(first == second, f"seed {seed} does not reproduce: {first}, then {second}")
    return reports


@dataclass(frozen=True)
class PassesAnywhere:
    """Every seed passes with one trace hash for two users, and with `matrix` in many settings."""

    matrix: bool = False

    def check(self, runner: Runner, seeds: range) -> str:
        results = []
        for seed in seeds:
            hashes = (isolation.vary_machine if self.matrix else isolation.vary_user)(runner, seed)
            require(len(set(hashes.values())) == 1, f"seed {seed} does not reproduce: {hashes}")
            results.append(f"seed {seed} has {hashes['first run']} in {len(hashes)} runs")
        return ", ".join(results)


@dataclass(frozen=True)
class Fails:
    """Some seed fails with a text report that matches the regular expression `symptom`."""

    symptom: str
    # None accepts any failing verdict.
    exit_code: int | None = None

    def check(self, runner: Runner, seeds: range) -> str:
        instead = "every seed passes"
        for seed in seeds:
            done = runner.text_report(seed)
            if match := shows(done, self.symptom, self.exit_code):
                return f"seed {seed} shows {match[0]!r}"
            if done.returncode:
                instead = runner.describe(done) + done.stdout[-5000:]
        raise ExampleError(f"no seed shows {self.symptom!r}: {instead}")


@dataclass(frozen=True)
class FailsWith:
    """Some seed fails, and its JSON report has the evidence."""

    evidence: Callable[[Report], bool]

    def check(self, runner: Runner, seeds: range) -> str:
        instead = "every seed passes"
        for seed in seeds:
            [report] = runner.reports(seed)
            if report["verdict"] != "pass":
                if self.evidence(report):
                    return summary(report)
                instead = summary(report)
        raise ExampleError(f"no seed shows `{self.evidence.__name__}`: {instead}")


@dataclass(frozen=True)
class CampaignPasses:
    """Every run of a campaign passes."""

    def check(self, runner: Runner, seeds: range) -> str:
        _, failures = runner.campaign(seeds)
        require(not failures, f"these seeds fail: {failures}; see {runner.out}")
        return "every seed passes"


class MissedFlaw(ExampleError):
    """A campaign found nothing, which is tolerable if enough others find their flaws."""


@dataclass(frozen=True)
class CampaignFails:
    """Some run of a campaign fails."""

    # The number of rows with this expectation that must meet it. If fewer are selected, all must.
    required: int
    fail_fast: bool = False

    def check(self, runner: Runner, seeds: range) -> str:
        _, failures = runner.campaign(seeds, *["--fail-fast"] * self.fail_fast)
        if not failures:
            raise MissedFlaw("the campaign missed the flaw: every seed passes")
        first = min(failures)
        return f"{len(failures)} failed, first seed {first} with {failures[first]}"


@dataclass(frozen=True)
class CampaignReproduces:
    """Every run from a checkpoint is the same without the checkpoint."""

    def check(self, runner: Runner, seeds: range) -> str:
        done, _ = runner.campaign(seeds, "--json", "--recheck=100%")
        result = json.loads(done.stdout)
        require(result["rechecked"] == len(seeds), f"only {result['rechecked']} runs are rechecked")
        require(not result["verdicts"].get("diverged"), f"runs do not reproduce; see {runner.out}")
        return "every seed reproduces"


@dataclass(frozen=True)
class CampaignReportsOnce:
    """The seeds that raise a hint as an error are one failure in the JUnit report."""

    hint: str

    def check(self, runner: Runner, seeds: range) -> str:
        done, _ = runner.campaign(seeds)
        require(done.returncode == 1, runner.describe(done))
        junit = runner.out / "junit.xml"
        count = len(re.findall(f"<failure .*hints.md#{self.hint}", junit.read_text()))
        require(count == 1, f"{junit} reports {self.hint} {count} times")
        return f"one failure reports {self.hint}"


@dataclass(frozen=True)
class Raises:
    """Some seed raises the hint."""

    hint: str

    def check(self, runner: Runner, seeds: range) -> str:
        raised = raised_hints(runner, seeds)
        require(self.hint in raised, f"no seed raises {self.hint}; the hints are {list(raised)}")
        return f"raises {', '.join(raised)}"


@dataclass(frozen=True)
class NoHints:
    """No seed raises a hint, except for known ones. The verdicts do not matter."""

    known: Known | None = None

    def check(self, runner: Runner, seeds: range) -> str:
        for hint, detail in raised_hints(runner, seeds).items():
            if not (self.known and re.fullmatch(self.known.symptom, hint)):
                raise ExampleError(f"unexpected hint {hint}: {detail}")
            self.known.warn(hint)
        return "no unexpected hint"


def raised_hints(runner: Runner, seeds: range) -> dict[str, str]:
    """Return an example of each raised hint, by name."""
    raised: dict[str, str] = {}
    for report in runner.reports(seeds):
        checks = {check["name"]: check["detail"] for check in report["checks"]}
        require(any(report["client_ops"].values()) and "herd" in checks,
                f"seed {seed_of(report)} did not check the hints")
        raised |= {name: f"seed {seed_of(report)}: {detail}"
                   for name, detail in checks.items() if "hints.md#" in detail}
        # The recovery checks report lost state as a violation.
        if (violation := report["violation"]) and violation["check"].startswith("lost-"):
            raised[violation["check"]] = f"seed {seed_of(report)}: {violation['message']}"
    return raised


@dataclass(frozen=True)
class FindsRaces:
    """The seeds print at least this number of different `FOUND <race>` lines. 0 only measures."""

    at_least: int

    def check(self, runner: Runner, seeds: range) -> str:
        found: dict[str, list[int]] = {}
        others = []
        for report in runner.reports(seeds):
            lines = {line for line in output(report) if line.startswith("FOUND ")}
            for line in lines:
                found.setdefault(line, []).append(seed_of(report))
            if not lines and report["verdict"] != "pass":
                others.append(seed_of(report))
        result = "; ".join(f"{what}: {len(where)} {where[:10]}"
                           for what, where in [*sorted(found.items()), ("other failures", others)])
        require(len(found) >= self.at_least, f"fewer than {self.at_least} races: {result}")
        return result
