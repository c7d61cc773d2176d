"""HTTP providers that initialize their service under a one-time lock, register, and then idle.

Flaw: the twin treats NodeExists as a successful registration. After a quick restart, the node
belongs to the previous process's session, and it disappears when that session expires.
"""

import threading
import time
from contextlib import suppress
from http.server import HTTPServer, SimpleHTTPRequestHandler

from common import FLAWED, NAME, connect, discard, retry, try_lock
from kazoo.exceptions import NodeExistsError

PATH = f"/service/instances/{NAME}"
changed = threading.Event()


def initialize():
    setup = connect("/service")
    while not retry(setup.exists, "/service/instances"):
        if retry(try_lock, setup, "/service/setup-lock"):
            retry(setup.set, "/service", b"protocol=http")
            retry(setup.ensure_path, "/service/instances")
        else:
            time.sleep(1)
    discard(setup)  # Closing the session releases the lock.


def register():
    with suppress(NodeExistsError):
        client.create(PATH, f"{NAME}:8080".encode(), ephemeral=True)
    if not FLAWED and not client.exists(PATH, watch=lambda _: changed.set()):
        changed.set()


initialize()
server = HTTPServer(("", 8080), SimpleHTTPRequestHandler)
threading.Thread(target=server.serve_forever, args=(60,), daemon=True).start()
client = connect()
client.add_listener(lambda _: changed.set())
while True:
    changed.clear()
    retry(register)
    print("registered")
    changed.wait()
