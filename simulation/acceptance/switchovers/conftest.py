from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from switchovers.cluster import Cluster, Switchover


@pytest.fixture(scope="session")
def cluster(database: str, directory: Path, members: int) -> Iterator[Cluster]:
    assert members >= 3, "a switchover needs three members: remove --members"
    with closing(Cluster(database, directory / "sandbox", members)) as started:
        started.await_start()
        yield started


@pytest.fixture
def switchover(cluster: Cluster) -> Iterator[Switchover]:
    cluster.await_healthy()
    with ExitStack() as cleanup:
        yield Switchover(cluster, cleanup)
