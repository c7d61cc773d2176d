"""Probes four targets at different rates. Each probe runs on a new timer thread.

An error ends that thread with an uncaught exception.

Flaw: the twin starts the next timer only after a success. One error stops the probes of that
target, and the probes of the other targets continue.
"""

import random
import threading
import time

from common import FLAWED, NAME, connect

PERIODS_S = {"frontend": 3, "database": 10, "search": 45, "certificates": 180}


def schedule(target, delay_s):
    # Without sem_clockwait, threading.Timer follows the wall clock, and stalls if it is set back.
    def sleep_and_run():
        time.sleep(delay_s)
        run(target)

    threading.Thread(target=sleep_and_run, daemon=True).start()


def probe(target):
    path = f"/probes/{target}/{NAME}"
    history = client.get(path)[0].split()[-4:]
    latency_ms = random.randint(5, 80)
    client.set(path, b" ".join([*history, b"%d" % latency_ms]))
    print(f"{target} responded in {latency_ms} ms")


def run(target):
    try:
        probe(target)
        if FLAWED:
            schedule(target, PERIODS_S[target])
    finally:
        if not FLAWED:
            schedule(target, PERIODS_S[target])


client = connect(*(f"/probes/{target}/{NAME}" for target in PERIODS_S))
for name, period_s in PERIODS_S.items():
    schedule(name, random.uniform(0, min(period_s, 30)))
threading.Event().wait()
