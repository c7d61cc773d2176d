"""Records the states that a power loss leaves on a real file system.

A sequence runs once on a logging device. A disk keeps every block that was written before its last
cache flush, and any subset of the later ones. Each such image is mounted, which replays the
journal, and its tree is recorded.
"""

import itertools
import platform
import random
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path
from typing import TypedDict

from device import BLOCK, SIZE, ZEROS, Blocks, Device
from sequences import split

MKFS = {
    # Without -T, a small image would get 1 KiB blocks. Lazy initialization would add writes.
    "ext4": ["mkfs.ext4", "-q", "-T", "default", "-E", "lazy_itable_init=0,lazy_journal_init=0"],
    "xfs": ["mkfs.xfs", "-q"],
}
# The number of random subsets of the unflushed blocks at each crash point.
SUBSETS = 4
# Time for the writeback that an operation starts but does not wait for.
SETTLE_SECONDS = 0.03


class Step(TypedDict):
    operation: str
    # States that occur only while the operation is in flight.
    during: list[str]
    # States after it returned. In the first, the disk kept every block that it had received.
    after: list[str]


class Sample(TypedDict):
    setup: str
    steps: list[Step]


class Recording(TypedDict):
    file_system: str
    kernel: str
    mkfs: str
    mount_options: str
    samples: list[Sample]


def output(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def format_image(file_system: str) -> Blocks:
    with tempfile.NamedTemporaryFile() as image:
        image.truncate(SIZE)
        output(*MKFS[file_system], image.name)
        blocks = enumerate(iter(lambda: image.read(BLOCK), b""))
        return {number: block for number, block in blocks if block != ZEROS}


def subsets(rng: random.Random, items: range) -> list[tuple[int, ...]]:
    """Return all items, and then other subsets: all of them if there are few."""
    if len(items) <= 3:
        sizes = range(len(items), -1, -1)
        return [subset for size in sizes for subset in itertools.combinations(items, size)]
    sampled = [tuple(item for item in items if rng.random() < 0.5) for _ in range(SUBSETS)]
    return [tuple(items), (), *sampled]


def record_sample(runner: Path, file_system: str, empty: Blocks, sequence: str) -> Sample:
    setup, operations = map(split, sequence.split("|"))
    device, rng = Device(empty), random.Random(sequence)
    with device.mounted(file_system) as inside:
        output(*inside, runner, *setup, "syncfs .")
        # syncfs can write blocks after its last flush.
        output(*inside, runner, "fsync .")
        synced = dict(device.blocks)
        device.log.clear()
        ends = []
        for operation in operations:
            output(*inside, runner, operation)
            time.sleep(SETTLE_SECONDS)
            if operation.startswith("sleep"):
                # An idle disk writes out its cache without being asked to.
                device.log.append(None)
            ends.append(len(device.log))
    log = device.log

    @cache
    def recover(kept: tuple[int, ...]) -> str:
        blocks = synced | dict(write for index in kept if (write := log[index]))
        with Device(blocks).mounted(file_system) as inside:
            return output(*inside, runner, "dump").removeprefix("tree").strip()

    def states(end: int) -> list[str]:
        flushed = max((index + 1 for index in range(end) if log[index] is None), default=0)
        durable = tuple(index for index in range(flushed) if log[index])
        return [recover(durable + subset) for subset in subsets(rng, range(flushed, end))]

    steps = []
    for operation, start, end in zip(operations, [0, *ends], ends, strict=False):
        after = list(dict.fromkeys(states(end)))
        # zabsim's background writeback need not match the timing of this machine.
        is_sleep = operation.startswith("sleep")
        flushes = [index for index in range(start, end) if log[index] is None and not is_sleep]
        during = {state for index in flushes for state in states(index)}.difference(after)
        steps.append(Step(operation=operation, during=sorted(during), after=after))
    return Sample(setup="; ".join(setup), steps=steps)


def record(runner: Path, file_system: str, sequences: list[str]) -> Recording:
    empty = format_image(file_system)
    with Device(empty).mounted(file_system) as inside:
        options = output(*inside, "findmnt", "--noheadings", "--output=OPTIONS", "--target=.")
    # Dirty pages expire at an age that differs between machines. The flusher then runs within 5
    # seconds, and XFS flushes its log within another 30.
    expiry_seconds = int(Path("/proc/sys/vm/dirty_expire_centisecs").read_text()) // 100
    long_sleeps = sum("sleep long" in text for text in sequences)
    sequences = [text.replace("sleep long", f"sleep {expiry_seconds + 45}") for text in sequences]
    # Most of the time is spent sleeping, or waiting for an unmount.
    with ThreadPoolExecutor(4 + long_sleeps) as pool:
        samples = pool.map(lambda text: record_sample(runner, file_system, empty, text), sequences)
        return Recording(file_system=file_system, kernel=platform.release(),
                         mkfs=" ".join(MKFS[file_system]), mount_options=options,
                         samples=list(samples))
