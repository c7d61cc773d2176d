"""A run identifies its own bug, and a saved run shows the code."""

import json
import re
import subprocess
import sys
from textwrap import dedent

import pytest
from images import KILL, fault
from looping_app import EXPIRE, EXPIRE_ALL, app

REGISTERS_ONCE = """
def register(zk):
    create(zk, '/members', 0), create(zk, '/members/' + name)
run(lambda zk, second: second or fresh and register(zk))
"""
ACCEPTS_OLD_NODE = """
def register(zk):
    create(zk, '/members', 0), create(zk, '/members/' + name)
run(lambda zk, second: second or register(zk))
"""
WORKER = """
import threading
lock, sessions = threading.Lock(), []
def upload(zk):
    with lock:
        zk.call(SET, '/', 0, -1)
def work():
    zk = Session(server)
    while True:
        try:
            upload(zk)
        except (OSError, EOFError):
            {on_error}
            zk = Session(server)
        time.sleep(1)
threading.Thread(target=work).start()
run(lambda *_: None)
"""
RESTART = fault(KILL | {"crash": "app-1"}, at=5, lasts=1)
MEMBER = {"expect": [{"znode": "/members/{name}"}]}


def from_file(project, text, **keys):
    """Return a looping program whose code is in the file app.py."""
    program = app(text, **keys)
    python, options, _, source, servers = program["run"]
    return program | {"run": [python, options, str(project.write("app.py", source)), servers]}


def bug(project, *programs, code=1, **keys):
    """Return the text of a failed run's behavior, and the explanation of the saved run."""
    project.scenario(*programs, **{"servers": 1} | keys)
    project.zabsim("run", "app.toml", "--out", "saved", code=code)
    report = json.loads((project.directory / "saved/run.json").read_text())
    return report["behavior"]["text"], project.zabsim("explain", "saved")


def marked_line(explanation):
    return re.search(r"^ +> +\d+ \| *(.*)", explanation, re.M)[1]


def test_a_surplus_node_is_named_by_the_request_that_added_to_it(project):
    offers = """
def offer(zk, second):
    create(zk, '/pool', 0), create(zk, f'/pool/offer-{second}')
run(lambda zk, second: second in (0, 5) and offer(zk, second))
"""
    program = from_file(project, offers, copies=1, expect=[{"znode": "/pool", "children": 1}])
    text, _ = bug(project, program)
    assert text == "app created another node while its node /pool/* still existed"


@pytest.mark.parametrize("keeps_second", [True, False])
def test_a_node_is_forgotten_only_if_its_session_keeps_another(project, keeps_second):
    source = f"""
        zk = Session(server)
        create(zk, '/queue', 0)
        if name == 'app-1':
            zk.send(CREATE, '/queue/n-', 0, OPEN_ACL, 3)
            zk.detach(), time.sleep(1), zk.attach(server)
        else:
            time.sleep(3)
        create(zk, '/queue/n-', 3)
        if name == 'app-1' and not {keeps_second}:
            zk.call(DELETE, '/queue/n-0000000001', -1)
        while True:
            zk.call(CHILDREN, '/queue', False), time.sleep(1)"""
    text, _ = bug(project, app(source, expect=[{"prints": "^led", "every": "10s"}]))
    assert text.startswith("app forgot the node /queue/*") == keeps_second


def test_a_second_registration_does_not_explain_a_stall(project):
    source = """
        zk = Session(server)
        create(zk, '/members', 0)
        zk.send(CREATE, '/members/n-', 0, OPEN_ACL, 3)
        zk.detach(), time.sleep(1), zk.attach(server)
        zk.call(CHILDREN, '/members', False), create(zk, '/members/n-', 3)
        while True:
            zk.call(EXISTS, '/members/n-0000000001', True), time.sleep(1)"""
    text, _ = bug(project, app(source, copies=1, expect=[{"prints": "^led", "every": "10s"}]))
    assert text.startswith("app did not continue its work")


def test_numbered_programs_share_their_behaviors(project):
    replicas = [app(REGISTERS_ONCE, copies=1, **MEMBER) | {"name": f"app-{n}"} for n in (1, 2)]
    text, _ = bug(project, *replicas, fault=[EXPIRE])
    assert text == "app-* did not create /members/* again in its new session"


