"""Runs the expansion and probe cases through Kubernetes' own Go packages. Needs Go."""

import contextlib
import json
import socket
import socketserver
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import expansion_cases
import probe_cases

LOOPBACK = "127.0.0.1"


def build(directory: Path) -> Path:
    """Build the program in ./kubelet, and return its path."""
    program = directory / "kubelet"
    subprocess.check_call(["go", "build", "-o", program], cwd=Path(__file__).parent / "kubelet")
    return program


def call(program: Path, command: str, **request: object) -> Any:
    text = json.dumps(request)
    return json.loads(subprocess.check_output([program, command], input=text, text=True))


def observe_expansion(program: Path) -> dict[str, str]:
    result = call(
        program,
        "expand",
        container=expansion_cases.container(),
        imported=expansion_cases.IMPORTED,
        resolved=expansion_cases.RESOLVED,
        services={"WEB_SERVICE_PORT": str(expansion_cases.SERVICE_PORT)},
    )
    count = len(expansion_cases.TEXTS)
    return expansion_cases.observations(
        env=[result["env"][f"TEXT_{index}"] for index in range(count)],
        command=result["command"][-count:],
        args=result["args"],
        probe=result["probe"][-count:],
    )


@contextlib.contextmanager
def listen(name: str, script: str, variables: dict[str, str]) -> Iterator[None]:
    """Run `script` for each connection to a new port, which is stored in `variables[name]`."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            environment = variables | {"LISTENER": name}
            command = ["/bin/busybox", "sh", "-c", script]
            subprocess.run(command, stdin=self.request, stdout=self.request, env=environment)

    with socketserver.ThreadingTCPServer((LOOPBACK, 0), Handler) as server:
        variables[name] = str(server.server_address[1])
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield
        finally:
            server.shutdown()


def observe_probe(program: Path, name: str, case: probe_cases.Case) -> dict[str, str]:
    with tempfile.TemporaryDirectory() as state, socket.socket() as closed:
        # A bound socket that does not listen refuses connections, and keeps its port reserved.
        closed.bind((LOOPBACK, 0))
        variables = {"HOST": LOOPBACK, "STATE": state, "CLOSED": str(closed.getsockname()[1])}
        with listen("PORT", case.script(), variables), listen("SECOND", case.script(), variables):
            container = {"startupProbe": case.probe(int(variables["PORT"]))}
            passed = call(program, "probe", container=container) in ("success", "warning")
        log = Path(state, "requests").read_text().splitlines()
    return probe_cases.observations(name, passed, log, variables)


def observe_probes(program: Path) -> dict[str, str]:
    found: dict[str, str] = {}
    for name, case in probe_cases.CASES.items():
        found |= observe_probe(program, name, case)
    return found
