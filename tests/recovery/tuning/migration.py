"""A finite job. Its copies share 20 idempotent schema steps under a fair lock, and then exit.

Flaw: the twin retries the creation of its sequential lock node and remembers only the last name.
After a lost reply, every copy waits for the first node, which no process will delete.
"""

import threading
import time
from contextlib import suppress

from common import FLAWED, TOKEN, connect, discard, retry
from kazoo.exceptions import BadVersionError, NoNodeError

LOCK, SCHEMA, STEPS = "/migration/lock", "/migration/schema", 20
client = connect(LOCK, SCHEMA)
changed = threading.Event()


def on_event(_):
    changed.set()


def is_ours(child, created):
    return child == created if FLAWED else child.startswith(TOKEN)


def acquire():
    created = None
    while True:
        changed.clear()
        queue = sorted(retry(client.get_children, LOCK, on_event), key=lambda child: child[-10:])
        if not any(is_ours(child, created) for child in queue):
            path = retry(client.create, f"{LOCK}/{TOKEN}-", ephemeral=True, sequence=True)
            created = path.rpartition("/")[2]
        elif is_ours(queue[0], created):
            return created
        else:
            changed.wait()


def release(created):
    for child in retry(client.get_children, LOCK):
        if is_ours(child, created):
            with suppress(NoNodeError):
                retry(client.delete, f"{LOCK}/{child}")


def migrate():
    """Apply the next step. Return False if none remains."""
    step = retry(client.exists, SCHEMA).version
    if step >= STEPS:
        return False
    time.sleep(2)
    with suppress(BadVersionError):
        retry(client.set, SCHEMA, b"", version=step)
        print(f"applied step {step + 1}")
    return True


has_more = True
while has_more:
    node = acquire()
    has_more = migrate()
    release(node)
print("the schema is current")
discard(client)