@pytest.mark.parametrize("notifies, expected", [
    (True, "app did not watch /config again in its new session"),
    (False, "app did not continue its work in its new session"),
])
def test_missing_output_is_named_by_a_watch_only_if_that_fires(project, notifies, expected):
    source = f"""
def follow(zk, second):
    if fresh:
        create(zk, '/config', 0)
        {notifies} and zk.call(SET, '/config', 0, -1)
        zk.call(EXISTS, '/config', True)
        print('following', flush=True)
run(follow)
"""
    program = app(source, copies=1, expect=[{"prints": "^following", "every": "10s"}])
    text, explanation = bug(project, program, fault=[EXPIRE_ALL])
    assert text == expected and "`prints:app` was violated" in explanation


@pytest.mark.parametrize("keys", [MEMBER, {}])
def test_a_lost_node_is_named_by_its_last_request_whichever_property_notices(project, keys):
    text, _ = bug(project, app(REGISTERS_ONCE, **keys), fault=[EXPIRE])
    assert text == "app did not create /members/* again in its new session"
    text, _ = bug(project, app(ACCEPTS_OLD_NODE, restart="1s", **keys), fault=[RESTART])
    assert text == "app did not create /members/* again after the request got NodeExists"


def test_an_explanation_reaches_the_request_of_the_bug(project):
    # The node of app-2 is missing first, but it returns after a longer downtime.
    second = KILL | {"crash": "app-2"}
    faults = [fault(second, at=2, lasts=1), RESTART | {"at": "25s"}, fault(second, 28, lasts=15)]
    text, explanation = bug(project, app(ACCEPTS_OLD_NODE), fault=faults, duration="45s")
    assert text.endswith("got NodeExists")
    assert re.search(r"\(26\.\d+s\): create /members/app-1.* NodeExists", explanation)
    assert re.search(r"After that request \(26\.\d+s\):", explanation)


@pytest.mark.parametrize("path, is_blamed", [("f'/item-{second}'", False), ("'/item-0'", True)])
def test_races_on_changing_paths_are_no_lasting_error(project, path, is_blamed):
    source = f"""
        def step(zk, second):
            create(zk, '/item-1', 0), zk.call(SET, '/item-1', 0, -1)
            print('working', flush=True) if fresh else zk.call(SET, {path}, 0, -1)
        run(step)"""
    program = app(source, copies=1, expect=[{"prints": "^working", "every": "10s"}])
    text, _ = bug(project, program, fault=[EXPIRE_ALL])
    assert ("keeps getting NoNode for setData" in text) == is_blamed


@pytest.mark.parametrize("read, view, change", [
    ("CHILDREN", "children_of", "create(zk, '/config/new', 0)"),
    ("GET", "data_of", "zk.call(SET, '/config', 'new', -1)"),
])
@pytest.mark.parametrize("relative, expected", [
    ("zk.zxid", "app skipped a change of /config when it restored its watch"),
    ("seen", "app did not watch /config again after a notification"),
])
def test_a_stale_view_is_named_by_its_own_node(project, read, view, change, relative, expected):
    source = f"""
        zk = Session(server)
        create(zk, '/config', 0), zk.call({read}, '/config', True)
        seen, watches = zk.zxid, ['/config']
        print('view: ', flush=True)
        zk.detach(), time.sleep(1), zk.attach(server)
        {change}
        lists = [watches, [], []] if {read} == GET else [[], [], watches]
        zk.call(SET_WATCHES, long({relative}), *lists)
        while True:
            zk.call(EXISTS, '/other', False), time.sleep(1)"""
    expect = [{"view": "^view: ?(?<view>.*)", view: "/config", "within": "5s"}]
    text, explanation = bug(project, app(source, copies=1, expect=expect))
    assert text == expected
    assert "/config, watch = true" in explanation


@pytest.mark.parametrize("steps, pause_at, expected", [
    ("zk.detach(), time.sleep(0.5), lead()", None, "after it had lost its connection"),
    ("lead(), time.sleep(0.5), zk.detach()", 8, "after it had lost its connection"),
    ("lead(), time.sleep(0.5), zk.detach()", 1, "briefly after a pause"),
])
def test_a_holder_is_told_of_any_earlier_disconnection(project, steps, pause_at, expected):
    source = f"""
        begin, lead = time.monotonic(), lambda: print('leads', flush=True)
        zk = Session(server)
        while name == 'app-2' and time.monotonic() < begin + 13:
            zk.call(PING), time.sleep(0.5)
        assert create(zk, '/lock')
        lead() if name == 'app-2' else ({steps})
        time.sleep(begin + 14 - time.monotonic())
        print('resigns', flush=True), time.sleep(999)"""
    program = app(source, claims={"what": "lock", "from": "^leads", "until": "^resigns"})
    faults = [fault({"pause": "app-1"}, at=pause_at, lasts=12 - pause_at)] if pause_at else []
    assert bug(project, program, fault=faults)[0] == f"app kept the claim 'lock' {expected}"


