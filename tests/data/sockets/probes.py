"""Socket probes that print the same results on Linux and in zabsim.

`server` and `client HOST` run on two hosts. The client prints one line for each probe.
`native` runs both in two new network namespaces, and injects the faults of `probes.toml`.
It must be started through `unshare --net`, and needs `ip`.
"""

import errno
import select
import socket
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PORT = 7000
CLOSED_PORT = 7001
# The ports of two listeners with a backlog of 2. One never accepts, and one starts after 2 s.
FULL_PORT = 7002
SLOW_PORT = 7003
FIRST_BIND_PORT = 7010
UNASSIGNED = "10.0.9.9"
# The faults, in seconds since the client's start.
PARTITION = (5.0, 7.5)
SERVER_TO_CLIENT_CUT = (10.0, 12.5)
LINGER_ZERO = struct.pack("ii", 1, 0)

start = time.monotonic()
host = sys.argv[-1]
probes: list[Callable[[], object]] = []


def probe(function: Callable[[], object]) -> Callable[[], object]:
    probes.append(function)
    return function


def outcome(call: Callable[[], object]) -> object:
    """Returns the result of a call, or the name of its error."""
    try:
        return call()
    except OSError as error:
        return errno.errorcode[error.errno] if error.errno else "no response"


def timed(call: Callable[[], object]) -> str:
    """Describes the outcome of a call and its duration in whole seconds."""
    begin = time.monotonic()
    return f"{outcome(call)} after {int(time.monotonic() - begin + 0.1)} s"


def sleep_until(seconds: float) -> None:
    time.sleep(max(0, start + seconds - time.monotonic()))


def tcp(**options: int) -> socket.socket:
    """Creates a socket with TCP options."""
    new = socket.socket()
    for name, value in options.items():
        new.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
    return new


def ask(command: str, **options: int) -> socket.socket:
    """Connects to the server, which then performs `command`."""
    peer = tcp(**options)
    peer.connect((host, PORT))
    peer.sendall(command.encode().ljust(16))
    return peer


def serve(peer: socket.socket) -> None:
    command, *words = peer.recv(16, socket.MSG_WAITALL).decode().split()
    if command == "echo":
        while data := peer.recv(99):
            peer.sendall(data)
        peer.sendall(b"bye")
    elif command == "read":
        while peer.recv(99):
            pass
    elif command == "large":
        time.sleep(0.05)
        peer.sendall(bytes(100_000))
    elif command == "abort":
        time.sleep(float(words[0]))
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, LINGER_ZERO)
    elif command == "sleep":
        time.sleep(float(words[0]))
    elif command == "rebind":
        peer.sendall(rebind(peer, *map(int, words)).encode())
    peer.close()


def rebind(control: socket.socket, case: int) -> str:
    """Serves one connection on a new port, and then binds that port again."""

    def bind(reuses: int) -> socket.socket:
        new = socket.socket()
        new.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, reuses)
        new.bind(("", FIRST_BIND_PORT + case))
        return new

    with bind(case & 1) as listener:
        listener.listen()
        control.sendall(b"!")
        with listener.accept()[0] as peer:
            if case & 4:
                peer.recv(1)
    time.sleep(0.3)
    return str(outcome(lambda: bind(case >> 1 & 1).close()))


def server() -> None:
    def accept_late(listener: socket.socket) -> None:
        select.select([listener], [], [])
        time.sleep(2)
        while True:
            listener.accept()[0].close()

    _full, slow = (socket.create_server(("", port), backlog=2) for port in (FULL_PORT, SLOW_PORT))
    threading.Thread(target=accept_late, args=[slow], daemon=True).start()
    listener = socket.create_server(("", PORT))
    print("listening", flush=True)
    while True:
        peer = listener.accept()[0]
        threading.Thread(target=outcome, args=[lambda p=peer: serve(p)], daemon=True).start()


@probe
def closed_port() -> object:
    return timed(lambda: tcp().connect((host, CLOSED_PORT)))


@probe
def closed_udp_port() -> object:
    peer = socket.socket(type=socket.SOCK_DGRAM)
    peer.connect((host, CLOSED_PORT))
    peer.send(b"?")
    return timed(lambda: peer.recv(1))


@probe
def unassigned_address() -> object:
    # With two retries, the last one would coincide with the failure of ARP, after 3 s.
    return timed(lambda: tcp(TCP_SYNCNT=3).connect((UNASSIGNED, PORT)))


@probe
def half_close() -> object:
    peer = ask("echo")
    peer.shutdown(socket.SHUT_WR)
    return [outcome(lambda: peer.send(b"x")), peer.recv(9), peer.recv(9)]


@probe
def write_after_close() -> object:
    peer = ask("sleep 0")
    results = [peer.recv(1), peer.send(b"x")]
    time.sleep(0.3)
    return [*results, outcome(lambda: peer.send(b"x")), outcome(lambda: peer.recv(1))]


@probe
def reset() -> object:
    peer = ask("abort 0")
    return [outcome(lambda: peer.recv(1)), peer.recv(1), outcome(lambda: peer.send(b"x"))]


