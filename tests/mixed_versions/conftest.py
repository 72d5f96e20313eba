"""Earlier releases, each extracted and imported once per test process.

CI runs only the tests that use `latest_release`. Mark a test that needs an older one as `long`.
"""

from __future__ import annotations

import os
import warnings
from collections.abc import Iterator
from contextlib import closing

import pytest
from tests.mixed_versions.releases import MissingHistoryError, Release, extract


def _release(commit: str, folders: pytest.TempPathFactory) -> Iterator[Release]:
    try:
        sources = extract(commit, folders.mktemp(commit))
    except MissingHistoryError as error:
        if os.environ.get("CI"):
            raise
        pytest.skip(str(error))
    with closing(Release(sources)) as release:
        yield release


@pytest.fixture(scope="session")
def first_release(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Release]:
    yield from _release("ed8d3b1", tmp_path_factory)


@pytest.fixture(scope="session")
def release_c55145d3(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Release]:
    """The last release without private purchases."""
    yield from _release("c55145d3", tmp_path_factory)


@pytest.fixture(scope="session")
def latest_release(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Release]:
    yield from _release("d79ec5fe", tmp_path_factory)


@pytest.fixture(autouse=True)
def _allow_former_attributes():
    """Suppress warnings about deprecated attributes, so one test can drive both releases."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "a participant's", DeprecationWarning)
        yield
