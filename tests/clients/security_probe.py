"""Checks a server's responses to SASL and TLS clients against those of ZooKeeper 3.8.0.

Usage: security_probe.py HOST:PORT [TLS-HOST:PORT CERTIFICATE-DIRECTORY]

The server needs the SASL users `app` and `super` with the password `secret`. The directory needs
ca.pem, and client.pem with the subject CN=client.
"""

import hashlib
import re
import socket
import ssl
import struct
import sys

CREATE, GET_DATA, GET_ACL, AUTH, SASL, WHO_AM_I = 1, 4, 6, 100, 102, 107
NO_AUTH, INVALID_ACL, AUTH_FAILED = -102, -114, -115
NULL = b"\xff" * 4


def text(value: str) -> bytes:
    return struct.pack(">i", len(value.encode())) + value.encode()


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"{what}: got {found!r}, expected {expected!r}")


class Client:
    """A session that sends one request at a time."""

    def __init__(self, address: str, tls: ssl.SSLContext | None = None) -> None:
        host, port = address.rsplit(":", 1)
        plain = socket.create_connection((host, int(port)), 60)
        self.socket = tls.wrap_socket(plain, server_hostname=host) if tls else plain
        self.input = self.socket.makefile("rb")
        self.exchange(struct.pack(">iqiqi16s?", 0, 0, 30_000, 0, 16, b"", False))

    def exchange(self, frame: bytes) -> bytes:
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        return self.input.read(struct.unpack(">i", self.input.read(4))[0])

    def call(self, opcode: int, body: bytes = b"") -> tuple[int, bytes]:
        reply = self.exchange(struct.pack(">ii", -4 if opcode == AUTH else 1, opcode) + body)
        return struct.unpack(">i", reply[12:16])[0], reply[16:]

    def create(self, path: str, scheme: str, name: str) -> int:
        acl = struct.pack(">ii", 1, 31) + text(scheme) + text(name)
        return self.call(CREATE, text(path) + NULL + acl + bytes(4))[0]

    def read(self, path: str) -> int:
        return self.call(GET_DATA, text(path) + b"\0")[0]

    def add_auth(self, scheme: str) -> int:
        return self.call(AUTH, bytes(4) + text(scheme) + text("app"))[0]

    def log_in(self, user: str, password: str) -> tuple[int, bytes]:
        challenge = self.call(SASL, text(""))[1][4:].decode()
        form = 'realm="zk-sasl-md5",nonce="(.+)",charset=utf-8,algorithm=md5-sess'
        nonce = re.findall(form, challenge)[0]
        uri = "zookeeper/zk-sasl-md5"
        secret = hashlib.md5(f"{user}:zk-sasl-md5:{password}".encode()).digest()
        a1 = hashlib.md5(secret + f":{nonce}:c".encode()).hexdigest()

        def proof(method: str) -> str:
            a2 = hashlib.md5(f"{method}:{uri}".encode()).hexdigest()
            return hashlib.md5(f"{a1}:{nonce}:00000001:c:auth:{a2}".encode()).hexdigest()

        response = (
            f'charset=utf-8,username="{user}",realm="zk-sasl-md5",nonce="{nonce}",nc=00000001,'
            f'cnonce="c",digest-uri="{uri}",response={proof("AUTHENTICATE")},qop=auth'
        )
        error, token = self.call(SASL, text(response))
        expect("the last token", token, NULL if error else text(f"rspauth={proof('')}"))
        return error, token

    def check_identity(self, path: str, scheme: str, name: str) -> None:
        identity = text(scheme) + text(name)
        expect("whoAmI", identity in self.call(WHO_AM_I)[1], True)
        expect("an auth ACL", self.create(path, "auth", ""), 0)
        acl = struct.pack(">ii", 1, 31) + identity
        expect("the expanded ACL", self.call(GET_ACL, text(path))[1][: len(acl)], acl)
        expect("the owner's read", self.read(path), 0)


def check_sasl(address: str) -> None:
    app, admin, anonymous = Client(address), Client(address), Client(address)
    expect("a login", app.log_in("app", "secret")[0], 0)
    app.check_identity("/sasl", "sasl", "app")
    expect("an anonymous read", anonymous.read("/sasl"), NO_AUTH)
    admin.log_in("super", "secret")
    expect("a read by super", admin.read("/sasl"), 0)
    expect("an invalid principal", app.create("/bad", "sasl", "a@b@c"), INVALID_ACL)
    expect("a second login", app.call(SASL, text("")), (AUTH_FAILED, NULL))
    expect("a Kerberos tag", Client(address).call(SASL, text("\x60\x01"))[1][4:9], b"realm")
    for user, password in [("app", "wrong"), ("stranger", "wrong")]:
        client = Client(address)
        expect(f"{user}:{password}", client.log_in(user, password)[0], AUTH_FAILED)
        expect("the input after a failed login", client.input.read(1), b"")
    for scheme in ["sasl", "x509", "verified-sasl", "verified-x509", "sasl-token"]:
        expect(f"addAuth {scheme}", Client(address).add_auth(scheme), AUTH_FAILED)


def check_tls(address: str, tls_address: str, directory: str) -> None:
    context = ssl.create_default_context(cafile=f"{directory}/ca.pem")
    context.load_cert_chain(f"{directory}/client.pem")
    client = Client(tls_address, context)
    client.check_identity("/x509", "x509", "CN=client")
    expect("a plaintext read", Client(address).read("/x509"), NO_AUTH)
    expect("addAuth x509", client.add_auth("x509"), 0)
    expect("an invalid name", client.create("/bad", "x509", "client"), INVALID_ACL)
    expect("SASL over TLS", client.log_in("app", "secret")[0], 0)
    # This depends on the server's side of the handshake, so it shows whether that is deterministic.
    if isinstance(client.socket, ssl.SSLSocket):
        print((client.socket.get_channel_binding() or b"").hex())


if __name__ == "__main__":
    check_sasl(sys.argv[1])
    if sys.argv[2:]:
        check_tls(*sys.argv[1:])
    print("passed")
