"""A flawed and a correct kazoo program for each hint.

Usage: twins.py HINT (flawed | correct) SERVERS NAME
"""

import sys
import threading
import time
import uuid
from contextlib import suppress

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NodeExistsError, NoNodeError
from kazoo.retry import KazooRetry

hint, variant, servers, name = sys.argv[1:]
is_flawed = variant == "flawed"
client = KazooClient(servers, timeout=4, connection_retry=KazooRetry(max_tries=-1, max_delay=1))
retry = KazooRetry(max_tries=-1, max_delay=1)


def enqueue_item() -> None:
    """The flawed version retries without checking whether the first attempt succeeded."""
    prefix = f"{uuid.uuid4().hex}-"

    def is_queued() -> bool:
        client.sync("/app")
        return any(child.startswith(prefix) for child in client.get_children("/app"))

    def attempt() -> None:
        if is_flawed or not is_queued():
            client.create(f"/app/{prefix}", sequence=True)

    retry(attempt)


def hold_kazoo_lock() -> None:
    with client.Lock("/app/lock"):
        time.sleep(2)


def hold_single_node_lock() -> None:
    """All contenders watch one node, and the holder deletes it even after its session expired."""
    try:
        client.create("/app/lock", ephemeral=True)
    except NodeExistsError:
        changed = threading.Event()
        if client.exists("/app/lock", watch=lambda _: changed.set()):
            changed.wait()
        return
    time.sleep(2)
    with suppress(NoNodeError):
        retry(client.delete, "/app/lock")


def register() -> None:
    """The flawed version registers only once."""
    client.create(f"/app/{name}", ephemeral=True)
    if is_flawed:
        threading.Event().wait()


def subscribe() -> None:
    """The flawed version sets its watch only once."""
    if is_flawed:
        client.get("/app", watch=print)
    else:
        client.DataWatch("/app", lambda data, _stat: print(data))
    threading.Event().wait()


hold_lock = hold_single_node_lock if is_flawed else hold_kazoo_lock
step = {
    "retried-create": enqueue_item,
    "deleted-ephemeral": hold_lock,
    "lost-ephemeral": register,
    "lost-watch": subscribe,
    "herd": hold_lock,
}[hint]
client.start_async().wait()
retry(client.ensure_path, "/app")
while True:
    with suppress(KazooException):
        step()
    time.sleep(0.5)
