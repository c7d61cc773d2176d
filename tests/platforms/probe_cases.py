"""Inputs for HTTP probes. One shell script is the server for both the kubelet and zabsim.

No case names an address outside loopback, or a port that the test does not own.
"""

import re
from dataclasses import dataclass, field
from typing import Any

TIMEOUT_S = 3


@dataclass
class Case:
    """A probe, and the shell commands that respond to its requests. The last response repeats.

    A command can use $HOST and $PORT, the open port $SECOND, and the closed port $CLOSED.
    """

    responses: list[str] = field(default_factory=lambda: ["reply 200"])
    path: str = "/a/b?c=d"
    headers: list[tuple[str, str]] = field(default_factory=list)

    def probe(self, port: int) -> dict[str, Any]:
        headers = [{"name": name, "value": value} for name, value in self.headers]
        action = {"port": port, "path": self.path, "httpHeaders": headers}
        return {"httpGet": action, "timeoutSeconds": TIMEOUT_S}

    def script(self) -> str:
        """Return a script that serves one connection on stdin, and logs it in $STATE."""
        *first, last = self.responses
        branches = "".join(f"{n}) {command};;\n" for n, command in enumerate(first, 1))
        return f"{READ_REQUEST}case $count in\n{branches}*) {last};;\nesac\n"


READ_REQUEST = r"""
reply() {
    status=$1; shift
    printf '%s\r\n' "HTTP/1.1 $status Text" "$@" 'Content-Length: 0' ''
}
request=$LISTENER
while IFS= read -r line && [ ${#line} -gt 1 ]; do request="$request|${line%?}"; done
printf '%s\n' "$request" >>"$STATE/requests"
count=0
while read -r line; do count=$((count + 1)); done <"$STATE/requests"
"""


def raw(text: str, then: str = ":") -> Case:
    return Case([f"printf '{text}'; {then}"])


def redirect(location: str, status: int = 302, **keys: Any) -> Case:
    """Return a case that fails if the probe follows the redirect."""
    return Case([f'reply {status} "Location: {location}"', "reply 500"], **keys)


def chain(redirects: int) -> Case:
    return Case([f"reply 302 'Location: /{n}'" for n in range(redirects)] + ["reply 200"])


OK = r"HTTP/1.1 200 OK\r\n"
STALL = f"sleep {TIMEOUT_S + 1}"
CUSTOM = [("Host", "example.invalid"), ("Authorization", "Basic eDp5"), ("X-Probe", "1")]

REQUESTS = {
    "no path": Case(path=""),
    "path without a slash": Case(path="health"),
    "path with only a query": Case(path="?full=1"),
    "path with two slashes": Case(path="//api/health"),
    "path with dots": Case(path="/a/../b//c"),
    "path with a space": Case(path="/a b"),
    "path with an escape": Case(path="/a%2Fb?q=%20"),
    "path with a bad escape": Case(path="/100%"),
    "path with a fragment": Case(path="/a#b"),
    "path with non-ASCII": Case(path="/é"),
    "path with braces": Case(path="/{name}?q={x}"),
    "path with a variable": Case(path="/$(STATE)"),
    "custom headers": Case(headers=CUSTOM),
    "replaced defaults": Case(headers=[("user-agent", "mine"), ("ACCEPT", "text/plain")]),
    "lowercase header": Case(headers=[("x-api-key", "k")]),
    "repeated header": Case(headers=[("X-A", "1"), ("X-A", "2")]),
    "empty header": Case(headers=[("X-A", "")]),
    "empty Accept": Case(headers=[("Accept", "")]),
    "empty User-Agent": Case(headers=[("User-Agent", "")]),
    "empty Host": Case(headers=[("Host", "")]),
    "Connection header": Case(headers=[("Connection", "keep-alive")]),
}

