"""pytest, JUnit and Go have the same abilities, and work with other versions of the command."""

import ctypes
import json
import os
import re
import shutil
import struct
import subprocess

import pytest
from adapter_projects import HERE, Go, Java, Python

KINDS = [Python, Go, pytest.param(Java, marks=pytest.mark.slow)]
IN_OPEN, IN_CLOSE_NOWRITE = 0x20, 0x10


@pytest.fixture(scope="module", params=KINDS)
def shared(request, tmp_path_factory):
    return request.param(tmp_path_factory.mktemp("shared"))


@pytest.mark.parametrize("name, failure", [
    ("long_grace", ""),
    ("short_grace", 'both hold "leader"'),
    ("right_role", ""),
    ("wrong_role", "prints:host"),
    ("no_holder", "no-holder"),
])
def test_claim_options_and_roles(shared, name, failure):
    assert failure in shared.test("abilities", name, code=int(bool(failure)))


def result(outcome, **more):
    return {"event": "result", "outcome": outcome, "reason": None, "summary": ""} | more


@pytest.mark.parametrize("events, status, error", [
    ([], 2, "hint: upgrade zabsim"),
    ([{"event": "run", "seed": "1", "outcome": "passed"}], 0, "without a result"),
    ([result("postponed")], 0, 'the outcome "postponed"'),
    ([{"event": "error", "kind": "version", "message": "too old"}, result("error")], 2, "too old"),
    ([{"event": "new", "seed": [{}], "hosts": 1.5}, result("passed", new=[None])], 0, ""),
])
def test_commands_of_other_versions(shared, tmp_path, events, status, error):
    (tmp_path / "zabsim.out").write_text("".join(json.dumps(it) + "\n" for it in events))
    mock = tmp_path / "zabsim"
    mock.write_text(f'#!/bin/sh\necho "$1" >> "$0.calls"\ncat "$0.out"\nexit {status}\n')
    mock.chmod(0o755)
    assert error in shared.test("basics", "passes", code=int(bool(error)), ZABSIM=str(mock))
    assert (tmp_path / "zabsim.calls").read_text() == "test\n"


@pytest.mark.parametrize("kind", KINDS)
def test_the_released_adapters_still_work(kind, tmp_path):
    archive = HERE.parent / "data/released-7133495e/adapters.tar.gz"
    subprocess.run(["tar", "-xf", archive, "-C", tmp_path], check=True)
    project = kind(tmp_path, integrations=tmp_path)
    assert "no GPU" in project.test("basics", "skips")
    output = project.test("basics", "total", code=1)
    assert "wrong total" in output and "ZABSIM_SEED=1" in output and "in a batch" not in output
    project.test("basics", "passes", ZABSIM_FOR="1s")


def adopt_and_move(kind, home):
    """Return a new checkout that has only a regression from another, deleted one."""
    first, second = kind(home / "first"), kind(home / "it's $second")
    first.test("basics", "total", code=1)
    (saved,) = first.directory.rglob("seed-1")
    first.zabsim("shrink", saved, "--budget=1")
    for _ in range(2):
        first.zabsim("adopt", saved, "--name=total")
    first.zabsim("run", "scenarios/regressions/total.toml", code=5)
    text = (first.directory / "scenarios/regressions/total.toml").read_text()
    assert str(first.home) not in text and 'run = ["/' not in text
    shutil.move(first.directory / "scenarios", second.directory)
    shutil.rmtree(first.home)
    return second


@pytest.mark.parametrize("kind", KINDS)
def test_a_regression_runs_the_current_code_of_another_checkout(kind, tmp_path):
    if kind is Python and any(map(HERE.is_relative_to, ["/tmp", "/var/tmp"])):
        pytest.skip("a host's own temporary directory hides this clone, which only a .pth names")
    project = adopt_and_move(kind, tmp_path)
    verify = ["verify", "scenarios/regressions", "--runs=1"]
    if kind is Java:
        assert "hint: run any @ZabsimTest" in project.zabsim(*verify, code=2)
    else:
        project.zabsim(*verify, code=1)
    brief = tmp_path / "brief"
    brief.write_text(f'#!/bin/sh\nshift\nexec "{os.environ["ZABSIM"]}" verify --runs=1 "$@"\n')
    brief.chmod(0o755)
    variables = {"ZABSIM": str(brief), "VIRTUAL_ENV": "/nonexistent"}
    assert "NOT FIXED" in project.test("abilities", "regressions", code=1, **variables)
    project.edit("20 + 11", "15 * 2")
    project.zabsim(*verify)
    project.test("abilities", "regressions", **variables)
    # A test that no longer exists is not fixed.
    project.edit("otal(", "otalRenamed(")
    project.zabsim(*verify, code=6)


def test_go_seeds_share_a_checkpoint_but_no_random_values(tmp_path):
    project = Go(tmp_path)
    watched = project.directory / "watched"
    watched.touch()

    def values(seeds):
        output = project.test("abilities", "random_values", WATCHED=str(watched), GOMAXPROCS="1",
                              ZABSIM_SEEDS=seeds)
        return [line.split() for line in re.findall("warning: values (.*)", output)]

    libc = ctypes.CDLL(None)
    with open(libc.inotify_init1(os.O_NONBLOCK), "rb", buffering=0) as events:
        # inotify merges consecutive events of one type.
        libc.inotify_add_watch(events.fileno(), bytes(watched), IN_OPEN | IN_CLOSE_NOWRITE)
        together = values("3..10")
        masks = [mask for _, mask, *_ in struct.iter_unpack("iIII", events.read(65536))]
    assert masks.count(IN_OPEN) == 1
    # Two seeds can have one value by chance.
    assert [len(set(column)) >= 6 for column in zip(*together, strict=True)] == [True] * 4
    assert values("10..10")[0] in together
