"""Decodes jute, the serialization format of ZooKeeper's protocol and transaction log."""

import struct

# Operation codes, from ZooKeeper's ZooDefs.OpCode.
CREATE, CREATE2, CREATE_CONTAINER, CREATE_TTL = CREATES = (1, 15, 19, 21)
DELETE, SET_DATA, CHECK, MULTI, DELETE_CONTAINER = 2, 5, 13, 14, 20
ERROR, CLOSE_SESSION = -1, -11


class Reader:
    """Reads consecutive fields. Raises `struct.error` if the data is too short."""

    def __init__(self, data: bytes, offset: int = 0) -> None:
        self.data, self.offset = data, offset

    def fields(self, layout: str) -> tuple[int, ...]:
        """Reads integers and booleans in the notation of the `struct` module."""
        values = struct.unpack_from(f">{layout}", self.data, self.offset)
        self.offset += struct.calcsize(f">{layout}")
        return values

    def int32(self) -> int:
        return self.fields("i")[0]

    def buffer(self) -> bytes:
        size = max(self.int32(), 0)
        self.offset += size
        return self.data[self.offset - size:self.offset]

    def text(self) -> str:
        return self.buffer().decode(errors="replace")

    def skip_acl(self) -> None:
        for _ in range(self.int32()):
            self.int32()
            self.buffer()
            self.buffer()
