"""The declared users win over a backup of one member's files. The scenarios share a sandbox, and run in this order."""

import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace

import pytest
from support.commands import Failed, eventually, note, refusal, repeating, run

from users.accounts import Accounts
from users.cluster import Cluster

pytestmark = pytest.mark.databases("postgresql", "mysql", "mongodb")

HANDMADE = ["legacy", "kept", "late", "taken", "wide", "grouped", "creator"]
LEAKED = "Leaked-1"


def entry(name: str, access: str) -> dict[str, str]:
    return {"name": name, "database": "shop", "access": access}


USERS = [entry("former", "readOnly"), entry("legacy", "readOnly"), entry("kept", "keep")]


@pytest.fixture(scope="module")
def accounts(cluster: Cluster) -> Accounts:
    return Accounts(cluster)


@pytest.fixture(scope="module")
def backup(cluster: Cluster, accounts: Accounts) -> str:
    """In it, all users may write, and have the leaked password."""
    eventually("the table", lambda: not refusal(accounts.prepare))
    for user in HANDMADE:
        accounts.create_writer(user, LEAKED)
    accounts.widen("wide", "grouped")
    if cluster.name == "postgresql":
        accounts.sql("CREATE TABLE drafts (id int); ALTER TABLE drafts OWNER TO creator")
    cluster.declare(users=[entry("former", "readWrite")])
    change_password(accounts, "former", LEAKED)
    assert accounts.rights(accounts.declared("former")) == ["read", "write"]
    eventually("a backup", lambda: cluster.backup("create"), 600)
    name = cluster.state()["jobs"]["backups"]["complete"][-1]["name"]

    cluster.declare(users=[*USERS, entry("taken", "readOnly")])
    for user in ["legacy", "kept"]:
        cluster.set_password(user, LEAKED)
    cluster.await_users("former", "legacy", "kept")
    for user in USERS:
        cluster.set_password(user["name"], "Changed-1")
    change_password(accounts, "kept", "Changed-1")
    return str(name)


def change_password(accounts: Accounts, user: str, password: str) -> None:
    accounts.cluster.set_password(user, password)
    eventually(f"the password of {user}", lambda: accounts.accepts(accounts.declared(user)), pause=2)


def stage(cluster: Cluster, backup: str, *options: str) -> str:
    """Returns the name to approve."""
    eventually("the request", lambda: cluster.backup("restore", backup, "--replace", "--no-wait", *options))
    return eventually("the approval", lambda: re.search(r"restore-\d[\w-]+", run("pilot", "approve")), 900)[0]


@contextmanager
def refusing_leaked_passwords(accounts: Accounts) -> Iterator[None]:
    """Tries them at the member itself, which no readiness probe protects."""
    accepted: set[str] = set()

    def attempt() -> None:
        with suppress(Failed):
            login = accounts.login("", LEAKED)
            names = [user["name"] for user in USERS]
            accepted.update(name for name in names if accounts.accepts(replace(login, user=name)))

    with repeating(attempt, 0.5):
        yield
    attempt()
    assert not accepted


def assert_as_declared(accounts: Accounts) -> None:
    """It does not wait, because the clients may start as soon as a restore is complete."""
    rights = {user["name"]: accounts.rights(accounts.declared(user["name"])) for user in USERS}
    assert rights == {"former": ["read"], "legacy": ["read"], "kept": ["read", "write"]}
    assert accounts.rights(accounts.login("late", LEAKED)) == ["read", "write"]


@pytest.mark.databases("postgresql")
def test_restored_database_has_only_the_declared_access(cluster: Cluster, accounts: Accounts, backup: str) -> None:
    run("pilot", "approve", stage(cluster, backup, "--only=shop"))
    cluster.backup("wait")
    assert_as_declared(accounts)


def test_replaced_cluster_never_accepts_an_earlier_password(cluster: Cluster, accounts: Accounts, backup: str) -> None:
    pending = stage(cluster, backup)
    notes = str(cluster.state())
    with refusing_leaked_passwords(accounts):
        run("pilot", "approve", pending)
        cluster.backup("wait")
        assert_as_declared(accounts)
    assert "is restored for legacy" in notes
    # The pilots had refused this entry, so the restore must not lock its clients out.
    assert accounts.rights(accounts.login("taken", LEAKED)) == ["read", "write"]


def test_user_that_is_declared_after_the_staging_ends_the_restore(
    cluster: Cluster, accounts: Accounts, backup: str
) -> None:
    pending = stage(cluster, backup)
    cluster.declare(users=[*USERS, entry("late", "keep")])
    cluster.set_password("late", LEAKED)
    cluster.await_users("late")
    run("pilot", "approve", pending)
    assert "declared since (late)" in refusal(cluster.backup, "wait")


def test_new_cluster_has_only_the_passwords_in_its_secrets(cluster: Cluster, accounts: Accounts, backup: str) -> None:
    note("losing the cluster")
    lost = accounts.administrator()
    cluster.spec.update(users=USERS)
    cluster.install(restore_from=f"{cluster.name}/{backup}")
    with refusing_leaked_passwords(accounts):
        cluster.await_ready()
        eventually("the restore", lambda: not cluster.state()["jobs"]["backups"]["awaitsRestore"], 900)
        assert_as_declared(accounts)
    assert accounts.accepts(accounts.administrator())
    assert lost.password == accounts.administrator().password or not accounts.accepts(
        accounts.login(lost.user, lost.password)
    )
    assert not cluster.problem()


def test_reader_gets_back_no_group_or_global_right_that_writes(
    cluster: Cluster, accounts: Accounts, backup: str
) -> None:
    readers = ["wide", "grouped", "creator"]
    cluster.spec.update(users=[entry(name, "readOnly") for name in readers])
    # In the shared destination, the previous installation's automatic backup would make the pilots refuse older data.
    cluster.install(restore_from=f"{cluster.name}/{backup}", own_destination=True)
    cluster.await_ready()
    eventually("the restore", lambda: not cluster.state()["jobs"]["backups"]["awaitsRestore"], 900)
    assert [accounts.rights(accounts.declared(name)) for name in ["wide", "grouped"]] == [["read"], ["read"]]
    assert accounts.monitors(accounts.declared("grouped"))


@pytest.mark.databases("postgresql")
def test_reader_that_owns_a_restored_table_waits_for_its_new_owner(cluster: Cluster, accounts: Accounts) -> None:
    assert not accounts.accepts(accounts.declared("creator"))
    eventually("the condition", lambda: "REASSIGN OWNED" in cluster.problem())
    accounts.sql("REASSIGN OWNED BY creator TO postgres")
    eventually("its access", lambda: accounts.rights(accounts.declared("creator")) == ["read"])
    eventually("the condition's end", lambda: not cluster.problem())
