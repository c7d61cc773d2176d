"""Polls a node, and checks that kazoo raises SessionExpiredError only for an expired session.

Usage: session.py SERVERS
"""

import sys
import time

# The type checker runs without the packages that `check` installs.
from kazoo.client import KazooClient  # type: ignore[import-not-found]
from kazoo.exceptions import ConnectionLoss, SessionExpiredError  # type: ignore[import-not-found]

client = KazooClient(hosts=sys.argv[1])
client.start()
session = None
reported_expired: set[int | None] = set()
while True:
    try:
        client.exists("/configuration")
        if client_id := client.client_id:
            session = client_id[0]
            if session in reported_expired:
                print(f"session {session:#x} is still alive")
                reported_expired.remove(session)
    except SessionExpiredError:
        print("SessionExpiredError")
        reported_expired.add(session)
    except ConnectionLoss:
        print("ConnectionLoss")
    time.sleep(0.5)
