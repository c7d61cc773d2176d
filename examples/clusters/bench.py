#!/usr/bin/env python3
"""Measure how the CPU time of a run grows with the number of hosts and with their traffic.

Usage: cargo xtask bench-hosts [ZABSIM]

Needs a C compiler. Each figure covers zabsim and all programs, and is the best of three runs.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/xtask/scripts"))
from tasklib.cpu import reaped_cpu_s
from tasklib.paths import find_zabsim

HERE = Path(__file__).resolve().parent
ZABSIM = find_zabsim(*sys.argv[1:2])


def program(name: str, *arguments: object) -> str:
    run = ["./ring", *map(str, arguments)]
    return f"[[program]]\nname = '{name}'\nrun = {run}\nkind = 'job'\n"


def ring(hosts: int) -> str:
    """Each host sends 1,000 messages of 1 kB to the next, 10 ms apart."""
    return "".join(
        program(f"host-{n}", f"host-{(n + 1) % hosts}", 1000, 1000, 10_000) for n in range(hosts)
    )


def transfer(megabytes: int) -> str:
    load = (megabytes * 20, 50_000, 0)
    return program("source", "sink", *load, "send-only") + program("sink", "-", *load)


def cpu_seconds(directory: str, programs: str) -> float:
    Path(directory, "bench.toml").write_text(f"name = 'bench'\nservers = 0\n{programs}")
    before = reaped_cpu_s()
    command = [str(ZABSIM), "run", "bench.toml"]
    subprocess.run(command, cwd=directory, check=True, stdout=subprocess.DEVNULL)
    return reaped_cpu_s() - before


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["cc", "-O2", "-o", "ring", HERE / "ring.c"], cwd=directory, check=True)
        for unit, size, load in [("hosts", 5, ring), ("MB", 100, transfer)]:
            small, large = (
                min(cpu_seconds(directory, load(n)) for _ in range(3)) for n in (size, 10 * size)
            )
            print(f"{size} {unit}: {small:.2f} s; ten times: {large:.2f} s ({large / small:.1f}x)")


if __name__ == "__main__":
    main()
