"""`--allow-known` passes a campaign only if its tests ran, and none of its failures is new."""

import json

import pytest
from images import KILL, PYTHON, fault, job, without_image

LEADER = {"what": "leader", "from": "^elected"}
BROKEN = "echo 'Error: no such library' >&2; exit 1"


def shell(script, **keys):
    return {"name": "app", "run": ["sh", "-c", script]} | keys


def nights(project, first, second, *arguments, between=lambda: None):
    """Run two campaigns and merge the second. Check their exit codes, and return the output."""
    campaign = ["campaign", "app.toml", *arguments, "--seeds", "1..2", "--no-shrink", "--jobs", "1"]
    known = ["--after", "old", "--allow-known"]
    project.zabsim(*campaign, "--out", "old", code=first)
    between()
    text = project.zabsim(*campaign, "--out", "new", *known, code=second)
    project.zabsim("merge", "new", *known, code=second)
    return text


@pytest.mark.parametrize(("program", "code"), [
    (shell(BROKEN), 5),
    (shell(BROKEN, claims=LEADER, copies=2), 5),
    (shell(BROKEN, kind="job"), 5),
    (shell(BROKEN, kind="service", restart="1s"), 5),
    (shell(BROKEN, expect=[{"never_prints": "Error"}]), 1),
    (shell(f"sleep 5; {BROKEN}"), 5),
    (shell(f"sleep 5; {BROKEN}", expect=[{"never_prints": "Error"}]), 1),
    (shell(f"({BROKEN}) | cat", kind="service", expect=[{"never_prints": "panic"}]), 5),
    (shell(f"while sleep 5; do ({BROKEN}); done", claims=LEADER, expect=[{"prints": "up"}]), 1),
    (shell("sleep 999", ready={"line": "up"}), 3),
    (shell("sleep 999", kind="job"), 3),
    (shell("sleep 999", claims=LEADER | {"within": "5s"}), 1),
    (shell("sleep 999", expect=[{"prints": "up"}]), 1),
    (shell("ulimit -v 1000; exec true"), 6),
])
def test_a_known_failure_that_prevents_testing_still_fails(project, program, code):
    project.scenario(program)
    assert "error: app.toml was not tested" in nights(project, code, code)
    assert "app.toml was not tested" in (project.directory / "new/summary.txt").read_text()


def test_a_claim_that_never_matches_is_not_excused(project):
    project.scenario(shell("sleep 999", claims=LEADER))
    assert "applies only to tests that ran" in nights(project, 6, 6)


def test_healthy_scenarios_and_programs_do_not_excuse_a_broken_one(project):
    healthy = shell("echo elected; sleep 999", name="db", claims=LEADER)
    project.scenario(healthy)
    (project.directory / "app.toml").rename(project.directory / "db.toml")
    project.scenario(healthy, shell(BROKEN))
    text = nights(project, 5, 5, "db.toml")
    assert "app.toml was not tested" in text
    assert "db.toml was not tested" not in text


def test_every_scenario_needs_a_run(project):
    project.scenario(without_image(job("true")))
    project.write("other.toml", (project.directory / "app.toml").read_text())
    project.zabsim("campaign", "app.toml", "other.toml", "--for", "1ms", "--jobs=1", "--out", "a")
    merge = ["merge", "a", "--after", "a", "--allow-known"]
    project.zabsim(*merge)
    journal = project.directory / "a/campaign.jsonl"
    journal.write_text("".join(journal.read_text().splitlines(keepends=True)[:2]))
    assert "other.toml was not tested: it has no runs" in project.zabsim(*merge, code=6)


@pytest.mark.parametrize(("program", "faults", "code"), [
    (shell("echo elected; sleep 5; exit 1", claims=LEADER), [], 5),
    (shell("echo elected; sleep 999", claims=LEADER, copies=2), [], 1),
    (shell("echo up; sleep 5; exit 1", expect=[{"prints": "up"}]), [], 5),
    (shell("mkdir lock && sleep 999"), [fault(KILL, lasts=1)], 5),
])
def test_a_known_bug_may_fail_every_run(project, program, faults, code):
    project.scenario(program, fault=faults)
    assert "It is not new" in nights(project, code, 0)


