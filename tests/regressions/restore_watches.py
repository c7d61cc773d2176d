"""Restores random watches while another session changes their nodes.

Usage: restore_watches.py SERVERS RELEASE ROUNDS

The run's seed determines the random numbers. The `watches` check verifies the events.
"""

import random
import sys
import time

import raw_client as raw

SERVERS, RELEASE, ROUNDS = sys.argv[1].split(","), sys.argv[2], int(sys.argv[3])
NODES = ["/a", "/b", "/c", "/a/x", "/a/y", "/b/x"]
PATHS = [*NODES, "/", "/never", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"]


def change_nodes(writer):
    for path in random.choices(NODES, k=random.randrange(7)):
        create, delete = (raw.CREATE, path, "", raw.OPEN_ACL, 0), (raw.DELETE, path, -1)
        update = (raw.SET, path, "new", -1)
        for request in random.choice([[create], [delete], [update], [delete, create]]):
            writer.send(*request)


def candidates():
    """Return the possible paths of the data, exists, child, persistent and recursive watches."""
    if RELEASE.startswith("3.4"):
        return [PATHS] * 3
    if RELEASE.startswith("3.8"):
        # A session has only one watch mode for each path (ZOOKEEPER-4466).
        paths = random.sample(PATHS, len(PATHS))
        return [paths[4:]] * 3 + [paths[:2], paths[2:4]]
    return [PATHS] * 5


def main():
    watcher, writer = raw.Session(SERVERS[0]), raw.Session(SERVERS[-1])
    seen, packets, watches = [0], 0, 0
    for _ in range(ROUNDS):
        watcher.detach()
        change_nodes(writer)
        writer.wait()
        # A server rejects a client that has seen a later transaction, so let all of them catch up.
        time.sleep(0.05)
        watcher.attach(random.choice(SERVERS))
        seen.append(watcher.zxid)
        relative = random.choice([seen[-1], seen[-1], random.choice(seen)])
        pools = candidates()
        for _ in range(random.randint(1, 4)):
            if random.random() < 0.5:
                change_nodes(writer)
            if random.random() < 0.3:
                read = random.choice([raw.EXISTS, raw.GET, raw.CHILDREN])
                watcher.send(read, random.choice(pools[0]), True)
            lists = [random.choices(it, k=random.randrange(6)) for it in pools[:3]]
            if random.random() < 0.4:
                lists += [random.choices(it, k=random.randrange(3)) for it in pools[3:]]
            opcode = raw.SET_WATCHES if len(lists) == 3 else raw.SET_WATCHES_2
            watcher.send(opcode, raw.long(relative), *lists)
            packets, watches = packets + 1, watches + sum(map(len, lists))
            time.sleep(random.random() / 200)
        # Some connections end in the middle of the restoration.
        if random.random() < 0.85:
            assert watcher.wait() == 0
            change_nodes(writer)
            writer.wait()
            watcher.call(raw.SYNC, "/")
            watcher.call(raw.EXISTS, "/", False)
    print(f"{ROUNDS} restorations, {packets} packets, {watches} watches, {watcher.events} events")


main()
