"""An assigner gives each video to the first idle transcoder, so the last one rarely gets any.

A transcoder's persistent slot is empty, `assigned` or `running`. Transcoding is idempotent.

Flaw: the twin starts work only if its slot is `assigned`. After a crash during a job, or a lost
reply, the slot stays `running`, so that transcoder idles forever and the others get its videos.
"""

import threading
import time
from contextlib import suppress

from common import FLAWED, NAME, ROLE, TRANSIENT, connect, retry
from kazoo.exceptions import BadVersionError

SLOT = f"/slots/{NAME}"
changed = threading.Event()


def assign_one(client):
    for worker in sorted(client.get_children("/slots")):
        state, stat = client.get(f"/slots/{worker}")
        if not state:
            client.set(f"/slots/{worker}", b"assigned", stat.version)
            return f"assigned a video to {worker}"
    return "all transcoders are busy"


def assign():
    client = connect("/slots")
    while True:
        time.sleep(7)
        try:
            print(assign_one(client))
        except (*TRANSIENT, BadVersionError) as error:
            print(f"assignment failed: {error!r}")


def on_change(_):
    changed.set()


def transcode_one(client):
    state, stat = client.get(SLOT, watch=on_change)
    if state == b"assigned" or (state == b"running" and not FLAWED):
        stat = client.set(SLOT, b"running", stat.version)
        time.sleep(10)
        retry(client.set, SLOT, b"", stat.version)
        print("transcoded a video")


def transcode():
    client = connect(SLOT)
    client.add_listener(on_change)
    while True:
        changed.clear()
        # A conflict means that the slot has changed, so the watch or the listener has fired.
        with suppress(BadVersionError):
            retry(transcode_one, client)
        changed.wait()


{"assigner": assign, "transcoder": transcode}[ROLE]()
