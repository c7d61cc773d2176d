"""A Spark job that takes 40 seconds on one core, and checks its own result."""

import sys
import time
from functools import partial

# The type checker runs without the packages that `examples/install` provides.
from pyspark import SparkContext  # type: ignore[import-not-found]

NUMBERS = range(8)


def slow_square(number: int, start: float) -> int:
    # Each task ends at a fixed time, so that a job that faults have delayed catches up.
    time.sleep(max(0, start + 5 * (number + 1) - time.time()))
    return number * number


with SparkContext(appName="squares") as context:
    context.range(1, numSlices=1).count()
    print("the job is running")
    task = partial(slow_square, start=time.time())
    total = context.parallelize(NUMBERS, len(NUMBERS)).map(task).sum()
    if total != sum(number * number for number in NUMBERS):
        sys.exit(f"wrong sum of squares: {total}")
    print(f"the sum of squares is {total}")
