"""Builds scenarios whose programs use `raw_client`, on built-in or real servers."""

import shutil
import subprocess
from pathlib import Path
from textwrap import dedent

import pytest
from images import HERE, PYTHON

PRELUDE = "import socket, sys, time\nfrom raw_client import *\nserver = sys.argv[1].split(',')[0]\n"


def python(*arguments, **keys):
    """Return a job that runs this machine's Python with these arguments."""
    run = [str(PYTHON), "-SBu", *map(str, arguments)]
    environment = {"PYTHONPATH": str(HERE)}
    return {"name": "app", "kind": "job", "run": run, "environment": environment} | keys


def script(text, **keys):
    """Return a job that runs `text`, in which `server` is the first server's address."""
    return python("-c", PRELUDE + dedent(text), "{servers}", **keys)


def jars(release):
    """Download a release if necessary, and return its directory."""
    return subprocess.check_output([HERE.parent / "servers/fetch", release], text=True).strip()


def servers(release, count=1, **keys):
    """Return the scenario keys for the servers of a release, or of "built-in"."""
    if release == "built-in":
        return {"servers": count}
    return {"servers": count, "server": {"zookeeper": jars(release)} | keys}


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.slow)


def run_app(project, program, **keys):
    """Run a scenario that must pass, and return the program's output without the servers' logs."""
    java = Path(shutil.which("java")).resolve()
    project.command = ["/usr/bin/env", f"PATH={java.parent}", *project.command]
    project.timeout = 900
    project.run(program, **keys)
    return project.printed("app")
