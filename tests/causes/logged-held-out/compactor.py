"""Compactors merge the segments of a table under a lock. Both bugs let two compactors work
concurrently.

Bug A: `acquire` assumes that a lock node that exists after a connection error is its own. The node
can belong to another compactor.

Bug B: `release` deletes the lock node without verifying its owner. After a lost reply or a session
expiry, it deletes the successor's lock.
"""

import logging
import os
import random
import threading
import time
import uuid
from contextlib import suppress

from common import NAME, RETRY_DELAY_S, TRANSIENT, connect, retry
from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

BUGS = os.environ.get("BUGS", "")
LOCK, RUNS = "/compaction/lock", "/compaction/runs"
# Half of the session timeout, counted from when the lock is requested.
BUDGET_S = 3.0

log = logging.getLogger("compactor")


class TableLock:
    """The lock node and a node for the run are created and deleted in the same transactions."""

    def __init__(self, client: KazooClient, run_id: str) -> None:
        self.client = client
        self.run_path = f"{RUNS}/{run_id}"

    def create_nodes(self) -> bool:
        transaction = self.client.transaction()
        transaction.create(LOCK, NAME.encode(), ephemeral=True)
        transaction.create(self.run_path, ephemeral=True)
        return not any(isinstance(result, Exception) for result in transaction.commit())

    def wait_for_release(self) -> None:
        released = threading.Event()
        if self.client.exists(LOCK, watch=lambda _: released.set()):
            released.wait(3)

    def acquire(self) -> float:
        """Block until the lock is held, and return the monotonic time at which work must end."""
        was_interrupted = False
        while True:
            deadline = time.monotonic() + BUDGET_S
            try:
                is_held = self.create_nodes()
                if not is_held and was_interrupted and "A" in BUGS:
                    is_held = True
                if not (is_held or self.client.exists(self.run_path)):
                    self.wait_for_release()
                elif deadline - time.monotonic() > 1:
                    return deadline
            except TRANSIENT as error:
                log.warning("lock request failed with %s", type(error).__name__)
                was_interrupted = True
                time.sleep(RETRY_DELAY_S)

    def delete_nodes(self) -> None:
        transaction = self.client.transaction()
        transaction.delete(self.run_path)
        transaction.delete(LOCK)
        transaction.commit()

    def release(self) -> None:
        if "B" in BUGS:
            for path in (LOCK, self.run_path):
                with suppress(NoNodeError):
                    retry(self.client.delete, path)
        else:
            retry(self.delete_nodes)


def merge_segments(deadline: float) -> int:
    """Merge until the work or the time runs out, and return the number of KiB reclaimed."""
    reclaimed_kib = 0
    for _ in range(random.randint(2, 3)):
        time.sleep(max(0.0, min(random.uniform(0.5, 0.9), deadline - time.monotonic())))
        if time.monotonic() >= deadline:
            break
        reclaimed_kib += random.randint(100, 9000)
        log.info("merged %d files into seg_%s.sst", random.randint(2, 9), uuid.uuid4().hex[:12])
    return reclaimed_kib


def compact(client: KazooClient) -> None:
    run_id, requested = str(uuid.uuid4()), time.monotonic()
    lock = TableLock(client, run_id)
    deadline = lock.acquire()
    log.info("compaction %s started after waiting %.3fs", run_id, time.monotonic() - requested)
    reclaimed_kib = merge_segments(deadline)
    log.info("compaction %s finished, reclaimed %d KiB", run_id, reclaimed_kib)
    lock.release()


def main() -> None:
    logging.basicConfig(level=logging.INFO,
                        format="%(asctime)s | %(levelname)-8s | %(process)d | %(message)s")
    client = connect(RUNS)
    while True:
        compact(client)
        time.sleep(random.uniform(0.5, 2))


if __name__ == "__main__":
    main()
