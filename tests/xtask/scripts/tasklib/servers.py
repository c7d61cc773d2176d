"""Probes real ZooKeeper servers."""

import re
import socket
from contextlib import suppress


def server_mode(address: tuple[str, int], timeout_s: float = 1) -> str | None:
    """Return a mode such as "leader" or "standalone", or `None` if the server is not serving."""
    with suppress(OSError), socket.create_connection(address, timeout_s) as connection:
        connection.sendall(b"srvr")
        if match := re.search(r"Mode: (\w+)", connection.makefile().read()):
            return match[1]
    return None
