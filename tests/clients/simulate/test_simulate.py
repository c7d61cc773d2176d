"""Runs pytest on small projects that use `@zabsim.simulate`, as a user would."""

import importlib.resources
import json
import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest

GUIDE = Path(__file__).resolve().parents[3] / "docs/guides/pytest.md"
PRELUDE = """
import functools, threading, time
import pytest, zabsim
quick = functools.partial(zabsim.simulate, faults="calm", duration="2s", seeds=1)
"""


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def run(*command: str, code: int, **variables: str) -> str:
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


def run_source(source: str, *options: str, code: int, **variables: str) -> str:
    Path("test_it.py").write_text(PRELUDE + source)
    return run("pytest", *options, code=code, **variables)


def printed(label: str, output: str) -> list[str]:
    return shlex.split(re.findall(f"^{label}: (.*)", output, re.M)[0])


def test_the_guide_finds_reproduces_and_fixes_a_flawed_lock() -> None:
    source = re.findall(r"`test_lock.py`:\s+```python\n(.*?)```", GUIDE.read_text(), re.S)[0]
    assert len(source.splitlines()) <= 15
    Path("test_lock.py").write_text(source)
    output = run("pytest", code=1)
    assert 'both hold "lock"' in output
    explain = printed("explain with", output)
    assert "one-holder" in subprocess.run(explain, capture_output=True, text=True).stdout
    assert printed("replay with", output) == ["zabsim", "replay", explain[-1]]
    assert printed("debug with", output) == ["zabsim", "debug", explain[-1]]
    assert "test_lock.py" in Path(explain[-1], "hosts/_stacks.txt").read_text()
    report = Path(explain[-1], "run.json")
    first = json.loads(report.read_text())
    report.unlink()

    variable, *command = printed("reproduce with", output)
    seed = variable.removeprefix("ZABSIM_SEED=")
    run(*command, code=1, ZABSIM_SEED=seed)
    assert json.loads(report.read_text())["trace_hash"] == first["trace_hash"]

    regression = f"def test_fixed(): zabsim.verify({explain[-1]!r})"
    assert "NOT FIXED" in run_source(regression, "test_it.py", code=1)
    Path("test_it.py").unlink()

    Path("test_lock.py").write_text(re.sub(r".*# Bug.*\n", "", source))
    # The fix removes the delete request, so a fault at that request leaves the verdict undecided.
    verify = ["zabsim", "verify", explain[-1], "--runs=1", "--json"]
    verified = json.loads(subprocess.run(verify, capture_output=True).stdout)
    assert verified["runs"] > 0 and verified["violation"] is None
    run("pytest", code=0, ZABSIM_SEEDS=f"1..{max(int(seed), int(os.environ['FIXED_SEEDS']))}")


def test_failures_show_the_traceback_of_the_right_host() -> None:
    output = run_source(r"""
def slow_reader(host, size):
    raise ValueError(f"{host.name} got {size}\n::error::\x1b[2J")

@pytest.mark.parametrize("size", ["{a b}"])
@quick(hosts={slow_reader: 1}, seeds=[7])
def test_hosts():
    pass

class TestGroup:
    @quick()
    async def test_async(self, host):
        assert host.connect == "nowhere"

@quick()
def test_thread():
    threading.Thread(target=lambda: 1 / 0).start()

@quick(program="user = 7")
async def test_task():
    import asyncio, os
    async def fail():
        raise KeyError(f"task of user {os.getuid()}")
    asyncio.ensure_future(fail())
    await asyncio.sleep(1)
""", "--import-mode=importlib", code=1)
    assert "4 failed" in output
    assert "KeyError: 'task of user 7'" in output
    assert re.search(r'slow-reader failed at .*\nTraceback.*\n.*test_it.py", line 7', output)
    assert "ValueError: slow-reader got {a b}\n∷error::␛[2J" in output
    assert "ZABSIM_SEED=7 pytest 'test_it.py::test_hosts[{a b}]'" in output
    assert 'assert host.connect == "nowhere"' in output
    assert "ZeroDivisionError" in output


