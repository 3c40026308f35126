"""A user that is removed from the values is locked, and keeps its access for the time that it is declared again."""

import pytest
from support.commands import eventually, refusal

from users.accounts import Accounts
from users.cluster import Cluster

pytestmark = pytest.mark.databases("postgresql", "mysql", "mongodb")

CONTRACTOR = {"name": "contractor", "database": "shop", "access": "readWrite"}


def test_removed_user_is_locked_until_it_is_declared_again(cluster: Cluster) -> None:
    accounts = Accounts(cluster)
    eventually("the table", lambda: not refusal(accounts.prepare))
    cluster.declare(users=[CONTRACTOR])
    cluster.await_users("contractor")
    login = accounts.declared("contractor")
    assert accounts.rights(login) == ["read", "write"]

    cluster.declare(users=[])
    eventually("the lock", lambda: not accounts.accepts(login), pause=2)

    cluster.declare(users=[CONTRACTOR])
    eventually("the end of the lock", lambda: accounts.accepts(login), pause=2)
    assert accounts.rights(login) == ["read", "write"]
    assert not cluster.problem()
