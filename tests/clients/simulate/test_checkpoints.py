"""Checks that seeds share their imports, and still behave as if each ran alone."""

from pathlib import Path

import pytest
from test_pytest_features import run_source
from test_simulate import run


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(("setup", "value", "distinct"), [
    ("", "random.random()", 3),
    ("VALUE = random.random()", "VALUE", 3),
    ("VALUE = uuid.uuid4()", "VALUE", 3),
    ("own = random.Random()", "own.random()", 3),
    ("random.seed(7)", "random.random()", 1),
    ("IMPORTED_AT = time.monotonic()", "IMPORTED_AT", 1),
])
def test_seeds_share_imports_but_no_random_values(setup: str, value: str, distinct: int) -> None:
    run_source(f"""
import random, uuid
{setup}

@quick(seeds=range(3, 6), program="copy_on_write = false")
def test_it():
    with open(__file__ + ".log", "a") as log:
        print({value}, file=log)
""", code=0)
    run("pytest", code=0, ZABSIM_SEED="5")
    *together, alone = Path("test_it.py.log").read_text().splitlines()
    assert (len(together), len(set(together))) == (3, distinct)
    # The seeds run concurrently, so their lines are in any order.
    assert alone in together


def test_a_shared_checkpoint_hides_no_failure() -> None:
    output = run_source("""
import os

@quick(seeds=2, program="copy_on_write = false")
def test_fails_once():
    if not os.path.exists(__file__ + ".failed"):
        os.mkdir(__file__ + ".failed")
        raise KeyError("only once")

@quick(seeds=2, endless=True)
def test_unentered_claim(host):
    claim = host.claim("role")
    time.sleep(999)
""", code=1)
    assert "2 failed" in output
    assert "another result when it ran again" in output and "only once" in output
    assert 'the claim "role" was never entered' in output


def test_a_time_limit_ends_a_long_range() -> None:
    run_source("@quick()\ndef test_it(): pass", "--collect-only", code=0)
    run("pytest", code=0, ZABSIM_SEEDS=f"1..{2**64 - 1}", ZABSIM_FOR="1s")
