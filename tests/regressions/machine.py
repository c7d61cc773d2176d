"""Disturbs a zabsim process that a test has started, and only that process and its descendants."""

import contextlib
import os
import subprocess
import time
from pathlib import Path

import pytest


def start(project, *arguments):
    variables = {"PATH": "/nonexistent", "XDG_CACHE_HOME": str(project.directory / "cache")}
    return subprocess.Popen(
        [*project.command, *arguments], cwd=project.directory, env=variables, text=True,
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        start_new_session=True,
    )


def children(pid):
    found = []
    with contextlib.suppress(OSError):
        for file in Path(f"/proc/{pid}/task").glob("*/children"):
            found += map(int, file.read_text().split())
    return found


def descendants(pid):
    return [it for child in children(pid) for it in [child, *descendants(child)]]


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def wait_for(process, condition):
    """Return the first true result of `condition`, which must come before `process` exits."""
    while not (result := condition()):
        assert process.poll() is None, process.communicate()[0]
        time.sleep(0.001)
    return result


@contextlib.contextmanager
def private_disk(project, name, options, then=":"):
    """Give each command a tmpfs of its own at `name`. `tmp` becomes TMPDIR."""
    for directory in [name, "tmp"]:
        (project.directory / directory).mkdir(exist_ok=True)
    script = f"export PATH=/usr/bin:/bin TMPDIR=$PWD/tmp; mount -t tmpfs -o {options} none {name}"
    prefix = ["/usr/bin/unshare", "-rm", "/bin/sh", "-c"]
    if subprocess.run([*prefix, script], cwd=project.directory, check=False).returncode:
        pytest.skip("this machine allows no mount namespace")
    command = project.command
    script += f'; PATH=/nonexistent "$@"; code=$?; {then}; exit $code'
    project.command = [*prefix, script, "sh", *command]
    yield
    project.command = command
