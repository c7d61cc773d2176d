"""Runs one module of CPython's regression suite: cpython.py MODULE [TEST_TO_SKIP ...].

The output imitates `go test -v`, so that one parser reads both.
"""

import gc
import importlib
import os
import re
import sys
import unittest
from collections.abc import Iterator

# These socket families could reach something other than loopback.
EXCLUDED = re.compile("VSOCK|CAN|ISOTP|J1939|RDS|TIPC|Bluetooth|QIPCRTR|HyperV|KernelCrypto")


def report(line: str) -> None:
    os.write(1, f"\n{line}\n".encode())


class Result(unittest.TestResult):
    def startTest(self, test: unittest.TestCase) -> None:
        report(f"=== RUN {test.id()}")

    def addSuccess(self, test: unittest.TestCase) -> None:
        report(f"--- PASS: {test.id()}")

    def stopTest(self, test: unittest.TestCase) -> None:
        for details in (self.errors, self.failures, self.skipped):
            while details:
                report(details.pop()[1])


def flatten(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from flatten(test)
        else:
            yield test


if __name__ == "__main__":
    name, skipped = sys.argv[1], set(sys.argv[2:])
    del sys.argv[1:]
    # This disables the tests that need an external network or much time.
    vars(importlib.import_module("test.support"))["use_resources"] = []
    module = importlib.import_module(name if name.endswith("_spawn") else f"test.test_{name}")
    tests = flatten(unittest.defaultTestLoader.loadTestsFromModule(module))
    suite = unittest.TestSuite(
        test for test in tests if test.id() not in skipped and not EXCLUDED.search(test.id())
    )
    # The asyncio tests force thousands of garbage collections, so the heap must stay small. The
    # suite releases each finished test, and nothing else may refer to it.
    gc.freeze()
    suite.run(Result())
    report("DONE")
