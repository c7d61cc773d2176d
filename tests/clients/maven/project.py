"""Creates, builds and inspects copies of examples/junit, for both Maven and Gradle."""

import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from xml.etree import ElementTree

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
OUT = TARGET / "maven"


def create(directory: Path) -> None:
    shutil.copytree(ROOT / "examples/junit", directory,
                    ignore=shutil.ignore_patterns("target", "build", ".gradle"))


def build(directory: Path, command: list[str | Path], passes: bool, **variables: str) -> str:
    """Run a build tool, require the given outcome, and return its output."""
    path = [entry for entry in os.get_exec_path()
            if not any(Path(entry, tool).exists() for tool in ("cargo", "rustc", "zabsim"))]
    environment = {name: value for name, value in os.environ.items() if "ZABSIM" not in name}
    environment["PATH"] = os.pathsep.join(path)
    print(*command, flush=True)
    done = subprocess.run(command, cwd=directory, env=environment | variables, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert (done.returncode == 0) == passes, done.stdout
    return done.stdout


def replace(file: Path, old: str, new: str) -> None:
    text = file.read_text()
    assert text.count(old) == 1, f"{file} must contain {old} once"
    file.write_text(text.replace(old, new))


def fix_lock(directory: Path) -> None:
    replace(directory / "src/main/java/Lock.java", "TimeUnit.SECONDS.sleep(seconds);",
            "disconnected.await(seconds, TimeUnit.SECONDS);")


def take_trace_hash(output: str) -> str:
    """Return the trace hash of the run that the failure kept, and delete that run."""
    assert "one-holder" in output and "LockTest.java:" in output, output
    directory = Path(re.findall(r"saved run: (.+)", output)[0])
    for command in ("explain", "report", "replay", "debug"):
        assert f": zabsim {command} " in output, output
    trace_hash = json.loads((directory / "run.json").read_text())["trace_hash"]
    shutil.rmtree(directory)
    return str(trace_hash)


def check_travel(zabsim: Path, directory: Path, test: str) -> None:
    """Require that a test's failure reproduces in a copy of the project, even under a debugger."""
    with tempfile.TemporaryDirectory() as other:
        shutil.copytree(directory, other, copy_function=shutil.copy, dirs_exist_ok=True)
        (saved,) = Path(other, "target/zabsim", test).glob("seed-*")
        done = subprocess.run([zabsim.resolve(), "debug", saved, "--jdb"], cwd=other, input="",
                              capture_output=True, text=True)
    assert "identical to the saved one" in done.stderr, done.stderr


def covered_methods(report: Path) -> set[str]:
    """Return the names of the methods that ran, according to JaCoCo's XML report."""
    return {method.attrib["name"] for method in ElementTree.parse(report).iter("method")
            if method.find("counter[@type='METHOD'][@covered='1']") is not None}
