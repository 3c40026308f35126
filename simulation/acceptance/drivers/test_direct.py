"""Each driver connects to the server with its entry."""

import pytest

from drivers.applications import DRIVERS, NUMBERS, Applications, Driver
from drivers.cluster import USERS, Secret
from drivers.servers import Server

pytestmark = pytest.mark.parametrize(
    "driver",
    [
        pytest.param(driver, id=f"{database}-{driver}", marks=pytest.mark.databases(database))
        for database, drivers in DRIVERS.items()
        for driver in drivers
    ],
)


@pytest.mark.parametrize("user", USERS)
def test_unchanged_entry_commits(
    server: Server, applications: Applications, secrets: dict[str, Secret], driver: Driver, user: str
) -> None:
    server.serve(secrets["orders-certificate"])
    applications.commit(driver, secrets[f"orders-user-{user}"])
    assert server.take_numbers() == NUMBERS


def test_server_with_another_name_is_refused(
    server: Server, applications: Applications, secrets: dict[str, Secret], secret: Secret, driver: Driver
) -> None:
    server.serve(secrets["other-certificate"])
    applications.assert_refuses_name(driver, secret)
    assert server.take_numbers() == []
