"""Measure how soon a default campaign finds the publicly fixed bugs in examples/bugs.

Each bug has a budget of 10 CPU minutes on its affected version (60 for a whole system), and a fifth
of that on its fixed version. The exit code is 1 if less than 80% of a part's selected bugs are
found, if a fixed version shows its bug's symptom, or if a version could not be tested.

With --nights, each affected version gets two campaigns of 2 CPU minutes instead. For 90% of the
bugs that the first finds, neither may have more than three entries, and the second no new one.

Set ZABSIM to use that binary instead of building one with cargo. Set POSTGRESQL_BIN to use another
directory of PostgreSQL's executables.
"""

import argparse
import json
import math
import signal
import subprocess
import sys
import time
import uuid
from contextlib import closing
from dataclasses import asdict
from pathlib import Path

from tasklib.paths import find_zabsim
from tasklib.rotation import needs_more_trials, share

from .campaign import Campaign
from .catalog import Bug, CheckError, Release, load_bugs
from .install import INSTALLED, install
from .nights import measure_nights
from .trials import SIDES, Side, Trial, follow, plan

TARGET_PERCENT = 80
QUIET_PERCENT = 90
# Each part's value of `held_out`.
PARTS = {"tuning": False, "held-out": True}
SETUP_ERRORS = (CheckError, OSError, subprocess.CalledProcessError)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="select only these bugs or projects")
    add("--skip", nargs="+", default=[], metavar="NAME", help="leave out these bugs or projects")
    add("--part", choices=[*PARTS, "all"], default="tuning",
        help="select this part of the benchmark (default: tuning)")
    add("--side", choices=SIDES, help="run only this version of each bug (default: both)")
    add("--scale", type=float, default=1.0, metavar="FACTOR", help="multiply every budget")
    add("--first-seed", type=int, default=1, metavar="SEED", help="start each campaign here")
    add("--out", type=Path, metavar="DIR",
        help="keep the campaigns in this new directory (default: in target/examples/bugs/results)")
    add("--nights", action="store_true",
        help="measure whether a second campaign recognizes the bugs of the first")
    add("--list", action="store_true", help="list the selected bugs, then exit")
    add("--install", action="store_true", help="install the selected versions, then exit")
    arguments = parser.parse_args()
    if not arguments.scale > 0:
        parser.error("--scale must be greater than 0")
    if arguments.nights and arguments.first_seed != 1:
        parser.error("--nights chooses its own seeds; remove --first-seed")
    return arguments


def is_named(bug: Bug, names: list[str]) -> bool:
    return bug.name in names or bug.project in names


def select(names: list[str], skipped: list[str], part: str) -> list[Bug]:
    bugs = [bug for bug in load_bugs().values() if part == "all" or bug.held_out == PARTS[part]]
    for name in names + skipped:
        if not any(is_named(bug, [name]) for bug in bugs):
            raise CheckError(f"no bug or project named {name!r} in --part {part}\n"
                             "hint: `--part all --list` prints every bug")
    bugs = [bug for bug in bugs if not is_named(bug, skipped)]
    bugs = [bug for bug in bugs if not names or is_named(bug, names)]
    if not bugs:
        raise CheckError("--skip leaves no bug\nhint: skip fewer names, or select more")
    return bugs


def measure(zabsim: Path, release: Release, trials: list[Trial], out: Path, seed: int) -> None:
    print(release, flush=True)
    scenario = release.sources / "scenario.toml"
    seeds = [f"--seeds={seed}.."]
    with (install(release) as executables,
          closing(Campaign(zabsim, scenario, executables, out / str(release), seeds)) as campaign):
        others = follow(campaign, trials)
    for failures in others:
        print(f"  other failure in {len(failures)} of {campaign.runs} runs, first with seed "
              f"{failures[0].seed}: {failures[0].text}", flush=True)
    with (out / "results.jsonl").open("a") as results:
        for trial in trials:
            print(json.dumps({**asdict(trial), "outcome": trial.outcome}), file=results)


