"""Sends random requests through kazoo, and compares each result with a small model of the tree.

zabsim's own client, servers and checks share their types and their codec, so a mistake there can
cancel out. This program shares no code with them. Usage: model.py SERVERS
"""

import copy
import random
import sys
import time
from dataclasses import dataclass, replace

from kazoo import exceptions
from kazoo.client import KazooClient
from kazoo.security import make_acl

NAMES = ["a", "ab", "A", "a b", "é", "名", "z.z"]
VALUES = [None, b"", b"x", bytes(range(256)), b"y" * 70_000]
ACLS = [[make_acl("world", "anyone", all=True), *more] for more in
        ([], [make_acl("ip", "10.1.0.0/16", read=True)], [make_acl("digest", "a:b", admin=True)])]
LOSSES = exceptions.ConnectionLoss, exceptions.SessionExpiredError, exceptions.SessionMovedError


@dataclass
class Node:
    data: bytes | None
    acl: list
    version: int = 0
    aversion: int = 0
    cversion: int = 0
    created_children: int = 0


class Model:
    """The subtree that only this process changes. Its methods mirror those of a transaction."""

    def __init__(self, root):
        self.nodes = {root: Node(b"", ACLS[0])}

    def node(self, path, version=-1, field="version"):
        if path not in self.nodes:
            raise exceptions.NoNodeError
        if version not in (-1, getattr(self.nodes[path], field)):
            raise exceptions.BadVersionError
        return self.nodes[path]

    def children(self, path):
        self.node(path)
        return sorted(name for it in self.nodes for parent, _, name in [it.rpartition("/")]
                      if parent == path)

    def stat(self, path):
        node = self.node(path)
        sizes = len(node.data or b""), len(self.children(path))
        return node.version, node.aversion, node.cversion, 0, *sizes

    def create(self, path, value, acl, sequence):
        parent = self.node(path.rpartition("/")[0])
        path += f"{parent.created_children:010}" * sequence
        if path in self.nodes:
            raise exceptions.NodeExistsError
        self.nodes[path] = Node(value, acl)
        parent.created_children += 1
        parent.cversion += 1
        return path

    def delete(self, path, version):
        self.node(path, version)
        if self.children(path):
            raise exceptions.NotEmptyError
        del self.nodes[path]
        self.node(path.rpartition("/")[0]).cversion += 1
        return True

    def set_data(self, path, value, version):
        node = self.node(path, version)
        self.nodes[path] = replace(node, data=value, version=node.version + 1)
        return self.stat(path)

    def check(self, path, version):
        return bool(self.node(path, version))

    def set_acls(self, path, acls, version):
        node = self.node(path, version, "aversion")
        self.nodes[path] = replace(node, acl=acls, aversion=node.aversion + 1)
        return self.stat(path)

    def get(self, path):
        return self.node(path).data, self.stat(path)

    def get_acls(self, path):
        return self.node(path).acl, self.stat(path)

    def get_children(self, path, include_data):
        return (self.children(path), self.stat(path)) if include_data else self.children(path)

    def exists(self, path):
        return self.stat(path) if path in self.nodes else None

    def commit(self, updates):
        before, results = copy.deepcopy(self.nodes), []
        for index, (name, arguments) in enumerate(updates):
            results.append(outcome(getattr(self, name), **arguments))
            if isinstance(results[-1], type):
                self.nodes, later = before, len(updates) - index - 1
                return [exceptions.RolledBackError] * index + results[-1:] + [
                    exceptions.RuntimeInconsistency] * later
        return results


def comparable(value):
    """Removes the parts of a result that the model cannot know, after checking their order."""
    if hasattr(value, "czxid"):
        assert 0 < value.czxid <= min(value.mzxid, value.pzxid), value
        assert (value.pzxid == value.czxid) >= (value.cversion == 0), value
        assert abs(value.ctime / 1000 - time.time()) < 1e7, value
        return (value.version, value.aversion, value.cversion, value.ephemeralOwner,
                value.dataLength, value.numChildren)
    if isinstance(value, Exception):
        return type(value)
    return type(value)(map(comparable, value)) if type(value) in (list, tuple) else value


def outcome(function, **arguments):
    try:
        return comparable(function(**arguments))
    except LOSSES:
        raise
    except exceptions.ZookeeperError as error:
        return type(error)


def sample_path(model, root):
    path = random.choice(list(model.nodes))
    return f"{path}/{random.choice(NAMES)}" if path == root or random.random() < 0.4 else path


def sample_update(path, may_be_null=False):
    [value] = random.choices(VALUES, [5 * may_be_null, 5, 20, 5, 1])
    version = random.choice([-1, -1, 0, 1])
    create = {"value": value, "acl": random.choice(ACLS), "sequence": random.random() < 0.3}
    name, arguments = random.choice([
        ("create", create), ("create", create), ("delete", {"version": version}),
        ("set_data", {"value": value, "version": version}), ("check", {"version": version}),
    ])
    return name, {"path": path} | arguments


def sample_request(model, root):
    path = sample_path(model, root)
    updates = [sample_update(sample_path(model, root)) for _ in range(random.randint(1, 4))]
    name, arguments = sample_update(path, may_be_null=True)
    return random.choice([
        ("commit", {"updates": updates}),
        *[(name, arguments)] * (4 if name != "check" else 0),
        ("set_acls", {"path": path, "acls": random.choice(ACLS), "version": random.randint(-1, 1)}),
        ("get_children", {"path": path, "include_data": random.random() < 0.5}),
        *[(read, {"path": path}) for read in ("get", "get_acls", "exists")],
    ])


class Client(KazooClient):
    """Gives kazoo the model's methods."""

    set_data = KazooClient.set

    def get_children(self, path, include_data):
        result = super().get_children(path, include_data=include_data)
        return (sorted(result[0]), result[1]) if include_data else sorted(result)

    def commit(self, updates):
        transaction = self.transaction()
        for name, arguments in updates:
            getattr(transaction, name)(**arguments)
        return transaction.commit()


def compare(client):
    """Compares results in a new subtree, until a lost reply makes its state unknown."""
    root = client.create("/model-", sequence=True)
    model = Model(root)
    for _ in range(300):
        name, arguments = sample_request(model, root)
        actual = outcome(getattr(client, name), **arguments)
        expected = outcome(getattr(model, name), **arguments)
        if actual != expected:
            print(f"{name} differs: {actual!r:.300} and not {expected!r:.300}: {arguments!r:.300}")
        time.sleep(0.05)


def main():
    client = Client(hosts=sys.argv[1])
    client.start_async()
    while not time.sleep(0.5):
        try:
            compare(client)
        except LOSSES:
            pass


main()