def test_a_function_must_return_and_claims_must_not_overlap() -> None:
    output = run_source("""
@quick()
def test_blocks():
    threading.Event().wait()

@quick(copies=2)
def test_nested_claim(host):
    time.sleep(1 if host.name == "host-2" else 0)
    with host.claim("role"):
        with host.claim("role"):
            pass
        time.sleep(2)

@quick(environment={"DELAY": "1"}, scenario='''
[[fault]]
at = "1s"
do = { client_crash = "host" }
for = "100ms"
''')
def test_restarts():
    import os
    if not os.path.exists("started"):
        open("started", "w").close()
        os.sync()
        threading.Event().wait()
    time.sleep(int(os.environ["DELAY"]))
""", "-rA", code=1)
    assert "FAILED test_it.py::test_blocks" in output
    assert 'both hold "role"' in output
    assert "PASSED test_it.py::test_restarts" in output


def test_invalid_tests_fail_with_the_cause() -> None:
    output = run_source("""
@zabsim.simulate
def test_fixture(tmp_path): pass

@pytest.mark.parametrize("value", [lambda: 1])
@quick()
def test_parameter(value): pass

@quick(seeds=0)
def test_no_seeds(): pass

@quick(faults="stormy")
def test_profile(): pass
""", code=1)
    assert "4 failed" in output
    for cause in ['the fixture "tmp_path"', 'the parameter "value"', "no seeds", "stormy"]:
        assert re.search(f"^error: .*{cause}", output, re.M), output
    assert "invalid seed range" in run("pytest", "-k", "profile", code=1, ZABSIM_SEEDS="7")


def outcomes(output: str) -> dict[str, str]:
    """Return the outcome of each test in the output of `pytest -rA`."""
    found = re.findall(r"^(PASSED|FAILED|ERROR) \S*::test_(\S+)", output, re.M)
    return {name: outcome for outcome, name in found}


def assert_only_broken_tests_fail(output: str, count: int) -> None:
    found = outcomes(output)
    wanted = {name: "FAILED" if name.startswith("broken") else "PASSED" for name in found}
    assert found == wanted and len(found) == count, output


def test_a_host_must_not_exit_before_its_function_returns() -> None:
    output = run_source("""
import os, signal, sys

@pytest.mark.parametrize("leave", ["sys.exit()", "os._exit(0)"])
@quick()
def test_broken_exit(leave):
    eval(leave)

@quick(endless=True)
async def test_broken_endless():
    sys.exit(0)

@quick(scenario='[[fault]]\\nat = "1s"\\ndo = { restart = "host" }')
def test_children_and_signal_handlers_may_exit():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    for leave in (os._exit, sys.exit):
        if not os.fork():
            leave(0)
        assert os.wait()[1] == 0
    time.sleep(2)
""", "-rA", code=1)
    assert_only_broken_tests_fail(output, 4)
    assert "exited before its function returned" in output


def test_a_claim_must_be_entered() -> None:
    output = run_source("""
@quick()
def test_broken_dropped(host):
    with host.claim("role"):
        pass
    host.claim("role")

@quick(endless=True)
def test_broken_kept(host):
    claim = host.claim('the "role"')
    time.sleep(999)

@quick()
def test_decorator(host):
    work = host.claim("role")(lambda: time.sleep(1))
    work()
    work()
""", "-rA", code=1)
    assert_only_broken_tests_fail(output, 3)
    assert re.search(r'test_it.py", line 10\nerror: the claim "role" was never entered', output)
    assert 'the claim "the "role"" was never entered' in output


