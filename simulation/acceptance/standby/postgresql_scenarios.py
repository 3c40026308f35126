"""The scenarios that only PostgreSQL has. Each starts with a standby that has caught up."""

import socket
from contextlib import closing
from dataclasses import replace

from clients import Postgresql
from commands import eventually, refusal
from pair import Pair
from scenarios import quiet_moment, rfc3339
from sites import Site


def administer(site: Site, text: str) -> list[bytes]:
    with closing(Postgresql(site.login("postgres"))) as session:
        return session.sql(text)


def fence_ends_the_session_of_a_dropped_role(pair: Pair) -> None:
    source = pair.source
    administer(source, "CREATE ROLE lease LOGIN PASSWORD 'lease' IN ROLE app; ALTER ROLE lease SET role app")
    write = "BEGIN READ WRITE; INSERT INTO filler (body) VALUES ('lease'); COMMIT"
    with closing(Postgresql(replace(source.login("app"), user="lease", password="lease"))) as session:
        session.sql(write)
        administer(source, "DROP ROLE lease")
        session.sql(write)
        source.pilot("demote", "-y")
        assert refusal(session.sql, write), "the session writes past the fence"
    source.pilot("demote", "-y", "--undo")


def fence_ends_a_login_in_progress(pair: Pair) -> None:
    source = pair.source
    # The second round shows that a lifted fence is set as thoroughly as the first.
    for _ in range(2):
        login = source.login("app")
        with socket.create_connection((login.host, login.port), timeout=1) as connection:
            source.pilot("demote", "-y")
            assert connection.recv(1) == b""
        source.pilot("demote", "-y", "--undo")
        pair.await_write(source)


def fence_disables_subscriptions(pair: Pair) -> None:
    source = pair.source
    administer(source, "CREATE SUBSCRIPTION feed CONNECTION 'host=/nowhere' PUBLICATION feed WITH (connect = false)")
    administer(source, "ALTER SUBSCRIPTION feed ENABLE")
    assert "subscription" in refusal(pair.standby.pilot, *pair.move_command())
    pair.await_write(source)
    assert administer(source, "SELECT subenabled FROM pg_subscription") == [b"t"]
    source.pilot("demote", "-y")
    source.pilot("demote", "-y", "--undo")
    pair.await_write(source)
    assert administer(source, "SELECT subenabled FROM pg_subscription") == [b"f"]
    administer(source, "ALTER SUBSCRIPTION feed SET (slot_name = NONE); DROP SUBSCRIPTION feed")


def promotion_to_a_time_replays_a_raised_limit(pair: Pair) -> None:
    source = pair.source
    source.back_up()
    source.set_settings("max_connections = 150")
    eventually("the raised limit", lambda: administer(source, "SHOW max_connections") == [b"150"], 600)
    source.await_ready()
    pair.await_write(source)
    target = quiet_moment()
    pair.catch_up()
    source.pilot("demote", "-y")
    pair.standby.pilot("promote", "-y", "--to", rfc3339(target))
    pair.discard_after(target)
    pair.swap()
    pair.check_data()


ALL = [
    fence_ends_the_session_of_a_dropped_role,
    fence_ends_a_login_in_progress,
    fence_disables_subscriptions,
    promotion_to_a_time_replays_a_raised_limit,
]
