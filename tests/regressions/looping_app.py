"""Builds a program that works in a loop and reconnects, and the faults that expire it."""

from textwrap import dedent

from images import fault
from raw_scenarios import script

# `run` calls `step` every second, and opens a new session after an error. `fresh` is true until
# then, so a flawed program does its job only while it is.
LOOP = """
import itertools
name, fresh = socket.gethostname(), True
def create(zk, path, flags=1):
    return zk.call(CREATE, path, 0, OPEN_ACL, flags) == 0
def run(step, backoff=1):
    global fresh
    while True:
        try:
            zk = Session(server)
            for second in itertools.count():
                zk.call(PING)
                step(zk, second)
                time.sleep(1)
        except (OSError, EOFError):
            fresh = False
            time.sleep(backoff)
"""
EXPIRE = fault({"client_expire": ["app-1"]}, at=5)
EXPIRE_ALL = fault({"client_expire": ["app"]}, at=5)
REGISTER = "run(lambda zk, _: (fresh or {recovers}) and create(zk, '/' + name))"


def app(text, **keys):
    program = script(LOOP + dedent(text), **{"copies": 2} | keys)
    del program["kind"]
    return program
