#!/usr/bin/env python3
"""Compare the throughput of release builds on real systems.

Parts, with their default numbers of seeds:
  campaigns  31  Runs per CPU minute of every build, with the same scripted faults
  native     31  Kafka and Patroni with one restart, natively and in a campaign
  spring     20  A default campaign on a Spring Boot service, whose bug makes some runs fail
  junit      20  The cost of a @ZabsimTest's later seeds, relative to its first
  out         2  The overhead of `run --out` on failing runs of Kafka
  replays    25  Cold replays of each system's accelerated runs, with random faults
  images     31  Kafka and Patroni from images and from installed files, with warm caches
  built-in   15  `bench-runs pairs` with that number of rounds, and peak memory

Only `campaigns` and `built-in` use the earlier builds. Campaigns include warm-ups and all
descendant processes, and have empty caches except in `images`. The exit code is 1 if a measurement
is invalid, for example because a run hung. A low ratio does not affect it.

Needs `examples/install kafka solr patroni`, `cargo xtask fetch-zookeeper 3.9.5` and Maven. The
native clusters also need `ip`, `unshare` and permission to create user namespaces.
`images` needs `examples/compose/build.py kafka patroni`.
`junit` builds the Java artifact from this checkout, which must match the new binary.
"""

import argparse
import json
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import junit
import native
import systems
from systems import HERE, ROOT, SYSTEMS, Fault, System
from usage import Command, InvalidMeasurement, Usage, measure

# These exit codes report verdicts, which this script reads from the JSON output.
VERDICT_CODES = (0, 1, 3, 4, 5, 6)


@dataclass(frozen=True)
class Build:
    label: str
    path: Path


@dataclass
class Benchmark:
    baselines: list[Build]
    new: Build
    system_names: list[str]
    has_random_faults: bool
    has_jvm_defaults: bool
    scratch: Path
    errors: int = 0

    def directory(self) -> Path:
        return Path(tempfile.mkdtemp(prefix="", dir=self.scratch))

    @contextmanager
    def keep_going(self) -> Iterator[None]:
        try:
            yield
        except InvalidMeasurement as error:
            print(f"error: {error}", file=sys.stderr)
            self.errors += 1

    def campaign(self, build: Build, system: System, faults: list[Fault] | None, seeds: int,
                 *, recheck: bool = False, is_warm: bool = False, cwd: Path = ROOT) -> Usage:
        """Run a campaign, print and verify its results, and return the cost of one run."""
        directory = self.directory()
        scenario, out = directory / "scenario.toml", directory / "out"
        text = system.scenario(faults)
        scenario.write_text(systems.without_jvm_options(text) if self.has_jvm_defaults else text)
        if is_warm:
            idle = directory / "idle.toml"
            idle.write_text(system.scenario([]))
            measure([build.path, "run", idle], cwd, directory)
        # One seed in 31 (2, 33, …) is cold, which would distort a short campaign from seed 1.
        command: Command = [
            build.path, "campaign", scenario, f"--seeds=3..{seeds + 2}", "--jobs=1", "--no-shrink",
            "--json", "--out", out, *system.options, *(["--recheck=100%"] if recheck else []),
        ]
        cost = measure(command, cwd, directory, VERDICT_CODES).per_run(seeds)
        records = map(json.loads, (out / "campaign.jsonl").read_text().splitlines())
        runs = [record["run"] for record in records if "run" in record]
        verdicts = Counter(run["verdict"] for run in runs)
        virtual_s = sum(run.get("virtual_ms", 0) for run in runs) / seeds / 1000
        report(f"{system.path}, {build.label}: {60 / cost.cpu_s:.2f} runs per CPU minute\n"
               f"  per run: {virtual_s:.1f} s virtual, {cost}; verdicts: {dict(verdicts)}")
        # A failed run may end early, so it is not comparable. Random faults can find real bugs.
        allowed = {"pass"} if faults else {"pass", "fail", "stuck", "crashed"}
        if len(runs) != seeds or not verdicts.keys() <= allowed:
            raise InvalidMeasurement(f"expected {seeds} verdicts among {sorted(allowed)} in {out}")
        if verdicts["stuck"] + verdicts["crashed"] > seeds / 2:
            raise InvalidMeasurement(f"most runs are stuck or crashed in {out}")
        if "cannot take a checkpoint" in (directory / "stderr").read_text():
            raise InvalidMeasurement(f"the campaign had no checkpoint: see {directory}/stderr")
        if recheck and json.loads((directory / "stdout").read_text())["rechecked"] != seeds:
            raise InvalidMeasurement(f"expected {seeds} rechecked runs in {out}")
        return cost


def report(text: str) -> None:
    print(text, flush=True)


def compare_campaigns(bench: Benchmark, seeds: int) -> None:
    faults = None if bench.has_random_faults else systems.TYPICAL_FAULTS
    for name in bench.system_names:
        new = None
        with bench.keep_going():
            new = bench.campaign(bench.new, SYSTEMS[name], faults, seeds)
        for build in bench.baselines:
            with bench.keep_going():
                old = bench.campaign(build, SYSTEMS[name], faults, seeds)
                if new:
                    report(f"  {bench.new.label} is {old.cpu_s / new.cpu_s:.2f} times as fast")


def compare_with_native(bench: Benchmark, seeds: int) -> None:
    for name in (name for name in bench.system_names if name in native.SUPPORTED):
        with bench.keep_going():
            directory = bench.directory()
            real = measure([*native.COMMAND, name], directory, directory)
            events = "; ".join((directory / "stdout").read_text().splitlines())
            report(f"{SYSTEMS[name].path}, native: {real}\n  {events}")
            simulated = bench.campaign(bench.new, SYSTEMS[name], systems.ONE_RESTART, seeds)
            report(f"  relative to native: {simulated.cpu_s / real.cpu_s:.2f} of the CPU time, "
                   f"{simulated.wall_s / real.wall_s:.3f} of the wall time")


