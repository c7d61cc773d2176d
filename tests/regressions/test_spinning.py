"""A thread that repeats a failing call is a finding. Polling and retrying with pauses are not."""

import json
import shutil
import subprocess
from textwrap import dedent, indent

import pytest
from images import fault
from raw_scenarios import python

PEER = python("-c", dedent("""
    import socket, time
    listener = socket.create_server(("", 7000))
    connection = listener.accept()
    time.sleep(999)
"""), name="peer", kind="service")
KILL_PEER = [fault({"crash": "peer", "unsynced": "kept"}, 2, 1)]
MAIN = """
import contextlib, os, select, socket, threading, time
time.sleep(1)
peer = socket.create_connection(("peer", 7000))
select.select([peer], [], [])
ignoring, now = contextlib.suppress(OSError), time.monotonic
start = now()
def loop():
{}
loop()
"""
JAVA_APP = """
public class App {
    public static void main(String[] arguments) throws Exception {
        Thread.sleep(1000);
        var address = new java.net.InetSocketAddress("peer", 7000);
        var channel = java.nio.channels.SocketChannel.open(address);
        var selector = java.nio.channels.Selector.open();
        channel.configureBlocking(false).register(selector, java.nio.channels.SelectionKey.OP_READ);
        while (true) selector.select(key -> {});
    }
}
"""
GO_APP = """
package main

import ("net"; "time")

func main() {
    time.Sleep(time.Second)
    peer, _ := net.Dial("tcp", "peer:7000")
    for { peer.Read(make([]byte, 1)) }
}
"""
CLOSED = "on a closed socket or pipe"


def write_scenario(project, body, **keys):
    """Write a program that runs `body` once its peer has closed the connection, at 2 s."""
    main = project.write("main.py", MAIN.format(indent(body, " ")))
    project.scenario(PEER, python(main, **keys), duration="20s", fault=KILL_PEER)


def violation(project):
    output = project.zabsim("run", "app.toml", "--json", "--out", "saved", code=3)
    return json.loads(output.splitlines()[0])["violation"]


@pytest.mark.parametrize(("body", "call", "by_s"), [
    ("while True: select.select([peer], [], []), peer.recv(1)", f"recvfrom {CLOSED}", 4),
    ("while True: select.select([peer], [], [])", "select6, which reports a closed socket", 4),
    ("while True:\n with ignoring: peer.send(b'x')", "sendto, which fails with EPIPE", 5),
    ("threading.Thread(target=lambda: [time.sleep(0.01) for _ in range(9999)]).start()\n"
     "while True: peer.recv(1)", f"recvfrom {CLOSED}", 5),
    ("while True: [peer.recv(1) for _ in range(500)], os.stat('/')", f"recvfrom {CLOSED}", 4),
    ("while True:\n with ignoring: os.wait()", "wait4, which fails with ECHILD", 12),
], ids=["read", "poll", "write", "with-another-thread", "with-some-work", "another-error"])
def test_a_spinning_thread_is_reported_with_its_call_and_stack(project, body, call, by_s):
    write_scenario(project, body)
    found = violation(project)
    assert found["message"].startswith("app spins: its thread ") and found["at_ms"] < by_s * 1000
    assert call in found["message"] and "loop (" in found["message"]
    explanation = project.zabsim("explain", "saved")
    assert found["message"] in explanation and "Bug        app keeps repeating " in explanation


def test_a_spinning_jvm_is_reported_with_its_java_stack(project):
    subprocess.run(["javac", project.write("App.java", JAVA_APP)], check=True)
    program = {"name": "app", "run": [shutil.which("java"), "-cp", "{here}", "App"]}
    project.scenario(PEER, program, fault=KILL_PEER)
    message = violation(project)["message"]
    assert "epoll_wait, which reports a closed socket" in message and "App.main(" in message
    project.zabsim("replay", "saved")


def test_a_spinning_goroutine_is_reported_with_its_callers(project):
    source = project.write("main.go", GO_APP)
    subprocess.run(["go", "build", "-o", "app", source], cwd=project.directory, check=True)
    project.scenario(PEER, {"name": "app", "run": ["{here}/app"]}, fault=KILL_PEER)
    message = violation(project)["message"]
    assert f"read {CLOSED}" in message and " < main.main < " in message


@pytest.mark.parametrize(("body", "keys"), [
    ("while now() < start + 1: peer.recv(1)", {}),
    ("while now() < start + 2.5: peer.recv(1)", {"watchdog": "10s"}),
    ("for _ in range(1000): [peer.recv(1) for _ in range(500)], time.sleep(0.01)", {}),
    ("for _ in range(250_000): peer.recv(1), os.getppid()", {}),
    ("for fd in range(10_000, 500_000):\n with ignoring: os.fstat(fd)", {}),
    pytest.param("while now() < start + 12: os.access('missing', 0)", {}, marks=pytest.mark.slow),
    ("pair = socket.socketpair()\nwhile now() < start + 2.5:\n"
     " with ignoring: pair[0].recv(1, socket.MSG_DONTWAIT)", {}),
], ids=["brief", "watchdog", "pauses", "work", "search", "awaited-file", "awaited-data"])
def test_polling_and_long_computations_pass(project, body, keys):
    write_scenario(project, body, **keys)
    project.run_file("app.toml")


def test_the_title_of_a_native_spin_has_its_line(project):
    source = project.write("spin.c", """#include <unistd.h>
        void read_updates(int fd) { char byte; while (read(fd, &byte, 1) >= 0) {} }
        int main(void) { int ends[2]; pipe(ends); close(ends[1]); read_updates(ends[0]); }""")
    subprocess.run(["cc", "-g", "-o", "app", source], cwd=project.directory, check=True)
    project.scenario({"name": "app", "run": ["{here}/app"]})
    assert "in `read_updates` (spin.c:2)" in project.zabsim("run", "app.toml", code=3)
