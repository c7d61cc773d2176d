"""Checks that assertion values, skips, patches and coverage reach the simulated hosts."""

import json
import shutil
from pathlib import Path

import pytest
from test_simulate import assert_only_broken_tests_fail, printed, run

PRELUDE = """
import functools, time, zabsim
quick = functools.partial(zabsim.simulate, faults="calm", duration="2s", seeds=1, servers=0)
"""


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def run_source(source: str, *options: str, code: int) -> str:
    Path("test_it.py").write_text(PRELUDE + source)
    return run("pytest", *options, code=code)


def test_a_failed_assertion_shows_its_values() -> None:
    Path("test_helpers.py").write_text("def check(total):\n    assert total == 30\n")
    output = run_source("""
@quick()
def test_values():
    from test_helpers import check
    try:
        check(31)
    finally:
        assert [*range(50), "5%"] == [*range(50), "6%"]
""", code=1)
    assert "AssertionError: assert 31 == 30" in output
    assert "-  '6%']\n  +  '5%']" in output

    output = run("pytest", "--assert=plain", code=1)
    assert "31 == 30" not in output
    assert "--assert=plain" in printed("reproduce with", output)


def test_a_failure_travels_to_another_checkout(
    tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    output = run_source("@quick()\ndef test_total():\n    assert 31 == 30\n", code=1)
    replay = printed("replay with", output)
    other = tmp_path_factory.mktemp("other") / "checkout"
    monkeypatch.chdir(shutil.copytree(".", other, copy_function=shutil.copy))
    assert "same: " in run(*replay, code=0)

    source = Path("test_it.py")
    source.write_text(source.read_text().replace("31", "30"))
    assert "changed file" in run(*replay, code=4)
    run("zabsim", "run", f"{replay[-1]}/scenario.toml", code=0)


def test_a_skip_ends_its_run_and_hides_no_failure() -> None:
    output = run_source(r"""
import os, threading, unittest

@quick(endless=True, strict=True)
def test_skipped():
    import pytest
    threading.Thread(target=pytest.skip, args=["no\nGPU"]).start()
    time.sleep(999)

@quick()
def test_known_bug():
    import pytest
    pytest.xfail("known bug")

@quick(copies=2, program='restart = "60s"', endless=True)
def test_broken(host):
    if host.name == "host-1":
        raise KeyError
    time.sleep(1)
    raise unittest.SkipTest("too late")

@quick(seeds=2, program="copy_on_write = false")
def test_one_seed_skips():
    token = os.urandom(8).hex()
    try:
        os.symlink(token, __file__ + ".first")
    except FileExistsError:
        pass
    if os.readlink(__file__ + ".first") == token:
        raise unittest.SkipTest("unlucky")
""", "-rA", code=1)
    assert "1 failed, 1 passed, 1 skipped, 1 xfailed" in output
    assert "FAILED test_it.py::test_broken" in output
    assert "SKIPPED [1] test_it.py:7: no GPU" in output
    assert "skipped 1 of 2 seeds: unlucky" in output


def test_a_patch_passes_its_mock_to_the_host() -> None:
    output = run_source("""
import os
from unittest import mock

@quick()
@mock.patch("os.getlogin")
@mock.patch.multiple("os", ctermid=mock.DEFAULT)
def test_arguments(getlogin, host, ctermid):
    os.getlogin(os.ctermid)
    getlogin.assert_called_once_with(ctermid)

@mock.patch("os.getlogin")
def background(getlogin):
    os.getlogin()
    getlogin.assert_called_once()

@quick(hosts={background: 1})
def test_background():
    pass

@mock.patch("os.getlogin", lambda: "me")
class TestPatched:
    @quick()
    def test_broken(self):
        pass
""", code=1)
    assert "1 failed, 2 passed" in output
    assert "move it below @zabsim.simulate" in output


APPLICATION = """
import threading

def numbers(limit):
    for number in range(limit):
        yield number

def work(limit):
    if next(pending := numbers(limit)) + next(pending) > 5:
        print("never")
    try:
        1 / 0
    except ZeroDivisionError:
        kept.append(pending)

def start():
    thread = threading.Thread(target=work, args=[3])
    thread.start()
    thread.join()

kept = []
"""


@pytest.mark.parametrize("options", [["--cov=app", "--cov-branch"], ["--cov"]])
def test_a_killed_host_has_the_same_coverage_as_a_plain_test(options: list[str]) -> None:
    Path("app.py").write_text(APPLICATION)
    Path(".coveragerc").write_text("[run]\nrelative_files = true\nomit = test_*\n")
    reports = []
    for test in ["plain", "simulated"]:
        run_source("""
import app

def test_plain():
    app.start()

@quick(endless=True)
def test_simulated(host):
    with host.claim("role"):
        app.start()
        time.sleep(999)
""", "-k", test, "--cov-report=json", *options, code=0)
        reports.append(json.loads(Path("coverage.json").read_text())["files"])
    assert reports[1]["app.py"]["missing_lines"] == [10]
    assert reports[0] == reports[1]


def test_warning_filters_apply_on_the_hosts() -> None:
    Path("pytest.ini").write_text("[pytest]\nfilterwarnings = error::FutureWarning\n")
    output = run_source("""
import pytest, warnings

@pytest.mark.parametrize("kind", [FutureWarning, UserWarning, DeprecationWarning])
@pytest.mark.filterwarnings("error::DeprecationWarning")
@quick()
def test_broken(kind):
    warnings.warn("old", kind)

@pytest.mark.filterwarnings("ignore:old")
@quick()
def test_ignored():
    warnings.warn("old", FutureWarning)
""", "-rA", "-Werror:old:UserWarning", code=1)
    assert_only_broken_tests_fail(output, 4)
    assert "-Werror:old:UserWarning" in printed("reproduce with", output)


def test_native_exits_fail_and_discarded_failures_warn() -> None:
    output = run_source("""
import ctypes, os, sys, threading

@quick()
def test_broken_exit():
    ctypes.CDLL(None).exit(0)

@quick(endless=True)
def test_broken_raw_exit():
    ctypes.CDLL(None)._exit(0)

@quick()
def test_exec():
    os.execlp("true", "true")

@quick(program="expect = [{ prints = '^done$' }]")
def test_redirected_output():
    print("done", end="")
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)

@quick()
async def test_discarded():
    import asyncio
    threading.Thread(target=sys.exit, args=[1]).start()
    threading.Thread(target=lambda: sys.exit(0)).start()
    await asyncio.gather(throw(KeyError), return_exceptions=True)

@quick()
async def test_broken_gather():
    import asyncio
    await asyncio.gather(throw(AssertionError), return_exceptions=True)

async def throw(error):
    raise error
""", "-rA", code=1)
    assert_only_broken_tests_fail(output, 6)
    assert "exited before its function returned" in output
    assert output.count("Warning: a thread raised SystemExit") == 1


def test_the_autouse_fixture_of_an_installed_plugin_gives_no_warning() -> None:
    metadata = Path("packages/loops-1.0.dist-info")
    metadata.mkdir(parents=True)
    (metadata / "METADATA").write_text("Name: loops\nVersion: 1.0\n")
    (metadata / "entry_points.txt").write_text("[pytest11]\nloops = loops\n")
    fixture = "import pytest\n@pytest.fixture(autouse=True)\ndef {}(): pass\n"
    Path("packages/loops.py").write_text(fixture.format("loop_policy"))
    Path("conftest.py").write_text(fixture.format("own"))
    Path("test_it.py").write_text(PRELUDE + "@quick()\ndef test_it(): pass")
    output = run("pytest", code=0, PYTHONPATH="packages")
    assert "loops-1.0" in output and "do not affect the hosts: own\n" in output
