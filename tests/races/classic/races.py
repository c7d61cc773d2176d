"""The six races of races.c. Each thread sends 50,000 requests in one batch, except where the
requests make system calls."""

import os
import sys
import threading
import time
from collections.abc import Callable

NAMES = ["check-then-act", "lost-update", "atomic-get-set", "torn-pair", "system-call-inside",
         "lock-order"]
CHECK_THEN_ACT, LOST_UPDATE, ATOMIC_GET_SET, TORN_PAIR, SYSTEM_CALL_INSIDE, LOCK_ORDER = range(6)

a, b = threading.Lock(), threading.Lock()
state = dict.fromkeys(["owners", "count", "counter", "left", "right", "found"], 0)


def add(key: str, amount: int) -> int:
    with a:
        state[key] += amount
        return state[key]


def racy_request(race: int, second: bool) -> None:
    if race in (CHECK_THEN_ACT, SYSTEM_CALL_INSIDE):
        if add("owners", 0) == 0:
            if race == SYSTEM_CALL_INSIDE:
                os.stat("/")
            if add("owners", 1) > 1:
                state["found"] = 1
            if race == SYSTEM_CALL_INSIDE:
                os.stat("/")
            add("owners", -1)
    elif race == LOST_UPDATE:
        # CPython can switch threads after a call, but not after a subscript.
        state["count"] = state.get("count", 0) + 1
    elif race == ATOMIC_GET_SET:
        value = add("counter", 0)
        with a:
            state["counter"] = value + 1
    elif race == TORN_PAIR and second:
        with a:
            state["found"] |= state["left"] != state["right"]
    elif race == TORN_PAIR:
        add("left", 1)
        add("right", 1)
    else:
        with b if second else a:
            state.get("left")
            with a if second else b:
                pass


def corrected_request(race: int, second: bool) -> None:
    if race in (CHECK_THEN_ACT, SYSTEM_CALL_INSIDE):
        with a:
            if state["owners"] != 0:
                return
            state["owners"] += 1
            state["found"] |= state["owners"] > 1
        if race == SYSTEM_CALL_INSIDE:
            os.stat("/")
        add("owners", -1)
    elif race == LOST_UPDATE:
        with a:
            state["count"] = state.get("count", 0) + 1
    elif race == ATOMIC_GET_SET:
        add("counter", 1)
    elif race == TORN_PAIR and second:
        with a:
            state["found"] |= state["left"] != state["right"]
    elif race == TORN_PAIR:
        with a:
            state["left"] = state.get("left", 0) + 1
            state["right"] = state.get("right", 0) + 1
    else:
        with a:
            state.get("left")
            with b:
                pass


def work(request: Callable[[int, bool], None], race: int, second: bool) -> None:
    for _ in range(200 if race == SYSTEM_CALL_INSIDE else 1):
        time.sleep(0.0001)
        for _ in range(1 if race == SYSTEM_CALL_INSIDE else 50000):
            request(race, second)


def main() -> None:
    corrected = sys.argv[1:] == ["corrected"]
    request = corrected_request if corrected else racy_request
    print("cpus", os.cpu_count())
    for race, name in enumerate(NAMES):
        state["found"] = 0
        threads = [threading.Thread(target=work, args=(request, race, second), daemon=True)
                   for second in (False, True)]
        for thread in threads:
            thread.start()
        for thread in threads:
            # Threads that can deadlock count as deadlocked after 2 seconds each.
            thread.join(2 if race == LOCK_ORDER and not corrected else None)
        total = {LOST_UPDATE: state["count"], ATOMIC_GET_SET: state["counter"]}.get(race, 100000)
        if state["found"] or threads[0].is_alive() or total != 100000:
            print("FOUND", name)


if __name__ == "__main__":
    main()
