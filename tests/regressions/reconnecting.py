"""A client for the programs of `raw_scenarios`, which reconnects and replaces expired sessions."""

import sys
import time

from raw_client import CREATE, OPEN_ACL, PING, Session, encode, long

PERSISTENT, EPHEMERAL, SEQUENTIAL, EPHEMERAL_SEQUENTIAL = range(4)


class Client(Session):
    def __init__(self):
        self.server = sys.argv[1].split(",")[0]
        super().__init__(self.server)

    def create(self, path, mode=PERSISTENT):
        return self.call(CREATE, path, "", OPEN_ACL, mode)

    def reconnect(self):
        """Return whether the session is new."""
        is_new = False
        while True:
            self.detach()
            try:
                self.attach(self.server)
                self.call(PING)
                return is_new
            except (OSError, EOFError):
                if self.credentials[:8] == long(0):
                    self.credentials, is_new = encode((long(0), 16, bytes(16))), True
                time.sleep(0.2)

    def repeat(self, step=lambda number: None, reconnected=lambda is_new: None):
        """Call `step` twice per second, with 0, 1 and so on."""
        for number in range(10_000):
            try:
                self.call(PING)
                step(number)
            except (OSError, EOFError):
                reconnected(self.reconnect())
            time.sleep(0.5)
