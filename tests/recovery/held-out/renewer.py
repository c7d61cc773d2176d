"""Renews a certificate every 90 seconds, with a new session each time. An error delays the next
attempt by five minutes.

Flaw: the twin's lock is a persistent node. If the holder is killed or loses its connection, the
node remains, and every host skips every later renewal.
"""

import random
import time

from common import FLAWED, NAME, discard, new_client
from kazoo.exceptions import KazooException, NodeExistsError
from kazoo.handlers.threading import KazooTimeoutError

CERTIFICATE, LOCK = "/certificate", "/certificate/lock"
INTERVAL_S, BACKOFF_S = 90, 300


def renew(client):
    client.start(timeout=10)
    try:
        client.create(LOCK, NAME.encode(), ephemeral=not FLAWED, makepath=True)
    except NodeExistsError:
        print("another host is renewing")
        return
    _, stat = client.get(CERTIFICATE)
    time.sleep(4)  # The certificate authority signs the request.
    client.set(CERTIFICATE, f"serial={stat.version + 1}".encode(), version=stat.version)
    print(f"renewed serial {stat.version + 1}")
    if FLAWED:
        client.delete(LOCK)  # Closing the session releases an ephemeral lock.


delay_s = random.uniform(5, 40)
while True:
    time.sleep(delay_s)
    session = new_client()
    try:
        renew(session)
        delay_s = INTERVAL_S
    except (KazooException, KazooTimeoutError) as error:
        print(f"renewal failed: {error!r}")
        delay_s = BACKOFF_S
    discard(session)
