"""Checks the programs' claims and expectations against their output and the servers' tree.

Each violation has the form `CHECK: MESSAGE`, which the `symptom` patterns of the benchmark of known
bugs match. Only the first one is kept, as in zabsim.
"""

import subprocess
from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from itertools import combinations

from hosts import Copy
from scenario import Claim, Expectation
from timeline import Timeline
from tree import Tree


@dataclass(frozen=True)
class Hold:
    """One period in which a copy has a claim."""

    claim: Claim
    since_s: float
    session: int | None
    process: subprocess.Popen[bytes] | None


class Checks:
    def __init__(self, copies: list[Copy], tree: Tree, timeline: Timeline) -> None:
        self.copies, self.tree, self.timeline = copies, tree, timeline
        self.violation: str | None = None
        self.holds: dict[tuple[Copy, str], Hold] = {}
        self.overlaps: set[tuple[Hold, Hold]] = set()
        self.printed_s: dict[tuple[str, Expectation], float] = {}
        self.views: dict[tuple[Copy, Expectation], str] = {}
        self.unmet_since_s: dict[Hashable, float] = {}

    def fail(self, violation: str) -> None:
        if self.violation is None:
            self.violation = violation
            self.timeline.note("VIOLATION", violation)

    def on_line(self, copy: Copy, line: str) -> list[str]:
        """Processes a line of output, and returns the names of the claims that it starts."""
        now, started = self.timeline.now(), []
        for expectation in copy.program.expectations:
            if not (match := expectation.pattern.search(line)):
                continue
            if expectation.kind == "never_prints":
                self.fail(f'never-prints: {copy.name} printed "{line}"')
            elif expectation.kind == "prints":
                self.printed_s[copy.program.name, expectation] = now
            elif expectation.kind == "view":
                self.views[copy, expectation] = match["view"]
        for claim in copy.program.claims:
            if claim.start.search(line):
                self.holds[copy, claim.what] = Hold(claim, now, copy.session, copy.process)
                started.append(claim.what)
            elif claim.end and claim.end.search(line):
                self.holds.pop((copy, claim.what), None)
        return started

    def holders(self, what: str) -> dict[Copy, Hold]:
        """Returns the claims that have not ended with their process or session."""
        return {copy: hold for (copy, name), hold in self.holds.items()
                if name == what and copy.process and copy.process is hold.process
                and not (hold.claim.with_session and hold.session in self.tree.closed_sessions)}

    def check_one_holder(self) -> None:
        """Call this after reading all pending output and transactions.

        Two pipes have no common order, so one call can see a new claim but not yet the earlier
        release. An overlap therefore counts only if the next call sees it too.
        """
        now, previous, self.overlaps = self.timeline.now(), self.overlaps, set()
        for what in {name for _, name in self.holds}:
            unexcused = [(copy, hold) for copy, hold in self.holders(what).items()
                         if not copy.pauses and now > copy.resumed_s + hold.claim.grace_s]
            for (one, first), (other, second) in combinations(unexcused, 2):
                if not (first.claim.shared and second.claim.shared):
                    self.overlaps.add((first, second))
                    if (first, second) in previous:
                        self.fail(f'one-holder: {one.name} and {other.name} both hold "{what}"')

    def check_progress(self, fault_free_since_s: float) -> None:
        """Checks `prints`. Call this only while no fault is active."""
        for program in (copy.program for copy in self.copies):
            for it in program.expectations:
                last_s = max(fault_free_since_s, self.printed_s.get((program.name, it), 0))
                if it.kind == "prints" and self.timeline.now() - last_s > it.deadline_s:
                    self.fail(f"prints: {program.name} printed no line that matches "
                              f'"{it.pattern.pattern}"')

    def check_recovery(self) -> None:
        """Checks `within`. Call this only after the scenario's duration."""
        now, previous, self.unmet_since_s = self.timeline.now(), self.unmet_since_s, {}
        for copy in self.copies:
            for condition, deadline_s, violation in self.unmet_conditions(copy):
                since_s = self.unmet_since_s[copy, condition] = previous.get((copy, condition), now)
                if now - since_s > deadline_s:
                    self.fail(violation)

    def unmet_conditions(self, copy: Copy) -> Iterator[tuple[Hashable, float, str]]:
        """Yields each condition that is false now, with its deadline and its violation."""
        for claim in copy.program.claims:
            if claim.within_s is not None and not self.holders(claim.what):
                yield claim, claim.within_s, f'no-holder: no program holds "{claim.what}"'
        for it in copy.program.expectations:
            path = it.path.replace("{name}", copy.name)
            node, children = self.tree.nodes.get(path), self.tree.children(path)
            if it.kind == "znode" and not node:
                yield it, it.deadline_s, f"znode: {path} is missing"
            elif it.kind == "znode" and it.children not in (None, len(children)):
                yield it, it.deadline_s, (f"znode: the number of children of {path} is "
                                          f"{len(children)}: {' '.join(children)}")
            elif it.kind == "view" and copy.process:
                view, truth = self.views.get((copy, it), ""), node.data if node else ""
                if it.views_children:
                    view = " ".join(sorted(view.replace(",", " ").split()))
                    truth = " ".join(children)
                if view != truth:
                    yield it, it.deadline_s, (f'view: {copy.name} sees "{view}" in {path}, '
                                              f'which has "{truth}"')
