"""Runs kube-apiserver and etcd on loopback. Without controllers or a kubelet, no pod starts."""

import http.client
import json
import secrets
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"
START_TIMEOUT_S = 180
# The API group and the resource of each kind that zabsim translates.
KINDS = {
    "ConfigMap": ("api/v1", "configmaps"),
    "DaemonSet": ("apis/apps/v1", "daemonsets"),
    "Deployment": ("apis/apps/v1", "deployments"),
    "Job": ("apis/batch/v1", "jobs"),
    "PersistentVolumeClaim": ("api/v1", "persistentvolumeclaims"),
    "Pod": ("api/v1", "pods"),
    "PodDisruptionBudget": ("apis/policy/v1", "poddisruptionbudgets"),
    "ReplicaSet": ("apis/apps/v1", "replicasets"),
    "Secret": ("api/v1", "secrets"),
    "Service": ("api/v1", "services"),
    "StatefulSet": ("apis/apps/v1", "statefulsets"),
}


@dataclass
class ApiServer:
    port: int
    token: str
    certificate: Path

    def request(self, path: str, body: str | None = None) -> tuple[int, Any]:
        """Send a GET, or a POST of the YAML in `body`. Return the status and the response."""
        context = ssl.create_default_context(cafile=self.certificate)
        connection = http.client.HTTPSConnection(HOST, self.port, context=context, timeout=60)
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/yaml"}
        try:
            method, data = ("GET", None) if body is None else ("POST", body.encode())
            connection.request(method, path, data, headers)
            response = connection.getresponse()
            return response.status, json.load(response)
        finally:
            connection.close()

    def create(self, kind: str, text: str, namespace: str) -> tuple[int, Any]:
        """Validate an object and fill in its defaults, like `kubectl create --dry-run=server`."""
        group, resource = KINDS[kind]
        query = "dryRun=All&fieldValidation=Strict"
        return self.request(f"/{group}/namespaces/{namespace}/{resource}?{query}", text)

    def is_ready(self) -> bool:
        try:
            return self.request("/api/v1/namespaces/default")[0] == 200
        except (OSError, ValueError):
            return False


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        servers = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(count)]
        return [server.getsockname()[1] for server in servers]


@contextmanager
def start(programs: Path) -> Iterator[ApiServer]:
    """Start both servers from the directory `programs`, and stop them afterward."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        log = stack.enter_context((directory / "log").open("w"))
        client_port, peer_port, port = free_ports(3)
        client, peer = (f"http://{HOST}:{number}" for number in (client_port, peer_port))
        server = ApiServer(port, secrets.token_hex(), directory / "apiserver.crt")
        (directory / "tokens").write_text(f"{server.token},test,test,system:masters\n")
        subprocess.run(["openssl", "genrsa", "-out", directory / "key"], check=True)
        etcd = [
            "--data-dir=etcd",
            f"--listen-client-urls={client}",
            f"--advertise-client-urls={client}",
            f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster=default={peer}",
        ]
        apiserver = [
            f"--etcd-servers={client}",
            f"--bind-address={HOST}",
            f"--advertise-address={HOST}",
            f"--secure-port={port}",
            "--endpoint-reconciler-type=none",
            "--cert-dir=.",
            "--anonymous-auth=false",
            "--token-auth-file=tokens",
            "--service-account-issuer=test",
            "--service-account-key-file=key",
            "--service-account-signing-key-file=key",
            "--service-cluster-ip-range=10.96.0.0/12",
            "--allow-privileged",
        ]
        processes = []
        for name, options in [("etcd", etcd), ("kube-apiserver", apiserver)]:
            command: list[str | Path] = [programs.resolve() / name, *options]
            process = subprocess.Popen(command, cwd=directory, env={}, stdout=log, stderr=log)
            stack.enter_context(process)
            stack.callback(process.kill)
            processes.append(process)
        deadline = time.monotonic() + START_TIMEOUT_S
        while not server.is_ready():
            if time.monotonic() > deadline or any(each.poll() is not None for each in processes):
                raise RuntimeError(f"the servers did not start:\n{(directory / 'log').read_text()}")
            time.sleep(0.5)
        # A pod needs this account, which a controller would create.
        server.request("/api/v1/namespaces/default/serviceaccounts", "metadata: {name: default}")
        yield server
