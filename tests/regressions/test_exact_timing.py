"""Faults that end at a step, hold a thread, or make one socket call fail."""

import json
import re
import sys

import pytest
from images import fault
from raw_scenarios import script, slow

STANDARD = {"profile": "standard"}
# A counter with a lease. A holder reads it, works, and then writes its successor.
STORE = """
import select
listener, value, fence, token, lease_end = socket.create_server(("", 80)), 0, 0, 0, 0
holders = [listener.accept()[0] for _ in range(2)]
while True:
    for connection in select.select(holders, [], [])[0]:
        command, *numbers = connection.recv(99).decode().split()[2::2] or sys.exit()
        own, written = map(int, numbers)
        reply = -1
        if command == "LEASE" and time.time() > lease_end:
            reply = token = token + 1
            lease_end = time.time() + 2
        elif command == "READ" and own >= fence:
            reply, fence = value, own if {read_fences} else fence
        elif command == "WRITE" and own >= fence:
            reply, value, fence = written, written, own
            print("issued", value)
        connection.send(b"%d" % reply)
"""
HOLDER = """
time.sleep(0.5)
db = socket.create_connection(("db", 80))
def call(command, token=0, value=0):
    db.send("\\r\\n".join(map(str, ["*3", "$", command, "$", token, "$", value])).encode())
    return int(db.recv(99))
while not time.sleep(0.2):
    if (token := call("LEASE")) > 0 and (value := call("READ", token)) >= 0:
        time.sleep(0.05)
        call("WRITE", token, value + 1)
"""
# Forgets a loss of the connection that arrives between the election and `clear`.
FORGETFUL_LEADER = """
import sys, threading
from kazoo.client import KazooClient
lost, client = threading.Event(), KazooClient(sys.argv[1])
client.add_listener(lambda state: state != "CONNECTED" and lost.set())
client.start()
while True:
    with client.Lock("/election"):
        lost.clear()
        print("leads")
        lost.wait(20)
        print("follows")
"""


def test_a_pause_ends_at_another_programs_step(project):
    peer = script("time.sleep(6); Session(server).call(EXISTS, '/go', False)", name="peer")
    pause = fault({"pause": "app"}, 1, 8) | {"label": "held"}
    ending = {"when": {"site": "exists /go", "server": "peer"}, "do": {"end": "held"}}
    project.run(script("time.sleep(2); print('resumed')"), peer, servers=1, fault=[pause, ending])
    [(seconds, _)] = project.timed("app")
    assert 6 < seconds < 7


@pytest.mark.parametrize("read_fences", [False, slow(True)])
def test_a_paused_holder_resumes_between_the_steps_of_its_successor(project, read_fences):
    issued = "^issued (?<item>.*)"
    once = {"submitted": issued, "processed": issued, "exactly_once": True}
    store = script(STORE.format(read_fences=read_fences), name="db", kind="service", expect=[once])
    holders = script(HOLDER, kind="service", copies=2)
    random = STANDARD | {"kinds": ["pause-before", "end", "end-before"], "targets": ["app"]}
    project.scenario(store, holders, duration="40s", session_timeout="3s", random=random)
    options = ["--runs", "40", "--jobs", "1", "--fail-fast", "--no-shrink", "--out", "found"]
    project.zabsim("search", "app.toml", *options, code=0 if read_fences else 1)
    assert '"send db WRITE"' in (project.directory / "found/coverage.json").read_text()
    if not read_fences:
        [saved] = map(str, (project.directory / "found/failures").iterdir())
        assert " ends random-pause-before" in project.zabsim("explain", saved)
        project.zabsim("shrink", saved, "--out", "small.toml", "--budget", "30")
        project.zabsim("run", "small.toml", code=1)


def test_only_the_next_send_fails(project):
    program = script("""
        session = Session(server)
        time.sleep(3)
        try:
            session.send(PING)
        except ConnectionResetError:
            print("reset")
        session.attach(server)
        print(session.call(PING))
    """)
    assert project.run(program, servers=1, fault=[fault({"fail_send": "app"})]) == ["reset", "0"]
    project.zabsim("replay", "saved")


def history(project):
    lines = (project.directory / "saved/history.jsonl").read_text().splitlines()
    return [json.loads(line) for line in lines]


@pytest.mark.parametrize("action", ["fail_send", "client_move"])
def test_a_fault_before_a_request_loses_only_that_request(project, action):
    program = script("""
        session = Session(server)
        time.sleep(1)
        try:
            session.call(CREATE, "/once", "", OPEN_ACL, 0)
        except ConnectionResetError:
            print("reset")
        session.attach(server)
        print(session.call(EXISTS, "/once", False))
    """)
    faults = [{"when": {"site": "create /once", "before": True}, "do": {action: "app"}}]
    assert project.run(program, servers=1, fault=faults) == ["reset", "-101"]
    [lost] = [it for it in history(project) if it.get("request", {}).get("op") == "create"]
    [outcome] = [it for it in history(project) if it["type"] == "info"]
    assert (outcome["id"], outcome["sent"]) == (lost["id"], False)
    project.zabsim("replay", "saved")
    project.zabsim("check", "saved")


