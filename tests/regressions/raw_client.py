"""A ZooKeeper client that sends exactly the requests that a test specifies."""

import socket
import struct

CREATE, DELETE, EXISTS, GET, SET, GET_ACL, SET_ACL, CHILDREN, SYNC = range(1, 10)
PING, CHILDREN_2, SET_WATCHES, SET_WATCHES_2 = 11, 12, 101, 105
FIXED_XIDS = {PING: -2, SET_WATCHES: -8, SET_WATCHES_2: -8}
OPEN_ACL = [(31, "world", "anyone")]


def encode(value):
    """Encode a value in jute. A tuple is a record, a list is a vector, and bytes are copied."""
    match value:
        case bool():
            return bytes([value])
        case int():
            return struct.pack(">i", value)
        case str():
            return encode((len(value), value.encode()))
        case list():
            return encode((len(value), *value))
        case tuple():
            return b"".join(map(encode, value))
    return value


def long(value):
    return struct.pack(">q", value)


class Session:
    def __init__(self, address, tls=None):
        self.credentials = encode((long(0), 16, bytes(16)))
        self.zxid = self.xid = self.events = 0
        self.tls = tls
        self.attach(address)

    def attach(self, address):
        self.socket = socket.create_connection(tuple(address.split(":")))
        if self.tls:
            self.socket = self.tls.wrap_socket(self.socket, server_hostname="s1")
        self.input, self.pending = self.socket.makefile("rb"), 0
        self.write(0, long(self.zxid), 10_000, self.credentials, False)
        self.credentials = self.read()[8:36]

    def detach(self):
        self.input.close()
        self.socket.close()

    def write(self, *fields):
        frame = encode(fields)
        self.socket.sendall(encode((len(frame), frame)))

    def read(self):
        if not (length := self.input.read(4)):
            raise EOFError
        return self.input.read(int.from_bytes(length, "big"))

    def send(self, opcode, *fields):
        self.xid += 1
        self.pending += 1
        self.write(FIXED_XIDS.get(opcode, self.xid), opcode, fields)

    def wait(self):
        """Receive all pending replies, and return the error code of the last one."""
        error = 0
        while self.pending:
            xid, zxid, error = struct.unpack_from(">iqi", self.read())
            if xid == -1:
                self.events += 1
            else:
                self.pending -= 1
                self.zxid = max(self.zxid, zxid)
        return error

    def call(self, opcode, *fields):
        self.send(opcode, *fields)
        return self.wait()
