"""An HTTP gateway that connects to ZooKeeper at its first request, and a bursty visitor.

Flaw: the gateway's client has a bounded reconnection policy, so that requests fail fast. The twin
keeps the cached client after it has given up, and responds with 503 from then on.
"""

import time
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.request import urlopen

from common import FLAWED, ROLE, discard, new_client
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.protocol.states import KeeperState

cached = None


def zookeeper():
    global cached
    if cached and cached.client_state == KeeperState.CLOSED and not FLAWED:
        discard(cached)
        cached = None
    if not cached:
        client = new_client(max_tries=1)
        client.start(timeout=3)
        cached = client
    return cached


class Handler(BaseHTTPRequestHandler):
    timeout = 5

    def do_GET(self):
        try:
            in_maintenance = zookeeper().exists_async("/maintenance").get(timeout=2)
            self.send_response(423 if in_maintenance else 200)
        except (KazooException, KazooTimeoutError):
            self.send_response(503)
        self.end_headers()

    def log_message(self, *_):
        pass


def serve():
    HTTPServer(("", 8080), Handler).serve_forever(poll_interval=60)


def visit():
    while True:
        time.sleep(10)
        for _ in range(4):
            try:
                with urlopen("http://gateway:8080/", timeout=6) as response:
                    print(f"status {response.status}")
            except (OSError, HTTPException) as error:
                print(f"request failed: {error}")
            time.sleep(1)


{"gateway": serve, "visitor": visit}[ROLE]()
