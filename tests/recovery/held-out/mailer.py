"""A work queue. Each consumer has a worker thread, and its main thread reports that it is alive.

Flaw: the twin's worker thread does not handle connection errors. The thread ends at the first one,
while the main thread keeps the process and its session alive.
"""

import random
import threading
import time
from contextlib import suppress

from common import FLAWED, NAME, ROLE, connect, retry, try_lock
from kazoo.exceptions import NoNodeError

QUEUE, STATUS = "/mail/queue", f"/mail/status/{NAME}"
client = connect(QUEUE, STATUS)
changed = threading.Event()


def produce():
    while True:
        # Delivery is at least once, so a duplicate after a lost reply is acceptable.
        retry(client.create, f"{QUEUE}/message-", b"hello", sequence=True)
        time.sleep(random.uniform(1, 4))


def on_event(_):
    changed.set()


def drain():
    for message in sorted(client.get_children(QUEUE, on_event)):
        path = f"{QUEUE}/{message}"
        with suppress(NoNodeError):
            if try_lock(client, f"{path}/owner"):
                time.sleep(0.5)
                print(f"sent {message}")
                transaction = client.transaction()
                transaction.delete(f"{path}/owner")
                transaction.delete(path)
                transaction.commit()


def work():
    while True:
        changed.clear()
        if FLAWED:
            drain()
        else:
            retry(drain)
        changed.wait(10)  # The timeout finds messages whose owner has crashed.


def consume():
    threading.Thread(target=work, daemon=True).start()
    while True:
        retry(client.set, STATUS, f"{time.time():.0f}".encode())
        time.sleep(5)


{"producer": produce, "consumer": consume}[ROLE]()
