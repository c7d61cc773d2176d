"""Renews a lease, and asserts with the Antithesis SDK that it is never late."""

import time

from antithesis import assertions, lifecycle  # type: ignore[import-not-found]

lifecycle.setup_complete({})
renewed = time.monotonic()
for renewal in range(20):
    time.sleep(0.5)
    gap = time.monotonic() - renewed
    renewed += gap
    assertions.always(gap < 2, "python renews in time", {"gap_ms": round(gap * 1000)})
    assertions.sometimes(renewal > 0, "python renews again", {})
