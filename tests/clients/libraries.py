"""Runs go-zookeeper, aiozk and the newest Java client through a failover.

Each program takes the connection string, followed by a command that restarts all servers.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from common import BUILT, HERE, Ensemble

AIOZK = "0.32.0"
ZOOKEEPER = "3.9.6"
PLACE = BUILT / "clients-libraries"
JARS = BUILT / "zookeeper" / ZOOKEEPER
COMMANDS = {
    "go": [PLACE / "go-client"],
    "aiozk": [PLACE / "python/bin/python", HERE / "python/aiozk_failover.py"],
    "java-newest": ["java", "-cp", f"{JARS}/*", HERE / "java-newest/Failover.java"],
}
NAMES = list(COMMANDS)


def install(clients: list[str]) -> None:
    if "go" in clients:
        build = ["go", "build", "-buildvcs=false", "-o", PLACE / "go-client"]
        subprocess.run(build, cwd=HERE / "go", check=True)
    if "aiozk" in clients:
        venv = PLACE / "python"
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", venv], check=True)
        pip = [sys.executable, "-m", "pip", "--python", venv, "install", "--quiet"]
        subprocess.run([*pip, f"aiozk=={AIOZK}"], check=True)
    if "java-newest" in clients and not JARS.exists():
        if not shutil.which("mvn"):
            sys.exit("error: the java-newest client needs Maven\nhint: apt-get install maven")
        fetch = [HERE.parent / "servers/fetch", ZOOKEEPER]
        environment = os.environ | {"CARGO_TARGET_DIR": str(BUILT)}
        subprocess.run(fetch, env=environment, stdout=subprocess.DEVNULL, check=True)


def test(name: str) -> Callable[[Ensemble, Path], tuple[bool, str]]:
    def run(ensemble: Ensemble, out: Path) -> tuple[bool, str]:
        crash = ensemble.control('crash = "all"', 'unsynced = "kept"', 'for = "500ms"')
        with open(out / "client.txt", "w") as log:
            command = [*COMMANDS[name], ensemble.hosts, *crash]
            code = subprocess.run(command, stdout=log, stderr=log, timeout=120).returncode
        return code == 0, f"exit code {code}"

    return run
