"""One cluster, which all scenarios share."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from secure.cluster import Cluster
from secure.installation import install, turn_on_later


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--deployment", action="store_true", help="run the scenarios of Helm and GitOps instead")
    parser.addoption(
        "--autoscale", type=int, metavar="N", help="run the autoscaling benchmark, with a day of N minutes"
    )
    parser.addoption("--peak", type=int, default=7, help="with --autoscale, the members that the spike needs")
    parser.addoption("--maintenance", type=int, metavar="N", help="run the maintenance benchmark, with N rounds")
    parser.addoption("--application", help="with --maintenance, run only this one, such as hikari")
    parser.addoption("--resize", action="store_true", help="change the CPU and memory of running pods instead")
    parser.addoption("--production", action="store_true", help="install the values for production instead")
    parser.addoption("--later", action="store_true", help="start without TLS, and turn it on in steps")


@pytest.fixture(scope="session")
def uninstalled(
    request: pytest.FixtureRequest, kubernetes: None, database: str, members: int, directory: Path, cleans_up: bool
) -> Iterator[Cluster]:
    """Only the namespace, so that a failed installation is also reported and cleaned up."""
    cluster = Cluster(database, f"secure-{database}-{os.getpid()}", members, directory)
    cluster.create_namespace()
    if cleans_up:
        request.addfinalizer(cluster.delete_namespace)
    yield cluster
    if request.session.testsfailed:
        print(cluster.run("kubectl get pods; pilot status orders; pilot logs orders --tail 15; true"))


@pytest.fixture(scope="session")
def cluster(pytestconfig: pytest.Config, uninstalled: Cluster) -> Cluster:
    if pytestconfig.getoption("later"):
        turn_on_later(uninstalled)
    else:
        install(uninstalled)
    return uninstalled
