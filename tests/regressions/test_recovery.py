"""The checks that are inferred from a fault-free run: each signal, and what must not fail."""

import json
from itertools import takewhile
from pathlib import Path
from subprocess import PIPE, Popen

import pytest
from images import KILL, PYTHON, fault
from looping_app import EXPIRE, EXPIRE_ALL, REGISTER, app

CLAIM = {"what": "job", "from": "^begin", "until": "^end", "holders": 2}


def run(project, *programs, code=0, faults=(EXPIRE,), **keys):
    """Save a run, and return its report."""
    project.scenario(*programs, servers=1, fault=list(faults), preemptions=False, **keys)
    project.zabsim("run", "app.toml", "--out", "saved", "--force", code=code)
    return json.loads((project.directory / "saved/run.json").read_text())


def warnings(report):
    return [line for line in map(json.dumps, report["timeline"]) if "warning" in line.lower()]


def inferred(report):
    return {check["name"] for check in report["checks"] if ":" in check["name"]}


FAILURES = {
    "lost-holder:job": (
        "run(lambda zk, _: (fresh or {recovers}) and print('begin\\nend'))", EXPIRE_ALL),
    "lost-ephemeral:/*": (REGISTER, EXPIRE),
    "lost-session:app": (
        "run(lambda zk, _: zk.call(EXISTS, '/', False), 1 if {recovers} else 9999)", EXPIRE),
    "lost-watch:/feed": ("""
        def step(zk, second):
            if name == 'app-2' and second % 15 == 0:
                create(zk, '/feed', 0) or zk.call(SET, '/feed', 0, -1)
            if fresh or {recovers}:
                zk.call(EXISTS, '/feed', True)
        run(step)""", EXPIRE),
    "lost-port:8080": ("""
        listener = socket.create_server(('', 8080))
        run(lambda zk, _: fresh or {recovers} or listener.close())""", EXPIRE),
    "stalled-requests:setData /*": ("""
        def step(zk, second):
            create(zk, '/' + name, 0)
            if fresh or {recovers}:
                zk.call(SET, '/' + name, 0, -1)
        run(step)""", EXPIRE),
    "unfinished-job:app": (
        "run(lambda zk, second: (fresh or {recovers}) and second > 15 and sys.exit())", EXPIRE),
    "stalled-requests:any request of app": (
        "run(lambda zk, _: (fresh or {recovers}) and zk.call(EXISTS, '/', False))", EXPIRE),
}


@pytest.mark.parametrize("name", FAILURES)
def test_each_signal_fails_only_the_program_that_stays_broken(project, name):
    text, injected = FAILURES[name]
    report = run(project, app(text.format(recovers=True), claims=CLAIM), faults=[injected])
    assert name in inferred(report)
    assert not warnings(report)

    report = run(project, app(text.format(recovers=False), claims=CLAIM), faults=[injected], code=1)
    assert report["violation"]["check"] == name.partition(":")[0]
    assert f'"{name}" = "off"' in report["violation"]["message"]


@pytest.mark.parametrize("injected", [EXPIRE, EXPIRE_ALL])
def test_a_client_that_never_reconnects_is_one_failure_whatever_it_held(project, injected):
    text = "run(lambda zk, _: (create(zk, '/' + name), print('begin\\nend')), 9999)"
    report = run(project, app(text, claims=CLAIM), faults=[injected], code=1)
    assert report["violation"]["check"] == "lost-session"


@pytest.mark.parametrize("signal, text", [
    ("stalled-output", "run(lambda zk, second: fresh and print('tick', second))"),
    ("early-exit", "run(lambda zk, _: fresh or sys.exit())"),
])
def test_lost_output_and_an_exit_fail_unless_the_test_is_not_strict(project, signal, text):
    assert run(project, app(text), faults=[EXPIRE_ALL], code=1)["violation"]["check"] == signal
    [warning] = warnings(run(project, app(text), faults=[EXPIRE_ALL], strict=False))
    assert signal in warning


def test_a_watch_that_never_fires_warns_unless_it_is_raised(project):
    text = "run(lambda zk, second: fresh and second == 0 and zk.call(EXISTS, '/', True))"
    [warning] = warnings(run(project, app(text), faults=[EXPIRE_ALL]))
    assert "lost-watch" in warning
    report = run(project, app(text, hints={"lost-watch": "error"}), faults=[EXPIRE_ALL], code=1)
    assert report["violation"]["check"] == "lost-watch"


