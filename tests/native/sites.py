"""Names the fault sites of ZooKeeper frames, as docs/concepts/aimed-faults.md defines them.

A *step* is a verb with its actual path, such as `delete /lock/n-01`. Its site is `delete /lock/*`.
Each frame includes its length prefix.
"""

import re

import jute

WITH_PATH = {
    **dict.fromkeys(jute.CREATES, "create"), jute.DELETE: "delete", 3: "exists", 4: "getData",
    jute.SET_DATA: "setData", 6: "getAcl", 7: "setAcl", 8: "getChildren", 9: "sync",
    12: "getChildren", 17: "checkWatches", 18: "removeWatches", 106: "addWatch",
}
WITHOUT_PATH = {
    jute.CLOSE_SESSION: "closeSession", 100: "addAuth", 101: "setWatches", 105: "setWatches",
}
VERBS = {*WITH_PATH.values(), *WITHOUT_PATH.values(),
         "multi", "connect", "reconnect", "notification", "claim"}
DEPTH_MAX = 6
NOTIFICATION_XID = -1


def site_of(step: str) -> str:
    verb, _, path = step.partition(" ")
    path = "".join(re.split("(?<=/)", path)[:1 + DEPTH_MAX])
    return " ".join([verb, re.sub(r"[^/.]*\d[^/.]*", "*", path)]).strip()


def handshake_step(frame: bytes) -> str:
    _version, _zxid, _timeout, session = jute.Reader(frame, 4).fields("iqiq")
    return "reconnect" if session else "connect"


def request_step(frame: bytes) -> str | None:
    """Returns `None` for a ping or an unknown request."""
    body = jute.Reader(frame, 4)
    _xid, operation = body.fields("ii")
    if operation in WITH_PATH:
        return f"{WITH_PATH[operation]} {body.text()}"
    if operation == jute.MULTI:
        return f"multi {last_path(body)}"
    return WITHOUT_PATH.get(operation)


def last_path(multi: jute.Reader) -> str:
    path = ""
    while (operation := multi.fields("i?i")[0]) != jute.ERROR:
        path = multi.text()
        if operation in (*jute.CREATES, jute.SET_DATA):
            multi.buffer()
        if operation in jute.CREATES:
            multi.skip_acl()
        multi.fields("iq" if operation == jute.CREATE_TTL else "i")
    return path


def reply_step(frame: bytes) -> str | None:
    """Returns `None` unless the frame is a watch notification."""
    body = jute.Reader(frame, 4)
    if body.fields("iqi")[0] != NOTIFICATION_XID:
        return None
    _type, _state = body.fields("ii")
    return f"notification {body.text()}"
