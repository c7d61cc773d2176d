"""A campaign confirms a failure to recover or to start once, and does not pay for it again.

Each execution of the program appends to a file outside its host, so the tests count executions
instead of measuring time.
"""

import json
import re
import sys

import pytest
from images import fault
from looping_app import EXPIRE_ALL, app
from opens import count_opens

COUNTS = "open({file!r}, 'a').write('.')\n"
# After an expiry, the worker does `on_error`, and the main thread keeps the session alive.
WORKER = """
import os, threading
def work():
    zk = Session(server)
    while True:
        try:
            zk.call(SET, '/', 0, -1)
        except (OSError, EOFError):
            {on_error}
            zk = Session(server)
        time.sleep(1)
threading.Thread(target=work).start()
run(lambda *_: None)
"""


def write(project, on_error, faults=(EXPIRE_ALL,), prefix="", restart=None, **keys):
    source = COUNTS.format(file=str(project.directory / "starts")) + prefix
    source += WORKER.format(on_error=on_error)
    program = app(source, copies=1, copy_on_write=False) | ({"restart": restart} if restart else {})
    project.scenario(program, servers=1, fault=list(faults), **keys)


def campaign(project, *options, code=1, seeds="1..10", out="out"):
    """Return the output of a campaign, its verdicts, its suspected runs and its executions."""
    starts = project.write("starts", "")
    command = ["campaign", "app.toml", f"--seeds={seeds}", "--jobs=1", f"--out={out}", *options]
    output = project.zabsim(*command, code=code)
    summary, insights = (
        json.loads((project.directory / out / f"{name}.json").read_text())
        for name in ["summary", "insights"]
    )
    suspected = sum(insights.get("suspected", {}).values())
    return output, summary["verdicts"], suspected, len(starts.read_text())


def test_a_passing_campaign_executes_each_seed_and_one_control_run(project):
    write(project, "pass")
    assert campaign(project, code=0)[1:] == ({"pass": 10}, 0, 11)


def test_only_a_thinning_sample_of_a_bug_is_confirmed(project):
    write(project, "return")
    output, verdicts, suspected, executions = campaign(project, "--no-shrink")
    assert (verdicts, suspected) == ({"fail": 2}, 8)
    assert "in 2 runs, and suspected in 8 more" in output
    # The seeds, two control runs, a probe, two continuations, and the saved run.
    assert executions == 16
    assert set(re.findall(r"--seed (\d+)", output)) == {"1", "8"}
    assert "lost its thread" in project.zabsim("run", "app.toml", "--seed=2", code=1)


@pytest.mark.parametrize(("has_other_thread", "suspected"), [(False, 2), (True, 0)])
def test_a_wait_is_confirmed_if_another_thread_may_cause_it(project, has_other_thread, suspected):
    source = f"""
import sys, threading, time
from kazoo.client import KazooClient
def idle():
    time.sleep(9999)
{has_other_thread} and threading.Thread(target=idle).start()
client, disturbed = KazooClient(sys.argv[1]), threading.Event()
client.add_listener(lambda state: state != 'CONNECTED' and disturbed.set())
client.start()
while not disturbed.is_set():
    client.exists_async('/'), time.sleep(3)
threading.Event().wait()"""
    command = [sys.executable, str(project.write("app.py", source)), "{servers}"]
    project.scenario({"name": "app", "run": command}, servers=1, fault=[EXPIRE_ALL])
    output, _, skipped, _ = campaign(project, "--no-shrink", seeds="1..3")
    assert "stopped polling" in output and skipped == suspected


def test_suspected_runs_change_no_exit_code(project):
    write(project, "return")
    campaign(project, "--no-shrink", seeds="1..3")
    known = ["--after=out", "--allow-known"]
    assert campaign(project, "--no-shrink", *known, code=0, seeds="4..6", out="next")[2] == 2
    project.zabsim("campaign", "--resume", "--out=next", "--no-shrink", *known)
    assert "suspected in 4 more" in project.zabsim("merge", "out", "next", "--out=all", code=1)
    project.zabsim("merge", "out", "next", "--out=known", *known)
    # Only the third campaign confirms seed 2.
    campaign(project, "--no-shrink", seeds="2..2", out="third")
    output = project.zabsim("merge", "out", "third", "--out=both", *known)
    assert "in 2 runs, and suspected in 1 more" in output


def test_a_confirmed_bug_hides_no_other(project):
    write(project, "if os.urandom(1)[0] % 2: return\n            else: {}['key']")
    output, *_ = campaign(project, "--no-shrink")
    assert "lost its thread" in output and "KeyError" in output


# Nodes with the hosts' names belong to one property.
@pytest.mark.parametrize("path", ["'/' + name[0]", "'/' + name"])
def test_a_loss_that_looks_confirmed_hides_no_other_loss_of_the_run(project, path):
    # In the unlucky runs, alpha recovers after two minutes, and beta never does.
    prefix = """
import os, signal
is_unlucky = lambda: os.urandom(1)[0] % 4 == 0
signal.signal(signal.SIGALRM, lambda *_: threading.Thread(target=work).start())
"""
    reactions = {"alpha": "is_unlucky() and signal.alarm(120); return",
                 "beta": "if is_unlucky(): return"}
    worker = WORKER.replace("zk.call(SET, '/',", f"create(zk, {path}, 0), zk.call(SET, {path},")
    programs = [app(prefix + worker.format(on_error=on_error), copies=1) | {"name": name}
                for name, on_error in reactions.items()]
    faults = [fault({"client_expire": ["beta"]}, at=3), fault({"client_expire": ["alpha"]}, at=6)]
    project.scenario(*programs, servers=1, fault=faults)
    output, *_ = campaign(project, "--no-shrink", seeds="1..7")
    assert "alpha lost its thread" in output and "beta lost its thread" in output


