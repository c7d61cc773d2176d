"""Crawlers divide four sites by rendezvous hashing, which can leave a crawler with none.

A crawler pauses while it is disconnected. Crawling is idempotent, so two may briefly overlap.

Flaw: the twin resumes only when it joins the group with a new session. If its session survives the
disconnection, it stays a member and keeps its sites, but never crawls them.
"""

import hashlib
import itertools
import threading
import time
from contextlib import suppress

from common import FLAWED, NAME, TOKEN, TRANSIENT, connect
from kazoo.exceptions import NodeExistsError
from kazoo.protocol.states import KazooState

TICK_S = 3
# The number of ticks between two visits.
SITES = {"news": 1, "forum": 4, "shop": 10, "blog": 40}
may_crawl, must_join = threading.Event(), threading.Event()


def on_state(state):
    if state == KazooState.LOST:
        must_join.set()
    if state != KazooState.CONNECTED:
        may_crawl.clear()
    elif not FLAWED:
        may_crawl.set()


def owner(site, members):
    names = (member.rpartition("-")[0] for member in members)
    return max(names, key=lambda name: hashlib.sha256(f"{name}/{site}".encode()).digest())


def join():
    with suppress(NodeExistsError):
        client.create(f"/crawlers/{TOKEN}", ephemeral=True)
    must_join.clear()
    may_crawl.set()
    print("joined")


def crawl(tick):
    members = client.get_children("/crawlers")
    if TOKEN not in members:
        must_join.set()
        return
    for site, interval in SITES.items():
        if tick % interval == 0 and owner(site, members) == NAME:
            client.set(f"/sites/{site}", NAME.encode())
            print(f"crawled {site}")


client = connect("/crawlers", *(f"/sites/{site}" for site in SITES))
client.add_listener(on_state)
must_join.set()
for tick in itertools.count():
    try:
        if must_join.is_set():
            join()
        elif may_crawl.is_set():
            crawl(tick)
    except TRANSIENT as error:
        print(f"round failed: {error!r}")
    time.sleep(TICK_S)
