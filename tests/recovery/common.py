"""Arguments and kazoo helpers that both twins share. Usage: APPLICATION.py SERVERS NAME [ROLE]"""

import os
import sys
import time
import uuid
from contextlib import suppress

from kazoo.client import KazooClient
from kazoo.exceptions import (
    ConnectionLoss,
    KazooException,
    NodeExistsError,
    NoNodeError,
    SessionExpiredError,
    SessionMovedError,
)
from kazoo.retry import KazooRetry

FLAWED = os.environ.get("TWIN") == "flawed"
SERVERS, NAME = sys.argv[1:3]
ROLE = sys.argv[3] if len(sys.argv) > 3 else None
# Identifies this process, unlike NAME, which is the same after a restart.
TOKEN = f"{NAME}-{uuid.uuid4().hex[:8]}"
TRANSIENT = (ConnectionLoss, SessionExpiredError, SessionMovedError)
RETRY_DELAY_S = 0.5


def new_client(max_tries=-1):
    """Return a client that is not started. By default, it never stops reconnecting."""
    return KazooClient(SERVERS, timeout=6,
                       connection_retry=KazooRetry(max_tries=max_tries, max_delay=2))


def connect(*paths):
    """Return a connected client, after creating the given persistent nodes."""
    client = new_client()
    client.start_async().wait()
    for path in paths:
        retry(client.ensure_path, path)
    return client


def discard(client):
    """Close a client. After a timeout, its connection thread still exits by itself."""
    with suppress(KazooException):
        client.stop()
        client.close()


def retry(call, *args, **options):
    """Repeat a call until it has a result other than a connection error."""
    while True:
        try:
            return call(*args, **options)
        except TRANSIENT:
            time.sleep(RETRY_DELAY_S)


def owns(client, path):
    try:
        return client.get(path)[0] == TOKEN.encode()
    except NoNodeError:
        return False


def try_lock(client, path):
    """Create an ephemeral lock node, or recognize one whose reply was lost."""
    try:
        client.create(path, TOKEN.encode(), ephemeral=True)
        return True
    except NodeExistsError:
        return owns(client, path)
