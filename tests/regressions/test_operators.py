"""An operator's actions, scripted and random."""

import json

import pytest
from images import fault
from raw_scenarios import run_app, script, servers, slow

STANDARD = {"profile": "standard"}
# Opens a new session for each step, so that it survives every action.
VISITOR = """
import random
socket.setdefaulttimeout(3)
def visit(step):
    while True:
        try:
            session = Session(random.choice(sys.argv[1].split(",")), tls)
            result = step(session)
            session.call(-11)
            return result
        except (OSError, EOFError):
            time.sleep(0.2)
def create(path, flags=0):
    visit(lambda it: it.call(CREATE, path, "", OPEN_ACL, flags))
def existing(*paths):
    return [path for path in paths if visit(lambda it: it.call(EXISTS, path, False)) == 0]
def sleep_until(second):
    time.sleep(max(0, second - time.time() % 3600))
tls = None
"""
USE_TLS = """
import ssl
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
tls.load_verify_locations("{here}/ca.pem")
tls.load_cert_chain("{here}/app.pem")
tls.check_hostname = False
"""
WRITER = 'while not time.sleep(1): create("/items"); create("/items/n", 2)'


@pytest.mark.parametrize("release", ["built-in", slow("3.9.5")])
def test_the_oldest_matching_node_is_deleted_with_its_descendants(project, release):
    program = script(VISITOR + """
nodes = ["/a", "/a/n0000000000", "/a/n0000000000/child", "/a/n0000000001"]
list(map(create, nodes))
sleep_until(9)
print(*existing(*nodes))
""")
    faults = [fault({"delete_node": "/a/*"}, 6)]
    assert run_app(project, program, fault=faults, **servers(release)) == ["/a /a/n0000000001"]
    project.zabsim("replay", "saved")


@pytest.mark.parametrize(("action", "kept"), [("rebuild", ""), ("restore", "/before")])
def test_a_new_ensemble_has_only_the_backup(project, action, kept):
    program = script(VISITOR + """
create("/before")
sleep_until(4)
create("/during")
sleep_until(15)
create("/after")
print(*existing("/before", "/during", "/after"))
""")
    faults = [fault({action: True}, *((3, 3) if kept else (6, 2)))]
    assert project.run(program, servers=3, fault=faults) == [f"{kept} /after".strip()]
    project.zabsim("replay", "saved")


def test_a_server_leaves_and_returns(project):
    program = script(VISITOR + """
def members(session):
    session.call(SYNC, "/")
    session.send(GET, "/zookeeper/config", False)
    session.pending = 0
    return session.read().count(b"server.")
for second in 2, 5, 12:
    sleep_until(second)
    print(visit(members))
""")
    assert project.run(program, servers=3, fault=[fault({"reconfig": "s1"}, 3, 4)]) == list("323")


def test_handshakes_fail_until_the_certificate_is_renewed(project):
    project.zabsim("certs", ".", "--client", "app")
    program = script(VISITOR + USE_TLS + """
for second in 1, 4, 8:
    sleep_until(second)
    try:
        Session(server, tls).detach()
        print("accepted")
    except ssl.SSLError as error:
        print(error.reason)
""", tls=".")
    lines = project.run(program, servers=1, fault=[fault({"expire_certificate": "app"}, 3, 3)])
    assert lines == ["accepted", "SSLV3_ALERT_CERTIFICATE_EXPIRED", "accepted"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", [
    "server-restarts", "server-replace", "server-reconfig", "delete-node", "rebuild", "restore",
    "expire-certificate",
])
def test_a_correct_program_survives_each_kind(project, kind):
    project.zabsim("certs", ".", "--client", "app")
    program = script(VISITOR + USE_TLS + WRITER, kind="service", tls=".")
    random = STANDARD | {"kinds": [kind]}
    project.scenario(program, servers=3, reconfig_enabled=True, random=random)
    project.run_file("app.toml")
    assert "Injected faults" in project.zabsim("explain", "saved")
    project.zabsim("replay", "saved")


@pytest.mark.parametrize("is_destructive", [False, True])
def test_destructive_kinds_need_the_setting(project, is_destructive):
    program = script(VISITOR + WRITER, kind="service")
    project.scenario(program, servers=3, random=STANDARD | {"destructive": is_destructive})
    summary = project.zabsim("campaign", "app.toml", "--seeds", "1..2", "--out", "night", "-v")
    assert ("Not tried" in summary) != is_destructive
    coverage = (project.directory / "night/coverage.json").read_text()
    assert ('"rebuild"' in coverage) == is_destructive