@pytest.mark.parametrize("loss, expected", [
    ("zk.detach()", "lost its connection"), ("zk.call(-11)", "closed its session"),
])
def test_a_stale_holder_is_shown_where_it_waits_at_the_violation(project, loss, expected):
    source = f"""
        def upload():
            time.sleep(999)
        zk = Session(server)
        while not create(zk, '/lock'):
            time.sleep(0.5)
        print('leads', flush=True), time.sleep(1), {loss}
        upload()"""
    program = from_file(project, source, claims={"what": "lock", "from": "^leads"})
    text, explanation = bug(project, program)
    assert text == f"app kept the claim 'lock' after it had {expected}"
    assert "still held its claim" in explanation and marked_line(explanation) == "time.sleep(999)"


@pytest.mark.parametrize(("queue", "afterward", "text"), [
    ("/queue", "zk.call(DELETE, '/queue/job-2', -1)", "removed an unprocessed item with delete"),
    ("/absent", "pass", "acknowledged an item that it had not stored"),
])
def test_an_item_is_not_pending_if_only_its_payload_remains(project, queue, afterward, text):
    source = f"""
        def step(zk, second):
            create(zk, '/data', 0), create(zk, '/queue', 0)
            if second == 2:
                create(zk, '/data/job-2', 0), create(zk, '{queue}/job-2', 0)
                print('submitted job-2')
                {afterward}
        run(step)"""
    expect = [{"submitted": r"submitted (?<item>\S+)", "processed": r"processed (?<item>\S+)"}]
    assert text in bug(project, app(source, copies=1, expect=expect))[0]


def test_an_item_is_not_pending_if_its_submitter_gave_up_after_a_lost_reply(project):
    source = """
        zk = Session(server)
        zk.send(CREATE, '/job-2', 0, OPEN_ACL, 0), zk.detach()
        time.sleep(1), print('submitted job-2'), time.sleep(999)"""
    expect = [{"submitted": r"submitted (?<item>\S+)", "processed": r"processed (?<item>\S+)"}]
    text, _ = bug(project, app(source, copies=1, expect=expect))
    assert text == "app acknowledged an item that it had not stored"


def test_a_repeated_item_shows_the_last_write(project):
    source = """
        def reserve(zk):
            zk.call(SET, '/', 0, -1)
        run(lambda zk, second: second == int(name[-1]) and (reserve(zk), print('issued 7')))"""
    issued = "issued (?<item>.)"
    expect = [{"submitted": issued, "processed": issued, "exactly_once": True}]
    _, explanation = bug(project, from_file(project, source, expect=expect))
    assert "app-2 sent setData / at " in explanation


def test_a_missing_stack_has_a_reason(project):
    run = ["sh", "-c", "echo wrong; sleep 99"]
    program = {"name": "app", "run": run, "expect": [{"never_prints": "wrong"}]}
    assert "(no stack, because " in bug(project, program, servers=0)[1]


def test_a_request_after_a_claim_is_not_its_reason(project):
    source = """
        def step(zk, second):
            if second == 2 * int(name[-1]):
                create(zk, '/lock'), print('leads', flush=True), zk.call(EXISTS, '/lock', True)
        run(step)"""
    text, _ = bug(project, app(source, claims={"what": "lock", "from": "^leads"}))
    assert text.endswith("without owning its node after create /lock got NodeExists")


LIBRARY = """
import threading, time
lost, lock = threading.Event(), threading.Lock()
def read(zk):
    while not lost.is_set():
        try:
            zk.call(3, '/', False)
        except (OSError, EOFError):
            lost.set()
        time.sleep(1)
def repair():
    with lock:
        lost.wait()
        {repair}
def start(zk):
    threading.Thread(target=read, args=[zk]).start()
    threading.Thread(target=repair).start()
"""


