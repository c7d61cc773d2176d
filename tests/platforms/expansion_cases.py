"""Inputs that exercise `$(VAR)` in a container's variables, command, arguments and exec probe."""

from typing import Any

# Each text is used as a variable's value, a word of the command, an argument and a probe's word.
TEXTS = {
    "plain": "$(A)",
    "embedded": "x$(A)y$(B)z",
    "adjacent": "$(A)$(A)",
    "undefined": "$(MISSING)",
    "other case": "$(a)",
    "empty value": "<$(EMPTY)>",
    "no value": "<$(BARE)>",
    "escaped": "$$(A)",
    "escaped undefined": "$$(MISSING)",
    "escape then reference": "$$$(A)",
    "two escapes": "$$$$(A)",
    "shell process ID": "kill $$",
    "trailing dollar": "$(A)$",
    "shell variables": "$A ${A} ${A:-$(B)}",
    "shell substitution": "$(echo $(A)) $(B)",
    "shell arithmetic": "$(($(NUMBER) + 1)) $((1 + $$))",
    "nested": "$(A$(B))",
    "unclosed": "$(A",
    "unclosed then escape": "$(A $$ $$",
    "empty name": "$()",
    "padded name": "$( A )",
    "extra parenthesis": "$(A))",
    "backslash": "\\$(A)",
    "line break": "$(A\n) $(A)",
    "non-ASCII value": "é$(ACCENT)",
    "dollar before non-ASCII": "$é",
    "punctuated name": "$(my.name-1)",
    "value with a reference": "$(CHAINED)",
    "value with an escape": "$(ESCAPED)",
    "value with a later reference": "$(EARLY)",
    "defined later": "$(LATE)",
    "redefined": "$(TWICE)",
    "from the image": "$(IN_IMAGE) $(PATH) $(HOME) $(HOSTNAME)",
    "from envFrom": "$(IMPORTED)",
    "envFrom with a reference": "$(IMPORTED_REFERENCE)",
    "envFrom overridden": "$(OVERRIDDEN)",
    "from a ConfigMap key": "<$(KEY)>",
    "from a field": "<$(POD)>",
    "from a Service": "$(WEB_SERVICE_PORT)",
    "braces": "{name} {{x}} {host.address} {$(A)} $(BRACES)",
}

IN_IMAGE = ["IN_IMAGE=image", "PATH=/bin"]
IMPORTED = {"IMPORTED": "imported", "IMPORTED_REFERENCE": "$(IMPORTED) $$", "OVERRIDDEN": "old"}
RESOLVED = {"KEY": IMPORTED["IMPORTED_REFERENCE"], "POD": "app-0"}
SERVICE_PORT = 8080

VALUES_BEFORE = [
    ("A", "one"),
    ("B", "two"),
    ("EMPTY", ""),
    ("NUMBER", "7"),
    ("ACCENT", "ü"),
    ("my.name-1", "dotted"),
    ("CHAINED", "$(A)+"),
    ("ESCAPED", "$$(A)"),
    ("EARLY", "$(LATE)"),
    ("TWICE", "first"),
    ("OVERRIDDEN", "$(OVERRIDDEN)+new"),
    ("BRACES", "{host.address}"),
]
VALUES_AFTER = [("LATE", "late"), ("TWICE", "$(TWICE)+second")]

# Prints the arguments and the variables in hex, so that every byte survives the log.
REPORT = """
report() {
    kind=$1; shift
    for word; do printf '%s\\0' "$word"; done | od -An -v -tx1 | sed "s/^/$kind /"
}
if [ "$1" = probe ]; then report "$@" >/tmp/partial; mv /tmp/partial /tmp/probe; exit; fi
report "$@"
report env VARIABLES
sleep 2; cat /tmp/probe; sleep 9999
""".replace("VARIABLES", " ".join(f'"$TEXT_{index}"' for index in range(len(TEXTS))))


def container() -> dict[str, Any]:
    """Return a container that runs REPORT, stored as /report, with all texts."""
    texts = list(TEXTS.values())
    values = VALUES_BEFORE + [(f"TEXT_{n}", text) for n, text in enumerate(texts)] + VALUES_AFTER
    key = {"name": "settings", "key": "IMPORTED_REFERENCE"}
    others = [
        {"name": "BARE"},
        {"name": "KEY", "valueFrom": {"configMapKeyRef": key}},
        {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
    ]
    return {
        "name": "app",
        "image": "./app.tar",
        "envFrom": [{"configMapRef": {"name": "settings"}}],
        "env": others + [{"name": name, "value": value} for name, value in values],
        "command": ["sh", "/report", "main", *texts],
        "args": texts,
        "startupProbe": {"exec": {"command": ["sh", "/report", "probe", *texts]}},
    }


def observations(**places: list[str]) -> dict[str, str]:
    """Name the expanded texts of each place."""
    return {
        f"{place}: {name}": text
        for place, texts in places.items()
        for name, text in zip(TEXTS, texts, strict=True)
    }


def parse(lines: list[str]) -> dict[str, str]:
    """Return the observations in the output of REPORT."""

    def words(kind: str) -> list[str]:
        digits = "".join(line.removeprefix(kind) for line in lines if line.startswith(f"{kind} "))
        return bytes.fromhex(digits).decode().split("\0")[:-1]

    main, count = words("main"), len(TEXTS)
    return observations(
        env=words("env"), command=main[:count], args=main[count:], probe=words("probe")
    )
