"""Generates scenarios that run tests/databases/writer.py through repeated power losses."""

import json
import sys
from dataclasses import replace
from pathlib import Path

from tasklib.paths import ROOT

from .runner import Scenario
from .setups import DATABASES

WRITER = ROOT / "tests/databases/writer.py"
POWER_LOSSES = 4
DOWN_MS = 50

# The small limits make checkpoints, log rewrites and snapshots part of each run.
POSTGRESQL = """
    setup = ["sh", "-ec", '''
        initdb --auth=trust --username=postgres --wal-segsize=1 --locale=C data
        echo host all all all trust >>data/pg_hba.conf''']
    run = ["postgres", "-D", "data", "-h", "database", "-k", "/tmp", "-B", "1MB",
           "--min_wal_size=2MB", "--max_wal_size=2MB", "--recovery_init_sync_method=syncfs",
           "--fsync=%s"]
    ready = { line = 'ready to accept connections' }
"""
# With this, all seeds share one initdb, which would take half of each run's CPU time.
WARM_UP = "\n[warm_up]\nseed = 1\n"
REDIS = """
    run = ["redis-server", "--protected-mode", "no", "--save", "", "--appendonly", "yes",
           "--auto-aof-rewrite-min-size", "64kb", "--appendfsync", "%s"]
    ready = { port = 6379 }
"""
ETCD = """
    run = ["etcd", "--listen-client-urls=http://{host.address}:2379",
           "--advertise-client-urls=http://database:2379", "--heartbeat-interval=10",
           "--election-timeout=50", "--snapshot-count=50", "--unsafe-no-fsync=%s"]
    ready = { line = 'ready to serve client requests' }
"""


def database(name: str, store: str, server: str = "", period_ms: int = 250) -> Scenario:
    """Return a scenario with a power loss every `period_ms`.

    `store` is a class in tests/databases/stores.py and its arguments. `server` has the keys of the
    server's program, or nothing for an embedded database.
    """
    end_ms = POWER_LOSSES * period_ms + 2 * DOWN_MS
    writer = [sys.executable, "-S", str(WRITER), str(end_ms / 1000), *store.split()]
    versions = sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)
    path = ":".join(map(str, [*versions, ROOT / "target/examples/etcd", "/usr/bin", "/bin"]))
    text = f"""
        name = "{name}"
        servers = 0
        duration = "{end_ms}ms"

        [[program]]
        name = "database"
        file_system = "ext4"
    """
    if server:
        text += f"""{server}
        environment = {{ PATH = {json.dumps(path)} }}
        kind = "service"

        [[program]]
        name = "writer"
        after = ["database"]
        """
    text += f"""
        run = {json.dumps(writer)}
        environment = {{ PYTHONPATH = {json.dumps(str(DATABASES / "python"))} }}
        volumes = ["progress"]
        kind = "job"

        # With slower syncs, most power losses interrupt a commit.
        [[fault]]
        at = "0s"
        do = {{ slow_disk = "database", extra = "2ms" }}
    """
    for number in range(1, POWER_LOSSES + 1):
        text += f"""
        [[fault]]
        at = "{number * period_ms}ms"
        do = {{ crash = "database" }}
        for = "{DOWN_MS}ms"
        """
    text += WARM_UP if "setup" in server else ""
    text = "\n".join(line.strip() for line in text.strip().splitlines()) + "\n"
    return Scenario(str(DATABASES / f"{name}.toml"), text)


def redis(name: str, appendfsync: str) -> Scenario:
    return database(name, "Redis", REDIS % appendfsync, period_ms=600)


def postgresql(name: str, fsync: str) -> Scenario:
    return database(name, "Postgresql", POSTGRESQL % fsync, period_ms=800)


def etcd(name: str, no_fsync: str) -> Scenario:
    return database(name, "Etcd", ETCD % no_fsync, period_ms=800)


def on_file_system(scenario: Scenario, name: str) -> Scenario:
    assert scenario.text
    return replace(scenario, text=scenario.text.replace('"ext4"', json.dumps(name)))
