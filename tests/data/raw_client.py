"""A ZooKeeper client for tests/acceptance/programs/aimed.rs, without a library.

Usage: raw_client.py SERVERS MODE TIMEOUT_MS

`once` creates one sequential node, retries after an error, and prints the node's number.
`leader` claims leadership, and gives it up only when a server reports that its session expired.
`register` keeps an ephemeral node, and fails if the node already exists.
"""

import itertools
import socket
import struct
import sys
import time

servers, mode, timeout_ms = sys.argv[1].split(","), sys.argv[2], int(sys.argv[3])
EPHEMERAL, SEQUENTIAL = 1, 2


def text(value):
    return struct.pack(">i", len(value)) + value


def call(stream, frame):
    stream.write(text(frame))
    stream.flush()
    return stream.read(*struct.unpack(">i", stream.read(4)))


def create(stream, path, flags):
    """Returns the new node's path, or None after an error."""
    acl = struct.pack(">ii", 1, 31) + text(b"world") + text(b"anyone")
    body = text(path) + text(b"") + acl + struct.pack(">i", flags)
    return call(stream, struct.pack(">ii", 1, 1) + body)[20:] or None


session = bytes(8) + text(bytes(16))
for server in itertools.cycle(servers):
    try:
        with socket.create_connection((server.split(":")[0], 2181), 3) as connection:
            stream = connection.makefile("rwb")
            reply = call(stream, struct.pack(">iqi", 0, 0, timeout_ms) + session)
            if reply[4:8] == bytes(4):
                print("expired")
                session = bytes(8) + text(bytes(16))
                continue
            session = reply[8:36]
            if mode == "once" and (path := create(stream, b"/item-", SEQUENTIAL)):
                print("item", int(path[6:]))
                break
            if mode == "register" and not create(stream, b"/leader", EPHEMERAL):
                sys.exit("already registered")
            while mode in ("leader", "register"):
                if create(stream, b"/leader", EPHEMERAL):
                    print("leads")
                time.sleep(1)
    except (OSError, struct.error):
        time.sleep(0.3)
