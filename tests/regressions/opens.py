"""Counts the opens of a file, from which a test learns how often a program was launched."""

import ctypes
import os
import struct

IN_CLOSE_NOWRITE, IN_OPEN = 0x10, 0x20


def count_opens(path, action):
    """Return how often any process opens a file during `action`."""
    libc = ctypes.CDLL(None)
    with open(libc.inotify_init1(os.O_NONBLOCK), "rb") as events:
        # Linux would merge consecutive events of one kind.
        libc.inotify_add_watch(events.fileno(), bytes(path), IN_OPEN | IN_CLOSE_NOWRITE)
        action()
        return sum(mask == IN_OPEN for _, mask, _, _ in struct.iter_unpack("4I", events.read()))
