"""Peers keep one ephemeral node per session, list each other, and publish their load in that node.

Flaw: the twin's load publisher keeps the path of the first registration. After its session expires,
the peer registers and lists as before, but every load update fails with NoNode.
"""

import random
import threading
import time
import uuid
from contextlib import suppress

from common import FLAWED, NAME, TRANSIENT, connect, retry
from kazoo.exceptions import NodeExistsError, NoNodeError

LIST_PERIOD_S = 4
PUBLISH_PERIOD_S = 50


class Membership:
    def __init__(self):
        self.node = None
        self.peers = []
        self.register()

    def register(self):
        node = f"{NAME}-{uuid.uuid4().hex[:8]}"
        with suppress(NodeExistsError):
            retry(client.create, f"/peers/{node}", ephemeral=True)
        self.node = node
        print(f"registered as {node}")

    def refresh(self):
        peers = sorted(retry(client.get_children, "/peers"))
        if self.node not in peers:
            self.register()
        elif peers != self.peers:
            self.peers = peers
            print(f"{len(peers)} peers are online")


def publish_load(membership):
    node = membership.node
    while True:
        if not FLAWED:
            node = membership.node
        load = random.randint(0, 100)
        try:
            client.set(f"/peers/{node}", b"%d" % load)
            print(f"published load {load}")
        except (*TRANSIENT, NoNodeError) as error:
            print(f"skipping a load update: {error!r}")
        time.sleep(PUBLISH_PERIOD_S)


client = connect("/peers")
group = Membership()
threading.Thread(target=publish_load, args=(group,), daemon=True).start()
while True:
    group.refresh()
    time.sleep(LIST_PERIOD_S)
