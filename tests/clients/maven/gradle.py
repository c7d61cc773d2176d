"""Tests the Gradle build of examples/junit against the installed artifact."""

import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import project

VERSION = "9.3.1"
PROJECT = project.OUT / "gradle"
JVM_OPTIONS = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx512m"


def executable() -> str | Path:
    """Return Gradle from the PATH, or install it from conda-forge. Debian's is too old."""
    if found := shutil.which("gradle"):
        return found
    prefix = project.TARGET / f"gradle-{VERSION}"
    if not (prefix / "bin/gradle").exists():
        if not shutil.which("micromamba"):
            raise SystemExit("error: cannot find Gradle\n"
                             "hint: put gradle or micromamba on the PATH")
        subprocess.run(["micromamba", "create", "--yes", "--quiet", "--no-deps", "--prefix", prefix,
                        "--channel", "conda-forge", f"gradle={VERSION}"], check=True)
    return prefix / "bin/gradle"


def gradle(line: str, passes: bool) -> str:
    """Run a line of the form `[NAME=VALUE...] gradle ARGUMENT...`, and return its output."""
    words = shlex.split(line)
    at = words.index("gradle")
    variables = dict(word.split("=") for word in words[:at])
    home = os.environ.get("GRADLE_USER_HOME", str(project.TARGET / "gradle-home"))
    command = [executable(), "--no-daemon", "--console=plain", "--max-workers=1",
               f"-Dorg.gradle.jvmargs={JVM_OPTIONS}", *words[at + 1:]]
    return project.build(PROJECT, command, passes, GRADLE_USER_HOME=home,
                         GRADLE_OPTS=JVM_OPTIONS, **variables)


def check() -> None:
    project.create(PROJECT)
    output = gradle("gradle test", passes=False)
    first = project.take_trace_hash(output)
    line = re.findall(r"reproduce with: (.+)", output)[0]
    assert project.take_trace_hash(gradle(line, passes=False)) == first

    project.fix_lock(PROJECT)
    seed = int(re.findall(r"ZABSIM_SEED=(\d+)", line)[0])
    for last, runs in ((seed, True), (seed, False), (seed + 1, True)):
        output = gradle(f"ZABSIM_SEEDS={seed}..{last} gradle test", passes=True)
        assert ("zabsim: LockTest.oneHolderAtATime" in output) == runs, output
    output = gradle(f"ZABSIM_FOR=1s ZABSIM_SEEDS={seed}..{seed + 1} gradle test", passes=True)
    assert "zabsim: LockTest.oneHolderAtATime" in output, output

    project.replace(PROJECT / "build.gradle", "id 'java'", "id 'java'\nid 'jacoco'")
    with (PROJECT / "build.gradle").open("a") as file:
        file.write("jacocoTestReport.reports.xml.required = true\n")
    gradle(f"gradle test jacocoTestReport -DZABSIM_SEED={seed}", passes=True)
    assert "tryAcquire" in project.covered_methods(
        PROJECT / "build/reports/jacoco/test/jacocoTestReport.xml")