def compare_images(bench: Benchmark, seeds: int) -> None:
    for name in (name for name in bench.system_names if name in systems.IN_IMAGES):
        installed, imaged = (
            bench.campaign(bench.new, system, systems.TYPICAL_FAULTS, seeds, is_warm=True)
            for system in (SYSTEMS[name], systems.IN_IMAGES[name])
        )
        report(f"  images change the CPU time by {imaged.cpu_s / installed.cpu_s - 1:+.0%}")


def run_spring(bench: Benchmark, seeds: int) -> None:
    project = bench.directory() / "spring"
    shutil.copytree(HERE / "spring", project)
    measure([*junit.MAVEN, "package"], project, project.parent)
    system = System(str(HERE.relative_to(ROOT) / "spring/app.toml"), "app-")
    bench.campaign(bench.new, system, None, seeds, cwd=project)


def compare_junit_seeds(bench: Benchmark, seeds: int) -> None:
    seeds = max(seeds, 2)
    directory = bench.directory()
    project = junit.create_project(directory)
    uncached_s = junit.cpu_s(bench.new.path, project, 1, directory)
    first_s = junit.cpu_s(bench.new.path, project, 1, directory)
    report(f"seed 1: {first_s:.2f} s CPU, and {uncached_s:.2f} s with empty caches")
    total_s = junit.cpu_s(bench.new.path, project, seeds, directory)
    later_s = (total_s - first_s) / (seeds - 1)
    report(f"seeds 2..{seeds}: {later_s:.2f} s CPU each, {later_s / first_s:.2f} of the first")


def compare_saving(bench: Benchmark, seeds: int) -> None:
    directory = bench.directory()
    scenario = directory / "scenario.toml"
    scenario.write_text(systems.KAFKA_TWIN.scenario(systems.ISOLATED_LEADER))

    def cpu_s(seed: int, saves: bool) -> float:
        options = [f"--seed={seed}", "--json", *([f"--out={directory}/{seed}"] if saves else [])]
        cost = measure([bench.new.path, "run", scenario, *options], ROOT, directory, VERDICT_CODES)
        verdict = json.loads((directory / "stdout").read_text())["verdict"]
        report(f"seed {seed} {'with' if saves else 'without'} --out: {cost}; verdict: {verdict}")
        if verdict not in ("fail", "crashed"):
            raise InvalidMeasurement(f"expected a failing run in {directory}")
        return cost.cpu_s

    report("the first run only fills the caches")
    cpu_s(1, False)
    ratios = [cpu_s(seed, True) / cpu_s(seed, False) for seed in range(1, seeds + 1)]
    report(f"--out changes the CPU time by {statistics.median(ratios) - 1:+.0%}")


def verify_replays(bench: Benchmark, seeds: int) -> None:
    for name in bench.system_names:
        with bench.keep_going():
            bench.campaign(bench.new, SYSTEMS[name], None, seeds, recheck=True)
            report(f"  {seeds} cold replays have the same trace hashes")


def compare_built_in(bench: Benchmark, rounds: int) -> None:
    for build in (*bench.baselines, bench.new):
        cost = measure([build.path, "run", "standard", "--seeds=1..30"], ROOT, bench.directory())
        report(f"standard, {build.label}: peak {cost.peak_mib:.0f} MiB")
    for build in bench.baselines:
        report(f"old is {build.label}, and new is {bench.new.label}:")
        pairs: Command = [HERE.parent / "costs", "pairs", build.path, bench.new.path]
        if subprocess.call([*pairs, f"--rounds={rounds}"]):
            raise InvalidMeasurement("`bench-runs pairs` failed")


PARTS: dict[str, tuple[Callable[[Benchmark, int], None], int]] = {
    "campaigns": (compare_campaigns, 31),
    "native": (compare_with_native, 31),
    "spring": (run_spring, 20),
    "junit": (compare_junit_seeds, 20),
    "out": (compare_saving, 2),
    "replays": (verify_replays, 25),
    "images": (compare_images, 31),
    "built-in": (compare_built_in, 15),
}


def parse_build(text: str) -> Build:
    label, _, path = text.partition("=")
    if not (executable := shutil.which(path)):
        raise argparse.ArgumentTypeError(f'"{text}" is not a label and an executable')
    return Build(label, Path(executable).resolve())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("builds", nargs="+", type=parse_build, metavar="LABEL=ZABSIM",
                        help="measure these binaries, of which the last is the new one")
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS), metavar="PART",
                        help="run only these parts")
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS),
                        help="limit the parts that have several systems to these")
    parser.add_argument("--seeds", type=int, help="use this number of seeds in every part")
    parser.add_argument("--random-faults", action="store_true",
                        help="keep the random faults in `campaigns`; they differ between builds")
    parser.add_argument("--jvm-defaults", action="store_true",
                        help="omit the gallery's JVM options from campaigns")
    arguments = parser.parse_args()
    if arguments.seeds is not None and arguments.seeds < 1:
        parser.error("--seeds must be at least 1")
    *baselines, new = arguments.builds
    scratch = Path(tempfile.mkdtemp(prefix="bench-"))
    bench = Benchmark(baselines, new, arguments.systems, arguments.random_faults,
                      arguments.jvm_defaults, scratch)
    for name in arguments.parts:
        report(f"== {name}")
        part, default_seeds = PARTS[name]
        with bench.keep_going():
            part(bench, arguments.seeds or default_seeds)
    if bench.errors:
        sys.exit(f"error: invalid measurements: {bench.errors}\nhint: see the files in {scratch}")
    shutil.rmtree(scratch)


if __name__ == "__main__":
    main()