def summarize(trials: list[Trial]) -> bool:
    """Prints the totals of each part and side, and returns whether all meet their targets."""
    passed = all(trial.finished and trial.outcome != "untested" for trial in trials)
    for part, held_out in PARTS.items():
        for side, goal, percent in ("affected", "found", TARGET_PERCENT), ("fixed", "absent", 100):
            group = [each for each in trials if (each.bug.held_out, each.side) == (held_out, side)]
            if group:
                count = sum(trial.finished and trial.outcome == goal for trial in group)
                print(f"{part} part, {side} versions: {count} of {len(group)} bugs {goal}")
                passed &= 100 * count >= percent * len(group)
    return passed


def run_nights(releases: dict[Release, list[Trial]], out: Path, scale: float) -> bool:
    zabsim, found = find_zabsim(), []
    for release, trials in releases.items():
        for nights in measure_nights(zabsim, release, [each.bug for each in trials], out, scale):
            print(nights, flush=True)
            found += [nights.is_quiet] if nights.first else []
    print(f"\nThe campaigns are in {out}\n{sum(found)} of {len(found)} found bugs are quiet")
    return bool(found) and 100 * sum(found) >= QUIET_PERCENT * len(found)


def next_spare(trials: list[Trial], spares: list[Bug]) -> Bug | None:
    """Returns a bug outside the rotation's share that a part needs after a miss, if any."""
    for held_out in PARTS.values():
        tried = [each for each in trials
                 if (each.bug.held_out, each.side) == (held_out, "affected")]
        untried = [bug for bug in spares if bug.held_out == held_out]
        total = len(tried) + len(untried)
        tolerated = total - math.ceil(total * TARGET_PERCENT / 100)
        missed = sum(trial.outcome == "missed" for trial in tried)
        if needs_more_trials(missed, len(tried), tolerated, total):
            return untried[0]
    return None


def run_releases(zabsim: Path, releases: dict[Release, list[Trial]], out: Path,
                 first_seed: int) -> list[Trial]:
    for release, trials in releases.items():
        try:
            measure(zabsim, release, trials, out, first_seed)
        except SETUP_ERRORS as error:
            print(f"error: {release}: {error}", file=sys.stderr)
    return [trial for trials in releases.values() for trial in trials]


def run_benchmark(releases: dict[Release, list[Trial]], spares: list[Bug], out: Path,
                  first_seed: int, scale: float) -> bool:
    zabsim = find_zabsim()
    trials = run_releases(zabsim, releases, out, first_seed)
    while bug := next_spare(trials, spares):
        print(f"after a miss, also running {bug.name}", flush=True)
        spares = [other for other in spares if other != bug]
        # Its release may already have a campaign in `out`.
        directory = out / "spares" / bug.name
        directory.mkdir(parents=True)
        trials += run_releases(zabsim, plan([bug], ("affected",), scale), directory, first_seed)
    print(f"\nThe campaigns are in {out}")
    return summarize(trials)


def run_command() -> int:
    arguments = parse_arguments()
    selected = select(arguments.names, arguments.skip, arguments.part)
    bugs = selected if arguments.nights else share(selected)
    side: Side | None = "affected" if arguments.nights else arguments.side
    releases = plan(bugs, (side,) if side else SIDES, arguments.scale)
    if arguments.list:
        for bug in bugs:
            part = ", held out" if bug.held_out else ""
            print(f"{bug.name} (in {bug.affected}, fixed in {bug.fixed}{part}): {bug.effect}")
        return 0
    if arguments.install:
        for release in releases:
            with install(release) as executables:
                print(executables, flush=True)
        return 0
    # The suffix separates invocations that start in the same second.
    name = f"{time.strftime('%Y%m%d-%H%M%S')}-{uuid.uuid4().hex[:8]}"
    out = (arguments.out or INSTALLED / "results" / name).resolve()
    if out.exists():
        raise CheckError(f"{out} already exists\nhint: pass a new directory to --out")
    out.mkdir(parents=True)
    if arguments.nights:
        return 0 if run_nights(releases, out, arguments.scale) else 1
    spares = [bug for bug in selected if bug not in bugs]
    return 0 if run_benchmark(releases, spares, out, arguments.first_seed, arguments.scale) else 1


def main() -> None:
    # Each of these signals must also stop the running campaign.
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda received, _frame: sys.exit(128 + received))
    try:
        sys.exit(run_command())
    except SETUP_ERRORS as error:
        sys.exit(f"error: {error}")
