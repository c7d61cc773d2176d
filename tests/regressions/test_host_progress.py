"""A pytest host's reports of its progress detect early exits, and affect nothing else."""

import os
import subprocess
import sys

import pytest

EXIT = "ctypes.CDLL(None)._exit(0)"
EARLY = "exited before its function returned"


def run(directory, *command):
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def simulate(directory, *lines, program=""):
    (directory / "test_it.py").write_text("\n    ".join([
        "import contextlib, ctypes, os, zabsim\n"
        f"@zabsim.simulate(seeds=1, servers=1, faults='calm', duration='1s', program={program!r})\n"
        "def test_it():", *lines,
    ]))
    return run(directory, sys.executable, "-B", "-m", "pytest", "-p", "zabsim.pytest_plugin")


@pytest.mark.parametrize("lines, program, failure", [
    (["pass"], "expect = [{ prints = 'started' }]", "prints:host"),
    (["os.closerange(3, 64)", "[os.open('a', os.O_CREAT | os.O_RDWR) for _ in range(9)]"], "", ""),
    (["with contextlib.suppress(OSError): os.execv('/nonexistent', ['a'])", EXIT], "", EARLY),
])
def test_results(tmp_path, lines, program, failure):
    code, output = simulate(tmp_path, *lines, program=program)
    assert code == bool(failure) and failure in output, output


def test_an_early_exit_is_no_fix(tmp_path):
    simulate(tmp_path, "assert False")
    (saved,) = tmp_path.rglob("seed-1")
    source = tmp_path / "test_it.py"
    flawed = source.read_text()
    for body, expected in [(EXIT, 6), ("pass", 0)]:
        source.write_text(flawed.replace("assert False", body))
        code, output = run(tmp_path, os.environ["ZABSIM"], "verify", saved, "--runs=1")
        assert code == expected, output
