"""Fixtures for pytest: an ensemble for the whole session, and for each test a verdict of its own."""

import re

import pytest

from . import Ensemble, Violation

ENSEMBLE = pytest.StashKey()
VIOLATION = pytest.StashKey()


@pytest.fixture(scope="session")
def zabsim_ensemble():
    """One ensemble for all tests. Override it to give it options: `Ensemble("--servers", "5")`."""
    with Ensemble() as ensemble:
        yield ensemble


@pytest.fixture
def zabsim(zabsim_ensemble, request):
    """The ensemble, empty and without faults. The test fails if clients are told, or claim, what cannot be."""
    zabsim_ensemble.begin(re.sub(r"[^\w.-]+", "-", request.node.name))
    request.node.stash[ENSEMBLE] = zabsim_ensemble
    yield zabsim_ensemble
    # Nobody has asked yet if another fixture failed, and the test never ran.
    zabsim_ensemble.end()


def violation_of(item):
    """Ends the test. What was wrong in it, if anything."""
    ensemble = item.stash.get(ENSEMBLE, None)
    item.stash[VIOLATION] = None
    if ensemble:
        try:
            ensemble.end()
        except Violation as found:
            item.stash[VIOLATION] = str(found)
    return item.stash[VIOLATION]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    """Asks for the verdict when the test's own code is done, so that it is the test that fails."""
    try:
        result = yield
    except BaseException:
        violation_of(item)
        raise
    violation = violation_of(item)
    if violation:
        pytest.fail(violation, pytrace=False)
    return result


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item, call):
    """A test that failed by itself tells the violation too, and one that skipped its rest fails."""
    report = yield
    violation = item.stash.get(VIOLATION, None)
    if call.when == "call" and violation and getattr(call.excinfo and call.excinfo.value, "msg", None) != violation:
        if report.skipped and not hasattr(report, "wasxfail"):
            report.outcome, report.longrepr = "failed", violation
        else:
            report.sections.append(("zabsim", violation))
    # The message of a violation already has the commands.
    ensemble = item.stash.get(ENSEMBLE, None)
    if call.when == "call" and report.failed and ensemble and not violation:
        report.sections.append(("zabsim", ensemble.keep_run()))
    return report
