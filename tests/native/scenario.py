"""Reads the subset of the scenario format that a native replay supports.

Every other key is an error, because a replay that ignored it would test something else. The
exceptions are in `IGNORED_KEYS`.
"""

import re
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import sites

Table = dict[str, Any]

# These describe the scenario, or control the simulator's scheduling, warnings and built-in clients.
IGNORED_KEYS = "name about seed branch preemptions strict session_timeout"
UNITS_S = {"us": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
HOST_ACTIONS = ("crash", "pause")
PROGRAM_ACTIONS = ("client_crash", "client_pause", "client_move", "client_cut", "client_stall")
ACTIONS = (*HOST_ACTIONS, *PROGRAM_ACTIONS, "partition", "one_way", "end")
EXPECTATION_KEYS = {
    "never_prints": "",
    "prints": "every",
    "znode": "children within",
    "view": "data_of children_of within",
}


class ReplayError(Exception):
    """The scenario cannot be replayed. The message may end with a `hint:` line."""


@dataclass(frozen=True)
class Claim:
    what: str
    start: re.Pattern[str]
    end: re.Pattern[str] | None
    grace_s: float
    within_s: float | None
    with_session: bool
    shared: bool


@dataclass(frozen=True)
class Expectation:
    """One entry of `expect`. `kind` is a key of `EXPECTATION_KEYS`."""

    kind: str
    pattern: re.Pattern[str]
    deadline_s: float
    path: str
    """The node of `znode`, `data_of` or `children_of`."""
    children: int | None
    views_children: bool


@dataclass(frozen=True)
class Program:
    name: str
    copies: list[str]
    command: list[str]
    environment: dict[str, str]
    is_service: bool
    restart_s: float | None
    claims: list[Claim]
    expectations: list[Expectation]


@dataclass(frozen=True)
class SiteTrigger:
    site: str
    programs: list[str]
    before: bool
    nth: int
    not_before_s: float
    after: str | None


@dataclass(frozen=True)
class Fault:
    label: str
    action: str
    groups: list[list[str]]
    """The targets: one group for most actions, or the groups that a link fault separates."""
    at_s: float | None
    when: SiteTrigger | None
    after: str | None
    delay_s: float
    lasts_s: float | None
    """`None` means until the end of the scenario's duration."""


@dataclass(frozen=True)
class Scenario:
    servers: int
    tick_s: float
    sweep_interval_s: float
    duration_s: float
    programs: list[Program]
    faults: list[Fault]


def unsupported(what: str, hint: str = "tests/native/README.md lists the supported keys") -> None:
    raise ReplayError(f"a native replay does not support {what}\nhint: {hint}")


def allow_keys(table: Table, prefix: str, keys: str) -> None:
    for key in sorted(table.keys() - keys.split()):
        unsupported(f"`{prefix}{key}`")


def listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def seconds(text: str) -> float:
    if not (match := re.fullmatch(r"(\d+)(us|ms|s|m|h)", text)):
        raise ValueError(f'invalid duration "{text}"')
    return int(match[1]) * UNITS_S[match[2]]


def optional_seconds(text: str | None) -> float | None:
    return None if text is None else seconds(text)


def pattern(text: str) -> re.Pattern[str]:
    """Compiles a scenario's pattern, whose named groups may lack Python's `P`."""
    return re.compile(re.sub(r"\(\?<(?=\w)", "(?P<", text))


def read_claim(table: Table) -> Claim:
    allow_keys(table, "program.claims.", "what from until grace within with_session shared")
    return Claim(
        what=table["what"],
        start=pattern(table["from"]),
        end=pattern(table["until"]) if "until" in table else None,
        grace_s=seconds(table.get("grace", "100ms")),
        within_s=optional_seconds(table.get("within")),
        with_session=table.get("with_session", False),
        shared=table.get("shared", False),
    )


def read_expectation(table: Table) -> Expectation:
    kind = next((key for key in EXPECTATION_KEYS if key in table), "never_prints")
    allow_keys(table, "program.expect.", f"{kind} {EXPECTATION_KEYS[kind]}")
    if kind == "prints" and "every" not in table:
        unsupported("`program.expect.prints` without `every`")
    path = (table.get("children_of") or table["data_of"]) if kind == "view" else ""
    return Expectation(
        kind=kind,
        pattern=pattern("" if kind == "znode" else table[kind]),
        deadline_s=seconds(table.get("every") or table.get("within", "20s")),
        path=table.get("znode") or path,
        children=table.get("children"),
        views_children="children_of" in table,
    )


def read_program(table: Table) -> Program:
    allow_keys(table, "program.", "name run copies environment kind restart claims expect")
    if table.get("kind", "service") != "service":
        unsupported(f'`program.kind = "{table["kind"]}"`')
    name, count, environment = table["name"], table.get("copies", 1), table.get("environment", {})
    if not re.fullmatch(r"\w[\w.-]*", name):
        raise ValueError(f'invalid program name "{name}"')
    for text in [*table["run"], *environment.values()]:
        if match := re.search(r"\{(host\.|hosts:|variable:|words)[^}]*\}", text):
            unsupported(f"the placeholder `{match[0]}`")
    return Program(
        name=name,
        copies=[name] if count == 1 else [f"{name}-{number + 1}" for number in range(count)],
        command=table["run"],
        environment=environment,
        is_service="kind" in table,
        restart_s=optional_seconds(table.get("restart")),
        claims=[read_claim(claim) for claim in listed(table.get("claims", []))],
        expectations=[read_expectation(entry) for entry in table.get("expect", [])],
    )


def read_trigger(table: Table) -> SiteTrigger:
    allow_keys(table, "fault.when.", "site server before nth not_before after")
    if table["site"].partition(" ")[0] not in sites.VERBS:
        unsupported(f'`fault.when.site = "{table["site"]}"`')
    return SiteTrigger(
        site=table["site"],
        programs=listed(table.get("server", "programs")),
        before=table.get("before", False),
        nth=table.get("nth", 1),
        not_before_s=seconds(table.get("not_before", "0s")),
        after=table.get("after"),
    )


def read_action(table: Table) -> tuple[str, list[list[str]]]:
    action = next((key for key in ACTIONS if key in table), "crash")
    allow_keys(table, "fault.do.", action + " unsynced" * (action == "crash"))
    value = table[action]
    if action == "crash" and table.get("unsynced") != "kept":
        unsupported("`fault.do.crash` as a power loss",
                    'set `unsynced = "kept"`, and check that the scenario still fails in zabsim')
    if action == "one_way":
        return action, [listed(value["from"]), listed(value["to"])]
    if action == "partition":
        return action, [listed(group) for group in value]
    return action, [listed(value)]


def read_fault(number: int, table: Table) -> Fault:
    allow_keys(table, "fault.", "label generated expect at when after delay do for")
    if len(table.keys() & {"at", "when", "after"}) != 1:
        raise ValueError("a fault needs exactly one of `at`, `when` and `after`")
    action, groups = read_action(table["do"])
    return Fault(
        label=table.get("label", f"fault-{number}"),
        action=action,
        groups=groups,
        at_s=optional_seconds(table.get("at")),
        when=read_trigger(table["when"]) if "when" in table else None,
        after=table.get("after"),
        delay_s=seconds(table.get("delay", "0s")),
        # In zabsim, the default downtime is a random duration of 0.5 to 3 s.
        lasts_s=optional_seconds(table.get("for", "1s" if action == "crash" else None)),
    )


def check_targets(scenario: Scenario) -> None:
    """Rejects unknown targets, and faults on links that do not pass through the proxy."""
    servers = {"servers", "leader", *(f"s{number + 1}" for number in range(scenario.servers))}
    programs = {"programs", "sender"}
    for program in scenario.programs:
        programs |= {f"holder:{claim.what}" for claim in program.claims}
        for name in (program.name, *program.copies):
            programs |= {name, f"program:{name}"}
    for fault in scenario.faults:
        known = programs if fault.action in PROGRAM_ACTIONS else programs | servers
        if fault.action == "end":
            known = {other.label for other in scenario.faults}
        elif fault.action == "partition":
            known |= {"rest"}
        key = f"fault.do.{fault.action}"
        for target in [it for group in fault.groups for it in group if it not in known]:
            unsupported(f'the target "{target}" in `{key}`')
        for target in set(fault.when.programs if fault.when else []) - programs:
            unsupported(f'the target "{target}" in `fault.when.server`')
        if sum(not {"rest", *servers}.isdisjoint(group) for group in fault.groups) > 1:
            unsupported(f"`{key}` between servers")


def load(file: Path) -> Scenario:
    try:
        table = tomllib.loads(file.read_text())
        if "random" in table:
            unsupported("`random`", "pass the minimal.toml that `zabsim shrink` writes")
        allow_keys(table, "", IGNORED_KEYS + " servers clients tick sweep_interval duration"
                   " program fault expect")
        allow_keys(table.get("expect", {}), "expect.", "examine every_trigger")
        if table.get("clients", 0):
            unsupported("`clients` other than 0")
        scenario = Scenario(
            servers=table.get("servers", 3),
            tick_s=seconds(table.get("tick", "500ms")),
            sweep_interval_s=seconds(table.get("sweep_interval", "1m")),
            duration_s=seconds(table.get("duration", "30s")),
            programs=[read_program(program) for program in table["program"]],
            faults=[read_fault(*numbered) for numbered in enumerate(table.get("fault", []), 1)],
        )
        check_targets(scenario)
    except KeyError as error:
        raise ReplayError(f"{file} lacks the key {error}") from error
    except (AttributeError, TypeError, ValueError, re.error) as error:
        raise ReplayError(f"invalid scenario {file}: {error}") from error
    return scenario
