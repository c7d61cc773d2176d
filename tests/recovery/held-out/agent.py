"""Node agents that write their load to an ephemeral node every four seconds.

Flaw: after its session expires, the twin registers again from inside kazoo's state listener. The
listener runs on the connection thread, so the blocking request deadlocks the client.
"""

import random
import time
from contextlib import suppress

from common import FLAWED, NAME, TRANSIENT, connect
from kazoo.client import KazooState
from kazoo.exceptions import NodeExistsError, NoNodeError

PATH = f"/agents/{NAME}"
client = connect("/agents")
has_expired = False


def register():
    # After any failure, the next heartbeat finds the node missing and registers again.
    with suppress(NodeExistsError, *TRANSIENT):
        client.create(PATH, ephemeral=True)


def on_state(state):
    global has_expired
    if state == KazooState.LOST:
        has_expired = True
    elif state == KazooState.CONNECTED and has_expired:
        has_expired = False
        if FLAWED:
            register()
        else:
            client.handler.spawn(register)


client.add_listener(on_state)
register()
beats = 0
while True:
    try:
        client.set(PATH, f"load={random.random():.2f}".encode())
        if (beats := beats + 1) % 5 == 0:
            print(f"sent {beats} heartbeats")
    except NoNodeError:
        register()
    except TRANSIENT as error:
        print(f"heartbeat failed: {error!r}")
    time.sleep(4)
