"""Declared users and keyspaces, through Cassandra's own driver. Each scenario also runs alone."""

import logging
import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from cassandra import ConsistencyLevel, Unauthorized
from cassandra import cluster as driver
from cassandra.auth import PlainTextAuthProvider
from cassandra.query import SimpleStatement
from support.commands import eventually, note, run

from users.cluster import Cluster

pytestmark = pytest.mark.databases("cassandra")
logging.getLogger("cassandra").setLevel(logging.CRITICAL)

ROWS = 100
ODD_NAME = 'Odd"; name'


@contextmanager
def login(cluster: Cluster, username: str, password: str) -> Iterator[Any]:
    profile = driver.ExecutionProfile(consistency_level=ConsistencyLevel.QUORUM, request_timeout=60)
    with driver.Cluster(
        [pilot["address"] for pilot in cluster.pilots()],
        auth_provider=PlainTextAuthProvider(username, password),
        execution_profiles={driver.EXEC_PROFILE_DEFAULT: profile},
        protocol_version=4,
        connect_timeout=60,
        control_connection_timeout=60,
        schema_metadata_enabled=False,
    ) as client:
        yield client.connect()


def admin(cluster: Cluster) -> Any:
    return login(cluster, "admin", (cluster.home / "secrets/admin/password").read_text())


def user(cluster: Cluster, name: str) -> Any:
    secret = cluster.secret(name)
    return login(cluster, secret["username"], secret["password"])


def accepts(cluster: Cluster, username: str, password: str) -> bool:
    try:
        with login(cluster, username, password):
            return True
    except driver.NoHostAvailable as error:
        assert "Bad credentials" in str(error)
        return False


def may(session: Any, statement: str) -> bool:
    try:
        session.execute(statement)
    except Unauthorized:
        return False
    return True


def entry(name: str, keyspace: str, access: str) -> dict[str, str]:
    return {"name": name, "database": keyspace, "access": access}


def keyspaces(**factors: int) -> list[dict[str, object]]:
    return [{"name": name, "replicationFactor": factor} for name, factor in factors.items()]


def factor(session: Any, keyspace: str) -> int:
    row = session.execute("SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = %s", [keyspace]).one()
    return int(row.replication["datacenter1"]) if row else 0


def fill(session: Any, keyspace: str) -> None:
    # Without read repair, only the pilots' repair can fill a new replica.
    session.execute(f"CREATE TABLE {keyspace}.items (id int PRIMARY KEY) WITH read_repair = 'NONE'")
    for number in range(ROWS):
        session.execute(f"INSERT INTO {keyspace}.items (id) VALUES ({number})")


def count(session: Any, keyspace: str, level: int = ConsistencyLevel.QUORUM, host: Any = None) -> int:
    statement = SimpleStatement(f"SELECT id FROM {keyspace}.items", consistency_level=level)
    return len(list(session.execute(statement, host=host)))


def change(cluster: Cluster) -> Any:
    return cluster.state()["jobs"].get("replicationChange")


def await_factor(cluster: Cluster, session: Any, keyspace: str, wanted: int) -> set[int]:
    """Reads all rows at a quorum until the change has finished, and returns the factors on the way."""
    seen = set()

    def has_finished() -> bool:
        assert count(session, keyspace) == ROWS
        present = factor(session, keyspace)
        if present not in seen:
            note(f"{keyspace} has a factor of {present}")
        seen.add(present)
        return present == wanted and not change(cluster)

    eventually(f"a factor of {wanted}", has_finished, 1200, pause=2)
    return seen


