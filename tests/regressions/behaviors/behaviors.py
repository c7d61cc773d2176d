"""The behaviors of test_front_ends.py, for pytest."""

import os
import sys

import pytest
import zabsim

SETTINGS = {"seeds": 3, "copies": 1, "servers": 1, "faults": "calm", "duration": "1s"}


def coin():
    return os.urandom(1)[0] % 2


@zabsim.simulate(**SETTINGS)
def test_passes():
    pass


@zabsim.simulate(**SETTINGS, program='[[program.claims]]\nwhat = "x"\nfrom = "^a$"\nuntil = "^b$"')
def test_untested():
    pass


@zabsim.simulate(**SETTINGS)
def test_skips():
    pytest.skip("no GPU")


@zabsim.simulate(**SETTINGS)
def test_mayskip():
    if coin():
        pytest.skip("no GPU")


@zabsim.simulate(**SETTINGS)
def test_fails():
    assert coin()
    sys.exit(4)


@zabsim.simulate(**SETTINGS, scenario='extends = "{here}/accepted.toml"')
def test_accepts():
    assert coin()
    sys.exit(4)
