"""Commits numbered writes through power losses, and verifies the database after each one.

Usage: writer.py SECONDS STORE [OPTION...]

Write N replaces the value of key N modulo KEYS. The database must always contain the result of the
acknowledged writes, or of those and the one in flight. The writer keeps its progress on a volume,
because it loses power together with an embedded database.
"""

import os
import random
import struct
import sys
import time

import stores

KEYS = 40
# The run proves little unless this many recoveries had new writes to verify.
RECOVERIES_MIN = 2
# The exit code of such a run.
INCONCLUSIVE = 3
# The end time, the number of acknowledged writes, that number at the last recovery, and the number
# of recoveries with new writes.
PROGRESS = struct.Struct("dqqq")


def value(number: int) -> str:
    """Return text of up to 6 kB that does not compress well. Half of the values fit a sector."""
    rng = random.Random(number)
    return f"{number}:{rng.randbytes(rng.randrange(rng.choice([200, 3000]))).hex()}"


def verify(found: dict[str, str], acknowledged: int) -> None:
    count = max((int(text.split(":")[0]) + 1 for text in found.values()), default=0)
    if count < acknowledged:
        raise ValueError(f"lost {acknowledged - count} of {acknowledged} acknowledged writes")
    expected = {str(n % KEYS): value(n) for n in range(max(0, count - KEYS), count)}
    if found != expected or count > acknowledged + 1:
        raise ValueError(f"the contents are wrong after {acknowledged} acknowledged writes")
    print(f"verified {acknowledged} acknowledged writes")


def main(seconds: str, name: str, *options: str) -> None:
    file = os.open("progress/writer", os.O_RDWR | os.O_CREAT)
    saved = os.read(file, PROGRESS.size) or PROGRESS.pack(time.time() + float(seconds), 0, 0, 0)
    end, acknowledged, verified, recoveries = PROGRESS.unpack(saved)
    while True:
        try:
            store: stores.Store = getattr(stores, name)(*options)
            verify(store.read_all(), acknowledged)
            recoveries, verified = recoveries + (acknowledged > verified), acknowledged
            while time.time() < end:
                store.commit(str(acknowledged % KEYS), value(acknowledged))
                acknowledged += 1
                os.pwrite(file, PROGRESS.pack(end, acknowledged, verified, recoveries), 0)
                time.sleep(random.uniform(0, 0.004))
            break
        except OSError as error:
            if time.time() > end + 20:
                raise TimeoutError(f"the database does not open: {error}") from None
            time.sleep(0.02)
    if recoveries < RECOVERIES_MIN:
        print(f"error: only {recoveries} recoveries had new writes to verify")
        sys.exit(INCONCLUSIVE)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except Exception as error:
        # A JSON report includes stdout, but not stderr.
        print(f"error: {error}")
        raise