def test_an_assertion_fails_the_test_even_if_a_library_catches_it() -> None:
    output = run_source("""
import concurrent.futures, logging, multiprocessing.pool, weakref

def wrong(*_):
    assert False, "wrong event"

def watch(host, callback):
    import kazoo.client
    client = kazoo.client.KazooClient(host.connect)
    client.start()
    client.exists("/a", callback)
    client.create("/a")
    time.sleep(1)

@quick()
def test_broken_watch(host):
    logging.disable()
    watch(host, wrong)

@quick()
def test_broken_future():
    concurrent.futures.ThreadPoolExecutor().submit(pytest.fail, "wrong result")

@quick()
def test_broken_pool():
    multiprocessing.pool.ThreadPool(1).apply_async(wrong).wait()

@quick()
def test_broken_finalizer():
    weakref.finalize(threading.Event(), wrong)

@quick()
def test_handled_by_the_test(host):
    try:
        wrong()
    except AssertionError:
        logging.exception("retrying")
    assert concurrent.futures.ThreadPoolExecutor().submit(lambda: 1 / 0).exception()
    watch(host, lambda event: 1 / 0)

@quick()
def test_broken_by_a_typo(host):
    watch(host, lambda event: event.typo)

@quick()
def test_broken_in_a_group(host):
    def in_group(_):
        raise ExceptionGroup("tasks", [ExceptionGroup("inner", [AssertionError()])])
    watch(host, in_group)
""", "-rA", code=1)
    assert_only_broken_tests_fail(output, 7)
    assert "AssertionError: wrong event" in output
    assert re.search(r"Warning: a callback raised ZeroDivisionError at test_it.py:\d+", output)


def test_a_stored_exception_fails_the_test_unless_it_is_retrieved() -> None:
    output = run_source("""
from concurrent.futures import FIRST_EXCEPTION, Future, ThreadPoolExecutor, wait
quick = functools.partial(quick, servers=0)
kept = []

def wrong(*_):
    assert False, "wrong result"

async def wrong_task():
    assert False, "wrong task"

@quick()
def test_broken_kept_until_exit():
    kept.append(ThreadPoolExecutor().submit(lambda: typo))
    time.sleep(1)
    wait(kept, return_when=FIRST_EXCEPTION)

@quick(endless=True)
def test_broken_dropped(host):
    ThreadPoolExecutor().submit(wrong)
    with host.claim("role"):
        time.sleep(999)

@quick()
def test_broken_own_loop():
    import asyncio
    async def main():
        asyncio.create_task(wrong_task())
        await asyncio.sleep(1)
    asyncio.run(main())

@quick()
async def test_broken_kept_task():
    import asyncio
    kept.append(asyncio.create_task(wrong_task()))
    await asyncio.sleep(1)

@quick(endless=True)
async def test_endless(host):
    import asyncio
    async def expected():
        raise KeyError
    never = [asyncio.create_task(wrong_task()), ThreadPoolExecutor().submit(wrong)]
    late = [asyncio.create_task(expected()), ThreadPoolExecutor().submit(lambda: 1 / 0)]
    await asyncio.sleep(1)
    assert late[0].exception() and late[1].exception()
    with host.claim("role"):
        await asyncio.sleep(999)

@quick()
def test_retrieved():
    import asyncio, multiprocessing.pool
    pool = ThreadPoolExecutor()
    async def wrapped():
        await asyncio.wrap_future(pool.submit(wrong))
    for retrieve in [
        lambda: pool.submit(wrong).result(),
        lambda: list(pool.map(wrong, range(3))),
        lambda: asyncio.run(wrapped()),
        lambda: multiprocessing.pool.ThreadPool(1).map(wrong, range(3)),
    ]:
        with pytest.raises(AssertionError):
            retrieve()
    # tenacity stores each failed attempt like this.
    attempt = Future()
    attempt.set_exception(AssertionError())
    assert attempt.exception()

@quick(scenario='[[fault]]\\nat = "1s"\\ndo = { restart = "host" }')
def test_restart_before_retrieval():
    import signal, sys
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    future = ThreadPoolExecutor().submit(lambda: [][0])
    time.sleep(2)
    assert future.exception()
""", "-rA", code=1)
    assert_only_broken_tests_fail(output, 7)
    assert "NameError: name 'typo'" in output and "no code retrieved this exception" in output
    assert sorted(re.findall(r"Warning: a task raised (.*), and no run", output)) == [
        "AssertionError at test_it.py:11", "AssertionError at test_it.py:14",
    ]


