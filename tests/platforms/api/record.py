"""Compare zabsim's translation with kube-apiserver and `docker-compose config`.

Installs both from conda-forge, records their schemas and their results for the cases in this
directory, and runs the tests in scenarios/compose/tests/platforms on that recording.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import apiserver
import schemas

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
INSTALLED = ROOT / "target/platforms/api"
SAMPLES = ROOT / "scenarios/compose/tests/platforms/recorded"
PACKAGES = ["kubernetes-server=1.34", "etcd", "docker-compose=5.5"]
# The generated values that differ between runs, each with a replacement.
GENERATED = [
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "00000000-0000-0000-0000-000000000000"),
    (r"\d{4}-\d\d-\d\dT[\d:]{8}Z", "2000-01-01T00:00:00Z"),
    (r"kube-api-access-\w{5}", "kube-api-access-bcdfg"),
]

Record = dict[str, Any]


def read_cases(name: str) -> Iterator[str]:
    """Yield the text of each case. kubernetes.txt describes the format."""
    template = "CASE"
    lines = (HERE / name).read_text().splitlines()
    text = "\n".join(line for line in lines if line and not line.startswith("#"))
    for entry in re.sub(r"\n +", " ", text).splitlines():
        if entry.startswith("> "):
            template = entry.removeprefix("> ")
        else:
            yield template.replace("CASE", entry).replace("\\n", "\n")


def ask_apiserver(server: apiserver.ApiServer, text: str) -> Record:
    kind = re.findall(r"kind: (\w+)", text)[0]
    namespace = [*re.findall(r"namespace: ([\w-]+)", text), "default"][0]
    status, response = server.create(kind, text, namespace)
    if status in (400, 422):
        return {"input": text, "rejection": shorten(response["message"])}
    if status != 201:
        raise RuntimeError(f"unexpected response to {text}: {response}")
    # `kubectl get` omits these too.
    response["metadata"].pop("managedFields", None)
    resolved = json.dumps(response)
    for pattern, replacement in GENERATED:
        resolved = re.sub(pattern, replacement, resolved)
    return {"input": text, "resolved": json.loads(resolved)}


def ask_compose(programs: Path, text: str) -> Record:
    with tempfile.TemporaryDirectory() as directory:
        command: list[str | Path] = [programs / "docker-compose", "-f", "-", "config"]
        result = subprocess.run(
            [*command, "--format=json"],
            input=text,
            cwd=directory,
            env={"HOME": directory, "COMPOSE_PROJECT_NAME": "demo"},
            capture_output=True,
            text=True,
        )
        output, errors = (each.replace(directory, ".") for each in (result.stdout, result.stderr))
    if result.returncode != 0:
        return {"input": text, "rejection": shorten(errors.splitlines()[-1])}
    return {"input": text, "resolved": json.loads(output)}


def shorten(message: str) -> str:
    return re.sub(r'^.*?(is invalid|handled as a \w+|validating -): ', "", message)[:120]


def write_lines(path: Path, records: Iterable[Record]) -> None:
    path.write_text("".join(json.dumps(each, separators=(",", ":")) + "\n" for each in records))


def record(programs: Path, out: Path) -> None:
    with apiserver.start(programs) as server:
        cases = read_cases("kubernetes.txt")
        write_lines(out / "kubernetes.jsonl", (ask_apiserver(server, text) for text in cases))
        (out / "kubernetes-schema.json").write_text(json.dumps(schemas.kubernetes(server)))
    cases = read_cases("compose.txt")
    write_lines(out / "compose.jsonl", (ask_compose(programs, text) for text in cases))
    (out / "compose-schema.json").write_text(json.dumps(schemas.compose(programs)))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--update", action="store_true", help="replace the samples that CI uses")
    arguments = parser.parse_args()
    programs, out = INSTALLED / "bin", INSTALLED / "recorded"
    if not (programs / "kube-apiserver").exists():
        create: list[str | Path] = ["micromamba", "create", "--yes", "--prefix", INSTALLED]
        subprocess.run([*create, "--quiet", "--channel", "conda-forge", *PACKAGES], check=True)
    out.mkdir(exist_ok=True)
    record(programs, out)
    if arguments.update:
        for file in out.glob("*.jsonl"):
            shutil.copy(file, SAMPLES)
    test = ["cargo", "test", "-p", "zabsim-compose", "--test=platforms", "--", "--include-ignored"]
    return subprocess.run(test, cwd=ROOT, env=os.environ | {"RECORDED": str(out)}).returncode


if __name__ == "__main__":
    sys.exit(main())
