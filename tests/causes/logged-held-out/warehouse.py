"""Each warehouse registers itself, and moves units between its shelf and its dock. The bugs have
different symptoms.

Bug A: `on_state_change` registers again inside the listener. kazoo runs listeners on its connection
thread, so after a session expiry that thread waits for its own reply.

Bug B: `move_units` updates the two counts with separate writes. A crash or a connection error
between them changes the total, which the next stock check reports.
"""

import logging
import os
import random
import string
import time
from contextlib import suppress
from typing import NamedTuple

from common import NAME, TOKEN, TRANSIENT, connect, retry
from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import BadVersionError, NodeExistsError

BUGS = os.environ.get("BUGS", "")
SHELF, DOCK = f"/stock/{NAME}/shelf", f"/stock/{NAME}/dock"
INITIAL_UNITS = 500
CARRIERS = ("northline", "parcelco", "bluefreight", "rapido")

log = logging.getLogger("warehouse")


class Count(NamedTuple):
    units: int
    version: int


class Warehouse:
    def __init__(self, client: KazooClient) -> None:
        self.client = client
        self.has_lost_session = False

    def register(self) -> None:
        with suppress(NodeExistsError):
            retry(self.client.create, f"/warehouses/{TOKEN}", ephemeral=True)
        log.info("registered instance=%s", TOKEN)

    def on_state_change(self, state: str) -> None:
        log.info("zookeeper state=%s", state)
        if state == KazooState.LOST:
            self.has_lost_session = True
        elif state == KazooState.CONNECTED and self.has_lost_session:
            self.has_lost_session = False
            if "A" in BUGS:
                self.register()
            else:
                self.client.handler.spawn(self.register)

    def read_count(self, path: str) -> Count:
        data, stat = self.client.get(path)
        return Count(int(data or INITIAL_UNITS), stat.version)

    def check_stock(self) -> tuple[Count, Count]:
        """Return the counts of the shelf and the dock from the same instant."""
        while True:
            shelf, dock = self.read_count(SHELF), self.read_count(DOCK)
            if self.read_count(SHELF) == shelf:
                break
        if shelf.units + dock.units != 2 * INITIAL_UNITS:
            log.error("stock mismatch shelf=%d dock=%d expected_total=%d",
                      shelf.units, dock.units, 2 * INITIAL_UNITS)
        return shelf, dock

    def move_units(self, shelf: Count, dock: Count, units: int) -> None:
        updates = ((SHELF, b"%d" % (shelf.units - units), shelf.version),
                   (DOCK, b"%d" % (dock.units + units), dock.version))
        if "B" in BUGS:
            for update in updates:
                self.client.set(*update)
            return
        transaction = self.client.transaction()
        for update in updates:
            transaction.set_data(*update)
        if any(isinstance(result, Exception) for result in transaction.commit()):
            raise BadVersionError()

    def handle_order(self) -> None:
        order, started = "".join(random.choices(string.ascii_uppercase, k=6)), time.monotonic()
        try:
            shelf, dock = self.check_stock()
            units = random.randint(1, 20) * (1 if shelf.units >= dock.units else -1)
            self.move_units(shelf, dock, units)
        except (BadVersionError, *TRANSIENT) as error:
            log.warning("order failed order=%s error=%s", order, type(error).__name__)
            return
        log.info("%s order=%s units=%d carrier=%s duration_ms=%.2f",
                 "picked" if units > 0 else "returned", order, abs(units),
                 random.choice(CARRIERS), (time.monotonic() - started) * 1000)

    def run(self) -> None:
        self.client.add_listener(self.on_state_change)
        self.register()
        while True:
            self.handle_order()
            time.sleep(random.uniform(1.5, 3))


def main() -> None:
    logging.basicConfig(level=logging.INFO,
                        format="ts=%(created).3f level=%(levelname)s logger=%(name)s %(message)s")
    Warehouse(connect("/warehouses", SHELF, DOCK)).run()


if __name__ == "__main__":
    main()