def test_an_assertion_in_a_child_process_fails_the_test() -> None:
    output = run_source("""
import multiprocessing

def wrong():
    assert False, "wrong child"

@pytest.mark.parametrize("method", ["fork", "spawn"])
@quick(servers=0)
def test_broken_child(method):
    multiprocessing.get_context(method).Process(target=wrong).start()

@quick(servers=0)
def test_other_exception():
    child = multiprocessing.get_context("fork").Process(target=lambda: 1 / 0)
    child.start()
    child.join()
""", "-rA", code=1)
    assert_only_broken_tests_fail(output, 3)
    assert output.count("\nAssertionError: wrong child") >= 2
    assert "Warning: a child process raised ZeroDivisionError at test_it.py:" in output


def test_setup_in_the_wrong_process_is_rejected_or_named() -> None:
    Path("conftest.py").write_text(
        "import pytest\n@pytest.fixture(autouse=True)\ndef of_the_project(): pass\n"
    )
    output = run_source("""
import os
from unittest import mock

class TestAutouse:
    @pytest.fixture(autouse=True, name="renamed")
    def prepare(self): pass

    @quick()
    def test_broken_autouse(self): pass

    @quick(ignore_fixtures=["renamed"])
    def test_ignored(self): pass

class TestSetup:
    def teardown_method(self): pass

    @quick()
    def test_broken_teardown(self): pass

@pytest.mark.usefixtures("monkeypatch")
@quick()
def test_broken_mark(): pass

@mock.patch("os.getcwd")
@quick()
def test_broken_patch(getcwd): pass

@mock.patch.dict(os.environ, MODE="a")
@quick()
def test_broken_dictionary(): pass

@pytest.mark.parametrize("mode", ["a"])
@quick(ignore_fixtures=["of_the_project"])
@mock.patch.dict(os.environ, MODE="a")
def test_inner_patch(mode):
    assert os.environ["MODE"] == mode
""", "-rA", code=1)
    assert_only_broken_tests_fail(output, 7)
    assert 'the fixture "renamed"' in output
    assert output.count("do not affect the hosts: of_the_project\n") >= 1
    assert "move it below @zabsim.simulate" in output


def test_a_pass_needs_something_to_be_tested() -> None:
    output = run_source("""
@quick(endless=True)
def test_broken_endless():
    time.sleep(999)

@quick(program="[[program.expect]]\\nsubmitted = 'a (?<item>.+)'\\nprocessed = 'b (?<item>.+)'")
def test_broken_property():
    pass

def background():
    time.sleep(999)

@pytest.mark.filterwarnings("ignore")
@zabsim.simulate(servers=0, seeds=2, hosts={background: 1}, strict=True)
def test_broken_before_any_fault():
    pass

@quick(servers=2)
def test_weak():
    pass
""", "-rA", code=1)
    assert_only_broken_tests_fail(output, 4)
    for problem in ["no host connected", "the property items:host", "in all 2 runs, no fault"]:
        assert f"\nerror: {problem}" in output
    assert "Warning: 2 voters" in output and "PytestWarning: no program connected" in output
    # A seed that the user chose is only a sample.
    assert "items:host" in run("pytest", "-k", "property", code=0, ZABSIM_SEED="1")

    (scenario,) = Path(".zabsim").glob("test-weak-*/scenario.toml")
    run("zabsim", "campaign", str(scenario), "--seeds", "1..2", "--jobs", "1", code=0)


def test_the_package_is_typed() -> None:
    assert (importlib.resources.files("zabsim") / "py.typed").is_file()


def test_a_time_limit_continues_with_a_campaign() -> None:
    source = """
@quick()
def test_it(host):
    import random
    value = random.random()
    assert value == FIRST
"""
    first = re.findall(r"assert (0\.\d+) ==", run_source(source.replace("FIRST", "2"), code=1))[0]
    output = run_source(source.replace("FIRST", first), code=1, ZABSIM_FOR="1h")
    replay = printed("replay with", output)
    assert "/campaign/failures/" in replay[-1]
    run(*replay, code=0)

    regression = f"def test_fixed(): zabsim.verify({replay[-1]!r})"
    run_source(source.replace("FIRST", "value") + regression, "-k", "test_fixed", code=0)