@probe
def close_with_unread_data() -> object:
    peer = ask("sleep 0.3")
    peer.send(b"x")
    return outcome(lambda: peer.recv(1))


@probe
def short_reads() -> object:
    return any(len(ask("large").recv(100_000)) < 100_000 for _ in range(20))


@probe
def full_backlog() -> object:
    return [outcome(lambda: bool(socket.create_connection((host, FULL_PORT), 0.5))) for _ in "1234"]


@probe
def backlog_that_drains() -> object:
    peers = [tcp() for _ in range(4)]
    return [timed(lambda p=peer: p.connect((host, SLOW_PORT))) for peer in peers]


@probe
def zero_window() -> object:
    peer = ask("sleep 9", TCP_USER_TIMEOUT=2000)
    return timed(lambda: peer.sendall(bytes(20_000_000)))


@probe
def time_wait() -> object:
    """The bits of a case are: old SO_REUSEADDR, new SO_REUSEADDR, and the client closes first."""
    results = []
    for case in range(5):
        control = ask(f"rebind {case}")
        control.recv(1)
        with socket.create_connection((host, FIRST_BIND_PORT + case)) as peer:
            if not case & 4:
                peer.recv(1)
        results.append(control.recv(99).decode())
    return results


@probe
def connect_during_partition() -> object:
    sleep_until(PARTITION[0] + 0.5)
    return timed(lambda: ask("sleep 0").close())


@probe
def send_during_partition() -> object:
    peer = ask("echo")
    sleep_until(PARTITION[0] + 0.5)
    peer.send(b"x")
    return timed(lambda: peer.recv(1))


@probe
def keepalive_during_partition() -> object:
    sleep_until(PARTITION[0] - 0.5)
    peer = ask("echo", TCP_KEEPIDLE=1, TCP_KEEPINTVL=1, TCP_KEEPCNT=1)
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    return timed(lambda: peer.recv(1))


@probe
def reset_during_partition() -> object:
    peer = ask(f"abort {PARTITION[0] + 1}")
    peer.settimeout(PARTITION[1] + 1.5)
    return [outcome(lambda: peer.recv(1)), peer.send(b"x"), outcome(lambda: peer.recv(1))]


@probe
def lost_acknowledgments() -> object:
    peer = ask("read", TCP_USER_TIMEOUT=1000)
    sleep_until(SERVER_TO_CLIENT_CUT[0] + 0.5)
    peer.send(b"x")
    return timed(lambda: peer.recv(1))


def client() -> None:
    with ThreadPoolExecutor(len(probes)) as pool:
        for function, result in zip(probes, pool.map(outcome, probes), strict=True):
            print(f"{function.__name__}: {result}")


def native() -> None:
    """Runs the client in this network namespace, and the server in another one."""
    global host, start
    # In a new namespace, even the loopback interface is down.
    if subprocess.check_output(["ip", "link", "show", "up"]).strip():
        sys.exit("error: the probes need a new network namespace\nhint: use `unshare --net`")
    # Since Linux 6.5, the first SYN retries are linear by default. zabsim follows RFC 6298.
    linear = Path("/proc/sys/net/ipv4/tcp_syn_linear_timeouts")
    if linear.exists():
        linear.write_text("0")
    command = ["unshare", "--net", sys.executable, __file__, "server"]
    child = subprocess.Popen(command, stdout=subprocess.PIPE)
    assert child.stdout and child.stdout.readline()
    addresses, host = ["10.0.1.1", "10.0.1.2"], "10.0.1.2"

    def ip(side: int, arguments: str) -> None:
        enter = ["nsenter", "--net", f"--target={child.pid}"] if side else []
        subprocess.run([*enter, "ip", *arguments.split()], check=True)

    def route(side: int, is_open: bool) -> None:
        """Cuts a direction by sending its frames to a hardware address that no interface has."""
        mac = f"02:00:00:00:00:0{1 - side if is_open else 9}"
        ip(side, f"neighbor replace {addresses[1 - side]} lladdr {mac} dev v{side}")

    try:
        ip(0, f"link add name v0 type veth peer name v1 netns {child.pid}")
        for side in (0, 1):
            # Without segmentation offload, packets have their real size.
            ip(side, f"link set v{side} address 02:00:00:00:00:0{side} gso_max_segs 1 up")
            ip(side, f"address add {addresses[side]}/16 dev v{side}")
            ip(side, "link set lo up")
            route(side, True)
        time.sleep(1)
        start = time.monotonic()
        probing = threading.Thread(target=client)
        probing.start()
        for period, sides in [(PARTITION, (0, 1)), (SERVER_TO_CLIENT_CUT, (1,))]:
            for seconds, is_open in zip(period, (False, True), strict=True):
                sleep_until(seconds)
                for side in sides:
                    route(side, is_open)
        probing.join()
        # Behind a router, nothing reports that an address is unassigned.
        ip(0, f"neighbor replace {UNASSIGNED} lladdr 02:00:00:00:00:09 dev v0")
        print(f"unassigned_address: {unassigned_address()}")
    finally:
        child.kill()


if __name__ == "__main__":
    {"server": server, "client": client, "native": native}[sys.argv[1]]()