@pytest.mark.parametrize("repair, rest, expected", [
    ("lock.acquire()", "time.sleep(9999)", "app is blocked in `repair`"),
    ("lock.acquire()", "own.acquire()", "app is blocked in `repair`, `upload`"),
    ("time.sleep(9999)", "time.sleep(9999)", "app lost its thread `read`"),
])
def test_a_stuck_thread_of_a_library_explains_the_end_of_another(project, repair, rest, expected):
    library = project.write("site-packages/library.py", LIBRARY.format(repair=repair))
    source = f"""
        sys.path.append('{library.parent}')
        import library
        library.start(Session(server))
        while not library.lost.is_set():
            time.sleep(1)
        def upload(own=library.threading.Lock()):
            with own:
                {rest}
        upload()"""
    assert bug(project, from_file(project, source, copies=1), fault=[EXPIRE_ALL])[0] == expected


@pytest.mark.parametrize("on_error, expected, line", [
    ("lock.acquire()", "app is blocked in `upload`", "with lock:"),
    ("threading.Event().wait()", "app stopped polling, and waits forever in `work`",
     "threading.Event().wait()"),
    ("return", "app lost its thread `work`", "time.sleep(1)"),
    ("sessions.pop()", "app failed with IndexError in `work` at `sessions.pop()`",
     "sessions.pop()"),
])
def test_stopped_work_is_named_by_its_thread(project, on_error, expected, line):
    program = from_file(project, WORKER.format(on_error=on_error), copies=1)
    text, explanation = bug(project, program, fault=[EXPIRE_ALL])
    assert (text, marked_line(explanation)) == (expected, line)

    # The entry survives an edit, and a replay needs no processes to apply it.
    accept = [{"property": "stalled-requests", "behavior": text, "reason": "known"}]
    program = from_file(project, "\n\n" + WORKER.format(on_error=on_error), copies=1)
    project.scenario(program, servers=1, fault=[EXPIRE_ALL], accept=accept)
    project.zabsim("run", "app.toml", "--out", "accepted")
    assert "Accepted: stalled-requests" in project.zabsim("explain", "accepted")


def test_a_declared_property_has_the_behavior_of_an_inferred_one(project):
    source = WORKER.format(on_error="lock.acquire()")
    source = source.replace("time.sleep(1)", "print('sent'), time.sleep(1)")
    program = from_file(project, source, copies=1, expect=[{"prints": "^sent", "every": "10s"}])
    text, explanation = bug(project, program, fault=[EXPIRE_ALL])
    assert text == "app is blocked in `upload`" and "`prints:app` was violated" in explanation


@pytest.mark.parametrize("faults, cause", [
    ([], " after delete /gone got NoNode"),
    ([EXPIRE_ALL], ""),
])
def test_an_error_before_a_lost_connection_is_a_coincidence(project, faults, cause):
    source = """
        import threading
        def step(zk, second):
            if fresh and second == 3:
                zk.call(DELETE, '/gone', -1)
                threading.Timer(3, print, ['wrong total']).start()
        run(step)"""
    program = app(source, copies=1, expect=[{"never_prints": "^wrong"}])
    assert bug(project, program, fault=faults)[0] == "app printed 'wrong total'" + cause


def test_the_stack_of_a_line_comes_from_another_execution(project):
    source = """
        def audit():
            print('checking'), print('fine')
        def total():
            print('wrong total')
        run(lambda zk, second: second == 3 and (audit(), total(), audit()))"""
    program = from_file(project, source, copies=1, expect=[{"never_prints": "^wrong"}])
    pause = fault({"pause": "app"}, at=1, lasts=1)
    _, explanation = bug(project, program, fault=[pause])
    assert "app printed 'wrong total', in `total` (app.py:" in explanation
    assert marked_line(explanation) == "print('wrong total')"


def test_a_native_crash_is_named_by_its_function(project):
    source = project.write("crash.c", dedent("""
        #include <stdio.h>
        int *volatile missing;
        void flush_batch(void) { *missing = 1; }
        int main(void) { fputs("error: retrying\\n", stderr); flush_batch(); }"""))
    subprocess.run(["cc", "-g", "-o", project.directory / "crash", source], check=True)
    text, explanation = bug(project, {"name": "app", "run": ["./crash"]}, code=5, servers=0)
    assert text.startswith("app crashed in `flush_batch` at `void flush_batch(void) { *missing")
    assert text.endswith(", called from `main`") and "*missing = 1" in marked_line(explanation)


