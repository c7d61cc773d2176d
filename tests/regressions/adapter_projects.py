"""Builds and runs the same tests with pytest, JUnit and Go. Their sources are in `adapters`."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
INTEGRATIONS = HERE.parents[1] / "sim/integrations"
JUNIT = ["junit-jupiter-api", "junit-jupiter-engine", "junit-platform-commons", "picocli",
         "junit-platform-engine", "junit-platform-launcher", "junit-platform-console",
         "junit-platform-reporting", "opentest4j", "apiguardian-api"]
QUICK_JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


class Project:
    """A checkout in `home`, with its own copy of the adapter and its own path to the runtime."""

    def __init__(self, home, integrations=INTEGRATIONS):
        self.home, self.directory = home, home / "checkout"
        self.adapter = home / "adapter"
        ignored = shutil.ignore_patterns("target", "binaries", "__pycache__", "LICENSE-*")
        shutil.copytree(integrations / self.language, self.adapter, ignore=ignored)
        shutil.copytree(HERE / "adapters" / self.language, self.directory, ignore=ignored)
        self.variables = {k: v for k, v in os.environ.items() if not k.startswith("ZABSIM_")}
        self.is_released = integrations != INTEGRATIONS
        if self.is_released:
            for file in self.directory.rglob("*[Aa]bilities*"):
                file.unlink()
        self.install()

    def run(self, *command, code=0, **variables):
        done = subprocess.run(
            command, cwd=self.directory, env=self.variables | variables, text=True, timeout=600,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )
        assert done.returncode == code, done.stdout
        return done.stdout

    def zabsim(self, *arguments, **options):
        return self.run(os.environ["ZABSIM"], *arguments, **options)

    def edit(self, old, new):
        (file,) = self.directory.glob("*[Bb]asics*")
        assert old in file.read_text()
        file.write_text(file.read_text().replace(old, new))


class Python(Project):
    language = "python"

    def install(self):
        venv = self.home / "venv"
        # The released packages predate Python 3.15, whose lazy imports break their import hook.
        python = "/usr/bin/python3" if self.is_released else sys.executable
        self.run(python, "-m", "venv", "--without-pip", venv)
        (packages,) = venv.glob("lib/*/site-packages")
        installed = [path for path in sys.path if path.endswith("-packages")]
        (packages / "more.pth").write_text("\n".join([str(self.adapter), *installed]))
        self.variables |= {"VIRTUAL_ENV": str(venv), "PYTHONPATH": ""}

    def test(self, group, name, **options):
        return self.run(self.home / "venv/bin/python", "-m", "pytest", "-rs",
                        f"{group}.py::test_{name}", **options)


class Java(Project):
    language = "java"

    def install(self):
        jars = [shutil.copy(f"/usr/share/java/{name}.jar", self.home) for name in JUNIT]
        self.class_path = ":".join([f"{self.directory}/target/classes", *jars])
        self.compile(*(it for it in self.adapter.rglob("*.java") if it.parent.name != "curator"))

    def compile(self, *others):
        self.run("javac", *(f"-J{it}" for it in QUICK_JVM), "-proc:none", "-d", "target/classes",
                 "-Xlint:all,-path", "-Werror", "-cp", self.class_path,
                 *self.directory.glob("*.java"), *others)

    def edit(self, old, new):
        super().edit(old, new)
        self.compile()

    def test(self, group, name, **options):
        method = re.sub("_(.)", lambda found: found[1].upper(), name)
        parameter = "" if name == "regressions" else "zabsim.Host"
        return self.run("java", *QUICK_JVM, "-cp", self.class_path,
                        "org.junit.platform.console.ConsoleLauncher", "--fail-if-no-tests",
                        f"--select-method={group.title()}#{method}({parameter})", **options)


class Go(Project):
    language = "go"

    def install(self):
        self.run("go", "mod", "edit", f"-replace=zabsim={self.adapter}")
        self.is_built = False

    def edit(self, old, new):
        super().edit(old, new)
        self.is_built = False

    def test(self, _group, name, **options):
        if not self.is_built:
            # The tag checks that `zabsim verify` builds with the same flags.
            self.run("go", "test", "-c", "-vet=off", "-tags=simulation", "-o", "tests")
            self.is_built = True
        pattern = f"^Test{name.title().replace('_', '')}$"
        output = self.run("./tests", "-test.v", f"-test.run={pattern}", **options)
        assert "=== RUN" in output
        return output
