from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from support.commands import eventually

from restores.cluster import Cluster


@pytest.fixture(scope="module")
def cluster(database: str, directory: Path, members: int, request: pytest.FixtureRequest) -> Iterator[Cluster]:
    with closing(Cluster(database, directory / request.path.stem, members)) as started:
        started.await_start()
        eventually("the first backup", started.take)
        yield started
