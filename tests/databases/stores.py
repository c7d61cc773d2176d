"""Minimal clients of five databases. Each stores text under keys, and commits one key at a time.

A client raises OSError if its server is unreachable or still recovering. Any other exception means
that the database is damaged. The network protocols are written out, because importing a client
library would take most of a run's CPU time.
"""

import socket
import struct
from binascii import a2b_base64, b2a_base64
from typing import Any, BinaryIO, Protocol

HOST = "database"
# A host that lost power does not close its connections, so only a timeout detects the loss.
TIMEOUT_SECONDS = 0.25


class Store(Protocol):
    def read_all(self) -> dict[str, str]: ...
    def commit(self, key: str, value: str) -> None: ...


def connect(port: int) -> tuple[socket.socket, BinaryIO]:
    connection = socket.create_connection((HOST, port), TIMEOUT_SECONDS)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection, connection.makefile("rb")


def read_exactly(stream: BinaryIO, size: int) -> bytes:
    if len(data := stream.read(size)) < size:
        raise ConnectionResetError("the server closed the connection")
    return data


def read_line(stream: BinaryIO) -> bytes:
    if not (line := stream.readline()).endswith(b"\r\n"):
        raise ConnectionResetError("the server closed the connection")
    return line[:-2]


class Sqlite:
    def __init__(self, journal_mode: str, synchronous: str) -> None:
        import sqlite3

        self.database = sqlite3.connect("data.sqlite", isolation_level=None)
        self.database.executescript(f"""
            pragma synchronous = {synchronous}; pragma journal_mode = {journal_mode};
            pragma wal_autocheckpoint = 30; create table if not exists t (k primary key, v)""")

    def read_all(self) -> dict[str, str]:
        (problem,) = self.database.execute("pragma integrity_check").fetchone()
        if problem != "ok":
            raise ValueError(f"the integrity check failed: {problem}")
        return dict(self.database.execute("select k, v from t"))

    def commit(self, key: str, value: str) -> None:
        self.database.execute("replace into t values (?, ?)", (key, value))


class Lmdb:
    def __init__(self, *flags: str) -> None:
        # `run` installs this package for the simulated host only, so mypy cannot find it.
        import lmdb  # type: ignore[import-not-found]

        self.environment = lmdb.open("data", map_size=2 << 20, writemap="writemap" in flags,
                                     sync="nosync" not in flags)

    def read_all(self) -> dict[str, str]:
        with self.environment.begin() as transaction:
            return {key.decode(): value.decode() for key, value in transaction.cursor()}

    def commit(self, key: str, value: str) -> None:
        with self.environment.begin(write=True) as transaction:
            transaction.put(key.encode(), value.encode())


class Postgresql:
    def __init__(self) -> None:
        self.connection, self.stream = connect(5432)
        startup = b"user\0postgres\0\0"
        self.connection.sendall(struct.pack(">IHH", 8 + len(startup), 3, 0) + startup)
        self.read_rows()
        self.query("create table if not exists t (k text primary key, v text)")

    def read_rows(self) -> list[str]:
        """Read messages until ReadyForQuery, and return the only column of each row."""
        rows: list[str] = []
        while True:
            kind, size = struct.unpack(">cI", read_exactly(self.stream, 5))
            body = read_exactly(self.stream, size - 4)
            if kind == b"Z":
                return rows
            if kind == b"D":
                rows.append(body[6:].decode())
            if kind == b"E":
                # 57P03 is cannot_connect_now.
                raise (ConnectionRefusedError if b"C57P03\0" in body else ValueError)(body)

    def query(self, sql: str) -> list[str]:
        self.connection.sendall(b"Q" + struct.pack(">I", 5 + len(sql)) + sql.encode() + b"\0")
        return self.read_rows()

    def read_all(self) -> dict[str, str]:
        rows = self.query("select k || '=' || v from t")
        if len(values := dict(row.split("=") for row in rows)) < len(rows):
            raise ValueError("a primary key is duplicated")
        return values

    def commit(self, key: str, value: str) -> None:
        self.query(f"insert into t values ('{key}', '{value}') "
                   "on conflict (k) do update set v = excluded.v")


class Redis:
    def __init__(self) -> None:
        self.connection, self.stream = connect(6379)

    def call(self, command: str) -> bytes:
        """Send an inline command, and return the first line of the reply without its type."""
        self.connection.sendall(f"{command}\r\n".encode())
        if (line := read_line(self.stream)).startswith(b"-"):
            raise (ConnectionRefusedError if line.startswith(b"-LOADING") else ValueError)(line)
        return line[1:]

    def read_all(self) -> dict[str, str]:
        # Each key and each value follows a line with its length.
        lines = [read_line(self.stream).decode() for _ in range(2 * int(self.call("HGETALL t")))]
        return dict(zip(lines[1::4], lines[3::4], strict=True))

    def commit(self, key: str, value: str) -> None:
        self.call(f"HSET t {key} {value}")


class Etcd:
    def __init__(self) -> None:
        self.connection, self.stream = connect(2379)

    def call(self, method: str, **fields: str) -> Any:
        """Call the JSON gateway. With HTTP/1.0, the response has a length or ends at EOF."""
        import json

        body = json.dumps({name: b2a_base64(text.encode(), newline=False).decode()
                           for name, text in fields.items()})
        self.connection.sendall(f"POST /v3/kv/{method} HTTP/1.0\r\nConnection: keep-alive\r\n"
                                f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        status = read_line(self.stream).split()[1]
        headers = dict(line.split(b": ", 1) for line in iter(lambda: read_line(self.stream), b""))
        if size := headers.get(b"Content-Length"):
            response = read_exactly(self.stream, int(size))
        else:
            response = self.stream.read()
            self.connection, self.stream = connect(2379)
        if status != b"200":
            raise (ConnectionRefusedError if status == b"503" else ValueError)(response)
        return json.loads(response)

    def read_all(self) -> dict[str, str]:
        pairs = self.call("range", key="\0", range_end="\0").get("kvs", [])
        return {a2b_base64(kv["key"]).decode(): a2b_base64(kv["value"]).decode() for kv in pairs}

    def commit(self, key: str, value: str) -> None:
        self.call("put", key=key, value=value)
