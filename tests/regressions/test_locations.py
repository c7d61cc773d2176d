"""A saved run shows the code behind an asynchronous request, and behind a logged exception."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from images import fault
from looping_app import EXPIRE_ALL
from raw_scenarios import jars
from test_behaviors import bug, from_file, marked_line

# All three requests are queued in one microsecond. A new session omits the one named in args[1].
REGISTRAR = """
import org.apache.zookeeper.*;

public class Registrar {
    static ZooKeeper client;

    static void create(String path) {
        client.create(path, null, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL,
            (code, name, context, created) -> {}, null);
    }

    static void first() { create("/first"); }
    static void second() { create("/second"); }
    static void third() { create("/third"); }

    public static void main(String[] args) throws Exception {
        for (String omitted = ""; ; omitted = args[1]) {
            client = new ZooKeeper(args[0], 4000, event -> {});
            Thread.sleep(1000);
            if (!omitted.equals("first")) first();
            if (!omitted.equals("second")) second();
            if (!omitted.equals("third")) third();
            while (client.getState().isAlive()) Thread.sleep(500);
        }
    }
}
"""
OFFERS = """
import sys, time
from kazoo.client import KazooClient
client = KazooClient(sys.argv[1])
client.start()
client.create('/pool/first', makepath=True)
time.sleep(3)
client.create('/pool/second')
time.sleep(99)
"""


def assert_located(project, code, release, omitted, faults=()):
    source, path = project.write("Registrar.java", code), f"{jars(release)}/*"
    subprocess.run(["javac", "-proc:none", "-cp", path, source], check=True)
    command = [str(Path(shutil.which("java")).resolve()), "-cp", f"{project.directory}:{path}"]
    program = {"name": "app", "run": [*command, "Registrar", "{servers}", omitted],
               "expect": [{"znode": f"/{omitted}"}]}
    text, explanation = bug(project, program, fault=[*faults, EXPIRE_ALL])
    assert text == f"app did not create /{omitted} again in its new session"
    assert f"in `Registrar.{omitted}` (Registrar.java:" in explanation


@pytest.mark.parametrize(("release", "omitted"), [("3.9.5", "first"), ("3.9.5", "second"),
                                                  ("3.9.3", "third")])
def test_an_asynchronous_request_has_the_stack_that_queued_it(project, release, omitted):
    assert_located(project, REGISTRAR, release, omitted)


def test_a_request_that_a_preemption_delays_has_the_stack_of_its_caller(project):
    code = REGISTRAR.replace(",\n            (code, name, context, created) -> {}, null", "")
    code = re.sub(r"(static void \w+\((?:String path)?\)) ", r"\1 throws Exception ", code)
    delay = {"preempt": "app", "thread": "main-SendThread", "by": "200ms"}
    assert_located(project, code, "3.9.5", "first", [fault(delay, at=1)])


def test_a_violation_about_a_node_shows_no_request_for_another(project):
    source = """
        def join(zk):
            create(zk, '/pool', 0), create(zk, '/pool/' + name)
        run(lambda zk, second: zk.call(EXISTS, '/other', False) if second else join(zk))"""
    program = from_file(project, source, expect=[{"znode": "/pool", "children": 1}])
    assert "sent create /pool/app-" in bug(project, program)[1]


def test_a_request_that_a_fault_delays_has_the_stack_of_its_thread(project):
    source = project.write("app.py", OFFERS)
    program = {"name": "app", "run": [sys.executable, str(source), "{servers}"],
               "expect": [{"znode": "/pool", "children": 1}]}
    stall = fault({"client_stall": ["app"]}, at=2, lasts=2)
    assert marked_line(bug(project, program, fault=[stall])[1]) == "client.create('/pool/second')"


RAISES, PRINTS = "return {}['ledger']", "print(text, flush=True)"


@pytest.mark.parametrize(("message", "line"), [
    ("f'FATAL {error}'", RAISES),
    ("f'FATAL {type(error).__name__}'", RAISES),
    ("error.add_note('later') or f'FATAL {error!r}'", RAISES),
    ("'FATAL wrong total'", PRINTS),
    ("f'FATAL no {old}'", PRINTS),
])
def test_a_line_has_the_stack_of_the_exception_that_it_reports(project, message, line):
    source = f"""
        def load():
            return {{}}['ledger']
        def log(text):
            print(text, flush=True)
        try:
            {{}}['port']
        except KeyError as error:
            old = error
        try:
            load()
        except KeyError as error:
            log({message})
        time.sleep(99)"""
    program = from_file(project, source, copies=1, expect=[{"never_prints": "FATAL"}])
    assert marked_line(bug(project, program)[1]) == line
    assert "KeyError: 'ledger'" not in (project.directory / "saved/location.json").read_text()


@pytest.mark.parametrize("text", ["lock.acquire()", "1 / 0"])
def test_an_exception_without_a_message_leaves_the_stack_of_the_line(project, text):
    source = f"""
        import threading
        lock = threading.Lock()
        class Odd(Exception):
            def __str__(self): return {text}
        def log(error):
            with lock:
                print('FATAL', flush=True)
        log(Odd()), time.sleep(99)"""
    program = from_file(project, source, copies=1, expect=[{"never_prints": "FATAL"}])
    assert marked_line(bug(project, program)[1]) == "print('FATAL', flush=True)"


CHECKPOINTS = """
import json, os, time
def save(state):
    with open("state.json", "w") as file:
        json.dump(state, file)
def log():
    with open("steps.log", "w") as file:
        file.write("step")
def load():
    return json.load(open("state.json")) if os.path.exists("state.json") else 0
state = load()
while True:
    log(), save(state), time.sleep(1)
"""


def test_an_exception_also_shows_the_code_that_a_fault_interrupted(project):
    program = {"name": "app", "run": [sys.executable, str(project.write("app.py", CHECKPOINTS))]}
    crash = {"when": {"site": "truncate state.json", "nth": 2}, "for": "1s",
             "do": {"crash": "sender", "unsynced": "kept"}}
    text, explanation = bug(project, program, code=5, servers=0, fault=[crash])
    assert "in `load`" in text
    assert re.search(r"Before +a fault interrupted app .*\n +in `save` ", explanation)
