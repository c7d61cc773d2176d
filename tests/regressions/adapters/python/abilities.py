"""Tests of claim options, roles and regressions."""

import functools
import time

import zabsim

quick = functools.partial(zabsim.simulate, servers=0, seeds=1, faults="calm", duration="5s")
# Without the pause the claims overlap, so the control run must not count.
PAUSE = "strict = false\n[[fault]]\nat = '1s'\ndo = { client_pause = 'host-1' }\nfor = '2s'"
EXPECT = "expect = [{ prints = '^published' }]"


def hand_over(host, grace):
    """The first host releases its claim one second after its pause."""
    time.sleep(2 if host.name == "host-2" else 0)
    with host.claim("leader", grace=grace):
        time.sleep(4)


@quick(copies=2, scenario=PAUSE)
def test_long_grace(host):
    hand_over(host, "1500ms")


@quick(copies=2, scenario=PAUSE)
def test_short_grace(host):
    hand_over(host, "500ms")


def publisher(host):
    print("published")
    with host.claim("leader"):
        time.sleep(999)


@quick(hosts={publisher: 1}, program={publisher: EXPECT}, held_within={"leader": "2s"})
def test_right_role():
    pass


@quick(hosts={publisher: 1}, program={"host": EXPECT})
def test_wrong_role():
    pass


@quick(held_within={"leader": "2s"})
def test_no_holder():
    pass


def test_regressions():
    zabsim.verify("scenarios/regressions")
