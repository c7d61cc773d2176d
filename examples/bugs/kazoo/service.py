"""A service that uses kazoo's read-write lock, locking queue, party and watchers.

Usage: service.py SERVERS NAME (read | write)

Each activity has its own thread, and repeats after a kazoo error. A line that starts with
"violation:" reports a broken guarantee.
"""

import itertools
import sys
import threading
import time
from collections.abc import Callable

# The type checker runs without the packages that `check` installs.
from kazoo.client import KazooClient, KazooState  # type: ignore[import-not-found]
from kazoo.exceptions import KazooException, SessionExpiredError  # type: ignore[import-not-found]


def report(line: str) -> None:
    """Prints a line with one write, so that the threads' lines do not interleave."""
    sys.stdout.write(f"{line}\n")


class Transient:
    """A state that must end. It counts observations, so a pause or clock jump has no effect."""

    def __init__(self, violation: str) -> None:
        self.violation = violation
        self.state: object = None
        self.count = 0

    def observe(self, state: object) -> None:
        """Reports the violation if `state` is true and has not changed in 20 calls."""
        self.count = self.count + 1 if state and state == self.state else 0
        self.state = state
        if self.count == 20:
            report(f"violation: {self.violation}")


class Service:
    def __init__(self, servers: str, name: str, side: str) -> None:
        self.side = side
        self.client = KazooClient(hosts=servers)
        self.lock = (self.client.ReadLock if side == "read" else self.client.WriteLock)("/lock")
        self.queue = self.client.LockingQueue("/queue")
        self.party = self.client.ShallowParty("/members", name)
        self.items = (f"{name}-{number}".encode() for number in itertools.count())
        self.session: int | None = None
        self.reported_expired: int | None = None
        self.disconnections = 0
        self.responses = 0
        self.silence = Transient("the client stays connected but receives no response")
        self.first_in_line = Transient("the first contender does not get the lock")
        self.orphans = Transient("a consumed queue entry stays locked")

    def on_state(self, state: str) -> None:
        if state != KazooState.CONNECTED:
            self.disconnections += 1

    def use_lock(self) -> None:
        # The lock is still acquired if the previous release failed.
        if not self.lock.is_acquired and self.lock.acquire():
            report(f"has the {self.side} lock")
            time.sleep(0.1)
            report("releases the lock")
        self.lock.release()

    def produce(self) -> None:
        self.queue.put(next(self.items))
        time.sleep(3)

    def consume(self) -> None:
        try:
            if self.queue.get(timeout=5) is not None and self.queue.consume():
                report("consumed an entry")
        finally:
            if self.queue.processing_element:
                # A queue that has lost its entry's lock would return that entry forever.
                self.queue = self.client.LockingQueue("/queue")

    def stay_registered(self) -> None:
        try:
            registered = self.client.exists(self.party.create_path)
        except SessionExpiredError:
            self.reported_expired = self.session
            raise
        self.responses += 1
        if client_id := self.client.client_id:
            self.session = client_id[0]
            if self.session == self.reported_expired:
                report("violation: a session is still alive after SessionExpiredError")
        if not registered:
            self.party.join()

    def audit_connection(self) -> None:
        self.silence.observe(self.client.connected and (self.disconnections, self.responses))

    def audit_lock(self) -> None:
        first = min(self.client.get_children("/lock"), key=lambda node: node[-10:], default=None)
        self.first_in_line.observe(first == self.lock.node and first)

    def audit_queue(self) -> None:
        # The recipe does not promise to clean up after a request with an unknown outcome.
        if self.disconnections == 0:
            taken = set(self.client.get_children("/queue/taken"))
            consumed = taken and taken - set(self.client.get_children("/queue/entries"))
            own = [entry for entry in consumed
                   if self.client.get(f"/queue/taken/{entry}")[0] == self.queue.id]
            self.orphans.observe(min(own, default=None))

    def start(self) -> None:
        self.client.add_listener(self.on_state)
        self.client.start()
        self.client.ensure_path("/members")
        self.client.ChildrenWatch("/members", lambda names: report(f"members: {' '.join(names)}"))
        for activity in (self.use_lock, self.produce, self.consume, self.stay_registered,
                         self.audit_connection, self.audit_lock, self.audit_queue):
            threading.Thread(target=repeat, args=[activity], name=activity.__name__).start()


def repeat(activity: Callable[[], None]) -> None:
    while True:
        try:
            activity()
        except KazooException as error:
            report(f"{activity.__name__} failed: {error!r}")
        time.sleep(1)


Service(*sys.argv[1:]).start()
threading.Event().wait()
