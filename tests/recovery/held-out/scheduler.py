"""One scheduler triggers jobs while its standbys idle. A process exits if its session expires.

Flaw: the leader steps down when its connection is lost, and the twin then waits for the leader node
to disappear. If the session survives, that node is the twin's own, so no scheduler ever leads.
"""

import os
import threading
import time

from common import FLAWED, RETRY_DELAY_S, TOKEN, TRANSIENT, connect, try_lock
from kazoo.client import KazooState
from kazoo.exceptions import NodeExistsError

LEADER, TRIGGER = "/scheduler/leader", "/scheduler/trigger"
client = connect(TRIGGER)
changed, suspended = threading.Event(), threading.Event()


def on_state(state):
    if state == KazooState.LOST:
        print("session expired")
        os._exit(1)
    if state == KazooState.SUSPENDED:
        suspended.set()


def campaign():
    if not FLAWED:
        return try_lock(client, LEADER)
    try:
        return client.create(LEADER, TOKEN.encode(), ephemeral=True)
    except NodeExistsError:
        return False


def lead():
    print("leading")
    try:
        while not suspended.wait(3):
            print(f"triggered run {client.set(TRIGGER, TOKEN.encode()).version}")
    finally:
        print("stepped down")


client.add_listener(on_state)
while True:
    changed.clear()
    suspended.clear()
    try:
        if campaign():
            lead()
        elif client.exists(LEADER, watch=lambda _: changed.set()):
            changed.wait()
    except TRANSIENT:
        time.sleep(RETRY_DELAY_S)