RESPONSES = {f"status {n}": Case([f"reply {n}"]) for n in (200, 204, 304, 399, 400, 503)} | {
    "status 100, then 200": Case([r"printf 'HTTP/1.1 100 Continue\r\n\r\n'; reply 200"]),
    "status 103, then 200": Case([r"printf 'HTTP/1.1 103 Early Hints\r\n\r\n'; reply 200"]),
    "HTTP/1.0": raw(r"HTTP/1.0 200 OK\r\n\r\nbody"),
    "no reason phrase": raw(r"HTTP/1.1 200\r\n\r\n"),
    "bare line feeds": raw(r"HTTP/1.1 200 OK\n\nbody"),
    "not HTTP": raw(r"imok\n"),
    "no response": raw(""),
    "unfinished headers": raw(OK),
    "body without a blank line": raw(rf"{OK}healthy\r\n"),
    "chunked body": raw(rf"{OK}Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"),
    "truncated body": raw(rf"{OK}Content-Length: 9\r\n\r\nok"),
    "late response": Case([f"{STALL}; reply 200"]),
    "stalled body": raw(rf"{OK}Content-Length: 9\r\n\r\nok", STALL),
    "open connection after the body": raw(rf"{OK}Content-Length: 2\r\n\r\nok", STALL),
    "open connection without a length": raw(rf"{OK}\r\nok", STALL),
    "stall after a large body": raw(rf"{OK}\r\n%12000s", STALL),
}

REDIRECTS = {f"redirect {n}": redirect("/next", n) for n in (300, 301, 302, 303, 307, 308)} | {
    "redirect without a location": Case(["reply 302", "reply 500"]),
    "redirect with an empty location": redirect(""),
    "redirect in lowercase": Case(["reply 302 location:/next", "reply 500"]),
    "redirect to a sibling": redirect("next?x=1"),
    "redirect to a parent": redirect("../next"),
    "redirect to a query": redirect("?x=1"),
    "redirect with a fragment": redirect("/next#part"),
    "redirect with a space": redirect("/next page"),
    "redirect with a bad escape": redirect("/100%"),
    "redirect to a URL": redirect("http://$HOST:$PORT/next"),
    "redirect to a URL without a path": redirect("http://$HOST:$PORT?x=1"),
    "redirect without a scheme": redirect("//$HOST:$PORT/next"),
    "redirect to another port": redirect("http://$HOST:$SECOND/next"),
    "redirect to a closed port": redirect("http://$HOST:$CLOSED/next"),
    "redirect to HTTPS on a closed port": redirect("https://$HOST:$CLOSED/next"),
    "redirect to another host": redirect("http://localhost:$PORT/next"),
    "redirect with custom headers": redirect("/next", headers=CUSTOM),
    "redirect to a URL with custom headers": redirect("http://$HOST:$PORT/next", headers=CUSTOM),
    "redirect with a cookie": Case(["reply 302 'Location: /next' 'Set-Cookie: a=b'", "reply 200"]),
    "redirect on an open connection": Case([f"reply 302 'Location: /next'; {STALL}", "reply 200"]),
    "9 redirects": chain(9),
    "10 redirects": chain(10),
}

CASES = REQUESTS | RESPONSES | REDIRECTS


def observations(
    name: str, passed: bool, log: list[str], variables: dict[str, str]
) -> dict[str, str]:
    """Describe one attempt, given the lines that the server logged and its variables.

    `Referer` is described only for one case, because it would be in every redirect's result.
    """
    targets, headers, referer = [], [], "none"
    for line in log:
        for variable in ("PORT", "SECOND"):
            line = line.replace(f"{variables['HOST']}:{variables[variable]}", f"$HOST:${variable}")
        # A build of the module does not know its release.
        line = re.sub(r"kube-probe/[\d.]*", "kube-probe/VERSION", line)
        listener, target, *fields = line.split("|")
        targets.append(f"{listener} {target}")
        referer = next((text for text in fields if text.startswith("Referer:")), "none")
        headers = sorted(text for text in fields if text != referer)
    found = {
        f"{name}: result": "passes" if passed else "does not pass",
        f"{name}: requests": ", ".join(targets),
    }
    if name not in RESPONSES:
        found[f"{name}: last headers"] = " | ".join(headers)
    if name == "redirect 302":
        found[f"{name}: Referer"] = referer
    return found