def test_users_get_their_access_and_passwords_beside_failing_entries(cluster: Cluster) -> None:
    with admin(cluster) as session:
        session.execute("CREATE ROLE taken WITH PASSWORD = 'its own' AND LOGIN = true")
        session.execute("CREATE ROLE chief WITH SUPERUSER = true")
        session.execute("CREATE KEYSPACE old WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    odd = {**entry(ODD_NAME, "Other", "owner"), "secret": "cassandra-user-odd"}
    writer = entry("writer", "shop", "readWrite")
    failing = [entry("taken", "shop", "readOnly"), entry("chief", "shop", "readOnly")]
    failing.insert(0, {**entry("o'x", "shop", "readOnly"), "secret": "apostrophe"})
    users = [*failing, odd, entry("owner", "shop", "owner"), writer, entry("reader", "shop", "readOnly")]
    cluster.declare(keyspaces=keyspaces(old=2, shop=cluster.members), users=users)
    cluster.await_users("owner", "writer", "reader")
    with user(cluster, "owner") as session:
        fill(session, "shop")
    statements = [
        "SELECT * FROM shop.items",
        "INSERT INTO shop.items (id) VALUES (0)",
        "ALTER TABLE shop.items WITH comment = 'changed'",
        'CREATE TABLE "Other".items (id int PRIMARY KEY)',
        "SELECT * FROM system_auth.roles",
    ]

    def allowed(name: str) -> list[str]:
        with user(cluster, name) as session:
            return [statement.split()[0] for statement in statements if may(session, statement)]

    assert allowed("owner") == ["SELECT", "INSERT", "ALTER"]
    assert allowed("writer") == ["SELECT", "INSERT"]
    assert allowed("reader") == ["SELECT"]
    assert allowed("odd") == ["CREATE"]
    reasons = ["NetworkTopologyStrategy", "another password", "superuser", "apostrophe"]
    eventually("the condition", lambda: all(reason in cluster.problem() for reason in reasons))
    assert accepts(cluster, "taken", "its own")

    old_password = cluster.secret("writer")["password"]
    cluster.set_password("writer", "it's new; $$ --")
    with admin(cluster) as session:
        session.execute("ALTER ROLE owner WITH PASSWORD = 'by hand'")
    cluster.declare(keyspaces=[], users=[writer, entry("owner", "shop", "readOnly")])
    cluster.await_users("owner")
    for name in ["writer", "owner"]:
        eventually("the password", lambda name=name: accepts(cluster, name, cluster.secret(name)["password"]), pause=5)
    eventually("the old password's end", lambda: not accepts(cluster, "writer", old_password))
    eventually("the end of the creator's permissions", lambda: allowed("owner") == ["SELECT"])
    eventually("the condition's end", lambda: not cluster.problem())

    reader_password = cluster.secret("reader")["password"]
    eventually("the removed user's lock", lambda: not accepts(cluster, "reader", reader_password), pause=5)
    cluster.declare(users=[writer, entry("reader", "shop", "readOnly")])
    eventually("the end of that lock", lambda: accepts(cluster, "reader", reader_password), pause=5)
    with user(cluster, "reader") as session:
        assert count(session, "shop") == ROWS


def test_factor_changes_in_steps_that_keep_quorum_reads_right(cluster: Cluster) -> None:
    most = cluster.members
    cluster.declare(keyspaces=keyspaces(moved=1), users=[])
    with admin(cluster) as session:
        eventually("the keyspace", lambda: factor(session, "moved"))
        fill(session, "moved")
        cluster.declare(keyspaces=keyspaces(moved=most))
        eventually("the first step", lambda: factor(session, "moved") == 2, 900)
        note(run("pilot", "status"))
        cluster.sandbox("kill", "coordinator")
        assert await_factor(cluster, session, "moved", most) == set(range(2, most + 1))
        for host in session.cluster.metadata.all_hosts():
            assert count(session, "moved", ConsistencyLevel.ONE, host) == ROWS

        earlier = cluster.state()["jobs"]["cleanup"]["job"]
        cluster.declare(keyspaces=keyspaces(moved=most - 1))
        await_factor(cluster, session, "moved", most - 1)
        cleanup = cluster.state()["jobs"]["cleanup"]
        assert cleanup["job"] != earlier and all(cleanup["members"].values())


def test_raise_with_counters_waits_for_an_approval_and_keeps_them(cluster: Cluster) -> None:
    def increment(session: Any) -> None:
        for number in range(ROWS):
            session.execute(f"UPDATE counted.views SET n = n + 1 WHERE id = {number}")

    cluster.declare(keyspaces=keyspaces(counted=2), users=[])
    with admin(cluster) as session:
        eventually("the keyspace", lambda: factor(session, "counted"))
        fill(session, "counted")
        session.execute("CREATE TABLE counted.views (id int PRIMARY KEY, n counter)")
        increment(session)
        # The cleanup deletes the shares of members that then become replicas again.
        cluster.declare(keyspaces=keyspaces(counted=1))
        await_factor(cluster, session, "counted", 1)
        cluster.declare(keyspaces=keyspaces(counted=2))
        pending = eventually("the approval", lambda: re.search(r"\d+-raise-counted-to-2", run("pilot", "approve")), 600)
        note(run("pilot", "status"))
        increment(session)
        assert factor(session, "counted") == 1
        run("pilot", "approve", pending[0])
        await_factor(cluster, session, "counted", 2)
        increment(session)
        assert [row.n for row in session.execute("SELECT n FROM counted.views")] == [3] * ROWS


def test_restore_brings_back_a_dropped_keyspace_and_a_lost_cluster(cluster: Cluster) -> None:
    users = [entry("keeper", "kept", "owner"), entry("visitor", "kept", "readOnly")]
    cluster.declare(keyspaces=keyspaces(kept=1), users=users)
    cluster.await_users("keeper", "visitor")
    with user(cluster, "keeper") as session:
        fill(session, "kept")
        cluster.backup("create")
        session.execute("DROP KEYSPACE kept")
        eventually("the empty keyspace", lambda: factor(session, "kept"))
    cluster.backup("restore", "latest", "--only=kept")
    with user(cluster, "visitor") as session:
        eventually("the access", lambda: may(session, "SELECT * FROM kept.items"))
        assert count(session, "kept") == ROWS

    note("losing the cluster")
    old_password = cluster.secret("keeper")["password"]
    cluster.spec.update(keyspaces=keyspaces(kept=2), users=[entry("keeper", "kept", "readWrite")])
    cluster.install(restore_from=cluster.name)
    cluster.await_ready()
    cluster.await_users("keeper")
    with user(cluster, "keeper") as session:
        assert not may(session, "ALTER TABLE kept.items WITH comment = 'changed'")
        await_factor(cluster, session, "kept", 2)
        assert may(session, "INSERT INTO kept.items (id) VALUES (0)")
        assert not may(session, "DROP TABLE kept.items")
    assert not accepts(cluster, "keeper", old_password)
    assert not cluster.problem()


def test_replaced_keyspace_has_its_declared_factor_and_every_type_on_each_replica(cluster: Cluster) -> None:
    columns = "id int PRIMARY KEY, tag int, names set<text>, place vector<float, 2>"
    cluster.declare(keyspaces=keyspaces(typed=1), users=[])
    with admin(cluster) as session:
        eventually("the keyspace", lambda: factor(session, "typed"))
        session.execute("CREATE TABLE typed.views (id int PRIMARY KEY, n counter)")
        session.execute(f"CREATE TABLE typed.items ({columns}) WITH read_repair = 'NONE'")
        session.execute("CREATE INDEX ON typed.items (tag) USING 'sai'")
        session.execute("CREATE INDEX ON typed.items (place) USING 'sai'")
        for number in range(ROWS):
            session.execute(f"UPDATE typed.views SET n = n + 5 WHERE id = {number}")
            values = f"{number}, {number % 2}, {{'n{number}'}}, [1, {number}]"
            session.execute(f"INSERT INTO typed.items (id, tag, names, place) VALUES ({values}) USING TTL 86400")
    eventually("a backup", lambda: cluster.backup("create"), 600)
    # For its counters, the raise waits for an approval that never comes.
    cluster.declare(keyspaces=keyspaces(typed=cluster.members))
    eventually("the raise", lambda: "-raise-typed-to-2" in run("pilot", "approve"), 600)
    cluster.backup("restore", "latest", "--only=typed", "--replace", "--no-wait")
    pending = eventually("the approval", lambda: re.search(r"restore-\d[\w-]+", run("pilot", "approve")), 900)
    assert "declared replication factor: typed" in str(cluster.state())
    run("pilot", "approve", pending[0])
    cluster.backup("wait")

    with admin(cluster) as session:
        assert factor(session, "typed") == cluster.members
        for host in session.cluster.metadata.all_hosts():

            def rows(query: str, host: Any = host) -> list[Any]:
                return list(session.execute(SimpleStatement(query, consistency_level=ConsistencyLevel.ONE), host=host))

            items = rows("SELECT id, names, ttl(tag) AS ttl FROM typed.items")
            assert {row.id: list(row.names) for row in items} == {number: [f"n{number}"] for number in range(ROWS)}
            assert all(80_000 < row.ttl < 86_400 for row in items)
            assert len(rows("SELECT id FROM typed.items WHERE tag = 1")) == ROWS // 2
            assert rows("SELECT id FROM typed.items ORDER BY place ANN OF [1, 3] LIMIT 1")[0].id == 3
            for number in range(ROWS):
                session.execute(f"UPDATE typed.views SET n = n + 1 WHERE id = {number}", host=host)
        assert [row.n for row in session.execute("SELECT n FROM typed.views")] == [5 + cluster.members] * ROWS
    eventually("the raise's end", lambda: "-raise-" not in run("pilot", "approve"))


def test_restore_gives_a_declared_user_no_earlier_grant_or_password(cluster: Cluster) -> None:
    def assert_only_reads() -> None:
        with user(cluster, "legacy") as session:
            eventually("the access", lambda: may(session, "SELECT * FROM past.items"))
            assert not may(session, "INSERT INTO past.items (id) VALUES (0)")
            assert not may(session, "DROP TABLE past.items")

    cluster.declare(keyspaces=keyspaces(past=1), users=[])
    with admin(cluster) as session:
        eventually("the keyspace", lambda: factor(session, "past"))
        session.execute("CREATE ROLE legacy WITH PASSWORD = 'leaked' AND LOGIN = true")
        session.execute("GRANT CREATE ON KEYSPACE past TO legacy")
        session.execute("CREATE ROLE staff")
        session.execute("GRANT MODIFY ON KEYSPACE past TO staff")
        session.execute("GRANT staff TO legacy")
        session.execute("GRANT DROP ON ALL KEYSPACES TO legacy")
    with login(cluster, "legacy", "leaked") as session:
        fill(session, "past")
    eventually("a backup", lambda: cluster.backup("create"), 600)
    name = cluster.state()["jobs"]["backups"]["complete"][-1]["name"]
    with admin(cluster) as session:
        session.execute("DROP ROLE staff")
        session.execute("REVOKE DROP ON ALL KEYSPACES FROM legacy")
    for access in ["owner", "readOnly"]:
        cluster.declare(users=[entry("legacy", "past", access)])
        if access == "owner":
            cluster.set_password("legacy", "leaked")
        cluster.await_users("legacy")

    cluster.backup("restore", name, "--only=past", "--replace", "--no-wait")
    pending = eventually("the approval", lambda: re.search(r"restore-\d[\w-]+", run("pilot", "approve")), 900)
    assert "earlier grants back: legacy" in str(cluster.state())
    run("pilot", "approve", pending[0])
    cluster.backup("wait")
    assert_only_reads()

    note("losing the cluster")
    cluster.install(restore_from=f"{cluster.name}/{name}")
    cluster.await_ready()
    cluster.await_users("legacy")
    assert_only_reads()
    assert not accepts(cluster, "legacy", "leaked")
    assert not cluster.problem()

    with admin(cluster) as session:
        session.execute("ALTER ROLE legacy WITH LOGIN = false")
    eventually("the condition", lambda: "LOGIN = false" in cluster.problem())
