"""Tests that use only the released API."""

import unittest

import zabsim

quick = zabsim.simulate(servers=0, seeds=2, faults="calm", duration="1s")


@quick
def test_passes():
    pass


@quick
def test_skips():
    raise unittest.SkipTest("no GPU")


@quick
def test_total():
    total = 20 + 11
    assert total == 30, "wrong total"
