"""Systems of which only a part stays broken: one copy, one thread or one kind of request."""

import subprocess
from textwrap import dedent

import pytest
from images import KILL, fault
from looping_app import EXPIRE_ALL, app
from test_recovery import CLAIM, run, warnings

EXCLUSIVE = {"what": "job", "from": "^begin", "until": "^end"}


def entry(report, name):
    [found] = [check for check in report["checks"] if check["name"] == name]
    return found


def test_every_copy_must_repeat_the_work_of_every_copy(project):
    text = "run(lambda zk, _: (zk.call(EXISTS, '/', False), {works} and create(zk, '/batch-', 2)))"
    faults = [fault({"client_expire": ["app-1", "app-3"]}, at=5)]
    report = run(project, app(text.format(works=True), copies=3), faults=faults)
    assert entry(report, "stalled-requests:create /batch-")["detail"].startswith("3 hosts")

    report = run(project, app(text.format(works="fresh"), copies=3), faults=faults, code=1)
    assert report["violation"]["check"] == "stalled-requests"
    affected = report["violation"]["message"].splitlines()[1]
    assert [name in affected for name in ("app-1", "app-2", "app-3")] == [True, False, True]


STALLED = {
    "a copy with a small share of the work": """
        def step(zk, second):
            create(zk, '/batch', 0)
            fresh and (name != 'app-1' or second % 3 == 0) and zk.call(SET, '/batch', 0, -1)
        run(step)""",
    "a copy that always owns all partitions": """
        def step(zk, _):
            create(zk, '/batch', 0)
            name == 'app-1' and [create(zk, path) for path in ['/part-1', '/part-2']]
            fresh and zk.call(SET, '/batch', 0, -1)
        run(step)""",
    "a rare request that keeps failing": """
        def step(zk, second):
            zk.call(EXISTS, '/', False)
            create(zk, '/report', 0)
            if second % 28 == 0:
                zk.call(CREATE, '/report/r-', 0, OPEN_ACL if fresh else [], 2)
        run(step)""",
}


@pytest.mark.parametrize("name", STALLED)
def test_the_work_of_other_copies_hides_no_stalled_one(project, name):
    run(project, app(STALLED[name].replace("fresh", "True"), copies=3))
    report = run(project, app(STALLED[name], copies=3), code=1)
    assert report["violation"]["check"] == "stalled-requests"


def test_another_program_does_not_stand_in_for_a_stalled_copy(project):
    consumer = app("run(lambda zk, _: zk.call(EXISTS, '/jobs' if fresh else '/', False))", copies=3)
    producer = app("run(lambda zk, _: create(zk, '/jobs', 0) or zk.call(SET, '/jobs', 0, -1))",
                   name="producer", copies=1)
    assert "read /jobs" in run(project, consumer, producer, code=1)["violation"]["message"]


def test_a_hint_that_allows_a_lost_node_applies_to_its_readers(project):
    text = "run(lambda zk, _: (fresh and create(zk, '/up'), zk.call(EXISTS, '/up', False)))"
    run(project, app(text, copies=1, hints={"lost-ephemeral:/up": "off"}), faults=[EXPIRE_ALL])


def test_a_hint_that_allows_idle_copies_applies_to_each_kind_of_request(project):
    text = "run(lambda zk, _: fresh and zk.call(EXISTS, '/', False))"
    program = app(text, hints={"stalled-requests:any request of app": "off"})
    run(project, program)
    run(project, program, faults=[EXPIRE_ALL], code=1)


MOVED = {
    "work that another copy adds to its own": """
        def step(zk, second):
            create(zk, '/done', 0)
            fresh or create(zk, '/retired', 0)
            for _ in range(fresh * (1 + (zk.call(EXISTS, '/retired', False) == 0))):
                zk.call(SET, '/done', 0, -1)
        run(step)""",
    "one report for all of a copy's shards": """
        owner = None
        def step(zk, second):
            global owner
            create(zk, '/reports', 0)
            for shard in ['/1', '/2']:
                if (shard[1] == name[-1] or second > 2) and create(zk, shard):
                    owner = zk
            if owner is zk:
                zk.call(SET, '/reports', 0, -1)
        run(step, 15)""",
}
MOVED["shards with names"] = MOVED["one report for all of a copy's shards"].replace(
    "['/1', '/2']", "['/eu', '/us']").replace("== name[-1]", "== '.eu'[int(name[-1])]")


