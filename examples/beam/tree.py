"""Creates the pipeline's input, or checks its total.

Usage: tree.py ZOOKEEPER (fill | check)

Element N has the value 100**N, so each pair of digits in the total counts one element.
"""

import sys

# The type checker runs without the packages that `examples/install` provides.
from kazoo.client import KazooClient  # type: ignore[import-not-found]

ELEMENTS = range(20)

client = KazooClient(sys.argv[1])
client.start()
if sys.argv[2] == "fill":
    client.create("/total", b"0")
    client.create("/counted")
    for element in ELEMENTS:
        client.create(f"/input/{element}", b"%d" % 100**element, makepath=True)
else:
    client.sync("/total")
    total = int(client.get("/total")[0])
    for element in ELEMENTS:
        if (count := total // 100**element % 100) != 1:
            sys.exit(f"element {element} was counted {count} times")
    print(f"each of {len(ELEMENTS)} elements was counted once")
client.stop()
