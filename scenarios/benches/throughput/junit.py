"""Measures the CPU time that zabsim uses for the test in examples/junit, excluding Maven's."""

import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import usage
from systems import HERE, ROOT

MAVEN = ["env", "MAVEN_OPTS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC", "mvn", "-B", "-q"]


def replace(file: Path, old: str, new: str) -> None:
    text = file.read_text()
    assert text.count(old) == 1, f"{file} must contain {old} once"
    file.write_text(text.replace(old, new))


def create_project(directory: Path) -> Path:
    """Copy the example and fix its bug. It uses this checkout's artifact without installing it."""
    project, artifact = directory / "project", directory / "project/artifact"
    ignore = shutil.ignore_patterns("target", "binaries")
    shutil.copytree(ROOT / "examples/junit", project, ignore=ignore)
    shutil.copytree(ROOT / "sim/integrations/java", artifact, ignore=ignore)
    usage.measure([*MAVEN, "package"], artifact, directory)
    [jar] = artifact.glob("target/*.jar")
    end = "\n    </dependency>\n  </dependencies>"
    replace(project / "pom.xml", f"<scope>test</scope>{end}",
            f"<scope>system</scope><systemPath>{jar}</systemPath>{end}")
    replace(project / "src/main/java/Lock.java", "TimeUnit.SECONDS.sleep(seconds);",
            "disconnected.await(seconds, TimeUnit.SECONDS);")
    return project


def cpu_s(zabsim: Path, project: Path, seeds: int, directory: Path) -> float:
    for file in directory.glob("*.cpu"):
        file.unlink()
    wrapper = directory / "wrapper"
    wrapper.write_text(f"#!{sys.executable}\nimport sys\nsys.path.insert(0, {str(HERE)!r})\n"
                       f"import junit\njunit.wrap({str(zabsim)!r}, {str(directory)!r})\n")
    wrapper.chmod(0o755)
    command = [*MAVEN, "test", f"-DZABSIM={wrapper}", f"-DZABSIM_SEEDS=1..{seeds}"]
    usage.measure(command, project, directory)
    calls = [file.read_text() for file in directory.glob("*.cpu")]
    if not calls or not all(calls):
        raise usage.InvalidMeasurement("the test did not start zabsim, or killed its wrapper")
    return sum(map(float, calls))


def wrap(zabsim: str, directory: str) -> None:
    """Run zabsim with this process's arguments, and write its CPU seconds to a new file."""
    usage.adopt_orphans()
    with tempfile.NamedTemporaryFile("w", suffix=".cpu", dir=directory, delete=False) as file:
        process = subprocess.Popen([zabsim, *sys.argv[1:]])
        signal.signal(signal.SIGTERM, lambda *_: process.terminate())
        code = process.wait()
        usage.reap_all()
        file.write(str(usage.reaped_cpu_s()))
    sys.exit(code)
