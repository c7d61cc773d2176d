"""A publisher changes a rate limit, and subscribers follow it with a watch.

Flaw: the twin reloads only on CHANGED events. kazoo drops its watches when the connection is lost
and reports that with a NONE event, so the twin keeps its old limit.
"""

import random
import threading
import time

from common import FLAWED, ROLE, connect, retry
from kazoo.protocol.states import EventType

PATH = "/settings/rate-limit"
client = connect(PATH)
stale = threading.Event()


def publish():
    while True:
        limit = random.randrange(100, 1000)
        retry(client.set, PATH, str(limit).encode())
        print(f"published limit {limit}")
        time.sleep(random.uniform(4, 12))


def on_event(event):
    if not FLAWED or event.type == EventType.CHANGED:
        stale.set()


def subscribe():
    while True:
        stale.clear()
        limit, _ = retry(client.get, PATH, watch=on_event)
        print(f"applied limit {limit.decode() or 'default'}")
        stale.wait()


{"publisher": publish, "subscriber": subscribe}[ROLE]()