@pytest.mark.parametrize("name", MOVED)
def test_a_copy_may_stay_idle_if_its_work_has_moved(project, name):
    report = run(project, app(MOVED[name]))
    assert any(check["detail"].startswith("2 hosts update") for check in report["checks"])
    assert not warnings(report)


READER = """
    def step(zk, second):
        if second == 0 and create(zk, '/app', 0):
            time.sleep(2)
            create(zk, '/app/config', 0)
        {repairs} and second == 0 and create(zk, '/app/config', 0)
        zk.call(EXISTS, '/app/config', False)
    run(step)"""


def test_a_read_must_find_the_node_that_it_finds_without_faults(project):
    faults = [fault(KILL | {"crash": "app"}, at=1, lasts=1)]
    run(project, app(READER.format(repairs=True), copies=1), faults=faults)
    report = run(project, app(READER.format(repairs=False), copies=1), faults=faults, code=1)
    assert "read /app/config successfully" in report["violation"]["message"]


def test_a_read_may_miss_a_node_that_an_operator_has_deleted(project):
    faults = [fault({"delete_node": "/app/config"}, at=5)]
    assert not warnings(run(project, app(READER.format(repairs=False), copies=1), faults=faults))


def test_a_client_that_only_watches_must_reconnect(project):
    text = "run(lambda zk, second: second == 0 and zk.call(EXISTS, '/', True), 9999)"
    assert run(project, app(text), code=1)["violation"]["check"] == "lost-session"


def finite(seconds, ending, works="fresh"):
    """Return a program that holds a claim until a deadline."""
    return app(f"""
        end = time.time() + {seconds}
        def step(zk, _):
            if time.time() > end:
                {ending}
            elif {works}:
                print('begin\\nend')
        run(step)""", copies=1, claims=EXCLUSIVE)


@pytest.mark.parametrize("ending", ["sys.exit()", "pass"])
def test_finite_work_must_continue_while_it_would_without_faults(project, ending):
    run(project, finite(900, ending, works=True), faults=[EXPIRE_ALL])
    report = run(project, finite(900, ending), faults=[EXPIRE_ALL], code=1)
    assert report["violation"]["check"] == "lost-holder"


def test_a_last_claim_when_finite_work_ends_is_no_recovery(project):
    program = finite(900, "print('begin\\nend'); sys.exit()")
    report = run(project, program, faults=[EXPIRE_ALL], code=1)
    assert report["violation"]["check"] == "lost-holder"


def test_a_clock_jump_may_end_finite_work(project):
    program = finite(900, "time.sleep(9999)", works=True)
    jump = fault({"client_clock_jump": ["app"], "by": "1h"}, at=5, lasts=3)
    report = run(project, program, faults=[jump])
    assert "clock jump" in entry(report, "lost-holder:job")["detail"]


def table(project):
    """Run a campaign, and return the rest of each property's row by its name."""
    lines = project.zabsim("campaign", "app.toml", "--seeds=1..2", "--jobs=1", "-v").splitlines()
    return {line.split("  ")[0]: " ".join(line.split("  ", 1)[-1].split()) for line in lines}


def test_a_dropped_property_is_not_reported_as_held(project):
    report = run(project, finite(200, "pass"), faults=[EXPIRE_ALL])
    holder = entry(report, "lost-holder:job")
    assert holder["examined"] == 0
    assert holder["detail"].startswith("not checked, because it ends within minutes")
    rows = table(project)
    assert rows["lost-holder:job"].startswith("undecided 0 0 0 2 ")
    assert "it ends within minutes" in rows["lost-holder:job"]
    assert rows["lost-session:app"] == "passed 2 0 0 0 app reconnects"