def test_an_accepted_bug_is_never_suspected(project):
    accept = {"property": "stalled-requests", "behavior": "app lost its thread `work`"}
    write(project, "return", accept=[accept | {"reason": "known"}])
    assert campaign(project, code=0, seeds="1..3")[1:3] == ({"pass": 3}, 0)


@pytest.mark.parametrize(("needs_pause", "faults"), [(False, 1), (True, 2)])
def test_shrinking_returns_to_a_confirmed_candidate(project, needs_pause, faults):
    # A new thread replaces the worker long after the run's end, unless a pause has delayed it.
    on_error = f"{needs_pause} and time.time() - started < 6.5 and signal.alarm(120); return"
    prefix = """
import signal
started = time.time()
signal.signal(signal.SIGALRM, lambda *_: threading.Thread(target=work).start())
"""
    pause = fault({"pause": "app"}, at=4, lasts=3)
    others = [fault({"pause": "app"}, at=at, lasts=1) for at in (8, 9)]
    write(project, on_error, faults=[*others, pause, EXPIRE_ALL], prefix=prefix)
    campaign(project, seeds="1..1")
    [minimal] = project.directory.glob("out/failures/*/minimal.toml")
    assert minimal.read_text().count("[[fault]]") == faults
    assert "lost its thread" in project.zabsim("run", minimal, code=1)


@pytest.mark.parametrize("keys", [{}, {"ready": {"port": 80}, "start_timeout": "60s"}])
def test_a_program_that_cannot_start_keeps_restarting_in_only_one_run(project, keys):
    marker = project.write("marker", "")
    source = f"open({str(marker)!r}).close()\n"
    program = app(source + "open('missing.conf')", copies=1, restart="1s", **keys)
    project.scenario(program, servers=1, duration="60s")

    def starts(seeds):
        command = ["campaign", "app.toml", f"--seeds={seeds}", "--jobs=1", "--no-shrink"]
        return count_opens(marker, lambda: project.zabsim(*command, f"--out={seeds}", code=5))

    # The run, its repetition without images and the saved run have three starts each.
    one = starts("1..1")
    assert one - 9 in range(55, 100)
    assert starts("1..5") <= one + 4 * 3
    [saved] = project.directory.glob("1..1/failures/*")
    assert project.zabsim("replay", saved).startswith("same:")
    assert "so it stays down" in project.zabsim("run", "app.toml", "-v", code=5)


@pytest.mark.parametrize(
    "is_early",
    [
        "time.monotonic() - float(open('first').read()) < 20",
        "len(open('attempts').read()) < 20",
    ],
)
def test_a_program_that_starts_late_keeps_its_restart_delay(project, is_early):
    prefix = f"""
import os
os.path.exists('first') or print(time.monotonic(), file=open('first', 'w'))
print(end='.', file=open('attempts', 'a'))
assert not ({is_early}), 'too early'
print('attempt', len(open('attempts').read()), flush=True)
"""
    write(project, "pass", faults=[], restart="1s", prefix=prefix, duration="30s", strict=False)
    assert re.search(r"attempt 2[01]\b", project.zabsim("run", "app.toml", "-v"))
    assert campaign(project, code=0, seeds="1..3")[1] == {"pass": 3}


def shell(name, source, **keys):
    return {"name": name, "run": ["sh", "-c", source], "volumes": ["data"]} | keys


def waits_for(name, file, then, **keys):
    source = f"test -e data/{file} || {{ echo no {file} >&2; exit 1; }}; {then}"
    return shell(name, source, restart="1s", **keys)


def test_a_late_start_blames_no_dependent_program(project):
    project.scenario(
        shell("disk", "sleep 21; touch data/disk; sleep 999"),
        waits_for("store", "disk", "touch data/store; sleep 999"),
        shell("init", "sleep 25; test -e data/store && touch data/schema; sleep 999"),
        waits_for("web", "schema", "sleep 999"),
        servers=0,
        duration="60s",
        strict=False,
    )
    project.zabsim("run", "app.toml")


def test_a_program_may_need_a_file_that_exists_only_for_a_while(project):
    issuer = shell("issuer", "sleep 20; touch data/token; sleep 8; rm data/token; sleep 999")
    web = waits_for("web", "token", "sleep 999")
    project.scenario(issuer, web, servers=0, duration="60s", strict=False)
    project.zabsim("run", "app.toml")


def test_a_harmless_first_error_does_not_hide_a_later_one(project):
    disk = shell("disk", "sleep 6; touch data/disk; sleep 999")
    project.scenario(disk, waits_for("web", "disk", "echo bad key >&2; exit 1"), servers=0)
    assert "another host: bad key" in project.zabsim("run", "app.toml", code=5)


def test_an_abandoned_program_blames_no_other(project):
    disk = shell("disk", "sleep 6; touch data/disk; sleep 999")
    store = waits_for("store", "disk", "sleep 999") | {"restart": "4s"}
    web = waits_for("web", "schema", "sleep 999", ready={"port": 80})
    project.scenario(disk, store, web, servers=0)
    assert "another host: no schema" in project.zabsim("run", "app.toml", code=5)
