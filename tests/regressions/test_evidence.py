"""Broken systems that must not pass by default, and correct ones that resemble them."""

import json
import shutil
import subprocess

import pytest
from images import fault, job
from looping_app import EXPIRE_ALL, app
from raw_scenarios import script
from test_recovery import run

LEADER = {"what": "leader", "from": "^leads", "with_session": True}

# The first copy always wins at startup. A flawed standby gives up after that.
STANDBY = """
leads = None
def step(zk, second):
    global leads
    may_try = name == 'app-1' or {takes_over} or second == 0 and time.monotonic() < start + 5
    if leads is not zk and may_try and create(zk, '/leader'):
        leads = zk
        print('leads')
start = time.monotonic()
time.sleep(int(name[-1]))
run(step)"""
KILLS = {"profile": "standard", "kinds": ["kill"]}


def run_seed(project, program, *, code, random=KILLS):
    project.scenario(program, servers=1, preemptions=False, random=random)
    project.zabsim("run", "app.toml", "--seed", "3", "--out", "saved", "--force", code=code)
    return json.loads((project.directory / "saved/run.json").read_text())


@pytest.mark.parametrize(("keys", "check"), [
    ({"claims": LEADER}, "lost-holder"), ({}, "lost-ephemeral"),
])
def test_a_standby_must_take_over_from_a_holder_that_stays_down(project, keys, check):
    run_seed(project, app(STANDBY.format(takes_over=True), **keys), code=0)

    report = run_seed(project, app(STANDBY.format(takes_over=False), **keys), code=1)
    assert report["violation"]["check"] == check
    assert "no other copy took over" in report["violation"]["message"]
    assert "same: " in project.zabsim("replay", "saved")
    assert "after app-1 was killed" in project.zabsim("explain", "saved")


def test_two_standbys_must_not_both_take_over(project):
    text = """
        def step(zk, second):
            if name == 'app-1' and create(zk, '/leader') or second > 25 and is_vacant(zk):
                print('leads')
        def is_vacant(zk):
            return fresh and zk.call(EXISTS, '/leader', False) != 0 and not time.sleep(2)
        time.sleep(int(name[-1]))
        run(step)"""
    program = app(text, copies=3, claims=LEADER)
    assert run_seed(project, program, code=1)["violation"]["check"] == "one-holder"


def test_a_line_may_name_the_new_leader(project):
    text = """
        leads = None
        def step(zk, _):
            global leads
            if leads is zk or create(zk, '/leader'):
                leads = zk
                print(['alpha', 'beta'][name == 'app-2'], 'is leading')
        time.sleep(int(name[-1]))
        run(step, 15)"""
    run(project, app(text))


def test_many_sessions_may_reconnect_together(project):
    text = """
        while True:
            sessions = [Session(server) for _ in range(250)]
            for _ in range(99_999):
                time.sleep(3)
                [zk.call(PING) for zk in sessions]"""
    run(project, app(text, copies=1), faults=[fault({"crash": "app"}, at=8, lasts=1)])


def test_no_takeover_is_required_without_a_shared_role_or_a_kill(project):
    own_node = app("run(lambda zk, _: create(zk, '/' + name) or zk.call(EXISTS, '/app-1', False))")
    run_seed(project, own_node, code=0)
    flawed = app(STANDBY.format(takes_over=False), claims=LEADER)
    run_seed(project, flawed, code=0, random=KILLS | {"kinds": ["pause"]})


@pytest.mark.parametrize(("seconds", "code"), [(50, 0), (500, 1)])
def test_the_late_exit_of_a_stuck_program_is_no_recovery(project, seconds, code):
    text = f"run(lambda zk, age: create(zk, '/a') if fresh else age < {seconds} or sys.exit())"
    program = app(text, copies=1, restart="1s", restart_on="always")
    report = run(project, program, faults=[EXPIRE_ALL], code=code)
    if code:
        assert report["violation"]["check"] == "lost-ephemeral"
        assert "same: " in project.zabsim("replay", "saved")


@pytest.mark.parametrize(("recovers", "code"), [(True, 0), (False, 1)])
def test_rare_work_that_is_overdue_must_recur(project, recovers, code):
    text = f"""
        def step(zk, second):
            zk.call(EXISTS, '/other', False)
            if second % 30 == 0 and (fresh or {recovers}):
                zk.call(SET, '/', 0, -1)
        run(step)"""
    run(project, app(text, copies=1), faults=[EXPIRE_ALL], duration="40s", code=code)


def test_programs_whose_writes_all_fail_are_undecided(project):
    program = app("run(lambda zk, _: create(zk, '/locks/a'))")
    project.scenario(program, servers=1, fault=[EXPIRE_ALL])
    assert "rejected every write" in project.zabsim("run", "app.toml", "--seeds", "1..2", code=6)


def test_a_restart_does_not_hide_a_programming_error(project):
    program = app("run(lambda zk, _: fresh or eror)", restart="1s")
    assert "NameError" in run(project, program, code=5)["violation"]["message"]
    run(project, program, strict=False)


