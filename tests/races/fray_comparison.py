"""Compare zabsim with Fray on the races of java/Bugs.java."""

import argparse
import os
import re
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "regressions"))
from example_table import runner, scenarios, setups
from tasklib.cpu import reaped_cpu_s, tree_cpu_s
from tasklib.paths import ZABSIM_HELP, find_zabsim

HERE = Path(__file__).resolve().parent
SOURCE = HERE / "java/Bugs.java"
# The minimum number of preemptions, by race.
RACES = {name: int(count) for count, name in re.findall(
    r"Preemptions: (\d)\. \*/\s+public static class (\w+)", SOURCE.read_text())}
# The jars that Fray's jlink plugin needs as modules.
PLUGIN_JARS = ["asm*", "kotlin*", "fray-runtime-*", "fray-instrumentation-base-*",
               "fray-instrumentation-jdk-*"]


@dataclass
class Result:
    is_found: bool
    # The number of seeds or iterations, including the one that found the race.
    attempts: int
    cpu_seconds: float


@dataclass
class Zabsim:
    executable: Path
    seeds: range
    cpu_seconds_max: int

    def search(self, classes: Path, race: str) -> Result:
        command = ["java", "-cp", f"{{here}}/{classes.name}", f"Bugs${race}"]
        scenario = runner.Scenario(
            f"{race}.toml", scenarios.race_job(race, command), classes.parent)
        scenario.write()
        zabsim = runner.Runner(self.executable, scenario, classes.parent / race)
        start = reaped_cpu_s()
        result = Result(False, 0, 0)
        for seed in self.seeds:
            [run] = zabsim.reports(range(seed, seed + 1))
            result = Result(run["verdict"] != "pass", result.attempts + 1, reaped_cpu_s() - start)
            if result.is_found and not shows_race(run):
                raise runner.ExampleError(
                    f"{scenario.path} failed without showing the race: {runner.summary(run)}")
            if result.is_found or result.cpu_seconds >= self.cpu_seconds_max:
                break
        return result


def shows_race(run: runner.Report) -> bool:
    """Return whether the program deadlocked or threw an exception that a race can cause."""
    thrown = r'Exception in thread "main" java\.lang\.(IllegalState|NullPointer)Exception'
    return run["verdict"] == "stuck" or any(re.match(thrown, line) for line in runner.output(run))


class Fray:
    def __init__(self, jdk: Path, scheduler: str, is_stock: bool, cpu_seconds_max: int) -> None:
        """Fetch Fray and instrument a copy of `jdk`, unless an earlier call did."""
        self.directory = setups.RACES / "fray"
        self.jars = self.directory / "jars"
        self.cpu_seconds_max = cpu_seconds_max
        self.options = ["--scheduler", scheduler] + ([] if is_stock else ["--memory"])
        setups.fetch_jars(HERE / "fray/pom.xml", self.jars)
        with zipfile.ZipFile(self.jar("fray-jvmti-*")) as archive:
            self.jvmti = archive.extract("libjvmti.so", self.directory)
        self.agent = self.jar("fray-instrumentation-agent-*") if is_stock else self.build_agent()
        self.java = self.directory / "jdk/bin/java"
        if not self.java.exists():
            self.instrument(jdk)

    def jar(self, pattern: str) -> Path:
        return next(self.jars.glob(pattern))

    def build_agent(self) -> Path:
        setups.compile_java(HERE / "fray/PlainFieldsAgent.java", self.directory)
        agent = self.directory / "agent.jar"
        with zipfile.ZipFile(agent, "w") as archive:
            archive.writestr("META-INF/MANIFEST.MF", "Premain-Class: PlainFieldsAgent\n")
            archive.write(self.directory / "PlainFieldsAgent.class", "PlainFieldsAgent.class")
        return agent

    def instrument(self, jdk: Path) -> None:
        if not (jdk / "bin/jlink").exists():
            raise runner.ExampleError(f"no JDK in {jdk}\nhint: pass a JDK 25 to --jdk")
        path = os.pathsep.join(str(jar) for name in PLUGIN_JARS for jar in self.jars.glob(name))
        partial = self.directory / "jdk.partial"
        shutil.rmtree(partial, ignore_errors=True)
        setups.execute(
            jdk / "bin/jlink", f"-J-javaagent:{self.jar('fray-instrumentation-jdk-*')}",
            f"-J--module-path={path}", f"-J--class-path={path}",
            "-J--add-modules=org.pastalab.fray.instrumentation.jdk", f"--output={partial}",
            "--add-modules=java.se,jdk.unsupported", "--release-info=add:IMPLEMENTOR=Fray",
            "--fray-instrumentation")
        partial.rename(self.directory / "jdk")

    def search(self, classes: Path, race: str) -> Result:
        # Fray deletes this directory first.
        report = self.directory / "reports" / race
        start = reaped_cpu_s()
        output = run_with_cpu_limit(
            [self.java, f"-agentpath:{self.jvmti}", f"-javaagent:{self.agent}",
             "-cp", f"{self.jars}/*", "org.pastalab.fray.core.MainKt", "--run-config", "cli",
             "--clazz", f"Bugs${race}", "--method", "main", "--classpath", f"{classes}/",
             "--output", report, "--timeout", str(10 * self.cpu_seconds_max), *self.options],
            self.cpu_seconds_max)
        cpu_seconds = reaped_cpu_s() - start
        # Fray numbers its iterations from 0, and reports its progress every 100.
        if found := re.search(r"Error found at iter: (\d+)", output):
            return Result(True, int(found[1]) + 1, cpu_seconds)
        if progress := re.findall(r"Iterations: (\d+)", output):
            return Result(False, int(progress[-1]), cpu_seconds)
        raise runner.ExampleError(f"Fray failed on {race}:\n{output}")


