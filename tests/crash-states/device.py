"""A disk image in memory that logs its writes and flushes, and can be mounted.

The image is the only file of a FUSE file system, and a loop device turns block requests into
reads, writes and fsyncs of that file. A copy of an ordinary image file would not be atomic, and
could therefore show a state that no power loss leaves. The message layouts are those of Linux's
include/uapi/linux/fuse.h.
"""

import errno
import os
import struct
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

BLOCK = 4096
# The smallest size that mkfs.xfs accepts.
SIZE = 300 << 20
ZEROS = bytes(BLOCK)
REQUEST_MAX = 1 << 17
GETATTR, OPEN, READ, WRITE, RELEASE, FSYNC, INIT, INTERRUPT = 3, 14, 15, 16, 18, 20, 26, 36
FOPEN_DIRECT_IO, FUSE_BIG_WRITES = 1, 32

# Maps a block's number to its contents. Missing blocks contain zeros.
Blocks = dict[int, bytes]


class Device:
    def __init__(self, blocks: Blocks) -> None:
        self.blocks = dict(blocks)
        # The number and new contents of each written block, or None for a cache flush.
        self.log: list[tuple[int, bytes] | None] = []

    def read(self, offset: int, size: int) -> bytes:
        numbers = range(offset // BLOCK, (offset + size - 1) // BLOCK + 1)
        return b"".join(self.blocks.get(n, ZEROS) for n in numbers)[offset % BLOCK :][:size]

    def write(self, offset: int, data: bytes) -> None:
        start, end = offset - offset % BLOCK, offset + len(data)
        data = self.read(start, offset - start) + data + self.read(end, -end % BLOCK)
        for at in range(0, len(data), BLOCK):
            number, block = (start + at) // BLOCK, data[at : at + BLOCK]
            self.blocks[number] = block
            self.log.append((number, block))

    def respond(self, opcode: int, body: bytes) -> bytes | None:
        """Return the response to a FUSE request, or None if it is not supported."""
        if opcode == INIT:
            return struct.pack("<IIIIHHI40x", 7, 31, 0, FUSE_BIG_WRITES, 0, 0, REQUEST_MAX)
        if opcode == GETATTR:
            return struct.pack("<Q8xQQ44xII20x", 3600, 1, SIZE, 0o100600, 1)
        if opcode == OPEN:
            return struct.pack("<QI4x", 0, FOPEN_DIRECT_IO)
        if opcode == READ:
            return self.read(*struct.unpack_from("<8xQI", body))
        if opcode == WRITE:
            offset, size = struct.unpack_from("<8xQI", body)
            self.write(offset, body[40:])
            return struct.pack("<I4x", size)
        if opcode == FSYNC:
            self.log.append(None)
        return b"" if opcode in (FSYNC, RELEASE) else None

    def serve(self, fuse: int) -> None:
        """Respond to requests until the image is unmounted."""
        try:
            while request := os.read(fuse, REQUEST_MAX + BLOCK):
                opcode, unique = struct.unpack_from("<4xIQ", request)
                if opcode != INTERRUPT:
                    body = self.respond(opcode, request[40:])
                    code, body = (-errno.ENOSYS, b"") if body is None else (0, body)
                    os.write(fuse, struct.pack("<IiQ", 16 + len(body), code, unique) + body)
        except OSError as error:
            if error.errno not in (errno.ENODEV, errno.ENOENT, errno.ECONNABORTED):
                raise
        finally:
            os.close(fuse)

    @contextmanager
    def mounted(self, file_system: str) -> Iterator[list[str]]:
        """Mount the image in a new mount namespace. Yield a prefix for commands to run in it."""
        # Another process owns the namespace. If this one did, it could deadlock when it is killed,
        # because the final unmount would wait for its own responses.
        owner = ["unshare", "--mount", "sh", "-c", "echo; read _"]
        with (
            tempfile.TemporaryDirectory() as directory,
            subprocess.Popen(owner, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as namespace,
        ):
            if not (namespace.stdout and namespace.stdout.readline()):
                raise PermissionError("cannot create a mount namespace")
            enter = ["nsenter", f"--target={namespace.pid}", "--mount"]
            mount = [*enter, "mount", "--no-mtab", "--internal-only", "--no-canonicalize"]
            image = Path(directory, "image")
            image.touch()
            fuse = os.open("/dev/fuse", os.O_RDWR)
            options = f"fd={fuse},rootmode=100600,user_id=0,group_id=0"
            subprocess.run([*mount, "-t", "fuse", "-o", options, "image", image],
                           check=True, pass_fds=[fuse])
            threading.Thread(target=self.serve, args=[fuse], daemon=True).start()
            # XFS otherwise refuses to mount two copies of one image.
            options = "loop,nouuid" if file_system == "xfs" else "loop"
            subprocess.run([*mount, "-t", file_system, "-o", options, image, directory], check=True)
            yield [*enter, "env", f"--chdir={directory}"]
