from collections.abc import Iterator
from pathlib import Path

import pytest

from users.cluster import Cluster


@pytest.fixture(scope="session")
def cluster(database: str, directory: Path, members: int) -> Iterator[Cluster]:
    cluster = Cluster(database, directory, members)
    try:
        cluster.install()
        cluster.await_ready()
        yield cluster
    finally:
        cluster.stop()
