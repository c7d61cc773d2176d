"""HTTP servers that report and charge accounts, and a shop that calls them. A charge takes a lock.

Flaw: the twin assumes that a connection error has removed its ephemeral lock node. If the session
survives, so does the node. Every later charge to that account gets 409, and other requests succeed.
"""

import random
import time
import uuid
from contextlib import suppress
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import Request, urlopen

from common import FLAWED, ROLE, TRANSIENT, connect, retry
from kazoo.exceptions import BadVersionError, NoNodeError

ACCOUNTS = ("/accounts/retail", "/accounts/wholesale")


def charge(account):
    """Return an HTTP status. After 503, the charge may or may not have been applied."""
    lock = uuid.uuid4().hex
    try:
        client.create(f"{account}/{lock}", ephemeral=True)
        status = 409
        if client.get_children(account) == [lock]:
            balance, stat = client.get(account)
            with suppress(BadVersionError):
                client.set(account, b"%d" % (int(balance or 0) + 5), stat.version)
                status = 200
    except TRANSIENT:
        if FLAWED:
            return 503
        status = 503
    with suppress(NoNodeError):
        retry(client.delete, f"{account}/{lock}")
    return status


class Handler(BaseHTTPRequestHandler):
    timeout = 5

    def respond(self, status, body=b""):
        with suppress(OSError):
            self.send_response(status)
            self.end_headers()
            self.wfile.write(body)

    def do_GET(self):
        try:
            self.respond(200, client.get(self.path)[0])
        except TRANSIENT:
            self.respond(503)

    def do_POST(self):
        self.respond(charge(self.path))

    def log_message(self, *_):
        pass


def shop():
    while True:
        time.sleep(2)
        method, account = random.choice(("GET", "POST")), random.choice(ACCOUNTS)
        url = f"http://billing-{random.randint(1, 2)}:8080{account}"
        try:
            with urlopen(Request(url, method=method), timeout=6) as response:
                print(f"{method} {account}: status {response.status}")
        except (OSError, HTTPException) as error:
            print(f"{method} {account}: {error}")


if ROLE == "shop":
    shop()
else:
    client = connect(*ACCOUNTS)
    ThreadingHTTPServer(("", 8080), Handler).serve_forever(poll_interval=60)
