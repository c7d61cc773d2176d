"""Relays the connections from one copy of a program to one server, on loopback.

The proxy reports each step of the copy, and applies link faults. A blocked direction holds its
frames until the fault ends, as TCP does by retransmitting them.
"""

import asyncio
import socket
import struct
from collections import Counter, deque
from collections.abc import AsyncIterator
from contextlib import AbstractContextManager, suppress
from typing import Literal, Protocol

import jute
import sites
from hosts import LOOPBACK, Copy, Server

# A cut drops the packets of one direction. A stall only holds requests.
Block = Literal["cut requests", "cut replies", "stall"]
END_OF_STREAM = b""


class Observer(Protocol):
    async def wait_for_start(self, copy: Copy) -> None:
        """Returns when the copy may send a handshake."""

    def step(self, copy: Copy, step: str | None) -> AbstractContextManager[None]:
        """Returns a context in which the copy takes the step."""


class Link:
    def __init__(self, copy: Copy, server: Server, observer: Observer) -> None:
        self.copy, self.server, self.observer = copy, server, observer
        self.blocks: Counter[Block] = Counter()
        self.replies_pass = asyncio.Event()
        self.replies_pass.set()
        self.connections: set[Connection] = set()
        self.backlog_filler: socket.socket | None = None
        self.listener = socket.create_server((LOOPBACK, 0))
        self.port: int = self.listener.getsockname()[1]
        asyncio.get_running_loop().add_reader(self.listener, self.accept)

    def accept(self) -> None:
        self.connections.add(Connection(self, self.listener.accept()[0]))

    def block(self, block: Block, change: int) -> None:
        """Starts (+1) or ends (-1) a fault."""
        self.blocks[block] += change
        (self.replies_pass.clear if self.blocks["cut replies"] else self.replies_pass.set)()
        self.drop_new_connections(self.blocks["cut requests"] + self.blocks["cut replies"] > 0)
        for connection in self.connections:
            connection.send_requests()

    def drop_new_connections(self, drop: bool) -> None:
        """Makes `connect` hang, as in a partition. Linux drops a SYN if the backlog is full."""
        loop = asyncio.get_running_loop()
        if drop and not self.backlog_filler:
            loop.remove_reader(self.listener)
            self.listener.listen(0)
            self.backlog_filler = socket.socket()
            self.backlog_filler.setblocking(False)
            self.backlog_filler.connect_ex((LOOPBACK, self.port))
        elif self.backlog_filler and not drop:
            self.backlog_filler.close()
            self.backlog_filler = None
            self.listener.listen()
            loop.add_reader(self.listener, self.accept)

    def reset(self) -> bool:
        """Resets the connections, and returns whether there were any."""
        connections, self.connections = self.connections, set()
        for connection in connections:
            connection.reset()
        return bool(connections)

    def close(self) -> None:
        self.reset()
        self.drop_new_connections(False)
        asyncio.get_running_loop().remove_reader(self.listener)
        self.listener.close()


class Connection:
    def __init__(self, link: Link, accepted: socket.socket) -> None:
        self.link = link
        self.to_client: asyncio.StreamWriter | None = None
        self.to_server: asyncio.StreamWriter | None = None
        self.held_requests: deque[bytes] = deque()
        self.is_four_letter_word = False
        """Whether the connection has no frames. aiozk sends `srvr` before it connects."""
        self.task = asyncio.create_task(self.relay(accepted))

    def reset(self) -> None:
        """Sends RST to both ends, because some clients treat the end of a stream differently."""
        self.task.cancel()
        for writer in (self.to_client, self.to_server):
            if writer and not writer.is_closing():
                linger = struct.pack("ii", 1, 0)
                writer.get_extra_info("socket").setsockopt(
                    socket.SOL_SOCKET, socket.SO_LINGER, linger)
                writer.transport.abort()

    async def relay(self, accepted: socket.socket) -> None:
        accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        requests, self.to_client = await asyncio.open_connection(sock=accepted)
        try:
            address = LOOPBACK, self.link.server.client_port
            replies, self.to_server = await asyncio.open_connection(*address)
        except OSError:
            self.reset()
        else:
            await asyncio.gather(self.relay_requests(requests), self.relay_replies(replies))
        finally:
            self.link.connections.discard(self)

    async def frames(self, reader: asyncio.StreamReader) -> AsyncIterator[bytes]:
        with suppress(OSError, asyncio.IncompleteReadError):
            while True:
                frame = await reader.readexactly(4)
                if frame.isalpha():
                    self.is_four_letter_word = True
                    yield frame
                    while frame := await reader.read(1 << 16):
                        yield frame
                    return
                yield frame + await reader.readexactly(int.from_bytes(frame))

    async def relay_requests(self, reader: asyncio.StreamReader) -> None:
        copy, observer, is_handshake = self.link.copy, self.link.observer, True
        async for frame in self.frames(reader):
            if self.is_four_letter_word:
                step = None
            elif is_handshake:
                await observer.wait_for_start(copy)
                step, is_handshake = sites.handshake_step(frame), False
            else:
                step = sites.request_step(frame)
            with observer.step(copy, step):
                self.held_requests.append(frame)
                self.send_requests()
        self.held_requests.append(END_OF_STREAM)
        self.send_requests()

    def send_requests(self) -> None:
        if not (self.link.blocks["cut requests"] or self.link.blocks["stall"]):
            while self.held_requests:
                forward(self.held_requests.popleft(), self.to_server)

    async def relay_replies(self, reader: asyncio.StreamReader) -> None:
        copy, is_handshake = self.link.copy, True
        async for frame in self.frames(reader):
            await self.link.replies_pass.wait()
            step = None
            if self.is_four_letter_word:
                pass
            elif is_handshake:
                _version, timeout_ms, session = jute.Reader(frame, 4).fields("iiq")
                copy.timeline.note(copy.name, f"< session {session:#x}, timeout {timeout_ms} ms")
                copy.session, is_handshake = session or copy.session, False
            else:
                step = sites.reply_step(frame)
            with self.link.observer.step(copy, step):
                forward(frame, self.to_client)
        await self.link.replies_pass.wait()
        forward(END_OF_STREAM, self.to_client)


def forward(frame: bytes, writer: asyncio.StreamWriter | None) -> None:
    if writer and not writer.is_closing():
        if frame == END_OF_STREAM:
            writer.close()
        else:
            writer.write(frame)
