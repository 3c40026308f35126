"""The sandbox that all scenarios share."""

from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from top.cluster import Cluster


@pytest.fixture(scope="session")
def cluster(database: str, directory: Path, members: int, pytestconfig: pytest.Config) -> Iterator[Cluster]:
    with closing(Cluster(database, directory / "sandbox", members)) as started:
        started.configure(connections=50 + (pytestconfig.getoption("benchmark") or 0))
        yield started


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as opened:
        yield opened
