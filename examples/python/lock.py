"""A lock with kazoo that is held only while the connection stands and the session cannot have ended, and given back only by whoever has it.
It knows nothing of zabsim."""

import sys
import threading
import time

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import ConnectionLoss, KazooException, NodeExistsError

LOCK = "/lock"
# Half of a session. kazoo's listener is not enough: after a pause of the process it pings and waits anew, when the session may be over.
LEASE_S = 5
servers, name = sys.argv[1:]
client = KazooClient(hosts=servers)
lost = threading.Event()


def on_change(state):
    if state != KazooState.CONNECTED:
        lost.set()


def is_ours(stat):
    session = client.client_id  # None while the client is disconnected.
    if session is None:
        raise ConnectionLoss
    return stat is not None and stat.ephemeralOwner == session[0]


def acquire():
    while True:
        try:
            return client.create(LOCK, name.encode(), ephemeral=True)
        except NodeExistsError:
            gone = threading.Event()
            stat = client.exists(LOCK, watch=lambda event: gone.set())
            if is_ours(stat):
                return  # It was made before, and only the answer was lost.
            if stat:
                gone.wait()


def release():
    if is_ours(client.exists(LOCK)):
        client.delete(LOCK)


client.add_listener(on_change)
client.start()
while True:
    try:
        release()
        lost.clear()
        acquire()
        until = time.monotonic() + LEASE_S
        client.sync(LOCK)
        if is_ours(client.exists(LOCK)) and not lost.is_set() and time.monotonic() < until:
            print(f"{name} has the lock")
            lost.wait(until - time.monotonic())
            print(f"{name} gives it back")
        release()
    except KazooException as error:
        print(f"{name} tries again: {error!r}", file=sys.stderr)
    time.sleep(0.2)