def run_with_cpu_limit(command: list[str | Path], cpu_seconds_max: int) -> str:
    """Run a process until it exits or reaches the limit, and return its output.

    RLIMIT_CPU is too inexact for this: it let Fray exceed the limit by almost half.
    """
    with subprocess.Popen(command, cwd=setups.RACES, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as process:
        while True:
            try:
                return process.communicate(timeout=0.5)[0]
            except subprocess.TimeoutExpired:
                if tree_cpu_s(process.pid) >= cpu_seconds_max:
                    process.kill()


def compare(tools: Mapping[str, Callable[[Path, str], Result]], races: list[str]) -> None:
    """Print a table with a row for each race and three columns for each tool's search."""
    classes = setups.RACES / "java/classes"
    setups.compile_java(SOURCE, classes)
    print(f"{'race':21}{'preemptions':>11}"
          + "".join(f"{name:>10}{'runs':>7}{'CPU s':>7}" for name in tools))
    results: dict[str, list[Result]] = {name: [] for name in tools}
    for race in races:
        row = f"{race:21}{RACES[race]:11}"
        for name, search in tools.items():
            result = search(classes, race)
            results[name].append(result)
            row += cells("found" if result.is_found else "missed", [result])
        print(row, flush=True)
    print(f"{'total':32}" + "".join(
        cells(f"{sum(result.is_found for result in column)} of {len(races)}", column)
        for column in results.values()))


def cells(outcome: str, results: list[Result]) -> str:
    return (f"{outcome:>10}{sum(result.attempts for result in results):7}"
            f"{sum(result.cpu_seconds for result in results):7.1f}")


def main() -> None:
    parser = argparse.ArgumentParser(prog="cargo xtask races fray", description=__doc__)
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help=f"run only these: {', '.join(RACES)}")
    add("--zabsim", metavar="PATH", help=ZABSIM_HELP)
    add("--seeds", type=int, default=200, metavar="N",
        help="run seeds 1 to N (default: %(default)s)")
    add("--only", choices=["fray", "zabsim"], help="run only this tool")
    add("--cpu-seconds", type=int, default=60, metavar="N",
        help="stop each tool after N CPU seconds per race (default: %(default)s)")
    add("--scheduler", choices=["random", "pos", "pct", "surw"], default="random",
        help="use this scheduler of Fray (default: %(default)s)")
    add("--stock-agent", action="store_true",
        help="use Fray's own agent, which has no scheduling points at plain fields")
    add("--jdk", type=Path, default="/usr/lib/jvm/temurin-25-jdk-amd64", metavar="DIR",
        help="instrument a copy of this JDK 25 for Fray (default: %(default)s)")
    options = parser.parse_args()
    if unknown := sorted(set(options.names) - set(RACES)):
        parser.error(f"unknown race {unknown[0]}\nhint: pass any of: {', '.join(RACES)}")
    tools = {}
    if options.only != "zabsim":
        tools["Fray"] = Fray(options.jdk.resolve(), options.scheduler, options.stock_agent,
                             options.cpu_seconds).search
    if options.only != "fray":
        tools["zabsim"] = Zabsim(
            find_zabsim(options.zabsim), range(1, options.seeds + 1), options.cpu_seconds).search
    compare(tools, options.names or list(RACES))


if __name__ == "__main__":
    try:
        main()
    except (runner.ExampleError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(2)