def test_a_property_that_only_warns_is_not_reported_as_held(project):
    program = app("run(lambda zk, _: fresh and print('tick'))")
    report = run(project, program, faults=[EXPIRE_ALL], strict=False)
    assert entry(report, "stalled-output:tick")["examined"] == 0
    assert table(project)["stalled-output:tick"].startswith("undecided 0 0 0 2 ")


def threaded(period, reaction):
    """Return a program with a thread that writes every `period` seconds, and reacts to expiry."""
    return app(f"""
        import threading
        expired = threading.Event()
        def start():
            threading.Thread(target=export, daemon=True).start()
        def export():
            while True:
                if expired.wait({period}):
                    expired.clear()
                    {reaction}
                else:
                    other = Session(server)
                    create(other, '/export', 0) or other.call(SET, '/export', 0, -1)
        def step(zk, second):
            zk.call(EXISTS, '/', False)
            fresh or second or expired.set()
        start()
        run(step)""", copies=1)


@pytest.mark.parametrize("period, reaction, check", [
    (100, "raise OSError", "stalled-requests"),
    (100, "return", "stalled-requests"),
    (100, "threading.Event().wait()", "stalled-requests"),
    (3600, "raise OSError", "lost-thread"),
    (100, "start(); raise OSError", None),
    (100, "time.sleep(300); start(); raise OSError", None),
    # Nothing shows that this thread had work left.
    (3600, "threading.Event().wait()", None),
])
def test_a_lost_thread_fails_however_rare_its_work_is(project, period, reaction, check):
    report = run(project, threaded(period, reaction), faults=[EXPIRE_ALL], code=int(bool(check)))
    assert (report["violation"] or {}).get("check") == check
    if check:
        assert report["trace_hash"] in project.zabsim("replay", "saved")


def test_a_timer_that_starts_itself_again_must_survive(project):
    program = app("""
        import threading
        def export():
            assert fresh
            threading.Timer(40, export).start()
            other = Session(server)
            create(other, '/export', 0) or other.call(SET, '/export', 0, -1)
        export()
        run(lambda zk, _: zk.call(EXISTS, '/', False))""", copies=1)
    report = run(project, program, faults=[EXPIRE_ALL], duration="30s", code=1)
    assert "/export" in report["violation"]["message"]


def test_a_replaced_thread_is_healthy_although_others_are_gone(project):
    program = app("""
        import threading
        def start(target):
            threading.Thread(target=target, daemon=True).start()
        def seed():
            while fresh:
                time.sleep(1)
        def work():
            seed()
            start(lambda: time.sleep(9999))
            raise OSError
        start(seed), start(work)
        run(lambda zk, _: zk.call(EXISTS, '/', False))""", copies=1)
    run(project, program, faults=[EXPIRE_ALL])


GO_TIMER = """
    package main

    import ("fmt"; "os"; "sync"; "time")

    func main() {
        var lock sync.Mutex
        go func() {
            for range time.Tick(40 * time.Second) {
                lock.Lock()
                fmt.Println("begin\\nend")
                lock.Unlock()
            }
        }()
        for {
            before := time.Now()
            time.Sleep(time.Second)
            if time.Since(before) > 3*time.Second && os.Args[1] == "flawed" {
                lock.Lock()
            }
        }
    }"""


def test_a_blocked_goroutine_fails_although_its_work_is_rare(project):
    project.write("main.go", dedent(GO_TIMER))
    subprocess.run(["go", "build", "-o", "app", "main.go"], cwd=project.directory, check=True)
    for twin, code in [("correct", 0), ("flawed", 1)]:
        program = {"name": "app", "run": ["{here}/app", twin], "claims": CLAIM}
        run(project, program, faults=[fault({"pause": "app"}, at=2, lasts=5)], duration="20s",
            code=code)
    stacks = (project.directory / "saved/hosts/_stacks.txt").read_text()
    assert "sync.(*Mutex).Lock" in stacks
    assert "lock.Lock()" in project.zabsim("explain", "saved")
