import contextlib
import tempfile
from pathlib import Path

import pytest
from images import Project


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


@pytest.fixture
def real_directory():
    """Yield a function that creates a directory in a given one, for the duration of the test."""
    with contextlib.ExitStack() as stack:
        yield lambda parent: Path(stack.enter_context(tempfile.TemporaryDirectory(dir=parent)))
