"""Programs with `host` share a machine's address and faults, but are separate processes."""

import pytest
from images import KILL, POWER_LOSS, PYTHON, fault, service

# Serves TCP and UDP on one port. Prints which of the other arguments respond, every two seconds.
PEER = """
import socket, sys, threading, time
address, port = sys.argv[1].split(":")
tcp, udp = socket.create_server((address, int(port))), socket.socket(type=socket.SOCK_DGRAM)
udp.bind((address, int(port)))
def accept():
    while True: tcp.accept()[0].close()
def echo():
    while True: udp.sendto(*udp.recvfrom(9))
def probe(target, kind):
    with socket.socket(type=kind) as it:
        it.settimeout(0.1)
        try:
            it.connect((target[:-2], int(target[-1])))
            if kind == socket.SOCK_DGRAM: it.send(b"x")
            it.recv(1)
            return "+"
        except OSError: return "-"
for task in accept, echo: threading.Thread(target=task).start()
time.sleep(1)
for _ in range(3):
    print(*(probe(it, socket.SOCK_STREAM) + probe(it, socket.SOCK_DGRAM) for it in sys.argv[2:]))
    time.sleep(2)
"""


def peers(project, address=""):
    script = str(project.write("peer.py", PEER))

    def peer(name, *arguments, **keys):
        return {"name": name, "run": [str(PYTHON), "-S", script, *arguments], "user": 0} | keys

    return [
        peer("app", f"{address}:1", "localhost:2"),
        peer("side", f"{address}:2", "localhost:1", host="app"),
        peer("other", ":3", "app:1", "app:2"),
    ]


@pytest.mark.parametrize(
    ("action", "inside", "outside"),
    [
        (KILL, "--", "-- ++"),
        ({"pause": "app"}, "--", "-- ++"),
        ({"partition": [["app"], ["rest"]]}, "++", "-- --"),
        ({"partition": [["side"], ["other"]]}, "++", "-- --"),
        (POWER_LOSS, None, "-- --"),
        ({"new_address": "side"}, None, "-- --"),
    ],
    ids=str,
)
def test_connectivity_during_a_fault(project, action, inside, outside):
    project.run(*peers(project), fault=[fault(action, 2, 2)])
    assert project.printed("other") == ["++ ++", outside, "++ ++"]
    assert project.printed("side") == (["++", inside, "++"] if inside else ["++"] * 4)


def test_loopback_ports_are_unreachable_from_outside(project):
    project.run(*peers(project, "127.0.0.1"))
    assert project.printed("app", "side") == ["++"] * 6
    assert project.printed("other") == ["-- --"] * 3


def test_a_second_listener_causes_a_warning(project):
    second = service("sleep 1; nc -l -p 7000 || true", name="side", host="app")
    project.run(service("nc -l -p 7000"), second)
    assert "port 7000 is in use by app" in project.zabsim("explain", "saved")


def test_copies_share_their_addresses_in_pairs(project):
    app = service("hostname -i", copies=2)
    project.run(app, app | {"name": "side", "host": "app"}, fault=[fault({"new_address": "app-1"})])
    assert len(set(project.printed())) == 3
    for copy in 1, 2:
        assert project.printed(f"app-{copy}") == project.printed(f"side-{copy}")


def test_random_faults_reproduce(project, tmp_path):
    project.run(*peers(project), random={"profile": "standard"}, duration="20s", seed=3)
    project.zabsim("replay", "saved")
    project.zabsim("report", "saved")
    assert (tmp_path / "saved/report.html").exists()
    project.zabsim("campaign", "app.toml", "--seeds=1..8", "--recheck=100", "--no-shrink")


@pytest.mark.parametrize("keys", [{"host": "ghost"}, {"host": "side"}, {"copies": 2}])
def test_errors(project, keys):
    side = service("true", name="side", host="app") | keys
    assert side["host"] in project.error(service("true"), side)
