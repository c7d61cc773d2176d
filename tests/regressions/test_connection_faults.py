"""What a peer observes when a process ends, and what `client_stall` holds."""

import pytest
from images import fault
from raw_scenarios import run_app, script, servers, slow

REPORT_ENDS = """
for connection in connections:
    try:
        print(connection.recv(1) or "EOF")
    except ConnectionResetError:
        print("reset")
"""


def kill(target):
    return fault({"crash": target, "unsynced": "kept"}, 6, 2)


@pytest.mark.parametrize("release", ["built-in", "3.4.14", slow("3.9.5")])
def test_a_killed_server_resets_only_connections_with_unread_data(project, release):
    program = script("""
idle, busy = Session(server), Session(server)
admin = socket.create_connection(busy.socket.getpeername())
idle.call(PING)
time.sleep(5 - time.time() % 60)
busy.send(PING)
admin.send(b"ruok")
connections = [idle.socket, busy.socket, admin]
""" + REPORT_ENDS)
    faults = [fault({"pause": "s1"}, 4, 3), kill("s1")]
    assert run_app(project, program, fault=faults, **servers(release)) == ["EOF", "reset", "reset"]
    project.zabsim("replay", "saved")


@pytest.mark.parametrize(
    ("ending", "faults", "late_data"),
    [
        ("time.sleep(99)", [kill("peer")], "EOF"),
        ("time.sleep(99)", [fault({"pause": "peer"}, 2, 5), kill("peer")], "reset"),
        ("os._exit(0)", [], "EOF"),
    ],
    ids=["killed", "paused", "exits"],
)
def test_a_program_that_ends_resets_only_connections_with_unread_data(
    project, ending, faults, late_data
):
    peer = script(f"""
        import os
        listener = socket.create_server(("", 80))
        idle, read, partly, peeked, late = (listener.accept()[0] for _ in range(5))
        read.recv(2), partly.recv(1), peeked.recv(2, socket.MSG_PEEK), late.recv(2)
        {ending}
    """, name="peer", kind="service" if faults else "job")
    program = script("""
time.sleep(1)
connections = [socket.create_connection(("peer", 80)) for _ in range(6)]
for connection in connections[1:4]:
    connection.send(b"ab")
time.sleep(3)
connections[4].send(b"ab")
""" + REPORT_ENDS)
    lines = project.run(peer, program, fault=faults)
    assert lines == ["EOF", "EOF", "reset", "reset", late_data, "reset"]


def test_client_stall_holds_requests_but_not_events(project):
    stalled = script("""
        session = Session(server)
        session.call(EXISTS, "/watched", True)
        time.sleep(3)
        session.send(CREATE, "/held", "", OPEN_ACL, 0)
        session.read()
        print("notified")
        print("created", session.wait())
    """)
    other = script("""
        session = Session(server)
        time.sleep(4)
        session.call(CREATE, "/watched", "", OPEN_ACL, 0)
        time.sleep(1)
        print("exists", session.call(EXISTS, "/held", False) == 0)
    """, name="other")
    lines = project.run(stalled, other, servers=1, fault=[fault({"client_stall": "app"}, 2, 6)])
    assert lines == ["notified", "exists False", "created 0"]
    assert "holds requests from app" in project.zabsim("run", "app.toml", "-v")
