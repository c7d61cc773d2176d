"""Fires a scenario's faults at their triggers, and applies them with signals and the proxy."""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from itertools import permutations

import sites
from checks import Checks
from hosts import Copy, Host, Server
from proxy import Block, Link
from scenario import Fault
from timeline import Timeline

# Starts (+1) or ends (-1) one effect of a fault.
Effect = Callable[[int], None]


class Faults:
    def __init__(self, faults: list[Fault], servers: list[Server], links: list[Link],
                 checks: Checks, timeline: Timeline) -> None:
        self.faults, self.servers, self.links = faults, servers, links
        self.checks, self.copies, self.timeline = checks, checks.copies, timeline
        self.fired: set[str] = set()
        """The labels of the faults that have found a target."""
        self.active: dict[str, list[Effect]] = {}
        self.last_end_s = 0.0
        self.visits: Counter[str] = Counter()
        self.is_over = False

    def start(self) -> None:
        """Schedules the faults that have a time."""
        for fault in self.faults:
            if fault.at_s is not None:
                delay_s = fault.at_s - self.timeline.now()
                asyncio.get_running_loop().call_later(delay_s, self.fire, fault, None)

    def end_all(self) -> None:
        self.is_over = True
        for label in list(self.active):
            self.end(label)

    def abandon(self) -> None:
        """Disarms the pending timers, which would otherwise restart a host after the replay."""
        self.is_over = True
        self.active.clear()

    @contextmanager
    def step(self, copy: Copy, step: str | None) -> Iterator[None]:
        """Fires the faults that precede a step on entry, and those that follow it on exit."""
        following = []
        if step:
            self.timeline.note(copy.name, f"> {step}")
            for fault in [it for it in self.faults if self.visit(it, copy, sites.site_of(step))]:
                if fault.when and fault.when.before:
                    self.fire(fault, copy)
                else:
                    following.append(fault)
        yield
        for fault in following:
            self.fire(fault, copy)

    def visit(self, fault: Fault, copy: Copy, site: str) -> bool:
        """Counts a visit that matches the fault's trigger, and returns whether it is the nth."""
        when = fault.when
        if not (when and when.site == site and self.timeline.now() >= when.not_before_s
                and when.after in (None, *self.fired) and copy in self.select(when.programs, copy)):
            return False
        self.visits[fault.label] += 1
        return self.visits[fault.label] == when.nth

    def select(self, targets: list[str], sender: Copy | None) -> list[Host]:
        """Returns the hosts that the targets name. The caller handles `rest`."""
        servers = [it for it in self.servers if {"servers", it.name} & set(targets)
                   or "leader" in targets and it.mode() in ("leader", "standalone")]
        names = {target.removeprefix("program:") for target in targets}
        holders = [copy for target in targets if target.startswith("holder:")
                   for copy in self.checks.holders(target.removeprefix("holder:"))]
        copies = [it for it in self.copies if {"programs", it.name, it.program.name} & names
                  or it in holders or "sender" in targets and it is sender]
        return [*servers, *copies]

    def fire(self, fault: Fault, sender: Copy | None) -> None:
        if self.is_over:
            return
        if (effects := self.apply(fault, sender)) is None:
            self.timeline.note("FAULT", f"{fault.label} has no target")
            return
        self.timeline.note("FAULT", f"{fault.label}: {fault.action} {fault.groups}")
        self.fired.add(fault.label)
        for effect in effects:
            effect(+1)
        # The timers share one base, because `lose-reply` resets the connection only 1 µs before
        # its replies can pass again.
        loop = asyncio.get_running_loop()
        base = loop.time()
        if effects:
            self.active[fault.label] = effects
            if fault.lasts_s is not None:
                loop.call_at(base + fault.lasts_s, self.end, fault.label)
        for follower in self.faults:
            if follower.after == fault.label and follower.delay_s:
                loop.call_at(base + follower.delay_s, self.fire, follower, sender)
            elif follower.after == fault.label:
                self.fire(follower, sender)

    def end(self, label: str) -> bool:
        """Ends a fault, and returns whether it was active."""
        if (effects := self.active.pop(label, None)) is None:
            return False
        self.timeline.note("FAULT", f"{label} ends")
        self.last_end_s = self.timeline.now()
        for effect in effects:
            effect(-1)
        return True

    def apply(self, fault: Fault, sender: Copy | None) -> list[Effect] | None:
        """Performs an instant action, or returns the effects of a lasting one.

        Returns `None` if the fault has no target, such as the holder of a claim that no copy has.
        """
        if fault.action == "end":
            return [] if self.end(fault.groups[0][0]) else None
        groups = [self.select(targets, sender) for targets in fault.groups]
        rest = [it for it in (*self.servers, *self.copies) if not any(it in g for g in groups)]
        groups = [group + rest * ("rest" in targets)
                  for group, targets in zip(groups, fault.groups, strict=True)]
        hosts, servers = groups[0], list[Host](self.servers)
        links = [link for link in self.links if link.copy in hosts]
        effects: list[Effect]
        match fault.action:
            case "client_move":
                return [] if any([link.reset() for link in links]) else None
            case "crash" | "client_crash":
                effects = [host.crash for host in hosts]
            case "pause" | "client_pause":
                effects = [host.pause for host in hosts]
            case "client_stall":
                effects = [partial(link.block, "stall") for link in links]
            case "client_cut":
                effects = [*self.cut(hosts, servers), *self.cut(servers, hosts)]
            case "one_way":
                effects = [*self.cut(hosts, groups[1])]
            case _:
                effects = [it for pair in permutations(groups, 2) for it in self.cut(*pair)]
        return effects or None

    def cut(self, senders: list[Host], receivers: list[Host]) -> Iterator[Effect]:
        for link in self.links:
            directions: list[tuple[Host, Host, Block]] = [
                (link.copy, link.server, "cut requests"), (link.server, link.copy, "cut replies")]
            for sender, receiver, block in directions:
                if sender in senders and receiver in receivers:
                    yield partial(link.block, block)
