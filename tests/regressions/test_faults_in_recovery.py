"""Random faults that fire while a program recovers or waits, with a session timeout of 30 s."""

import json
import sys

import pytest

KAZOO = """
import logging, socket, sys, threading, time
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NodeExistsError

logging.disable()
servers, is_flawed = sys.argv[1], sys.argv[2] == "flawed"
client = KazooClient(servers, timeout=30, connection_retry={"max_tries": -1, "max_delay": 2})
changed = threading.Event()

def register():
    try:
        client.create("/member", ephemeral=True)
    except NodeExistsError:
        return client.exists("/member").ephemeralOwner == client.client_id[0]
    return True

def keep_registered(on_error):
    client.start(timeout=9999)
    while True:
        changed.clear()
        try:
            if client.connected and register():
                changed.wait()
        except (KazooException, AttributeError, TypeError):
            on_error()
        time.sleep(0.5)
"""

# After an expiry, the twin gives up if its first request fails.
ONE_ATTEMPT = """
expiries = []
client.add_listener(lambda state: state == "LOST" and (expiries.append(state), changed.set()))
keep_registered(lambda: is_flawed and expiries and changed.wait())
"""

# The twin looks up the servers after each disconnection, and stops if none has an address.
ONE_LOOKUP = """
def resolves(server):
    try:
        return socket.gethostbyname(server.partition(":")[0])
    except OSError:
        return None

def on_change(state):
    if is_flawed and state == "SUSPENDED" and not any(map(resolves, servers.split(","))):
        threading.Thread(target=client.stop).start()
    changed.set()

client.add_listener(on_change)
keep_registered(lambda: None)
"""


def campaign(project, text, twin, first, code, **keys):
    """Run 40 seeds, and return the campaign's directory."""
    project.write("app.py", KAZOO + text)
    command = [sys.executable, "-B", "{here}/app.py", "{servers}", twin]
    program = {"name": "app", "run": command, "kind": "service", "restart": "1s"}
    project.scenario(program, servers=3, tick="2s", duration="120s", **keys)
    project.zabsim("campaign", "app.toml", "--seeds", f"{first}..{first + 39}", "--no-shrink",
                   "--fail-fast", "--out", twin, code=code)
    return project.directory / twin


@pytest.mark.parametrize("first", [1, pytest.param(1001, marks=pytest.mark.slow)])
def test_the_first_request_after_an_expiry_gets_a_fault(project, first):
    found = campaign(project, ONE_ATTEMPT, "flawed", first, 1, random={"profile": "standard"})
    assert "create /member in a new session" in (found / "coverage.json").read_text()


def test_name_resolution_fails_during_a_reconnection(project):
    keys = {"platform": "cloud", "random": {"profile": "standard", "kinds": ["dns-outage"]}}
    found = campaign(project, ONE_LOOKUP, "flawed", 1, 1, **keys)
    [run] = found.glob("failures/*/run.json")
    assert json.loads(run.read_text())["violation"]["check"] == "lost-session"


def test_clocks_are_often_set_back_early_in_a_long_silence(project):
    project.write("app.py", KAZOO + ONE_ATTEMPT)
    command = [sys.executable, "-B", "{here}/app.py", "{servers}", "correct"]
    random = {"profile": "standard", "kinds": ["clock-jump", "expire", "disconnect"]}
    project.scenario({"name": "app", "run": command}, servers=1, tick="2s", duration="1h",
                     random=random)
    timeline = json.loads(project.zabsim("run", "app.toml", "--json"))["timeline"]

    def times(topic, kind):
        entries = (it for it in timeline if it["topic"] == topic and kind in it["event"]["label"])
        return {it["event"]["label"]: it["at_us"] / 1e6 for it in entries}

    starts, ends = times("fault", "expire"), times("fault-over", "expire")
    silences = [starts[label] for label, end in ends.items() if end - starts[label] >= 90]
    returns = times("fault-over", "clock-jump").values()
    early = [at for at in returns if any(0 < at - start <= 21 for start in silences)]
    assert len(early) > len(returns) / 10


@pytest.mark.slow
@pytest.mark.parametrize("text", [ONE_ATTEMPT, ONE_LOOKUP], ids=["attempt", "lookup"])
def test_the_correct_programs_pass(project, text):
    campaign(project, text, "correct", 1, 0, platform="cloud", random={"profile": "standard"})