def test_a_lost_watch_fails_although_it_fires_rarely(project):
    text = FAILURES["lost-watch:/feed"][0].replace("% 15", "% 40").format(recovers=False)
    assert run(project, app(text), code=1)["violation"]["check"] == "lost-watch"


CORRECT = {
    "five-minute backoff": "run(lambda zk, _: create(zk, '/' + name) and print('up'), 300)",
    "lazy connection": "run(lambda zk, second: second == 0 and zk.call(EXISTS, '/', False), 9999)",
    "work that the fault completes": """
        left = 200
        def step(zk, _):
            global left
            if fresh and (left := left - 1) > 0:
                zk.call(SET, '/', 0, -1)
                print('left', left)
        run(step)""",
    "role that moves": """
        leads = None
        def step(zk, _):
            global leads
            if leads is zk or create(zk, '/leader'):
                leads = zk
                zk.call(SET, '/leader', 0, -1)
                print(name, 'leads')
        time.sleep(int(name[-1]))
        run(step, 15)""",
    "shards that end up on one host": """
        owned = {}
        def step(zk, second):
            for shard in ['/1', '/2']:
                if (shard[1] == name[-1] or second > 2) and create(zk, shard):
                    owned[shard] = zk
                if owned.get(shard) is zk:
                    zk.call(SET, shard, 0, -1)
        run(step, 15)""",
    "watch on an absent node":
        "run(lambda zk, second: fresh and second == 0 and zk.call(EXISTS, '/barrier', True))",
    "polling instead of a watch": """
        def step(zk, second):
            create(zk, '/feed', 0) if second == 0 else zk.call(SET, '/feed', 0, -1)
            if fresh or second % 40 == 0:
                zk.call(EXISTS, '/feed', fresh)
        run(step)""",
}


@pytest.mark.parametrize("name", CORRECT)
def test_a_correct_program_passes_without_a_warning(project, name):
    report = run(project, app(CORRECT[name]))
    assert inferred(report)
    assert not warnings(report)
    # The saved run is the ordinary one, and not a continuation.
    assert report["virtual_ms"] < 60_000


def test_a_role_may_move_between_programs_that_name_their_nodes(project):
    text = CORRECT["role that moves"].replace("int(name[-1])", "len(name) - 4")
    text = text.replace("zk.call(SET, '/leader', 0, -1)",
                        "create(zk, '/of-' + name, 0) or zk.call(SET, '/of-' + name, 0, -1)")
    programs = [app(text, name=name, copies=1) for name in ["beta", "alpha"]]
    report = run(project, *programs, faults=[fault({"client_expire": ["beta"]}, at=5)])
    assert "stalled-requests:setData /of-{host}" in inferred(report)


def test_an_exit_excuses_only_the_state_of_its_own_program(project):
    late = "run(lambda zk, second: create(zk, '/' + name) if fresh else second < 60 or sys.exit())"
    run(project, app(late, hints={"early-exit": "off"}))

    sidecar = app("run(lambda zk, _: fresh or sys.exit())", name="sidecar", copies=1)
    faults = [EXPIRE, fault({"client_expire": ["sidecar"]}, at=5)]
    report = run(project, app(REGISTER.format(recovers=False)), sidecar, faults=faults, code=1)
    assert report["violation"]["check"] == "lost-ephemeral"


def test_rare_work_that_stops_is_found_in_a_short_run(project):
    text = "run(lambda zk, second: fresh and second % 20 == 0 and zk.call(SET, '/', 0, -1))"
    report = run(project, app(text, copies=1), faults=[EXPIRE_ALL], code=1)
    assert report["violation"]["check"] == "stalled-requests"


def test_damage_is_found_although_a_later_restart_repairs_it(project):
    faults = [EXPIRE, fault(KILL | {"crash": "app-1"}, at=30, lasts=1)]
    program = app(REGISTER.format(recovers=False))
    report = run(project, program, faults=faults, duration="40s", code=1)
    assert "a later one hid the damage" in report["violation"]["message"]
    assert len(report["faults"]) == 1
    assert report["trace_hash"] in project.zabsim("replay", "saved")


def test_a_loss_is_due_only_after_faults_that_leave_no_time_to_recover(project):
    faults = [EXPIRE, *(fault({"pause": "app-1"}, at, lasts=2) for at in (6, 9, 12, 15, 25))]
    program = app(REGISTER.format(recovers=False))
    report = run(project, program, faults=faults, duration="30s", code=1)
    assert report["violation"]["at_ms"] // 1000 == 20


