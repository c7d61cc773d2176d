"""A thread pool renders thumbnails for new uploads, and refreshes the albums every 40 seconds.

An error ends a worker thread with an uncaught exception, and the main thread replaces the worker.

Flaw: the twin calls task_done() only after a success. After one error, the refresh thread blocks in
Queue.join() forever, while the pool still renders new uploads.
"""

import queue
import random
import threading
import time

from common import FLAWED, NAME, connect

POOL_SIZE = 3
ALBUMS = ("family", "pets", "travel", "work")
jobs = queue.Queue(maxsize=20)


def render(album):
    time.sleep(0.3)
    client.set(f"/thumbnails/{album}", NAME.encode())
    print(f"rendered {album}")


def work():
    while True:
        album = jobs.get()
        try:
            render(album)
        except Exception:
            if not FLAWED:
                jobs.task_done()
            raise
        jobs.task_done()


def accept_uploads():
    while True:
        time.sleep(random.uniform(2, 6))
        jobs.put("uploads")


def refresh_albums():
    while True:
        for album in ALBUMS:
            jobs.put(album)
        jobs.join()
        print("finished a refresh")
        time.sleep(40)


def start(target):
    thread = threading.Thread(target=target, daemon=True)
    thread.start()
    return thread


client = connect(*(f"/thumbnails/{album}" for album in (*ALBUMS, "uploads")))
start(accept_uploads)
start(refresh_albums)
workers = []
while True:
    workers = [worker for worker in workers if worker.is_alive()]
    workers += [start(work) for _ in range(POOL_SIZE - len(workers))]
    time.sleep(5)
