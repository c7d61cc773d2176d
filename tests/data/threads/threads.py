"""The cases of tests/acceptance/programs/threads.rs. The argument selects one."""

import sys
from threading import Barrier, Lock, Thread

both, locks, state = Barrier(2), [Lock(), Lock()], {"count": 0}


def lost_update(_):
    both.wait()
    state["count"] = state.get("count") + 1  # window


def atomic(_):
    both.wait()
    str(state)
    state["count"] += 1


def deadlock(index):
    with locks[index]:
        both.wait()
        locks[1 - index].acquire()


def profile(index):
    if index == 1:
        sys.setprofile(lambda *_: None)
    both.wait()
    if index == 0:
        Thread(target=int).start()
        [str(number) for number in map(lambda it: it, range(30_000))]
    both.wait()
    state["count"] += 2 * (index == 1 and sys.getprofile() is not None)


def hang(index):
    number = 0
    while index == 0: number += 1  # noqa: E701 endless


body = globals()[sys.argv[1].replace("-", "_")]
other = Thread(target=body, args=[1])
other.start()
body(0)
other.join()
sys.exit(state["count"] != 2)