def test_a_client_that_never_abandons_its_session_fails_and_shrinks_to_the_rebuild(project):
    program = script("""
        session = Session(server)
        while not time.sleep(1):
            try:
                session.call(CREATE, "/n", "", OPEN_ACL, 2)
                print("answered")
            except (OSError, EOFError):
                try:
                    session.attach(server)
                except (OSError, EOFError):
                    pass
    """, kind="service", expect=[{"prints": "answered", "every": "10s"}])
    project.scenario(program, servers=1, random=STANDARD | {"kinds": ["rebuild", "delay"]})
    project.zabsim("campaign", "app.toml", "--seeds", "1..4", "--no-shrink", "--out", "n", code=1)
    saved = str(min((project.directory / "n/failures").iterdir()))
    assert "rebuilds the ensemble" in project.zabsim("explain", saved)
    project.zabsim("shrink", saved, "--out", "small.toml", "--budget", "20")
    small = (project.directory / "small.toml").read_text()
    assert small.count("[[fault]]") == 1 and "rebuild = true" in small


@pytest.mark.parametrize(("action", "message"), [
    ({"delete_node": "/zookeeper/config"}, "name a node of the application"),
    ({"delete_node": "locks"}, "name a node of the application"),
    ({"reconfig": "app"}, "only to ZooKeeper servers"),
    ({"expire_certificate": "s1"}, "only to programs"),
    ({"end": "missing"}, "missing"),
])
def test_invalid_actions(project, action, message):
    assert message in project.error(script("pass"), servers=3, fault=[fault(action)])


def test_end_returns_a_removed_server(project):
    removal = fault({"reconfig": "s1"}, 2, 7) | {"label": "removal"}
    project.scenario(servers=3, clients=1, fault=[removal, fault({"end": "removal"}, 4)])
    assert "ends removal" in project.zabsim("run", "app.toml")


def test_a_name_does_not_match_a_longer_one(project):
    program = script(VISITOR + 'create("/job1"); sleep_until(5); print(*existing("/job1"))')
    assert project.run(program, servers=1, fault=[fault({"delete_node": "/job"})]) == ["/job1"]


def test_a_restored_container_is_still_removed(project):
    program = script(VISITOR + """
visit(lambda it: it.call(19, "/box", "", OPEN_ACL, 4))
create("/box/item")
sleep_until(10)
visit(lambda it: it.call(DELETE, "/box/item", -1))
sleep_until(80)
print("left:", *existing("/box"))
""")
    faults = [fault({"restore": True}, 2, 2)]
    assert project.run(program, servers=1, duration="90s", fault=faults) == ["left:"]


def test_clients_keep_their_credentials_in_a_new_ensemble(project):
    rebuild = fault({"rebuild": True}, 8, 1)
    keys = {"workload": [{"kind": "mixed"}], "duration": "20s"}
    project.scenario(servers=1, clients=1, fault=[rebuild], **keys)
    project.zabsim("run", "app.toml", "--seeds", "1..10")


def test_a_random_rolling_restart_keeps_the_quorum(project):
    random = STANDARD | {"kinds": ["server-restarts"]}
    program = script("Session(server); time.sleep(999)", kind="service")
    project.scenario(program, servers=3, duration="30s", random=random)
    for seed in "123":
        report = json.loads(project.zabsim("run", "app.toml", "--seed", seed, "--json"))
        assert 0 < report["downtime"]["ensemble"]["longest_ms"] < 1500


@pytest.mark.parametrize(
    ("is_generated", "trace_hash"), [(True, "c8ad2763327d56a5"), (False, "86433a3cee6f7d1b")]
)
def test_a_listed_rolling_restart_waits_only_if_it_was_aimed(project, is_generated, trace_hash):
    """The hashes are those of 0.1.2, whose files have the aim only in the label."""
    restarts = {"at": "5s", "do": {"rolling_restart": "1ms"}, "label": "random-server-restarts-1"}
    keys = {"workload": [{"kind": "mixed"}], "fault": [restarts | {"generated": is_generated}]}
    project.scenario(servers=3, clients=1, duration="30s", **keys)
    report = json.loads(project.zabsim("run", "app.toml", "--json"))
    assert (report["downtime"]["ensemble"]["longest_ms"] < 1000) == is_generated
    assert report["trace_hash"] == trace_hash


def test_excluding_a_kind_excludes_those_with_its_effect(project):
    program = script(VISITOR + WRITER, kind="service")
    random = STANDARD | {"exclude_kinds": ["disconnect", "server-crash"]}
    project.scenario(program, servers=3, random=random)
    project.zabsim("campaign", "app.toml", "--seeds", "1..1", "--out", "night")
    coverage = (project.directory / "night/coverage.json").read_text()
    assert '"pause"' in coverage
    assert not [it for it in ("fail-send", "refuse", "server-restarts") if it in coverage]
