"""Runs a scenario's programs without zabsim, with three real ZooKeeper servers and one restart.

The cluster has its own namespaces, whose only network interface is loopback. Each host is a
loopback address and a subdirectory of the working directory.
"""

import os
import re
import subprocess
import sys
import time
import tomllib
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import usage
from systems import ONE_RESTART, ROOT, SYSTEMS, ZOOKEEPER, seconds

sys.path.append(str(Path(__file__).resolve().parents[3] / "tests/xtask/scripts"))
from tasklib.servers import server_mode

SUPPORTED = ("kafka", "patroni")
COMMAND = ["unshare", "--map-root-user", "--net", "--ipc", "--mount", sys.executable, __file__]
TIMEOUT_S = 300

# A `[[program]]` table.
Program = dict[str, Any]


def zookeeper(tick_s: int) -> Program:
    settings = [f"tickTime={1000 * tick_s}", "initLimit=10", "syncLimit=5", "dataDir=data",
                "clientPort=2181", "clientPortAddress={name}", "admin.enableServer=false",
                *(f"server.{index}=127.0.1.{index}:2888:3888" for index in (1, 2, 3))]
    return {
        "name": "zookeeper",
        "copies": 3,
        "run": ["java", "@{here}/examples/jvm.options", "-Xmx256m", "-cp", f"{ZOOKEEPER}/*",
                "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg"],
        "files": {"data/myid": "{host.index}", "zoo.cfg": "\n".join(settings)},
    }


class Host:
    def __init__(self, program: Program, index: int, addresses: dict[str, list[str]]) -> None:
        self.program, self.index, self.addresses = program, index, addresses
        self.address = addresses[program["name"]][index - 1]
        self.directory = Path(f"{program['name']}-{index}").resolve()
        self.log = self.directory / "output.txt"
        self.directory.mkdir()
        for name, source in program.get("files", {}).items():
            text = source if isinstance(source, str) else (ROOT / source["template"]).read_text()
            (self.directory / name).parent.mkdir(exist_ok=True)
            # A simulated host has its own /tmp, where PostgreSQL creates its socket.
            text = text.replace(": /tmp", f": {self.directory}")
            (self.directory / name).write_text(self.expand(text))
        for volume in program.get("volumes", []):
            Path(volume).mkdir(exist_ok=True)
            (self.directory / volume).symlink_to(Path(volume).resolve())

    def expand(self, text: str) -> str:
        values = {"{here}": str(ROOT), "{name}": self.address, "{host.index}": str(self.index),
                  "{servers}": "{hosts:zookeeper:2181}"}
        for placeholder, value in values.items():
            text = text.replace(placeholder, value)
        return re.sub(r"\{hosts:(\w+)(:\d+|)\}",
                      lambda it: ",".join(host + it[2] for host in self.addresses[it[1]]), text)

    def start(self) -> None:
        executable, *arguments = map(self.expand, self.program["run"])
        variables = {"HOME": str(self.directory), "PYTHONUNBUFFERED": "1"}
        variables |= self.program.get("environment", {})
        # PostgreSQL refuses to run as root.
        command: usage.Command = [
            "unshare", "--map-user=nobody", "env",
            *(f"{name}={self.expand(value)}" for name, value in variables.items()),
            ROOT / executable if "/" in executable else executable, *arguments,
        ]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log,
                                            env={"PATH": os.environ["PATH"]})

    def crash(self) -> None:
        """Kill the host's processes, including daemons that have left its process group."""
        pids = []
        for pid in usage.descendants():
            with suppress(OSError):
                if Path(f"/proc/{pid}/cwd").readlink().is_relative_to(self.directory):
                    pids.append(pid)
        usage.kill(pids)
        self.process.wait()
        # PostgreSQL does not start while its predecessor is a zombie.
        for pid in pids:
            with suppress(ChildProcessError):
                os.waitpid(pid, 0)

    def is_ready(self) -> bool:
        if "ready" in self.program:
            return bool(re.search(self.program["ready"]["line"], self.log.read_text(), re.M))
        return server_mode((self.address, 2181), timeout_s=5) is not None


def supervise(hosts: list[Host], is_done: Callable[[], bool]) -> None:
    """Restart hosts that exit until `is_done`, as the scenario specifies.

    Kafka exits if it starts before the session of its previous process has expired.
    """
    deadline = time.monotonic() + TIMEOUT_S
    exited_at: dict[Host, float] = {}
    while not is_done():
        if (now := time.monotonic()) > deadline:
            sys.exit(f"error: the cluster was not ready after {TIMEOUT_S} s")
        for host in hosts:
            if host.process.poll() is None:
                continue
            if "restart" not in host.program:
                sys.exit(f"error: a program exited\nhint: see {host.log}")
            if now - exited_at.setdefault(host, now) >= seconds(host.program["restart"]):
                del exited_at[host]
                print(f"{host.directory.name} exited and restarted")
                host.start()
        time.sleep(0.2)


def run(scenario: dict[str, Any]) -> None:
    programs = [zookeeper(seconds(scenario["tick"])), *scenario["program"]]
    addresses = {it["name"]: [f"127.0.{net}.{copy + 1}" for copy in range(it.get("copies", 1))]
                 for net, it in enumerate(programs, 1)}
    servers, nodes, writers, [check] = (
        [Host(it, copy + 1, addresses) for copy in range(it.get("copies", 1))] for it in programs
    )
    hosts: list[Host] = []
    for group in (servers, nodes, writers):
        for host in group:
            host.start()
        hosts.extend(group)
        supervise(hosts, lambda: all(map(Host.is_ready, hosts)))
    [(_, crash_percent, down_percent)] = ONE_RESTART
    percent_s = seconds(scenario["duration"]) / 100
    end = time.monotonic() + 100 * percent_s
    time.sleep(crash_percent * percent_s)
    nodes[0].crash()
    time.sleep(down_percent * percent_s)
    nodes[0].start()
    supervise(hosts, lambda: time.monotonic() >= end and nodes[0].is_ready())
    check.start()
    if check.process.wait(TIMEOUT_S):
        sys.exit(f"error: the final check failed\nhint: see {check.log}")
    print(check.log.read_text().splitlines()[-1])


if __name__ == "__main__":
    if Path("/proc/self/uid_map").read_text().split()[2] != "1":
        sys.exit("error: not in a private namespace\nhint: use `cargo xtask bench-throughput`")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    # A killed PostgreSQL leaves its shared memory behind.
    subprocess.run(["mount", "-n", "-t", "tmpfs", "tmpfs", "/dev/shm"], check=True)
    usage.adopt_orphans()
    try:
        run(tomllib.loads(SYSTEMS[sys.argv[1]].scenario(None)))
    finally:
        usage.reap_all(timeout_s=0)