@pytest.mark.parametrize(("afterward", "code"), [("true", 5), ("echo recovered >&2", 0)])
def test_exit_code_0_does_not_hide_a_final_programming_error(project, afterward, code):
    program = script("Session(server).call(EXISTS, '/', False)\neror")
    program["run"] = ["sh", "-c", f'"$@"; {afterward}', "sh", *program["run"]]
    project.scenario(program, servers=1)
    assert ("set -o pipefail" in project.zabsim("run", "app.toml", code=code)) == bool(code)


@pytest.mark.parametrize(("pause", "code"), [(0.01, 1), (1, 0)])
def test_a_storm_of_abandoned_sessions_fails(project, pause, code):
    text = f"""
        def step(zk, second):
            for _ in range(int(4 / {pause}) if second == 0 and not fresh else 0):
                Session(server)
                time.sleep({pause})
        run(step)"""
    report = run(project, app(text), code=code)
    assert not code or "app-1 opened " in report["violation"]["message"]


def test_shards_may_move_in_persistent_nodes(project):
    text = """
        def step(zk, second):
            create(zk, '/live-' + name)
            for shard in ['/shards', '/shards/1', '/shards/2'] * (second == 0 and fresh):
                create(zk, shard, 0)
            if name == 'app-2' and second in (0, 15):
                moved = second and zk.call(EXISTS, '/moved', False) == 0
                zk.call(SET, '/shards/1', 'app-2' if moved and {assigns} else 'app-1', -1)
                zk.call(SET, '/shards/2', 'app-2', -1)
            zk.call(SET, '/', 0, -1) if fresh else create(zk, '/moved', 0)
        run(lambda zk, second: (fresh or second == 0) and step(zk, second))"""
    run(project, app(text.format(assigns=True)))
    report = run(project, app(text.format(assigns=False)), code=1)
    assert report["violation"]["check"] == "stalled-requests"


@pytest.mark.parametrize(("steps", "code"), [
    ("sleep 20; sleep 19", 0),
    ("for step in $(seq 100); do sleep 2; echo $step; done", 0),
    ("sleep 200", 3),
])
def test_a_late_job_is_stuck_only_without_progress(project, steps, code):
    project.scenario(job(steps), fault=[fault({"crash": "app"}, at=9, lasts=1)])
    project.zabsim("run", "app.toml", code=code)


def test_a_busy_wait_in_python_lets_a_timer_run(project):
    text = """
import queue, threading
results = queue.Queue()
threading.Timer(0.2, results.put, ['ready']).start()
while True:
    try:
        print(results.get_nowait())
        break
    except queue.Empty:
        pass"""
    assert project.run(script(text, watchdog="1s"), servers=1, strict=False) == ["ready"]


SWEEPER = """
public class Sweeper {
    public static void main(String[] arguments) throws Exception {
        Thread.ofVirtual().name(arguments[0]).start(() -> {
            throw arguments[1].equals("bug") ? new NullPointerException() : new RuntimeException();
        }).join();
    }
}"""


def test_an_exception_must_not_end_a_lasting_virtual_thread(project):
    subprocess.run(["javac", project.write("Sweeper.java", SWEEPER)], check=True)
    for *arguments, code in [("sweeper", "io", 1), ("request-7", "bug", 1), ("request-7", "io", 0)]:
        command = [shutil.which("java"), "-cp", "{here}", "Sweeper", *arguments]
        project.scenario({"name": "app", "kind": "job", "run": command})
        assert ("lost-thread" in project.zabsim("run", "app.toml", code=code)) == bool(code)


def test_a_scenario_without_requests_is_undecided(project):
    project.write("app.toml", "name = 'app'\nclients = 2\nduration = '5s'\n")
    output = project.zabsim("campaign", "app.toml", "--seeds", "1..2", "--out", "night", code=6)
    assert "[[workload]]" in output
    assert "no operation was checked" in (project.directory / "night/junit.xml").read_text()
    assert "[[workload]]" in project.zabsim("run", "app.toml", "--seeds", "1..2", code=6)

    project.write("app.toml", "name = 'app'\nclients = 0\nduration = '5s'\n")
    project.zabsim("run", "app.toml", "--seeds", "1..2")


def test_a_scripted_fault_without_an_effect_is_undecided(project):
    program = app("run(lambda *_: None)", copies=1)
    idle = fault({"bit_rot": "app", "file": "absent"}, at=2)
    project.scenario(program, servers=1, fault=[idle, fault({"crash": "app"}, 3, 1), EXPIRE_ALL])
    assert "had no effect" in project.zabsim("run", "app.toml", "--seeds", "1..2", code=6)
    project.zabsim("run", "app.toml", "--seed", "1")


@pytest.mark.parametrize(("forgets", "code"), [(False, 0), (True, 1)])
def test_healthy_partitions_do_not_hide_a_stuck_one(project, forgets, code):
    text = f"""
        sessions = []
        def step(zk, second):
            if zk not in sessions:
                sessions.append(zk)
            path = f'/offset-{{second % 4}}'
            if not ({forgets} and len(sessions) > 1 and second % 4 == 0):
                create(zk, path, 0)
                zk.call(SET, path, 0, -1)
        run(step)"""
    report = run(project, app(text, copies=1), faults=[EXPIRE_ALL], code=code)
    assert not code or "was no longer updated" in report["violation"]["message"]