# Each program has two bugs, which its argument selects.
TWINS = {
    "statements.py": """
        import sys
        def handle(order):
            if sys.argv[1] == 'a':
                return order['coupon']
            return order['item']
        handle({})""",
    "callers.py": """
        import sys
        def retry(call):
            return call('x')
        def a():
            retry(int)
        def b():
            retry(int)
        globals()[sys.argv[1]]()""",
    "group.py": """
        import sys
        def caught(call):
            try:
                call()
            except Exception as error:
                return error
        def a():
            return {}['leader']
        def b():
            return 1 // 0
        def flush():
            raise ConnectionError('closed')
        raise ExceptionGroup('failed', [caught(globals()[sys.argv[1]]), caught(flush)])""",
    "statements.rs": """
        fn main() {
            let items: Vec<u8> = Vec::new();
            match std::env::args().any(|argument| argument == "a") {
                true => drop(items[3].to_string()),
                false => drop(items[4].to_string()),
            }
        }""",
    "generics.go": """
        package main
        import ("math/rand"; "os")
        func a[T any](items []T) T { return items[rand.Intn(len(items))] }
        func b[T any](items []T) T { return items[rand.Intn(len(items))] }
        func main() { if os.Args[1] == "a" { a([]int{}) } else { b([]int{}) } }""",
}
COMPILERS = {"rs": ["rustc", "-o", "twins"], "go": ["go", "build", "-o", "twins"]}


@pytest.mark.parametrize("file", TWINS)
def test_an_entry_survives_an_edit_and_covers_no_similar_bug(project, file):
    compiler = COMPILERS.get(file.split(".")[1])

    def program(argument, blank_lines=0):
        path = project.write(file, "\n" * blank_lines + dedent(TWINS[file]))
        if compiler:
            subprocess.run([*compiler, file], cwd=project.directory, check=True)
        command = ["./twins"] if compiler else [sys.executable, str(path)]
        return {"name": "app", "run": [*command, argument]}

    text, _ = bug(project, program("a"), code=5, servers=0)
    accept = [{"property": "program", "behavior": text, "reason": "known"}]
    for argument, code in [("a", 0), ("b", 5)]:
        project.scenario(program(argument, blank_lines=3), servers=0, accept=accept)
        project.zabsim("run", "app.toml", code=code)


def test_an_entry_of_an_earlier_release_matches_and_warns_if_it_covers_several_bugs(project):
    source = "import os\nif os.urandom(1)[0] % 2:\n    {}['a']\n{}['b']"
    accept = [{"property": "program", "behavior": "app failed with KeyError in `<module>`",
               "reason": "known"}]
    project.scenario(from_file(project, source, copies=1), accept=accept)
    project.zabsim("campaign", "app.toml", "--seeds", "1..8", "--out", "found")
    assert "entry covers 2 bugs" in (project.directory / "found/summary.txt").read_text()


def test_source_lines_have_no_secrets(project):
    project.write(".env", "DB_PASSWORD=correct-horse\n")
    program = from_file(project, "password = 'correct-horse'\n{}['owner']", copies=1)
    program["environment"] |= {"PASSWORD": "{variable:DB_PASSWORD}"}
    variables = {"DB_PASSWORD": {"dotenv": ".env"}}
    _, explanation = bug(project, program, code=5, variables=variables)
    assert "password = '***" in explanation and "horse" not in explanation


def test_an_entry_with_only_a_circumstance_covers_no_programming_error(project):
    source = """
        import os
        def step(zk, second):
            if not fresh and os.urandom(1)[0] % 2:
                raise RuntimeError('the lease ran out')
            if not fresh:
                raise {other}('the session is gone')
        run(step)"""
    accept = [{"property": "program", "when": "app lost its session", "reason": "known"}]
    for other, code, expected in [
        ("ValueError", 0, "entry covers 2 bugs"), ("IndexError", 5, "failed with IndexError"),
    ]:
        program = from_file(project, source.format(other=other), copies=1)
        project.scenario(program, servers=1, fault=[EXPIRE_ALL], accept=accept)
        out = f"found-{code}"
        project.zabsim("campaign", "app.toml", "--seeds=1..8", "--out", out, "--no-shrink",
                       code=code)
        assert expected in (project.directory / out / "summary.txt").read_text()


