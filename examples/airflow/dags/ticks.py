"""A DAG with three due runs. Each run records its logical date in the table `effects`."""

import os
import time
from contextlib import closing
from datetime import UTC, datetime, timedelta

# The type checker runs without the packages that `examples/install` provides.
import psycopg2  # type: ignore[import-untyped]
from airflow.sdk import DAG, task  # type: ignore[import-not-found]


# Without Airflow's package, the type checker sees an untyped decorator.
@task(retries=10, retry_delay=timedelta(seconds=1))  # type: ignore[untyped-decorator]
def record(ds: str) -> None:
    with closing(psycopg2.connect(host="database", dbname="postgres")) as connection:
        with connection, connection.cursor() as cursor:
            cursor.execute(os.environ["STATEMENT"], {"day": ds})
    time.sleep(5)  # A crash here makes Airflow retry a task that already took effect.


with DAG(
    "ticks",
    schedule="@daily",
    start_date=datetime(2025, 1, 1, tzinfo=UTC),
    end_date=datetime(2025, 1, 3, tzinfo=UTC),
    catchup=True,
    is_paused_upon_creation=False,
):
    record()
