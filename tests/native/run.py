#!/usr/bin/env python3
"""Confirm failures on real processes and ZooKeeper servers, without the simulator.

The programs are not sandboxed. See tests/native/README.md.

Exit codes: 0 if every failure is confirmed, 1 if one is not, and 2 after an error.
"""

import argparse
import asyncio
import os
import re
import signal
import subprocess
import sys
import time
import traceback
from contextlib import ExitStack
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2]))

from confirmation import Case, confirm_all
from replay import Setup
from scenario import ReplayError, load

from examples.bugs.harness.catalog import ROOT, CheckError, Release, load_bugs
from examples.bugs.harness.install import install

BUGS = {file.stem: file for file in sorted(Path(__file__).parent.glob("bugs/*.toml"))}
ZOOKEEPER_VERSION = "3.9.5"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="cargo xtask native", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="BUG|FILE",
                        help=f"a shrunk scenario, or one of {', '.join(BUGS)} (default: all bugs)")
    parser.add_argument("--symptom", default="", metavar="PATTERN",
                        help="count only a violation of FILE that matches (default: any)")
    parser.add_argument("--zookeeper", default=ZOOKEEPER_VERSION, metavar="VERSION",
                        help="run servers of this release (default: %(default)s)")
    parser.add_argument("--out", type=Path,
                        help="write to this new directory (default: one in target/native)")
    return parser.parse_args()


def prepare(arguments: argparse.Namespace, installations: ExitStack) -> list[Case]:
    """Loads the scenarios, and installs ZooKeeper and the bugs' releases."""
    names = list(dict.fromkeys(arguments.names or BUGS))
    scenarios = {name: load(BUGS.get(name, Path(name))) for name in names}
    symptom = re.compile(arguments.symptom)
    fetch = [ROOT / "tests/servers/fetch", arguments.zookeeper]
    jars = Path(subprocess.check_output(fetch, text=True).strip())
    bugs = {name: bug for name, bug in load_bugs().items() if name in BUGS and name in names}
    releases = {Release(bug.project, version)
                for bug in bugs.values() for version in (bug.affected, bug.fixed)}
    setups = {}
    # Each installation holds a lock, so concurrent invocations must use the same order.
    for release in sorted(releases, key=str):
        executables = installations.enter_context(install(release))
        setups[release] = Setup(jars, ROOT, f"{executables}:{os.environ['PATH']}")
    cases = []
    for number, (name, scenario) in enumerate(scenarios.items(), 1):
        if bug := bugs.get(name):
            affected, fixed = (setups[Release(bug.project, it)] for it in (bug.affected, bug.fixed))
            cases.append(Case(name, scenario, re.compile(bug.symptom), affected, fixed))
        else:
            setup = Setup(jars, Path.cwd(), os.environ["PATH"])
            cases.append(Case(f"{number}-{Path(name).stem}", scenario, symptom, setup, None))
    return cases


async def supervise(cases: list[Case], out: Path) -> list[bool]:
    """Stops every replay after a signal, or after an exception in a callback or a relay."""
    loop, task = asyncio.get_running_loop(), asyncio.create_task(confirm_all(cases, out))

    def on_exception(_loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        loop.default_exception_handler(context)
        task.cancel()

    loop.set_exception_handler(on_exception)
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, task.cancel)
    try:
        return await task
    except asyncio.CancelledError:
        raise ReplayError("the replays were interrupted") from None


def main() -> int:
    arguments = parse_arguments()
    default_out = ROOT / f"target/native/{time.strftime('%Y%m%d-%H%M%S')}-{os.getpid()}"
    out = (arguments.out or default_out).resolve()
    try:
        if out.exists():
            raise ReplayError(f"{out} already exists\nhint: pass a new directory to --out")
        with ExitStack() as installations:
            confirmed = asyncio.run(supervise(prepare(arguments, installations), out))
    except (ReplayError, CheckError, OSError, re.error, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    except Exception:
        traceback.print_exc()  # Python's own exit code would be 1, which means "not confirmed".
        return 2
    print(f"\n{sum(confirmed)} of {len(confirmed)} confirmed. The timelines are in {out}")
    return 0 if all(confirmed) else 1


if __name__ == "__main__":
    sys.exit(main())
