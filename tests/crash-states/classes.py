"""Classifies a crash state by how it differs from the trees that the program saw."""

import copy
import re
from collections.abc import Iterator

from sequences import PAGE, Tree

SECTOR = 512
# No file system may produce these classes.
LOST_SYNCED_DATA = "data older than a completed sync"
FOREIGN_DATA = "a sector that the file never had"
FORBIDDEN = frozenset({LOST_SYNCED_DATA, FOREIGN_DATA})


def history(setup: list[str], operations: list[str]) -> list[Tree]:
    """Return the tree after the setup, and after each operation."""
    trees = [Tree()]
    for operation in setup + operations:
        trees.append(copy.deepcopy(trees[-1]))
        trees[-1].apply(operation)
    return trees[len(setup) :]


def steps(operation: str) -> list[str]:
    """Split an operation that changes its file twice."""
    name, path, *_ = operation.split()
    return [f"truncate {path} 0", operation] if name == "rewrite" else [operation]


def names(tree: Tree) -> set[str]:
    """Return the entries of the runner's dump, without the files' contents."""
    links = list(tree.paths.values())
    return {
        f"{path}/" if index is None else f"{path}:{tree.files[index].mode}:{links.count(index)}"
        for path, index in tree.paths.items()
    }


def decode(runs: str) -> bytes:
    text = "".join(letter * int(count) for letter, count in re.findall(r"(\D)(\d+)", runs))
    return text.replace("_", "\0").encode()


def origins(data: bytes, versions: list[bytes], unit: int) -> list[set[int]]:
    """Return for each page or sector of `data` the indexes of the versions that it matches."""
    padded = [version.ljust(len(data), b"\0")[: len(data)] for version in versions]
    return [
        {i for i, version in enumerate(padded) if version[at : at + unit] == data[at : at + unit]}
        for at in range(0, len(data), unit)
    ]


def classify_file(data: bytes, versions: list[bytes], synced: int) -> Iterator[str]:
    """Yield the classes of a file's contents. `synced` is the index of its last synced version."""
    if data in versions[synced:]:
        return
    if len(data) not in map(len, versions):
        yield "a size that the file never had"
    # A truncation zeroes the rest of its last page, and a later append can expose those zeros.
    sectors, pages = (origins(data, versions[synced:], unit) for unit in (SECTOR, PAGE))
    if not all(origins(data, [b"", *versions], SECTOR)):
        yield FOREIGN_DATA
    elif not all(sectors):
        is_cut = any(len(version) < len(versions[synced]) for version in versions[synced:])
        yield "old data or zeros after a truncation" if is_cut else LOST_SYNCED_DATA
    elif not all(pages):
        yield "a page torn between sectors"
    elif not set(range(len(versions))).intersection(*pages):
        yield "pages of different versions"
    elif len(data) in map(len, versions):
        yield "the size of one version with the data of another"


def has_range(data: bytes, versions: list[bytes], start: int, end: int) -> bool:
    """Return whether `data` has the range that was synced in `versions[0]`, or a later version."""
    if any(len(version) < end for version in versions):
        return True
    return len(data) >= end and all(
        any(version[at] == data[at] for version in versions) for at in range(start, end)
    )


def classify(setup: list[str], operations: list[str], is_in_flight: bool, state: str) -> set[str]:
    operations = [step for operation in operations for step in steps(operation)]
    trees = history(setup, operations)
    entries = dict(entry.partition("=")[::2] for entry in state.split())
    matching = [tree for tree in trees if names(tree) == set(entries)]
    classes = set() if matching else {"names or modes changed out of order"}
    completed = list(enumerate(map(str.split, operations[: -1 if is_in_flight else None]), 1))
    synced = {
        trees[step].paths.get(path): step
        for step, (name, path, *_) in completed
        if name in ("fsync", "fdatasync")
    }

    def explain(data: bytes, index: int) -> set[str]:
        versions = contents(trees, index)
        found = set(classify_file(data, versions, synced.get(index, 0)))
        for step, (name, path, *rest) in completed:
            if name in ("dsync", "msync") and trees[step].paths.get(path) == index:
                start = int(rest[0])
                if not has_range(data, versions[step:], start, start + int(rest[1])):
                    found.add(LOST_SYNCED_DATA)
        return found

    for entry, runs in entries.items():
        # A name can refer to several files over time. The mildest explanation counts.
        indexes = {tree.paths.get(entry.split(":")[0]) for tree in matching or trees}
        explanations = [
            explain(decode(runs), index)
            for index in sorted(index for index in indexes if index is not None)
        ]
        classes |= min(explanations, default=set(),
                       key=lambda found: (len(found & FORBIDDEN), len(found)))
    return classes or {"every file in a version that the program saw"}


def contents(trees: list[Tree], index: int) -> list[bytes]:
    return [tree.files[index].data if index < len(tree.files) else b"" for tree in trees]
