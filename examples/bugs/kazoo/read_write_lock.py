"""Takes one side of kazoo's read-write lock once a second.

Usage: read_write_lock.py SERVERS (read | write)
"""

import sys
import time

# The type checker runs without the packages that `check` installs.
from kazoo.client import KazooClient  # type: ignore[import-not-found]

servers, side = sys.argv[1:]
client = KazooClient(hosts=servers)
client.start()
while True:
    # An exception ends the process and its session, so a failed release cannot block the peer.
    with client.ReadLock("/lock") if side == "read" else client.WriteLock("/lock"):
        print(f"has the {side} lock")
        time.sleep(0.1)
    time.sleep(1)
