"""Kazoo's own recipes, used with care: recipes.py RECIPE SERVERS NAME. It leads, holds and works only while its connection stands since
before it asked, so that a breach is the library's. It knows nothing of zabsim; what it prints is judged by the scenarios beside it."""

import os
import sys
import threading
import time
import traceback

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException, NoNodeError

recipe, servers, name = sys.argv[1:]
client = KazooClient(hosts=servers)
lost = threading.Event()


def on_change(state):
    if state != KazooState.CONNECTED:
        lost.set()


def connected():
    """Waits for a connection; `lost` tells from now on whether it broke."""
    while True:
        lost.clear()
        if client.state == KazooState.CONNECTED:
            return
        time.sleep(0.1)


def lock():
    held = client.Lock("/lock", name)
    while True:
        connected()
        with held:
            if not lost.is_set():
                print(f"{name} has the lock")
                lost.wait(3)
                print(f"{name} gives it back")
        time.sleep(0.2)


def election():
    def lead():
        if not lost.is_set():
            print(f"{name} leads")
            lost.wait(3)
            print(f"{name} steps back")

    office = client.Election("/election", name)
    while True:
        connected()
        office.run(lead)
        time.sleep(0.2)


def queue():
    items = client.LockingQueue("/queue")
    while True:
        connected()
        items.put(f"{name}-{time.time_ns()}".encode())
        item = items.get(timeout=5)
        if item is None:
            continue
        if lost.is_set() or not items.holds_lock():
            # The documentation asks for this look; what was taken in a former session is another's.
            items = client.LockingQueue("/queue")
            continue
        item = item.decode()
        print(f"{name} works on {item}")
        lost.wait(1)
        print(f"{name} stops work on {item}")
        if items.consume():
            print(f"{name} has finished {item}")


def barrier():
    """Nobody is through before all three have come, which they say in nodes that stay. Each round is tried once, since whoever loses its
    connection in a barrier may leave a node there, and would be counted twice."""
    while True:
        turn = int(time.time()) // 5 + 1
        time.sleep(turn * 5 - time.time())
        connected()
        client.create(f"/came/{turn}/{name}", makepath=True)
        # Kazoo's barrier has no timeout, so a round that one member misses never ends.
        threading.Thread(target=pass_barrier, args=[turn], daemon=True).start()


def pass_barrier(turn):
    gate = client.DoubleBarrier(f"/barrier/{turn}", 3, name)
    try:
        gate.enter()
        if gate.participating:
            client.sync("/came")
            came = client.get_children(f"/came/{turn}")
            print(f"{name} is in round {turn}")
            if len(came) < 3:
                sys.exit(f"{name} is through the barrier of round {turn}, and only {came} came")
        gate.leave()
    except KazooException as error:
        print(f"{name} gives up round {turn}: {error!r}", file=sys.stderr)
    except BaseException:
        # An exit or an exception would otherwise end only this thread.
        traceback.print_exc()
        os._exit(1)


def group():
    """Whoever has joined is seen by itself."""
    party = client.Party("/party", name)
    while True:
        connected()
        session = client.client_id
        party.join()
        client.sync("/party")
        members = list(party)
        if name not in members and not lost.is_set() and client.client_id == session:
            sys.exit(f"{name} has joined the party, and is not in it: {members}")
        print(f"{name} sees {' '.join(sorted(members))}")
        lost.wait(2)
        party.leave()


client.add_listener(on_change)
client.start_async()
while True:
    try:
        globals()[recipe]()
    except (KazooException, NoNodeError) as error:
        print(f"{name} tries again: {error!r}", file=sys.stderr)
    time.sleep(0.2)
