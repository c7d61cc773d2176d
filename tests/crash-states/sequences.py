"""Sequences of file operations: their text, their effect without a crash, and a generator.

A sequence is written as `SETUP | OPERATIONS`, with `;` between operations. The setup is synced.
Each operation opens and closes its file.

    create, unlink, mkdir, rmdir, fsync, fdatasync   PATH
    rename, link                                     PATH NEW_PATH
    chmod, truncate                                  PATH MODE, or PATH SIZE
    fallocate, writeback (sync_file_range)           PATH OFFSET LENGTH
    write, append, rewrite (O_TRUNC), dsync (O_DSYNC), direct (O_DIRECT),
    store (to a shared mapping), msync (a store and msync)
                                                     PATH OFFSET LENGTH LETTER
    sleep                                            SECONDS, or `long` to outlast all writeback
"""

import random
from dataclasses import dataclass, field

PAGE = 4096
SIZE_MAX = 3 * PAGE
WRITES = ("write", "append", "rewrite", "dsync", "direct", "store", "msync")
WEIGHTS = {
    "create": 5, "append": 10, "write": 10, "rewrite": 2, "dsync": 3, "direct": 3, "store": 2,
    "msync": 2, "truncate": 4, "fallocate": 3, "rename": 6, "link": 2, "unlink": 3, "mkdir": 2,
    "rmdir": 2, "chmod": 2, "fsync": 5, "fdatasync": 5, "fsync directory": 4, "writeback": 5,
}
# Positions inside a sector, at sector boundaries and at page boundaries.
POSITIONS = (0, 100, 512, 3000, PAGE, PAGE + 100, 6144, 2 * PAGE, 10000, SIZE_MAX)


@dataclass
class File:
    data: bytes = b""
    mode: str = "644"


@dataclass
class Tree:
    """The visible files. `paths` maps a file to an index in `files`, and a directory to None."""

    paths: dict[str, int | None] = field(default_factory=dict)
    files: list[File] = field(default_factory=list)

    def apply(self, operation: str) -> None:
        name, path, *rest = operation.split()
        index = self.paths.get(path)
        if name == "create":
            self.paths[path] = len(self.files)
            self.files.append(File())
        elif name == "mkdir":
            self.paths[path] = None
        elif name in ("unlink", "rmdir"):
            del self.paths[path]
        elif name == "link":
            self.paths[rest[0]] = index
        elif name == "rename":
            for old in [old for old in self.paths if f"{old}/".startswith(f"{path}/")]:
                self.paths[rest[0] + old.removeprefix(path)] = self.paths.pop(old)
        elif index is not None:
            change(self.files[index], name, rest)


def change(file: File, name: str, arguments: list[str]) -> None:
    if name == "chmod":
        file.mode = arguments[0]
    elif name == "truncate":
        file.data = file.data[: int(arguments[0])].ljust(int(arguments[0]), b"\0")
    elif name == "fallocate":
        file.data = file.data.ljust(int(arguments[0]) + int(arguments[1]), b"\0")
    elif name in WRITES:
        start, new = int(arguments[0]), arguments[2].encode() * int(arguments[1])
        old = b"" if name == "rewrite" else file.data
        file.data = old[:start].ljust(start, b"\0") + new + old[start + len(new) :]


def split(operations: str) -> list[str]:
    return [operation.strip() for operation in operations.split(";") if operation.strip()]


def generate(seed: int) -> str:
    """Return a sequence in which every operation succeeds. One seed in eight includes a sleep."""
    rng, tree = random.Random(seed), Tree()
    setup = ["mkdir d"] if rng.random() < 0.4 else []
    for path in rng.choice(["a", "a", "ab"]):
        setup.append(f"create {path}")
        if size := rng.choice(POSITIONS):
            setup.append(f"write {path} 0 {size} {path.upper()}")
    for operation in setup:
        tree.apply(operation)
    operations: list[str] = []
    count = rng.randint(4, 10 - (seed % 8 == 0))
    while len(operations) < count:
        (name,) = rng.choices(list(WEIGHTS), list(WEIGHTS.values()))
        if proposed := propose(rng, tree, name, letter="mnopqrstuv"[len(operations)]):
            tree.apply(proposed)
            operations.append(proposed)
    if seed % 8 == 0:
        # ext4 commits its journal after 5 seconds.
        operations.insert(rng.randint(2, count), "sleep 7" if seed % 32 else "sleep long")
    return f"{'; '.join(setup)} | {'; '.join(operations)}"


def propose(rng: random.Random, tree: Tree, name: str, letter: str) -> str | None:
    """Return an operation of this kind, or None if the sampled one is not possible."""
    files = {path: index for path, index in tree.paths.items() if index is not None}
    directories = [path for path in tree.paths if path not in files]
    target = rng.choice(["a", "b", "c", *(f"{directory}/f" for directory in directories)])
    directory = rng.choice(["d", "e"])
    if name == "create":
        return None if target in files else f"create {target}"
    if name == "mkdir":
        return None if directory in directories else f"mkdir {directory}"
    if name == "rmdir":
        is_empty = directory in directories and f"{directory}/f" not in files
        return f"rmdir {directory}" if is_empty else None
    if name == "fsync directory":
        return f"fsync {rng.choice(['.', *directories])}"
    if name == "rename" and directories == ["d"] and rng.random() < 0.2:
        return "rename d e"
    if not files:
        return None
    path = rng.choice(list(files))
    if name == "rename":
        return None if files.get(target) == files[path] else f"rename {path} {target}"
    if name == "link":
        return None if target in files else f"link {path} {target}"
    if name == "chmod":
        return f"chmod {path} {rng.choice(['600', '640', '755'])}"
    if name == "truncate":
        return f"truncate {path} {rng.choice([0, *POSITIONS])}"
    if name in ("unlink", "fsync", "fdatasync"):
        return f"{name} {path}"
    size = len(tree.files[files[path]].data)
    is_aligned = name in ("direct", "writeback")
    start, end = sorted(rng.sample(range(0, SIZE_MAX + 1, PAGE) if is_aligned else POSITIONS, 2))
    start = {"append": size, "rewrite": 0}.get(name, start)
    if name in ("store", "msync"):
        end = min(end, size)
    if start >= end or (name == "writeback" and start >= size):
        return None
    return f"{name} {path} {start} {end - start}" + (f" {letter}" if name in WRITES else "")
