"""Runs the processes of a replay: ZooKeeper servers, and the copies of programs.

Each host is a process group with its own directory. It is not sandboxed. Signals go only to a group
whose leader has not been reaped, so they cannot reach a process that reuses its ID.
"""

import asyncio
import math
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from scenario import Program, Scenario
from timeline import Timeline

sys.path.append(str(Path(__file__).resolve().parents[1] / "xtask/scripts"))
from tasklib.servers import server_mode

LOOPBACK = "127.0.0.1"


class Host:
    def __init__(self, name: str, out: Path, timeline: Timeline) -> None:
        self.name, self.directory, self.timeline = name, out / name, timeline
        self.directory.mkdir()
        self.command: list[str] = []
        self.environment = {"HOME": str(self.directory), "LANG": "C.UTF-8",
                            "PATH": os.environ["PATH"], "PYTHONUNBUFFERED": "1"}
        self.on_line: Callable[[str], None] = lambda line: None
        self.process: subprocess.Popen[bytes] | None = None
        self.output, self.partial_line = -1, b""
        self.pauses = self.crashes = 0
        self.resumed_s = -math.inf

    def start(self) -> None:
        if self.process or self.crashes:
            return
        self.process = subprocess.Popen(
            self.command, cwd=self.directory, env=self.environment, start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert self.process.stdout
        self.output, self.partial_line = self.process.stdout.fileno(), b""
        os.set_blocking(self.output, False)
        asyncio.get_running_loop().add_reader(self.output, self.read_output)
        if self.pauses:
            self.send(signal.SIGSTOP)

    def read_output(self) -> None:
        with suppress(BlockingIOError):
            while self.process and (data := os.read(self.output, 1 << 16)):
                *lines, self.partial_line = (self.partial_line + data).split(b"\n")
                for line in lines:
                    text = line.decode(errors="replace")
                    self.timeline.note(self.name, f"| {text}")
                    self.on_line(text)
            if self.process:
                asyncio.get_running_loop().remove_reader(self.output)

    def has_exited(self) -> bool:
        options = os.WEXITED | os.WNOHANG | os.WNOWAIT
        return bool(self.process and os.waitid(os.P_PID, self.process.pid, options))

    def send(self, number: signal.Signals) -> None:
        if self.process:
            os.killpg(self.process.pid, number)

    def kill(self) -> int | None:
        """Ends the process group, and returns its leader's exit code, or `None` if it had none."""
        self.send(signal.SIGKILL)
        process, self.process = self.process, None
        if not process:
            return None
        asyncio.get_running_loop().remove_reader(self.output)
        with process:
            return process.wait()

    def pause(self, change: int) -> None:
        """Starts (+1) or ends (-1) a pause. Pauses can overlap."""
        self.pauses += change
        self.resumed_s = self.timeline.now()
        self.send(signal.SIGSTOP if self.pauses else signal.SIGCONT)

    def crash(self, change: int) -> None:
        """Starts (+1) or ends (-1) a crash. The host restarts when the last one ends."""
        self.crashes += change
        if self.crashes:
            self.kill()
        else:
            self.start()


class Copy(Host):
    def __init__(self, name: str, program: Program, out: Path, timeline: Timeline) -> None:
        super().__init__(name, out, timeline)
        self.program = program
        self.session: int | None = None
        """The session of the latest handshake."""

    def configure(self, ports: list[int], here: Path, path: str) -> None:
        """Sets the command. `ports` lead to the servers, and `path` becomes PATH."""
        values = {"name": self.name, "here": str(here),
                  "servers": ",".join(f"{LOOPBACK}:{port}" for port in ports)}

        def expand(text: str) -> str:
            return re.sub(r"\{(name|here|servers)\}", lambda match: values[match[1]], text)

        self.command = [expand(word) for word in self.program.command]
        self.environment["PATH"] = path
        self.environment |= {key: expand(it) for key, it in self.program.environment.items()}


class Server(Host):
    def __init__(self, number: int, ports: list[int], out: Path, timeline: Timeline) -> None:
        super().__init__(f"s{number}", out, timeline)
        self.number = number
        self.client_port, self.quorum_port, self.election_port = ports

    def configure(self, scenario: Scenario, ensemble: list[Server], jars: Path) -> None:
        lines = [f"tickTime={round(scenario.tick_s * 1000)}", "initLimit=10", "syncLimit=5",
                 f"dataDir={self.directory}", "maxClientCnxns=0", "admin.enableServer=false",
                 f"clientPort={self.client_port}", f"clientPortAddress={LOOPBACK}"]
        if len(ensemble) > 1:
            # A member has no client address, because Curator would use it and bypass the proxy.
            lines += [f"server.{it.number}={LOOPBACK}:{it.quorum_port}:{it.election_port}"
                      for it in ensemble]
        (self.directory / "zoo.cfg").write_text("\n".join(lines) + "\n")
        (self.directory / "myid").write_text(str(self.number))
        self.command = [
            "java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
            # No JMX agent is configured, and this prevents a tool from starting one.
            "-XX:+DisableAttachMechanism", "-Dzookeeper.jmx.log4j.disable=true",
            "-Dzookeeper.extendedTypesEnabled=true", "-Dzookeeper.preAllocSize=64",
            f"-Dznode.container.checkIntervalMs={round(scenario.sweep_interval_s * 1000)}",
            "-cp", f"{jars}/*", "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg"]

    def mode(self) -> str | None:
        """Returns "leader", "follower" or "standalone", or `None` if the server is not serving."""
        if self.process and not self.pauses:
            return server_mode((LOOPBACK, self.client_port))
        return None
