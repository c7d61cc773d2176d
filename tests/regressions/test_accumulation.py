"""The hints about leaks, growth and bursts, and the warning about unchecked locks."""

import json
import re
from textwrap import dedent

import pytest
from images import KILL, fault
from raw_scenarios import script

PRELUDE = """\
import threading
from reconnecting import *
client, kept = Client(), []
def thread():
    threading.Thread(target=threading.Event().wait).start()
def descriptor():
    kept.append(open("/dev/null"))
def node():
    client.create("/n-", SEQUENTIAL)
def watch():
    kept.append(f"/absent-{len(kept)}")
    client.call(EXISTS, kept[-1], True)
"""
MOVE, EXPIRE = {"client_move": "app"}, {"client_expire": "app"}


def program(text, **keys):
    return script(PRELUDE + dedent(text), kind="service", **keys)


def run(project, *programs, faults=(), code=0):
    project.scenario(*programs, servers=1, duration="40s", fault=list(faults))
    return project.zabsim("run", "app.toml", code=code)


def hints(output):
    return set(re.findall(r"hints\.md#([a-z-]+)", output))


def moves(count):
    return [fault(MOVE, 4 * number) for number in range(1, count + 1)]


def leaking(action, pattern):
    """Return a program that calls `action` after the reconnections that `pattern` marks with 1."""
    return program(f"""
        turns = iter({pattern!r})
        client.repeat(reconnected=lambda _: next(turns) == "1" and {action}())
    """, hints="error")


@pytest.mark.parametrize("action", ["thread", "descriptor", "node"])
def test_an_uneven_leak_is_an_error(project, action):
    output = run(project, leaking(action, "110110110"), faults=moves(9), code=1)
    assert f"leaks {action}s: 9 reconnections added 6" in output


def test_a_pool_that_reconnections_fill_is_no_leak(project):
    output = run(project, leaking("thread", "111110000"), faults=moves(9))
    assert "Violation" not in output


def test_work_that_ends_with_the_faults_is_no_leak(project):
    work = program("client.repeat(lambda n: n < 72 and n % 3 == 0 and node())", hints="error")
    assert hints(run(project, work, faults=moves(9))) == set()


@pytest.mark.parametrize(
    ("condition", "action", "is_confirmed"),
    [("True", MOVE, True), ("is_new", EXPIRE, True), ("threading.active_count() < 3", MOVE, False)],
    ids=["move", "expiry", "pool"],
)
def test_a_suspected_leak_is_confirmed_by_repeating_its_fault(
    project, condition, action, is_confirmed
):
    app = program(f"client.repeat(reconnected=lambda is_new: {condition} and thread())")
    output = run(project, app, faults=[fault(action, 5), fault(action, 15)])
    assert hints(output) == ({"leak"} if is_confirmed else set())
    assert (f'`{next(iter(action))} = "app"` 8 times' in output) == is_confirmed
    project.zabsim("campaign", "app.toml", "--seeds=1..=2", "--jobs=1", "--out=all")
    summary = (project.directory / "all/summary.txt").read_text()
    assert summary.count("leaks threads") == is_confirmed


@pytest.mark.parametrize(("step", "message"), [
    ("thread()", r"threads, keeps adding 1[12]\d per minute"),
    ("descriptor()", r"reaches the usual ulimit -n \(1,024\) in about 7 min"),
    ("watch()", r"watches, keeps adding 1[12]\d per minute"),
    ("[it.call(PING) for it in kept], n % 4 or kept.append(Client())",
     r"sessions, keeps adding \d+ per minute, and reaches the default maxClientCnxns \(60\)"),
    ("node()", r"gains 1[12]\d per minute, and reaches jute.maxbuffer .* in about \d+ h"),
    ("client.create('/a'), client.call(SET, '/a', 'x' * 100 * n, -1)",
     r"reaches jute.maxbuffer \(1,048,575\) in about 8\d min"),
    ("print('x' * 10 * n)", "logs more and more"),
])
def test_steady_growth_is_a_warning(project, step, message):
    output = run(project, program(f"client.repeat(lambda n: ({step}))", hints="error"))
    assert re.search(f"(?m)^Warning +app: .*{message}.*#growth", output)


@pytest.mark.parametrize("step", [
    "n < 120 and (thread(), descriptor(), node(), watch())",
    "n < 135 and thread()",
    "int((n + 1) ** 0.5 * 4) > int(n ** 0.5 * 4) and descriptor()",
    "print('x' * 1000)",
    "client.create('/a'), client.call(SET, '/a', 'x' * 100 * (n % 50), -1)",
    "node(), n > 100 and client.call(DELETE, f'/n-{n - 100:010}', -1)",
], ids=["cache", "late-pool", "slowing", "log", "compacted", "queue"])
def test_bounded_use_is_no_growth(project, step):
    assert hints(run(project, program(f"client.repeat(lambda n: ({step}))"))) == set()


def test_a_queue_whose_consumer_has_exited_is_no_growth(project):
    consumer = script("Session(server).call(CHILDREN, '/', False)", name="consumer")
    assert hints(run(project, program("client.repeat(lambda n: node())"), consumer)) == set()


def test_growth_is_an_error_only_by_name_and_can_be_turned_off(project):
    text = "client.repeat(lambda n: node())"
    assert hints(run(project, program(text, hints="off"))) == set()
    assert "Violation  growth" in run(project, program(text, hints={"growth": "error"}), code=1)


RELOAD = """
    def reload(_):
        for _ in range(600):
            client.send(EXISTS, "/", False)
        client.wait()
    reload(True)
"""


def test_a_reload_after_each_reconnection_is_a_burst(project):
    app = program(RELOAD + "    client.repeat(reconnected=reload)", hints="error")
    output = run(project, app, faults=moves(3))
    assert re.search("burst of up to 600 requests in .* after 3 of its 3 reconnections", output)


def test_a_periodic_batch_is_no_burst(project):
    app = program(RELOAD + "    client.repeat(lambda n: n % 60 == 9 and reload(n))")
    assert hints(run(project, app, faults=moves(1))) == set()


@pytest.mark.parametrize("create", [
    "'/' + socket.gethostname(), EPHEMERAL", "'/member-', EPHEMERAL_SEQUENTIAL",
])
def test_a_host_does_not_compete_with_its_earlier_session(project, create):
    # The program gives up on its node, which is not the subject here.
    app = program(f"client.repeat(lambda n: n < 2 and client.create({create}))",
                  hints={"lost-ephemeral": "off"})
    assert "compete" not in run(project, app, faults=[fault(KILL, 5, 1)])


def test_two_sessions_of_one_host_can_compete(project):
    app = program("[it.create('/a', EPHEMERAL) for it in (client, Client())], client.repeat()")
    assert "mutual exclusion on /a," in run(project, app)


def test_a_declared_claim_needs_no_advice_even_if_it_is_never_held(project):
    claims = [{"what": "a", "from": "acquired"}]
    app = program("client.create('/a', EPHEMERAL)\nclient.repeat()", copies=2, claims=claims)
    project.scenario(app, servers=1)
    assert "compete" not in project.zabsim("run", "app.toml")


def test_similar_locks_share_a_warning(project):
    app = program("""
        import random
        path = f"/locks-{random.getrandbits(32)}"
        client.create(path, EPHEMERAL)
        Client().create(path, EPHEMERAL)
        client.repeat()
    """)
    project.scenario(app, servers=1)
    project.zabsim("campaign", "app.toml", "--seeds=1..=3", "--jobs=1", "--cold", "--out=all")
    warnings = json.loads((project.directory / "all/warnings.json").read_text())
    assert str(warnings).count("clients compete") == 1
