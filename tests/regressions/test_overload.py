"""The queue of an overloaded server, and programs that keep it overloaded."""

import shutil
import subprocess

import pytest
from images import fault
from raw_scenarios import jars, run_app, script, slow

# A real server spends 5 ms on each read of a node with an `ip` ACL.
SLOW_PROVIDER = """
public class Slow extends org.apache.zookeeper.server.auth.IPAuthenticationProvider {
    public boolean matches(String id, String acl) {
        try { Thread.sleep(5); } catch (InterruptedException e) { throw new AssertionError(e); }
        return true;
    }
}
"""
FLOOD = """
import threading
busy, quiet = Session(server), Session(server)
assert busy.call(CREATE, "/node", "", [(31, "ip", "0.0.0.0/0")], 0) == 0
time.sleep(6 - time.time() % 60)
quiet.call(PING)
start = time.time()
def flood():
    for _ in range(1500):
        busy.send(GET, "/node", False)
    assert busy.wait() == 0
    print("flood", time.time() - start)
thread = threading.Thread(target=flood)
thread.start()
time.sleep(1)
sent = time.time()
quiet.call(PING)
print("ping", time.time() - sent)
thread.join()
"""
RELOADS = """
def reload(session):
    for _ in range(2000):
        session.send(EXISTS, "/item", False)
    session.wait()
while True:
    try:
        session = Session(server)
        deadline = time.time() + {timeout}
        read = session.read
        def read_in_time():
            if time.time() > deadline:
                raise TimeoutError
            return read()
        session.read = read_in_time
        reload(session)
        session.read = read
        while True:
            session.call(PING)
            time.sleep(1)
    except (OSError, EOFError):
        session.detach()
"""


def overload(milliseconds, at, lasts, **keys):
    return fault({"overload": "all", "per_request": f"{milliseconds}ms"} | keys, at, lasts)


@pytest.mark.parametrize("release", ["built-in", slow("3.9.5")])
@pytest.mark.parametrize(("limit", "ping_s"), [(1000, 5), (100, 0.5)])
def test_a_ping_waits_for_the_requests_up_to_the_outstanding_limit(project, release, limit, ping_s):
    if release == "built-in":
        keys = {"outstanding_max": limit, "fault": [overload(5, 4, 20)]}
    else:
        project.write("plugin/Slow.java", SLOW_PROVIDER)
        plugin, libraries = project.directory / "plugin", f"{jars(release)}/*"
        subprocess.run([shutil.which("javac"), "-cp", libraries, plugin / "Slow.java"], check=True)
        configuration = {"authProvider.1": "Slow", "globalOutstandingLimit": str(limit)}
        server = {"zookeeper": f"{libraries}:{plugin}", "configuration": configuration}
        keys = {"server": server}
    lines = run_app(project, script(FLOOD), servers=1, duration="25s", **keys)
    seconds = {name: float(value) for name, value in map(str.split, lines)}
    # A real server reads about 50 more requests before it throttles a connection.
    assert seconds == pytest.approx({"ping": ping_s, "flood": 7.5}, rel=0.1, abs=0.3)


def test_a_large_response_takes_time_only_during_the_overload(project):
    program = script("""
        session = Session(server)
        session.call(CREATE, "/node", "x" * 100_000, OPEN_ACL, 0)
        for _ in range(2):
            time.sleep(3)
            start = time.time()
            for _ in range(11):
                session.call(GET, "/node", False)
            print(round(time.time() - start))
    """)
    faults = [overload(1, 2, 4, bytes_per_s=500_000)]
    assert project.run(program, servers=1, fault=faults) == ["2", "0"]
    project.zabsim("replay", "saved")


@pytest.mark.parametrize(("timeout", "is_reported"), [(3, True), (60, False)])
def test_retries_that_sustain_an_overload_are_reported(project, timeout, is_reported):
    program = script(RELOADS.format(timeout=timeout), kind="service")
    faults = [overload(3, 2, 25), fault({"reset": {"between": "app", "and": "s1"}}, 3)]
    project.scenario(program, servers=1, duration="40s", fault=faults)
    report = " ".join(project.zabsim("run", "app.toml").split())
    assert ("keeps a slow server overloaded" in report) == is_reported


def test_only_a_program_with_bursts_gets_a_random_overload(project):
    random = {"profile": "standard", "kinds": ["overload"]}
    for text, is_overloaded in [(RELOADS.format(timeout=60), True), ("Session(server)", False)]:
        program = script(text + "\ntime.sleep(999)", kind="service")
        project.scenario(program, servers=1, random=random)
        assert ("overloads s1" in project.zabsim("run", "app.toml", "--json")) == is_overloaded
