import contextlib
import signal
import sys
import tempfile
from pathlib import Path

import pytest
from project_directory import Project

sys.path.append(str(Path(__file__).resolve().parents[1] / "xtask/scripts"))
from tasklib.rotation import share

# zabsim keeps ignoring a signal that it inherits as ignored, as under nohup, but tests send these.
for number in (signal.SIGHUP, signal.SIGINT):
    if signal.getsignal(number) == signal.SIG_IGN:
        signal.signal(number, lambda *_: None)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep the rotation's share of the tests that `-m` and `-k` have selected."""
    kept = share(items)
    config.hook.pytest_deselected(items=list(set(items) - set(kept)))
    items[:] = kept


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


@pytest.fixture
def real_directory():
    """Yield a function that creates a directory in a given one, for the duration of the test."""
    with contextlib.ExitStack() as stack:
        yield lambda parent: Path(stack.enter_context(tempfile.TemporaryDirectory(dir=parent)))
