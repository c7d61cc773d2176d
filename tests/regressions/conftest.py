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


# These modules inspect, count or break the cache.
OWN_CACHE = {
    "test_caches", "test_containers", "test_interruptions", "test_machine_problems",
    "test_root_isolation", "test_start_images",
}


@pytest.fixture(scope="session")
def shared_cache(tmp_path_factory):
    return tmp_path_factory.mktemp("cache")


@pytest.fixture
def project(tmp_path, shared_cache, request):
    return Project(tmp_path, None if request.module.__name__ in OWN_CACHE else shared_cache)


@pytest.fixture
def real_directory():
    """Yield a function that creates a directory in a given one, for the duration of the test."""
    with contextlib.ExitStack() as stack:
        yield lambda parent: Path(stack.enter_context(tempfile.TemporaryDirectory(dir=parent)))