def test_verify_excuses_another_bug_only_if_the_campaign_had_it(project):
    source = """
        import os
        def step(zk, second):
            if not fresh and not second:
                if os.urandom(1)[0] % 2:
                    {first}
                if os.urandom(1)[0] % 2:
                    [][0]
        run(step)"""
    program = from_file(project, source.format(first="{}['a']"), copies=1)
    project.scenario(program, servers=1, fault=[EXPIRE_ALL])
    project.zabsim("campaign", "app.toml", "--seeds=1..12", "--no-shrink", "--out=found", code=5)
    summary = json.loads((project.directory / "found/summary.json").read_text())
    (saved,) = [entry["saved"] for entry in summary["failures"] if "KeyError" in entry["message"]]
    verify = ["verify", f"found/{saved}", "--runs", "4"]
    assert "NOT FIXED" in project.zabsim(*verify, code=1)
    from_file(project, source.format(first="None.a"), copies=1)
    assert "this failure is new" in project.zabsim(*verify, code=6)
    from_file(project, source.format(first="pass"), copies=1)
    assert re.search("fixed: .* failed in another way", project.zabsim(*verify))


def test_each_entry_has_its_own_report_with_the_code(project):
    source = "import os\nos.urandom(1)[0] % 2 and {}['<b>'] or [][0]"
    project.scenario(from_file(project, source, copies=1))
    project.zabsim("campaign", "app.toml", "--seeds=1..8", "--no-shrink", "--out=found", code=5)
    project.zabsim("report", "found")
    pages = [page.read_text() for page in project.directory.glob("found/failures/*/report.html")]
    assert len(pages) == 2 and all("{}['&lt;b&gt;']" in page for page in pages)
    assert (project.directory / "found/report.html").read_text().count("/report.html") == 2


def test_verify_recognizes_a_bug_in_a_renamed_function(project):
    source = """
        import os
        def {name}(zk, second):
            fresh or second or os.urandom(1)[0] % 2 or {{}}['a']
        run({name})"""
    program = from_file(project, source.format(name="step"), copies=1)
    project.scenario(program, servers=1, fault=[EXPIRE_ALL])
    project.zabsim("campaign", "app.toml", "--seeds=1..8", "--no-shrink", "--out=found", code=5)
    from_file(project, source.format(name="tick"), copies=1)
    saved, = project.directory.glob("found/failures/*")
    assert "NOT FIXED" in project.zabsim("verify", str(saved), "--runs", "8", code=1)


def test_a_handled_exception_does_not_stand_for_a_later_exit(project):
    source = """
        import traceback
        def poll():
            raise ConnectionError()
        try:
            poll()
        except ConnectionError:
            traceback.print_exc()
        time.sleep(5)
        print('working\\n' * 12)
        sys.exit('fatal: ledger is damaged')"""
    text, explanation = bug(project, from_file(project, source, copies=1), code=5)
    assert "ledger is damaged" in text and "may contain several bugs" in explanation


@pytest.mark.parametrize("line", ["FATAL {}", '{{"severity":"FATAL","text":"{}"}}'])
def test_an_accepted_line_does_not_cover_the_next_one(project, line):
    def program(*messages):
        script = "".join(f"echo '{line.format(message)}'; " for message in messages) + "sleep 99"
        return {"name": "app", "run": ["sh", "-c", script], "expect": [{"never_prints": "FATAL"}]}
    text, _ = bug(project, program("cache is cold"), servers=0)
    accept = [{"property": "never-prints:app", "behavior": text, "reason": "known"}]
    project.scenario(program("cache is cold", "ledger is damaged"), servers=0, accept=accept)
    assert "ledger is damaged" in project.zabsim("run", "app.toml", code=1)


def test_a_line_shows_the_threads_that_wait_in_a_library(project):
    project.write("site-packages/client.py", "def call(lock):\n    lock.acquire()\n")
    source = f"""
        import threading
        sys.path.append({str(project.directory / "site-packages")!r})
        import client
        def request(lock):
            lock.acquire(), client.call(lock)
        threading.Thread(target=request, args=[threading.Lock()]).start()
        time.sleep(3)
        print('FATAL a request hangs')
        time.sleep(99)"""
    program = from_file(project, source, copies=1, expect=[{"never_prints": "FATAL"}])
    _, explanation = bug(project, program)
    assert "and in another thread\n    in `call` (client.py:2)" in explanation
