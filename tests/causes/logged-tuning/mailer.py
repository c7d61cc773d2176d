"""Mailers accept messages into a shared outbox, and deliver each at least once. Both bugs lose a
message that was accepted.

Bug A: `enqueue` assumes that kazoo resends a request after a connection error. If the request was
lost, the message is accepted but never stored.

Bug B: `process_message` deletes a message before it delivers it. A crash or a lost reply between
the two steps loses the message.
"""

import json
import logging
import os
import random
import threading
import time
import uuid
from contextlib import suppress

from common import NAME, RETRY_DELAY_S, TRANSIENT, connect, retry, try_lock
from kazoo.client import KazooClient
from kazoo.exceptions import NodeExistsError, NoNodeError

BUGS = os.environ.get("BUGS", "")
OUTBOX, SENDING = "/outbox", "/sending"
USERS = ("amara", "bjorn", "chen", "dalia", "emeka", "farid", "greta")
TEMPLATES = ("welcome", "receipt", "password-reset", "weekly-digest")

log = logging.getLogger("mailer")


def enqueue(client: KazooClient, message_id: str, body: bytes) -> None:
    while True:
        try:
            client.create(f"{OUTBOX}/{message_id}", body)
            return
        except NodeExistsError:
            return
        except TRANSIENT:
            if "A" in BUGS:
                return
            time.sleep(RETRY_DELAY_S)


def handle_request(client: KazooClient) -> None:
    started, message_id = time.monotonic(), str(uuid.uuid4())
    message = {"to": f"{random.choice(USERS)}@example.com", "template": random.choice(TEMPLATES)}
    log.info("POST /v1/messages template=%s to=%s", message["template"], message["to"])
    enqueue(client, message_id, json.dumps(message).encode())
    log.info("accepted message %s in %.1f ms", message_id, (time.monotonic() - started) * 1000)


def serve_requests(client: KazooClient) -> None:
    while True:
        time.sleep(random.uniform(1, 3))
        handle_request(client)


def deliver(message_id: str, message: dict[str, str]) -> None:
    duration_s = random.uniform(0.2, 0.7)
    time.sleep(duration_s)
    if duration_s > 0.65:
        log.warning("relay mx%d.example.com is slow: %.2f s", random.randint(1, 4), duration_s)
    log.info("delivered message %s to %s (250 queued as %010X)",
             message_id, message["to"], random.getrandbits(40))


def process_message(client: KazooClient, message_id: str) -> None:
    path = f"{OUTBOX}/{message_id}"
    message = json.loads(client.get(path)[0])
    if "B" in BUGS:
        client.delete(path)
        deliver(message_id, message)
    else:
        deliver(message_id, message)
        client.delete(path)


def drain_outbox(client: KazooClient) -> None:
    for message_id in client.get_children(OUTBOX):
        marker = f"{SENDING}/{message_id}"
        if not retry(try_lock, client, marker):
            continue
        try:
            with suppress(NoNodeError):
                process_message(client, message_id)
        finally:
            with suppress(NoNodeError):
                retry(client.delete, marker)


def main() -> None:
    logging.basicConfig(level=logging.INFO,
                        format="%(asctime)s %(levelname)s [%(threadName)s] %(name)s: %(message)s")
    log.info("starting %s, pid %d", NAME, os.getpid())
    client = connect(OUTBOX, SENDING)
    threading.Thread(target=serve_requests, args=(client,), name="http", daemon=True).start()
    while True:
        try:
            drain_outbox(client)
        except TRANSIENT as error:
            log.warning("outbox scan failed: %r", error)
        time.sleep(random.uniform(1, 2))


if __name__ == "__main__":
    main()
