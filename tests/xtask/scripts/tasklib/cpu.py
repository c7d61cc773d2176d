"""Measures the CPU time of other processes, in seconds."""

import os
import resource
from collections import defaultdict
from pathlib import Path


def reaped_cpu_s() -> float:
    """Returns the user and system time of this process's reaped descendants."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def tree_cpu_s(root: int) -> float:
    """Returns the user and system time of a process and its running or reaped descendants."""
    children = defaultdict(list)
    ticks = {}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        try:
            fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
        except OSError:
            continue  # The process has exited.
        children[int(fields[1])].append(pid)
        ticks[pid] = sum(map(int, fields[11:15]))  # utime, stime, cutime and cstime
    tree = [root]
    for pid in tree:
        tree.extend(children.pop(pid, []))
    return sum(ticks.get(pid, 0) for pid in tree) / os.sysconf("SC_CLK_TCK")
