"""An exit that a restart hides is checked by its cause, unless the scenario declares it."""

import re

import pytest
from images import fault, service

# A connected service that exits soon after this fault is tolerated, unless it has a bug.
OUTAGE = fault({"pause": "peer"}, at=2, lasts=1)
PEER = service("nc -ll -p 80 -e true", name="peer", ready={"port": 80})
CONNECT = "until nc peer 80 </dev/null 2>/dev/null; do sleep 1; done"
FRAME = '  File "/app.py", line 3, in {}\n    step()\n'
AT = "\tat App.main(App.java:3)\n"


def python(error, function="<module>"):
    return f"Traceback (most recent call last):\n{FRAME.format(function)}{error}\n"


def java(error, thread="main"):
    return f'Exception in thread "{thread}" {error}\n{AT}'


def node(error):
    return f"/app.js:3\n  f()\n  ^\n\n{error}\n    at f (/app.js:3:1) {{\n}}\n\nNode.js v20.1.0\n"


def go(error):
    return f"{error}\n\ngoroutine 1 [running]:\nmain.main()\n\t/app.go:3 +0x1\n"


def rust(error):
    return f"\nthread 'main' (7) panicked at a.rs:3:5:\n{error}\nnote: run with a backtrace\n"


NAME_ERROR = "NameError: name 'logging' is not defined"
NPE = "java.lang.NullPointerException"
LOSS = "kazoo.exceptions.ConnectionLoss"
CHAIN = "\nDuring handling of the above exception, another exception occurred:\n\n"
NONE = "called `Option::unwrap()` on a `None` value"
GROUP = "  + Exception Group Traceback (most recent call last):\n  +-+--- 1 ---\n" + "".join(
    f"    | {line}\n" for line in python(NAME_ERROR, "work").splitlines()
)

# Each case has the program's last output, its last command, and the text that names the bug.
BUGS = [
    ("WARNING Connection dropped\n" + python(NAME_ERROR) + "closing\n", "exit 1", NAME_ERROR),
    (python(LOSS) + CHAIN + python("TypeError: bad operand"), "exit 1", "TypeError: bad"),
    ("ERROR loop failed\n" + python("KeyError: 'a'", "loop"), "exit 1", "KeyError"),
    ("zabsim: uncaught exception\n" + python(NAME_ERROR, "f") + "a remark\n", "exit 1", NAME_ERROR),
    (GROUP + "    +------\n", "exit 1", NAME_ERROR),
    (java(NPE) + "INFO Session closed\n", "sleep 3; exit 1", NPE),
    (java("java.lang.RuntimeException") + f"Caused by: {NPE}\n\t... 1 more\n", "exit 1", NPE),
    (f"ERROR failed\n{NPE}\n{AT}", "exit 1", NPE),
    (node("TypeError: Cannot read properties of null"), "exit 1", "TypeError: Cannot"),
    (go("panic: runtime error: index out of range [1]"), "exit 2", "index out of range"),
    (go("fatal error: concurrent map writes"), "exit 2", "concurrent map"),
    (rust("index out of bounds: the len is 0"), "exit 101", "index out of bounds"),
    (rust(NONE), "exit 101", NONE),
    ("", "kill -SEGV $$", "SIGSEGV"),
    ("", "kill -ABRT $$", "SIGABRT"),
    ("", "exit 139", "SIGSEGV"),
    ("connection lost\nfree(): double free detected\n", "kill -ABRT $$", "double free"),
    ("", "set -u; echo $missing", "parameter not set"),
    ("", "recnnect", "not found"),
]

TOLERATED = [
    (python(LOSS), "exit 1"),
    (python("KeyError: 'a'") + CHAIN + python(LOSS), "exit 1"),
    (python("AssertionError"), "exit 1"),
    (python("KeyError: 'a'") + "session expired\n", "exit 1"),
    (python("KeyError: 'a'", "loop") + "giving up\n", "exit 1"),
    (python("KeyError: 'a'"), "sleep 3; exit 1"),
    ("WARNING skipped\n" + python("KeyError: 'a'", "loop"), "exit 1"),
    ("Exception ignored in: <function f>\n" + python("TypeError", "__del__"), "exit 1"),
    ("Exception in thread Thread-1:\n" + python("AttributeError", "run"), "exit 1"),
    ("giving up after a TypeError\n", "exit 1"),
    (java("org.apache.zookeeper.KeeperException$SessionExpiredException"), "exit 1"),
    (java(NPE, "worker"), "exit 1"),
    (f"WARN closing\n{NPE}\n{AT}", "exit 1"),
    (node("TypeError: fetch failed"), "exit 1"),
    (node("SyntaxError: Unexpected end of JSON input"), "exit 1"),
    (go("panic: zk: session has been expired by the server"), "exit 2"),
    (rust("called `Result::unwrap()` on an `Err` value: ConnectionLoss"), "exit 101"),
    (rust("called `Result::unwrap()` on an `Err` value: SessionExpired"), "kill -ABRT $$"),
    ("the session has ended\n" + rust(NONE), "exit 101"),
    ("app: a.c:3: main: Assertion `rc == ZOK' failed.\n", "kill -ABRT $$"),
    ("node /a: not found\n", "exit 1"),
    (python(NAME_ERROR), "kill -TERM $$"),
]


