"""Commits rows to a Patroni cluster, or checks that the acknowledged rows still exist.

Usage: commits.py (write | check) HOST,HOST,...

`write` has one thread for each host, so it also reaches a deposed primary that still accepts
writes. It appends each acknowledged row to a file, which `check` compares with the primary.
"""

import itertools
import sys
import threading
import time
from contextlib import closing
from pathlib import Path
from typing import Any

# The type checker runs without the packages that `examples/install` provides.
import psycopg2  # type: ignore[import-untyped]

ACKNOWLEDGED = Path("results/acknowledged")


def connect(host: str) -> Any:
    connection = psycopg2.connect(
        host=host, user="postgres", password="example", connect_timeout=3, tcp_user_timeout=5000
    )
    connection.autocommit = True
    return connection


def write(host: str) -> None:
    rows = (f"{host}/{number}" for number in itertools.count(1))
    while True:
        try:
            with closing(connect(host)) as connection, connection.cursor() as cursor:
                cursor.execute("select pg_is_in_recovery()")
                while cursor.fetchone()[0]:
                    time.sleep(1)
                    cursor.execute("select pg_is_in_recovery()")
                cursor.execute("create table if not exists commits (id text primary key)")
                for row in rows:
                    connection.notices.clear()
                    cursor.execute("insert into commits values (%s)", [row])
                    # PostgreSQL reports an interrupted wait for the standby only as a warning.
                    if not connection.notices:
                        with ACKNOWLEDGED.open("a") as file:
                            print(row, file=file)
                        print(f"committed {row}")
                    time.sleep(0.5)
        except psycopg2.Error as error:
            print(f"{host}: {str(error).splitlines()[0]}")
            time.sleep(1)


def check(hosts: list[str]) -> None:
    acknowledged = set(ACKNOWLEDGED.read_text().split())
    while True:
        try:
            primaries = {}
            for host in hosts:
                with closing(connect(host)) as connection, connection.cursor() as cursor:
                    cursor.execute("select pg_is_in_recovery()")
                    if not cursor.fetchone()[0]:
                        cursor.execute("select id from commits")
                        primaries[host] = {row for (row,) in cursor}
            if primaries:
                break
        except psycopg2.OperationalError as error:
            print(f"retrying: {error}")
        time.sleep(1)
    if len(primaries) > 1:
        sys.exit(f"split brain: {', '.join(primaries)} are writable")
    [(primary, rows)] = primaries.items()
    if lost := sorted(acknowledged - rows):
        sys.exit(f"lost {len(lost)} acknowledged commits, such as {lost[0]}")
    print(f"{primary} has all {len(acknowledged)} acknowledged commits")


if __name__ == "__main__":
    hosts = sys.argv[2].split(",")
    if sys.argv[1] == "check":
        check(hosts)
    else:
        for host in hosts:
            threading.Thread(target=write, args=[host]).start()
