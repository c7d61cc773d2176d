"""Exports a usage summary every five seconds. An error opens a circuit breaker for five minutes.

Flaw: the twin's successful probe resets the failure count but not the breaker's state. The twin
probes every five minutes and never exports again.
"""

import time

from common import FLAWED, NAME, TRANSIENT, connect

PATH = f"/usage/{NAME}"
BACKOFF_S = 300
client = connect(PATH)
is_open, failures = False, 0
while True:
    try:
        if is_open:
            client.exists(PATH)
            failures = 0
            if not FLAWED:
                is_open = False
        else:
            hosts = len(client.get_children("/usage"))
            client.set(PATH, f"hosts={hosts} at={time.time():.0f}".encode())
            print(f"exported usage of {hosts} hosts")
    except TRANSIENT as error:
        is_open, failures = True, failures + 1
        print(f"failure {failures}, backing off: {error!r}")
    time.sleep(BACKOFF_S if is_open else 5)
