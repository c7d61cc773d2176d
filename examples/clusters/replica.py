"""A replicated set of numbers. An addition is acknowledged once a majority has logged it.

Usage: replica.py REPLICAS [--no-fsync]

Each connection carries one request. Clients send `add N` or `list` to any replica, which sends
`store N` or `dump` to all of them.
"""

import os
import re
import socket
import socketserver
import sys
from pathlib import Path

PORT = 7000
LOG = Path("log")
REPLICAS = sys.argv[1].split(",")
FSYNC = "--no-fsync" not in sys.argv


def store(number: str) -> None:
    with LOG.open("a") as log:
        # The brackets let recovery skip a torn record.
        log.write(f"[{number}]")
        log.flush()
        if FSYNC:
            os.fsync(log.fileno())


def ask_majority(request: str) -> str:
    responses = []
    for replica in REPLICAS:
        try:
            with socket.create_connection((replica, PORT), timeout=0.5) as peer:
                peer.sendall(f"{request}\n".encode())
                response = peer.makefile().readline()
        except OSError:
            continue
        if response.endswith("\n"):
            responses.append(response.strip())
    if len(responses) <= len(REPLICAS) // 2:
        raise ConnectionError("no majority")
    return " ".join(responses)


def respond(request: str) -> str:
    match request.split():
        case ["add", number]:
            return ask_majority(f"store {number}")
        case ["list"]:
            return ask_majority("dump")
        case ["store", number]:
            store(number)
            return ""
        case ["dump"]:
            return " ".join(re.findall(r"\[(\d+)\]", LOG.read_text()))
    raise ConnectionError("incomplete request")


class Handler(socketserver.StreamRequestHandler):
    timeout = 5

    def handle(self) -> None:
        try:
            self.wfile.write(f"{respond(self.rfile.readline().decode())}\n".encode())
        except OSError as error:
            print(f"request failed: {error}")


# Without SO_REUSEADDR, a restart would fail while old connections are in TIME_WAIT.
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", PORT), Handler).serve_forever()