def test_a_request_that_a_stall_held_back_is_in_the_history(project):
    program = script("""
        session = Session(server)
        time.sleep(2)
        session.send(CREATE, "/once", "", OPEN_ACL, 0)
        time.sleep(2)
    """)
    faults = [fault({"client_stall": "app"}, 1, 9), fault({"client_move": "app"}, 3)]
    project.run(program, servers=1, fault=faults)
    events = [(it["type"], it.get("sent")) for it in history(project) if "id" in it]
    assert events == [("invoke", None), ("info", False)]


def test_a_send_to_another_program_fails_at_its_site(project):
    peer = script("""
        listener = socket.create_server(("", 7000))
        while True:
            connection, _ = listener.accept()
            try:
                while data := connection.recv(9):
                    print(data.decode()), connection.send(b".")
            except ConnectionResetError:
                print("peer reset")
    """, name="db", kind="service")
    program = script("""
        for word in b"first", b"second":
            time.sleep(1)
            connection = socket.create_connection(("db", 7000))
            try:
                connection.send(word), connection.recv(1)
            except ConnectionResetError:
                print("reset")
    """)
    faults = [{"when": {"site": "send db", "before": True}, "do": {"fail_send": "app"}}]
    assert project.run(peer, program, fault=faults) == ["reset", "peer reset", "second"]


@pytest.mark.parametrize(("unreachable", "error"), [(False, "111"), (True, "113")])
def test_a_firewall_rejects_only_new_connections(project, unreachable, error):
    program = script("""
        session = Session(server)
        for _ in range(2):
            time.sleep(3)
            print(socket.socket().connect_ex(session.socket.getpeername()), session.call(PING))
    """)
    reject = {"reject": {"from": "app", "to": "s1", "unreachable": unreachable}}
    assert project.run(program, servers=1, fault=[fault(reject, 2, 2)]) == [f"{error} 0", "0 0"]


@pytest.mark.parametrize("call", ["flock", "lockf"])
def test_a_file_lock_is_a_site(project, call):
    program = script(f"""
        import fcntl
        file = open("shared/state.lock", "w")
        for operation in fcntl.LOCK_EX, fcntl.LOCK_UN:
            time.sleep(1)
            fcntl.{call}(file, operation)
    """, volumes=["shared"])
    sites = ["lock state.lock", "unlock state.lock"]
    faults = [{"when": {"site": site}, "do": {"mark": True}} for site in sites]
    project.scenario(program, fault=faults)
    reached = re.findall(r"(\d)\.000s .* is reached, after (.*)", project.zabsim("run", "app.toml"))
    assert reached == list(zip("12", sites, strict=True))


@pytest.mark.parametrize("first_seed", [1, slow(1001), slow(2001)])
def test_a_search_holds_the_thread_that_has_just_won_an_election(project, first_seed):
    project.write("leader.py", FORGETFUL_LEADER)
    claims = {"what": "leader", "from": "leads", "until": "follows"}
    program = {"name": "app", "run": [sys.executable, "{here}/leader.py", "{servers}"]}
    project.scenario(program | {"copies": 2, "restart": "1s", "claims": claims},
                     servers=3, duration="60s", random=STANDARD)
    options = ["--runs", "300", "--jobs", "1", "--fail-fast", "--no-shrink", f"--seed={first_seed}"]
    assert 'both hold "leader"' in project.zabsim("search", "app.toml", *options, code=1)


@pytest.mark.parametrize("kind", ["hold-disconnect", "hold-expire"])
def test_a_held_thread_misses_the_loss_of_its_connection(project, kind):
    program = script("""
        import select, threading
        lost = threading.Event()
        def watch(session):
            poller = select.poll()
            poller.register(session.socket, select.POLLRDHUP)
            poller.poll()
            lost.set()
        while True:
            try:
                session = Session(server)
                lost.clear()
                threading.Thread(target=watch, args=[session], daemon=True).start()
                while not time.sleep(1) and not lost.is_set():
                    session.call(EXISTS, "/leader", False)
                    socket.gethostname(), time.sleep(0)
                    if lost.is_set():
                        print("leads without a connection")
            except (OSError, EOFError):
                time.sleep(1)
    """, kind="service", expect=[{"never_prints": "leads without"}])
    project.scenario(program, servers=1, duration="60s", random=STANDARD | {"kinds": [kind]})
    project.zabsim("run", "app.toml", "--seeds", "1..5", code=1)
