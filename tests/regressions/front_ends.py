"""Builds behaviors/ for each front end, and gives the command that runs one behavior."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def tool(*command, cwd):
    return subprocess.run(command, cwd=cwd, check=True, stdout=subprocess.PIPE, text=True).stdout


class FrontEnd:
    # The exit code of a skipped test, and a pattern that only its output has.
    skipped = (0, "every run was skipped")
    # Whether a search continues after a failure, which is a released default.
    keeps_going = False

    def __init__(self, directory):
        self.directory = directory
        self.build()

    def build(self):
        pass

    def start(self, behavior, variables):
        environment = os.environ | {f"ZABSIM_{name}": it for name, it in variables.items()}
        return subprocess.Popen(
            self.command(behavior, variables), cwd=self.directory, text=True,
            env=environment | {"BEHAVIOR": behavior}, start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )

    def outcome(self, code, output):
        if code == self.skipped[0] and re.search(self.skipped[1], output):
            return "skipped"
        return "failed" if code else "passed"


class Command(FrontEnd):
    """The command has options instead of the variables, and only a campaign has a deadline."""

    skipped = (6, "every run was skipped")
    keeps_going = True

    def command(self, behavior, variables):
        claim = "[[program.claims]]\nwhat = 'x'\nfrom = '^a$'\nuntil = '^b$'"
        (self.directory / "test.toml").write_text(f"""
            name = "test"
            extends = "accepted.toml"
            servers = 1
            duration = "1s"
            random.profile = "calm"
            [[program]]
            name = "host"
            kind = "job"
            run = ["sh", "{{here}}/host.sh", "{behavior}"]
            {claim if behavior == "Untested" else ""}
        """)
        chosen = {name: it.strip() for name, it in variables.items() if it}
        chosen = {"SEED": chosen["SEED"]} if "SEED" in chosen else chosen or {"SEEDS": "1..3"}
        return [os.environ["ZABSIM"], *self.arguments(chosen), "test.toml"]

    def arguments(self, chosen):
        name = ["campaign", "--no-shrink"] if "FOR" in chosen else ["run"]
        return [*name, *(f"--{name.lower()}={it}" for name, it in chosen.items())]


class Campaign(Command):
    """A campaign has only ranges of seeds."""

    skipped = (6, "a host skipped the test")

    def arguments(self, chosen):
        if seed := chosen.pop("SEED", None):
            chosen["SEEDS"] = f"{seed}..{seed}"
        return super().arguments({"FOR": "1h"} | chosen)


class Cargo(FrontEnd):
    keeps_going = True

    def build(self):
        lines = tool("cargo", "test", "--no-run", "--test", "behaviors", "--message-format=json",
                     cwd=ROOT)
        (self.binary,) = (it["executable"] for it in map(json.loads, lines.splitlines())
                          if it.get("target", {}).get("name") == "behaviors")

    def command(self, behavior, variables):
        return [self.binary, "--ignored", "--show-output"]


class Pytest(FrontEnd):
    skipped = (0, "1 skipped")

    def command(self, behavior, variables):
        return [sys.executable, "-m", "pytest", "-p", "zabsim.pytest_plugin", "-rsP",
                f"behaviors.py::test_{behavior.lower()}"]


class Go(FrontEnd):
    skipped = (0, "--- SKIP")

    def build(self):
        tool("go", "mod", "edit", f"-replace=zabsim={ROOT}/sim/integrations/go", cwd=self.directory)
        tool("go", "test", "-c", "-o", "behaviors.test", cwd=self.directory)

    def command(self, behavior, variables):
        return ["./behaviors.test", "-test.v", f"-test.run=^Test{behavior}$"]


class JUnit(FrontEnd):
    skipped = (0, "1 tests aborted")

    def build(self):
        parts = ["commons", "console", "engine", "launcher", "reporting"]
        jars = ["junit-jupiter-api", "junit-jupiter-engine", "opentest4j", "apiguardian-api",
                "picocli", "open-test-reporting-events", "open-test-reporting-schema",
                *(f"junit-platform-{it}" for it in parts)]
        self.path = ":".join(["classes", *(f"/usr/share/java/{it}.jar" for it in jars)])
        package = ROOT / "sim/integrations/java"
        patterns = ["zabsim/*.java", "src/main/java/zabsim/*.java", "src/**/agent/*.java"]
        tool("javac", "-Xlint:all,-path", "-Werror", "-cp", self.path, "-d", "classes",
             "Behaviors.java", *(it for pattern in patterns for it in package.glob(pattern)),
             cwd=self.directory)

    def command(self, behavior, variables):
        return ["java", "-XX:TieredStopAtLevel=1", "-cp", self.path,
                "org.junit.platform.console.ConsoleLauncher", "--fail-if-no-tests",
                "--disable-ansi-colors", f"--select-method=Behaviors#test{behavior}"]
