"""Follows the servers' transaction logs, so that checks can read the tree without a session.

A log can contain a proposal that was never committed, so the tree can be wrong after a server
fault.
"""

import struct
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import jute

FILE_HEADER_BYTES = 16
ENTRY_HEADER = struct.Struct(">qi")


@dataclass
class Node:
    data: str
    owner: int | None
    """The session of an ephemeral node."""


class Tree:
    def __init__(self, data_directories: list[Path]) -> None:
        self.data_directories = data_directories
        self.offsets: dict[Path, int] = {}
        self.zxid = 0
        self.nodes: dict[str, Node] = {}
        self.closed_sessions: set[int] = set()

    def children(self, parent: str) -> list[str]:
        parts = (path.rpartition("/") for path in self.nodes)
        return sorted(name for head, _, name in parts if (head or "/") == parent)

    def update(self) -> Iterator[str]:
        """Applies the new transactions, and yields a description of each change."""
        logs = [log for it in self.data_directories for log in it.glob("version-2/log.*")]
        entries = {jute.Reader(entry).fields("qiq")[2]: entry
                   for log in logs for entry in self.read_new_entries(log)}
        for zxid in sorted(it for it in entries if it > self.zxid):
            body = jute.Reader(entries[zxid])
            session, _xid, self.zxid, _time, operation = body.fields("qiqqi")
            for change in self.apply(session, operation, body):
                yield f"session {session:#x}: {change}"

    def read_new_entries(self, log: Path) -> Iterator[bytes]:
        with log.open("rb") as file:
            file.seek(self.offsets.get(log, FILE_HEADER_BYTES))
            while len(header := file.read(ENTRY_HEADER.size)) == ENTRY_HEADER.size:
                checksum, size = ENTRY_HEADER.unpack(header)
                entry = file.read(size + 1)[:-1]  # A marker byte follows each entry.
                if not size or zlib.adler32(entry) != checksum:
                    return  # The rest is padding, or the server is still writing it.
                self.offsets[log] = file.tell()
                yield entry

    def apply(self, session: int, operation: int, body: jute.Reader) -> Iterator[str]:
        if operation == jute.MULTI:
            parts = [(body.int32(), body.buffer()) for _ in range(body.int32())]
            if all(kind != jute.ERROR for kind, _ in parts):
                for kind, part in parts:
                    yield from self.apply(session, kind, jute.Reader(part))
        elif operation in jute.CREATES:
            path, data = body.text(), body.text()
            body.skip_acl()
            is_ephemeral = operation in (jute.CREATE, jute.CREATE2) and body.fields("?")[0]
            self.nodes[path] = Node(data, session if is_ephemeral else None)
            yield f"create {path}"
        elif operation == jute.SET_DATA:
            path = body.text()
            self.nodes.setdefault(path, Node("", None)).data = body.text()
            yield f"setData {path}"
        elif operation in (jute.DELETE, jute.DELETE_CONTAINER):
            path = body.text()
            self.nodes.pop(path, None)
            yield f"delete {path}"
        elif operation == jute.CLOSE_SESSION:
            self.closed_sessions.add(session)
            self.nodes = {path: it for path, it in self.nodes.items() if it.owner != session}
            yield "closeSession"
