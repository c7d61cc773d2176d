"""One scheduler leads and starts jobs, and every scheduler publishes statistics. The bugs have
different symptoms.

Bug A: `renew_lease` extends the lease if ZooKeeper is unreachable. A disconnected leader keeps
starting jobs after another scheduler has taken over.

Bug B: `publish_stats` handles a lost connection, but not an expired session. The exception ends the
statistics thread.
"""

import json
import logging
import os
import random
import threading
import time

from common import NAME, TOKEN, TRANSIENT, connect, try_lock
from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

BUGS = os.environ.get("BUGS", "")
LEADER, STATS = "/cron/leader", f"/cron/stats/{NAME}"
# Half of the session timeout, counted from when the renewal is sent.
LEASE_S = 3.0
ACTIONS = ("rotate", "vacuum", "export", "reindex", "expire")
SUBJECTS = ("orders", "sessions", "invoices", "avatars", "audit")

log = logging.getLogger("cron")


def remaining(deadline: float) -> float:
    return max(0.0, deadline - time.monotonic())


class Scheduler:
    def __init__(self, client: KazooClient) -> None:
        self.client = client
        self.lease_end = 0.0
        self.jobs_started = 0

    def campaign(self) -> bool:
        self.lease_end = time.monotonic() + LEASE_S
        try:
            return bool(try_lock(self.client, LEADER)) and remaining(self.lease_end) > 1
        except TRANSIENT as error:
            log.warning("election attempt failed: %r", error)
            return False

    def renew_lease(self) -> bool:
        sent = time.monotonic()
        try:
            self.client.sync_async(LEADER).get(timeout=remaining(self.lease_end))
            owner, _ = self.client.get_async(LEADER).get(timeout=remaining(self.lease_end))
            if owner != TOKEN.encode():
                return False
        except NoNodeError:
            return False
        except (KazooTimeoutError, *TRANSIENT) as error:
            log.warning("lease renewal failed: %s", type(error).__name__)
            if "A" not in BUGS:
                return False
        self.lease_end = sent + LEASE_S
        return True

    def start_due_jobs(self) -> None:
        if random.random() < 0.6:
            self.jobs_started += 1
            log.info("started job %s-%s run=%08x lag=%dms", random.choice(ACTIONS),
                     random.choice(SUBJECTS), random.getrandbits(32), random.randint(0, 900))

    def lead(self) -> None:
        log.info("became leader as %s", TOKEN)
        started = time.monotonic()
        while self.renew_lease():
            self.start_due_jobs()
            time.sleep(min(1.0, remaining(self.lease_end)))
        log.info("stepped down after %.1f s", time.monotonic() - started)

    def publish_stats(self) -> None:
        expected = (ConnectionLoss,) if "B" in BUGS else TRANSIENT
        stats = json.dumps({"jobs": self.jobs_started, "at": int(time.time())})
        try:
            stat = self.client.set(STATS, stats.encode())
            log.info("published statistics, revision %d: %s", stat.version, stats)
        except expected as error:
            log.warning("could not publish statistics: %r", error)

    def run_stats(self) -> None:
        while True:
            self.publish_stats()
            time.sleep(3)

    def run(self) -> None:
        threading.Thread(target=self.run_stats, name="stats", daemon=True).start()
        while True:
            if self.campaign():
                self.lead()
            time.sleep(1)


def main() -> None:
    logging.basicConfig(level=logging.INFO, datefmt="%Y-%m-%dT%H:%M:%S",
                        format="[%(asctime)s.%(msecs)03dZ] %(levelname)-7s %(name)s - %(message)s")
    log.info("scheduler %s is starting", TOKEN)
    Scheduler(connect(STATS)).run()


if __name__ == "__main__":
    main()
