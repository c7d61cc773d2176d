"""A Beam pipeline that reads the numbers below /input and adds them to /total.

Usage: pipeline.py ZOOKEEPER [--no-deduplication]

Beam may process an element more than once, so a sink must be idempotent. This one records each
element below /counted, in the same transaction that adds it to the total.
"""

import sys
import time
from collections.abc import Iterator

# The type checker runs without the packages that `examples/install` provides.
import apache_beam as beam  # type: ignore[import-not-found]
from apache_beam.options.pipeline_options import PipelineOptions  # type: ignore[import-not-found]
from kazoo.client import KazooClient  # type: ignore[import-not-found]
from kazoo.retry import KazooRetry  # type: ignore[import-not-found]

Element = tuple[str, bytes]


class ZooKeeperFn(beam.DoFn):  # type: ignore[misc]
    def __init__(self, servers: str) -> None:
        self.servers = servers

    def setup(self) -> None:
        retry = KazooRetry(max_tries=-1, max_delay=1)
        self.client = KazooClient(self.servers, connection_retry=retry, command_retry=retry)
        self.client.start(timeout=60)

    def teardown(self) -> None:
        self.client.stop()


class ReadChildren(ZooKeeperFn):
    def process(self, path: str) -> Iterator[Element]:
        for name in sorted(self.client.retry(self.client.get_children, path)):
            yield name, self.client.retry(self.client.get, f"{path}/{name}")[0]


class AddToTotal(ZooKeeperFn):
    def process(self, element: Element, deduplicate: bool) -> None:
        while not self.client.retry(self.try_add, *element, deduplicate):
            pass

    def try_add(self, name: str, number: bytes, deduplicate: bool) -> bool:
        if deduplicate and self.client.exists(f"/counted/{name}"):
            return True
        time.sleep(1)  # The work that an element takes.
        total, stat = self.client.get("/total")
        transaction = self.client.transaction()
        transaction.set_data("/total", b"%d" % (int(total) + int(number)), stat.version)
        if deduplicate:
            transaction.create(f"/counted/{name}")
        if any(isinstance(result, Exception) for result in transaction.commit()):
            return False
        print(f"counted {name}")
        return True


if __name__ == "__main__":
    servers = sys.argv[1]
    # The default runner would download a binary.
    with beam.Pipeline(options=PipelineOptions(["--runner=FnApiRunner"])) as pipeline:
        (
            pipeline
            | beam.Create(["/input"])
            | beam.ParDo(ReadChildren(servers))
            | beam.Reshuffle()
            | beam.ParDo(AddToTotal(servers), "--no-deduplication" not in sys.argv)
        )