def names(count):
    letters = str.maketrans("0123456789", "ghijklmnop")
    return [f"x{number}".translate(letters) for number in range(count)]


def assertion(name):
    fields = {"assert_type": "always", "hit": True, "must_hit": True, "condition": False}
    return json.dumps({"antithesis_assert": fields | {"message": name}})


PRINT = "cat {here}/lines; sleep 999"
ANY_LINE = [{"never_prints": "^x"}]


@pytest.mark.parametrize(("program", "lines"), [
    (shell(PRINT, expect=[{"never_prints": f"^{it}$"} for it in names(40)]), names(40)),
    (shell(PRINT, expect=ANY_LINE), names(2)),
    (shell(PRINT, expect=ANY_LINE), names(120)),
    pytest.param(shell(PRINT, expect=ANY_LINE), ["."] * 100_001 + names(2), marks=pytest.mark.slow),
    (shell(PRINT, claims=[{"what": it, "from": f"^{it}$"} for it in names(2)], copies=2), names(2)),
    (shell(PRINT), [f"==1==ERROR: AddressSanitizer: {it} on address 0x1" for it in names(2)]),
    (shell("cat {here}/lines >>$ANTITHESIS_SDK_LOCAL_OUTPUT"), [*map(assertion, names(5_010))]),
], ids=["patterns", "lines", "many-lines", "late-lines", "claims", "sanitizer", "assertions"])
def test_the_last_of_many_failures_is_not_hidden(project, program, lines):
    project.scenario(program)
    project.write("lines", "\n".join([*lines[:-1], ""]))
    text = nights(project, 1, 1, between=lambda: project.write("lines", "\n".join([*lines, ""])))
    assert "New since the earlier campaigns" in text


TWO_CALLERS = """
import os, sys, time
def logged(needed):
    def wrapper(*arguments):
        return needed(*arguments)
    return wrapper
@logged
def need(key):
    return {}[key]
def register():
    need("id")
def commit():
    need("id")
print("started", flush=True)
time.sleep(5 + int(sys.argv[1]))
if sys.argv[1] == "1":
    register()
if os.path.exists(sys.argv[0] + ".edited"):
    commit()
time.sleep(999)
"""


def test_a_known_bug_hides_no_later_one_with_its_symptom(project):
    run = [str(PYTHON), str(project.write("app.py", TWO_CALLERS)), "{host.index}"]
    project.scenario({"name": "app", "run": run, "copies": 2, "expect": [{"prints": "started"}]})
    text = nights(project, 5, 5, between=lambda: project.write("app.py.edited", ""))
    assert "New since the earlier campaigns" in text
    assert "called from `wrapper` in `register`" in text
    summary = json.loads((project.directory / "new/summary.json").read_text())
    assert "called from `wrapper` in `commit`" in str(summary["other_behaviors"])


def test_the_bound_of_a_loss_covers_every_burst_of_a_run(project):
    script = """
        test -e data/second && sleep 999
        test -e data/first && { touch data/second; echo stored 5000; sleep 999; }
        touch data/first; echo stored 1; sleep 2; seq -f 'stored %g' 1000 1200; sleep 999"""
    items = {"submitted": r"stored (?<item>\d+)", "processed": r"found (?<item>\d+)",
             "processed_by": "audit"}
    audit = shell("echo found 1", name="audit", kind="check")
    faults = [fault(KILL, at=2.5, lasts=1), fault(KILL, at=20, lasts=1)]
    store = shell(script, volumes=["data"], expect=[items], environment={"PATH": "/usr/bin"})
    project.scenario(store, audit, fault=faults, duration="30s")
    project.zabsim("run", "app.toml", "--out", "saved", code=1)
    assert 'at_most = "20s"' in project.zabsim("explain", "saved")
