"""`zabsim verify` decides even if the change replaces the request that triggered a fault."""

import sys

import pytest

WORKER = """
import sys, threading, time
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

client, lost = KazooClient(sys.argv[1], timeout=4), threading.Event()
client.add_listener(lambda state: lost.set() if STEPS_DOWN else None)
client.start(timeout=120)
while True:
    time.sleep(1)
    lost.clear()
    try:
        client.create(PATH, ephemeral=True)
    except KazooException:
        continue
    print("leads", flush=True)
    lost.wait()
    print("steps down", flush=True)
"""

SCENARIO = f"""
name = "lock"
servers = 1
duration = "15s"

[[program]]
name = "app"
run = ["{sys.executable}", "{{here}}/app.py", "{{servers}}"]
copies = 2
claims = {{ what = "lock", from = "leads", until = "steps down" }}

[[fault]]
label = "random-expire-1"
generated = true
when = {{ site = "create /old", server = "app", nth = 4 }}
do = {{ partition = [["holder:lock"], ["servers"]] }}
for = "10s"
"""


@pytest.mark.parametrize("steps_down, code", [(False, 1), (True, 0)])
def test_faults_are_aimed_at_the_new_requests(project, steps_down, code):
    project.write("app.toml", SCENARIO)
    project.write("app.py", f"PATH, STEPS_DOWN = '/old', False{WORKER}")
    project.zabsim("run", "app.toml", "--out", "saved", code=1)
    project.write("app.py", f"PATH, STEPS_DOWN = '/new', {steps_down}{WORKER}")
    output = project.zabsim("verify", "saved", "--runs", "4", "--out", "again.toml", code=code)
    assert "aimed at the new code" in output
    if code:
        project.zabsim("run", "again.toml", code=1)
        project.zabsim("verify", "saved", "--runs", "1", "--no-stretch", code=6)


def test_no_fault_is_aimed_if_the_failure_names_no_program(project):
    project.write("app.toml", SCENARIO.replace('server = "app", ', ""))
    project.write("app.py", f"PATH, STEPS_DOWN = '/old', False{WORKER}")
    project.zabsim("run", "app.toml", "--out", "saved", code=1)
    project.write("app.py", f"PATH, STEPS_DOWN = '/new', True{WORKER}")
    assert "aimed at the new code" not in project.zabsim("verify", "saved", "--runs", "1", code=6)


def test_a_bug_that_only_follows_another_counts_as_rare(project):
    def exits(name, delay):
        script = f"echo up; sleep {delay}; test -e {{here}}/{name} && exit {delay}; sleep 99"
        return {"name": name, "run": ["sh", "-c", script], "expect": [{"prints": "up"}]}

    marks = [project.write(name, "") for name in ("one", "two")]
    project.scenario(exits("one", 2), exits("two", 3))
    project.zabsim("campaign", "app.toml", "--seeds", "1..3", "--no-shrink", "--out", "c", code=5)
    for mark in marks:
        mark.unlink()
    output = project.zabsim("verify", "c", "--runs", "1")
    assert "failed 3 of 3 runs" in output and "failed 1 of 3 runs" in output