def test_a_saved_failure_reproduces_with_and_without_its_programs(project):
    report = run(project, app(REGISTER.format(recovers=False)), code=1)
    assert "Affected: app-1\n" in report["violation"]["message"]
    assert "lost-ephemeral" in project.zabsim("explain", "saved")
    assert report["trace_hash"] in project.zabsim("replay", "saved")


def test_a_verdict_does_not_depend_on_the_other_seeds(project):
    project.scenario(app(REGISTER.format(recovers=False)), servers=1, fault=[EXPIRE])

    def hashes(*arguments):
        lines = project.zabsim("run", "app.toml", "--json", *arguments, code=1).splitlines()
        return [json.loads(it)["trace_hash"] for it in lines if it.startswith("{")]

    assert hashes("--seeds", "1..2")[1:] == hashes("--seed", "2") != []


def test_the_workers_of_a_campaign_share_one_control_run(project, real_directory):
    counter = real_directory(Path.home()) / "starts"
    program = app(f"open({str(counter)!r}, 'a').write('.')\nrun(lambda *_: None)", copies=1)
    project.scenario(program | {"copy_on_write": False}, servers=1, fault=[EXPIRE_ALL])
    project.zabsim("campaign", "app.toml", "--seeds", "1..4", "--jobs", "2", "--recheck", "0%")
    assert counter.read_text() == "." * 5


@pytest.mark.parametrize("faults", [[], [EXPIRE_ALL]])
def test_only_a_control_run_restarts_the_watchdog(project, faults):
    project.scenario(app("run(lambda *_: None)", copies=1), servers=1, fault=faults)
    subject = {"name": "app", "toml": (project.directory / "app.toml").read_text()}
    request = {"scenario": 0, "seed": "0x1", "recheck": False, "may_use_checkpoint": False,
               "confirmed_bugs": []}
    with Popen([*project.command, "worker"], stdin=PIPE, stdout=PIPE, text=True) as worker:
        for line in [{"subject": subject}, {"run": request}]:
            print(json.dumps(line), file=worker.stdin, flush=True)
        responses = map(json.loads, worker.stdout)
        reports = list(takewhile(lambda it: "run" not in it, responses))
    assert worker.returncode == 0
    assert reports == ["progress"] * len(reports)
    assert len(reports) >= 90 if faults else not reports


@pytest.mark.parametrize("keys", [
    {"hints": {"lost-ephemeral:/*": "off", "stalled-requests": "off"}},
    {"hints": {"lost-ephemeral": "off", "stalled-requests": "off"}},
])
def test_a_property_can_be_turned_off_alone(project, keys):
    report = run(project, app(REGISTER.format(recovers=False), **keys))
    assert inferred(report) == {"lost-session:app", "early-exit:app"}


def test_a_declared_property_decides_first(project):
    program = app(REGISTER.format(recovers=False), expect=[{"znode": "/{name}"}])
    assert run(project, program, code=1)["violation"]["check"] == "znode:app"


def test_a_fault_that_never_heals_requires_no_recovery(project):
    report = run(project, app(REGISTER.format(recovers=False)), expect={"data_loss": True})
    assert not inferred(report)


def test_programs_that_exit_immediately_need_no_control_run(project):
    program = app("run(lambda zk, second: second < 2 or sys.exit())")
    assert not inferred(run(project, program, faults=[fault({"client_move": ["app"]}, at=1)]))


def test_a_control_run_that_fails_is_a_failure(project):
    program = app("run(lambda zk, second: second < 60 or sys.exit('too old'))")
    report = run(project, program, code=5)
    assert report["violation"]["check"] == "control-run"
    assert "too old" in report["violation"]["message"]
    assert "same: " in project.zabsim("replay", "saved")

    report = run(project, program, strict=False)
    [warning] = warnings(report)
    assert "too old" in warning
    assert not inferred(report)


def test_init_lists_the_inferred_properties(project):
    program = app(REGISTER.format(recovers=True))
    variable = "PYTHONPATH=" + program["environment"]["PYTHONPATH"]
    project.write("main.py", program["run"][3])
    command = [str(PYTHON), "main.py", "{servers}"]
    output = project.zabsim("init", "--name", "app", "--env", variable, "--", *command)
    assert '"lost-ephemeral:/*": 3 ephemeral nodes /* exist' in output
    assert '"lost-ephemeral:/*"' in (project.directory / "app.toml").read_text()
