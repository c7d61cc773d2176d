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

    Path("test_lock.py").write_text(re.sub(r".*# Bug.*\n", "", source))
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
    assert "ValueError: slow-reader got {a b}\n\\x3a:error::\\x1b[2J" in output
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
    assert "invalid range '7'" in run("pytest", "-k", "profile", code=1, ZABSIM_SEEDS="7")


def test_the_package_is_typed() -> None:
    assert (importlib.resources.files("zabsim") / "py.typed").is_file()