def failing(output, end, name="app", at=4, **keys):
    """Return a connected service whose first start prints `output` and then runs `end`."""
    script = f"""{CONNECT}
        if mkdir /first 2>/dev/null; then sleep {at}; cat /output >&2; {end}; fi"""
    files = {"/output": output.replace("{", "{lbrace}")}
    return service(script, name=name, restart="1s", files=files, **keys)


def run(project, *programs, code=0, strict=True, faults=(OUTAGE,)):
    """Return the output and the warnings of a run."""
    project.scenario(PEER, *programs, strict=strict, fault=list(faults))
    return project.zabsim("run", "app.toml", "-v", "--out=saved", "--force", code=code)


def hidden(output):
    return re.findall(r"a restart hid (.*?) of (\S+) with (.*);", output)


def test_programming_errors_are_told_from_other_exits(project):
    bugs = [failing(*it[:2], name=f"bug{index}x") for index, it in enumerate(BUGS)]
    others = [failing(*it, name=f"other{index}x") for index, it in enumerate(TOLERATED)]
    found = hidden(run(project, *bugs, *others, strict=False))
    expected = {it["name"]: "a programming error" for it in bugs}
    expected |= {it["name"]: "a failure" for it in others}
    assert {name: kind for kind, name, _ in found} == expected
    errors = {name: error for _, name, error in found}
    for program, (_, _, text) in zip(bugs, BUGS, strict=True):
        assert text in errors[program["name"]]


def test_only_a_programming_error_fails_a_strict_run_after_a_fault(project):
    run(project, failing(python(LOSS), "exit 1"))
    output = run(project, failing(python(NAME_ERROR), "exit 1"), code=5)
    assert f"was restarted: {NAME_ERROR}" in output
    assert NAME_ERROR in project.zabsim("explain", "saved")


def test_each_distinct_error_is_named_once(project):
    script = """for it in 'disk 1' 'disk 2' quota; do
        if mkdir "/$it" 2>/dev/null; then echo "error: $it" >&2; exit 1; fi; done"""
    found = hidden(run(project, service(script, restart="1s"), strict=False))
    errors = {error for _, _, error in found}
    assert errors == {"exit code 1: error: disk #", "exit code 1: error: quota"}


@pytest.mark.parametrize(("end", "code"), [("exit 1", 0), ("kill -ABRT $$", 0), ("undefined", 5)])
def test_a_bug_counts_during_a_shutdown(project, end, code):
    script = f"{CONNECT}; trap '{end}; exit' TERM"
    run(project, service(script, restart="1s"), faults=[fault({"restart": "app"}, at=3)], code=code)


def test_a_failure_shows_how_to_declare_the_exit(project):
    output = run(project, failing("session expired\n", "exit 3", at=30), code=5)
    assert "deliberate_exits = [{ code = 3, prints = 'PATTERN' }]" in output


@pytest.mark.parametrize(
    ("output", "end", "declared", "code"),
    [
        ("expired\n", "exit 3", {"code": 3}, 0),
        ("expired\nbye\n", "exit 3", [{"code": 4}, {"prints": "^expired$"}], 0),
        ("expired\n", "exit 3", {"code": 4, "prints": "expired"}, 5),
        ("expired\n", "exit 3", {"code": 3, "prints": "other"}, 5),
        ("expired\n", "sleep 11; echo other; exit 3", {"prints": "expired"}, 5),
        (python(NAME_ERROR), "exit 1", {"code": 1}, 5),
        ("expired\n" + python(NAME_ERROR), "exit 1", {"prints": "expired"}, 5),
        (python("KeyError: 'me'"), "exit 1", {"prints": "KeyError: 'me'"}, 0),
        ("bye\n", "kill -ABRT $$", {"prints": "bye"}, 5),
        ("bye\n", "kill -ABRT $$", {"code": 134}, 0),
    ],
)
def test_a_declared_exit_is_not_a_failure(project, output, end, declared, code):
    program = failing(output, end, at=25, deliberate_exits=declared)
    assert not hidden(run(project, program, code=code))


def test_a_saved_run_keeps_its_declarations(project):
    declared = {"code": 3, "prints": r'^"\w+"$'}
    run(project, failing('"expired"\n', "exit 3", at=25, deliberate_exits=declared))
    project.zabsim("run", "saved/scenario.toml")


def test_masking_hides_a_secret_but_not_a_declared_line(project):
    keys = {"environment": {"DB_PASSWORD": "made-up-value"}, "at": 25}
    text = python("KeyError: 'made-up-value'") + "error: closing\n"
    assert "made-up-value" not in run(project, failing(text, "exit 1", **keys), code=5)
    run(project, failing(text, "exit 1", deliberate_exits={"prints": "made-up"}, **keys))


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"deliberate_exits": {"code": 1}}, "requires a restart delay"),
        ({"deliberate_exits": [{}], "restart": "1s"}, "add `code` or `prints`"),
        ({"deliberate_exits": {"code": 0}, "restart": "1s"}, "255"),
        ({"deliberate_exits": {"prints": "("}, "restart": "1s"}, "unclosed group"),
    ],
)
def test_an_invalid_declaration_is_an_error(project, keys, message):
    assert message in project.error(service("true", **keys))
