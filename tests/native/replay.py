"""Executes a scenario once in real time, and leaves no process behind.

The phases are startup, the scenario's duration with its faults, and recovery. The first violation
ends the replay.
"""

import asyncio
import math
import socket
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from checks import Checks
from faults import Faults
from hosts import LOOPBACK, Copy, Host, Server
from proxy import Link
from scenario import ReplayError, Scenario
from timeline import Timeline
from tree import Tree

POLL_S = 0.05
STARTUP_S_MAX = 180
# Clients abandon a handshake that is held much longer.
HANDSHAKE_HOLD_S_MAX = 2
# Simulated programs start after the first election, which ends before this time.
FIRST_ELECTION_S_MAX = 1.5
# Shrinking ends a scenario's duration, and so its faults, just after the violation. A real session
# can expire slightly later.
DURATION_MARGIN_S = 2
SESSION_TICKS_MAX = 20
DEFAULT_DEADLINE_S = 20


@dataclass(frozen=True)
class Setup:
    jars: Path
    """The directory with the jars of the ZooKeeper server."""
    here: Path
    """The value of the placeholder `{here}`."""
    path: str
    """The programs' PATH, which selects the release under test."""


@dataclass(frozen=True)
class Outcome:
    violation: str | None
    not_fired: list[str]
    seconds: float


def recovery_s(scenario: Scenario) -> float:
    """Returns enough time for abandoned sessions to expire, and then for every deadline to pass."""
    programs = scenario.programs
    deadlines = [it.deadline_s for program in programs for it in program.expectations]
    deadlines += [it.within_s or 0 for program in programs for it in program.claims]
    return SESSION_TICKS_MAX * scenario.tick_s + max([DEFAULT_DEADLINE_S, *deadlines])


def programs_start_s(scenario: Scenario) -> float:
    """Estimates when the simulated programs started, which the scenario does not record.

    A fault that is aimed at their startup would otherwise miss it.
    """
    times = [fault.when.not_before_s for fault in scenario.faults if fault.when]
    return min((it for it in times if it < FIRST_ELECTION_S_MAX), default=0)


class Replay:
    def __init__(self, scenario: Scenario, setup: Setup, out: Path, cleanup: ExitStack) -> None:
        self.scenario, self.out, self.cleanup = scenario, out, cleanup
        file = cleanup.enter_context((out / "timeline.txt").open("w", buffering=1))
        self.timeline = timeline = Timeline(file)
        self.servers = [Server(number + 1, [self.reserve_port() for _ in range(3)], out, timeline)
                        for number in range(scenario.servers)]
        self.copies = [Copy(name, program, out, timeline)
                       for program in scenario.programs for name in program.copies]
        links = [Link(copy, server, self) for copy in self.copies for server in self.servers]
        self.tree = Tree([server.directory for server in self.servers])
        self.checks = Checks(self.copies, self.tree, timeline)
        self.faults = Faults(scenario.faults, self.servers, links, self.checks, timeline)
        self.connected: set[Copy] = set()
        self.restart_at: dict[Copy, float] = {}
        for link in links:
            cleanup.callback(link.close)
        for server in self.servers:
            server.configure(scenario, self.servers, setup.jars)
        for copy in self.copies:
            copy.configure([it.port for it in links if it.copy is copy], setup.here, setup.path)
            copy.on_line = partial(self.on_line, copy)
        for host in (*self.servers, *self.copies):
            cleanup.callback(host.kill)
        cleanup.callback(self.faults.abandon)

    def reserve_port(self) -> int:
        """Reserves a port for a server, even while it is down. The server can still bind it."""
        holder = self.cleanup.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind((LOOPBACK, 0))
        return int(holder.getsockname()[1])

    def step(self, copy: Copy, step: str | None) -> AbstractContextManager[None]:
        return self.faults.step(copy, step)

    def on_line(self, copy: Copy, line: str) -> None:
        for what in self.checks.on_line(copy, line):
            with self.step(copy, f"claim {what}"):
                pass

    async def wait_for_start(self, copy: Copy) -> None:
        """Holds the first handshakes, because startup takes real time but little virtual time."""
        self.connected.add(copy)
        deadline = time.monotonic() + HANDSHAKE_HOLD_S_MAX
        while self.timeline.origin is None:
            if len(self.connected) == len(self.copies) or time.monotonic() > deadline:
                self.timeline.origin = time.monotonic() - programs_start_s(self.scenario)
                self.faults.start()
            else:
                await asyncio.sleep(0.002)

    def on_exit(self, host: Host) -> None:
        """Handles an exit that no fault caused."""
        host.read_output()
        code = host.kill()
        self.timeline.note(host.name, f"exits with code {code}")
        if not isinstance(host, Copy) or code and self.timeline.origin is None:
            raise ReplayError(f"{host.name} exited with code {code}\n"
                              f"hint: its output is in {self.out / 'timeline.txt'}")
        if code and host.program.restart_s is not None:
            self.restart_at[host] = time.monotonic() + host.program.restart_s
        elif code or host.program.is_service:
            self.checks.fail(f"exit: {host.name} exited with code {code}")

    def poll(self) -> None:
        for host in (*self.servers, *self.copies):
            host.read_output()
            if host.has_exited():
                self.on_exit(host)
        for copy in self.copies:
            if self.restart_at.get(copy, math.inf) <= time.monotonic():
                del self.restart_at[copy]
                copy.start()
        for change in self.tree.update():
            self.timeline.note("log", change)
        self.checks.check_one_holder()
        if not self.faults.active:
            self.checks.check_progress(self.faults.last_end_s)
        if self.faults.is_over:
            self.checks.check_recovery()

    async def poll_until(self, is_done: Callable[[], object], limit_s: float) -> bool:
        deadline = time.monotonic() + limit_s
        while not is_done():
            if time.monotonic() > deadline:
                return False
            await asyncio.sleep(POLL_S)
            self.poll()
        return True

    async def start(self) -> None:
        deadline = time.monotonic() + STARTUP_S_MAX
        for server in self.servers:
            server.start()
        # The probe blocks, which would delay the faults of concurrent replays.
        while not await asyncio.to_thread(lambda: all(it.mode() for it in self.servers)):
            if time.monotonic() > deadline:
                raise ReplayError(f"ZooKeeper did not start in {self.out}")
            await asyncio.sleep(0.2)
            self.poll()
        for copy in self.copies:
            copy.start()
        if not await self.poll_until(lambda: self.timeline.origin, STARTUP_S_MAX):
            raise ReplayError(f"no program connected in {self.out}\n"
                              "hint: a program must connect to the addresses in {servers}")

    async def run(self) -> Outcome:
        remaining_s = self.scenario.duration_s + DURATION_MARGIN_S - self.timeline.now()
        if not await self.poll_until(lambda: self.checks.violation, remaining_s):
            self.faults.end_all()
            await self.poll_until(lambda: self.checks.violation, recovery_s(self.scenario))
        not_fired = [it.label for it in self.scenario.faults if it.label not in self.faults.fired]
        return Outcome(self.checks.violation, not_fired, self.timeline.now())


async def replay(scenario: Scenario, setup: Setup, out: Path, startup: asyncio.Lock) -> Outcome:
    """Writes to the new directory `out`. Replays that share `startup` start one at a time."""
    out.mkdir(parents=True)
    with ExitStack() as cleanup:
        execution = Replay(scenario, setup, out, cleanup)
        async with startup:
            await execution.start()
        return await execution.run()
