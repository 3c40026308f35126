"""What it costs to get a table back, and to go back over a change, from a distant bucket."""

import os
import shutil
import socket
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
from support.commands import Failed, eventually, note, repeating
from support.servers import Login

from restores import pgbackrest
from restores.bucket import BYTES_PER_SECOND, ROUND_TRIP, Bucket
from restores.distant import PREFIX, DistantCluster
from restores.shops import LONG, ROWS_PER_MEGABYTE, SHOPS, PostgresqlShop, Shop

pytestmark = [pytest.mark.databases("postgresql", "mysql", "mongodb"), pytest.mark.mode("benchmark")]

LOST_ROWS = 1000
POLL_EVERY = 0.1

type Digests = dict[str, str]


@dataclass(frozen=True)
class Cost:
    seconds: float
    downloaded: int

    def __str__(self) -> str:
        return f"{self.seconds:.1f} s, {self.downloaded / 1e6:.1f} MB downloaded"


class Figures:
    """Each is printed at once, and all again at the end."""

    def __init__(self, heading: str) -> None:
        self.lines = [heading]

    def add(self, what: str, value: object) -> None:
        self.lines.append(f"{what}: {value}")
        note(self.lines[-1])


@contextmanager
def measuring(bucket: Bucket) -> Iterator[Callable[[], Cost]]:
    """Makes the bucket distant, and yields a function that returns the cost so far."""
    with bucket.distant():
        began = time.monotonic()
        yield lambda: Cost(time.monotonic() - began, bucket.downloaded())


@contextmanager
def committing(
    database: str, servers: int, logins: Callable[[], list[Login]], cost: Callable[[], Cost]
) -> Iterator[Future[tuple[Cost, Login]]]:
    """Tries each server. The result is the cost up to the first commit on the restored data, and where that was."""
    first: Future[tuple[Cost, Login]] = Future()
    stop = threading.Event()
    lock = threading.Lock()

    def probe(index: int) -> None:
        while not stop.wait(POLL_EVERY):
            with suppress(Failed, OSError, IndexError):
                login = logins()[index]
                # This is cheaper than a client that fails.
                socket.create_connection((login.host, login.port), timeout=1).close()
                with SHOPS[database](login).probe() as commit:
                    while not commit():
                        if stop.wait(POLL_EVERY):
                            return
                    with lock:
                        if not stop.is_set():
                            first.set_result((cost(), login))
                            stop.set()

    for index in range(servers):
        threading.Thread(target=probe, args=[index], daemon=True).start()
    try:
        yield first
    finally:
        stop.set()


def digests(shop: Shop) -> Digests:
    return {table: shop.digest(table) for table in ("large", "small")}


def flush(primary: Shop, members: list[Shop], table: str) -> None:
    """Waits until every member has the primary's `small`, which is written last, and makes it write the table."""
    small = primary.digest("small")
    # A PostgreSQL replica can only repeat a checkpoint of the primary.
    primary.flush(table)
    for member in members:
        eventually("a member to catch up", lambda member=member: member.digest("small") == small, LONG, pause=0.5)
        member.flush(table)


def have_accident(primary: Shop, members: list[Shop], before: Digests) -> datetime:
    """Changes `small`, and returns a time just before. Only a replay of the log leads there, because of the mark."""
    primary.mark()
    # The logs of MongoDB and MySQL have whole seconds.
    target = int(time.time()) + 1
    time.sleep(target + 1.1 - time.time())
    primary.change("small")
    assert primary.digest("small") != before["small"]
    flush(primary, members, "small")
    return datetime.fromtimestamp(target, UTC)


def load(cluster: DistantCluster, megabytes: int) -> Digests:
    note(f"loading {megabytes} MB")
    primary = cluster.primary()
    primary.prepare(cluster.login("app"))
    rows = megabytes * ROWS_PER_MEGABYTE
    with ExitStack() as stack:
        for member in cluster.shops():
            stack.enter_context(member.loading())
        primary.load("large", rows - rows // 100)
        primary.load("small", rows // 100)
        flush(primary, cluster.shops(), "large")
    return digests(primary)


def get_table_back(cluster: DistantCluster, table: str) -> tuple[Cost, str]:
    """Also returns the backup that follows the restore."""
    shop = PostgresqlShop(cluster.administrator())
    shop.load(table, LOST_ROWS)
    before = shop.digest(table)
    backup = cluster.take()
    cluster.keep_only(backup)
    shop.sql(f"DROP TABLE {table}")
    cluster.settle()
    command = cluster.undo_command(f"shop.public.{table}")
    note(command)
    with measuring(cluster.bucket) as cost:
        cluster.command(command)
        total = cost()
    assert shop.digest(table) == before
    return total, cluster.await_automatic_backup(after=backup)


def go_back(cluster: DistantCluster, backup: str, before: Digests, figures: Figures) -> Cost:
    """Returns the cost up to the first commit."""
    cluster.keep_only(backup)
    target = have_accident(cluster.primary(), cluster.shops(), before)
    cluster.settle()
    (listed,) = cluster.listing()["backups"]
    stored = cluster.stored_bytes()
    figures.add("the backup", f"{listed['bytes'] / 1e6:.1f} MB of files, {stored / 1e6:.1f} MB stored")
    administrator = cluster.administrator()

    # From the switch on, the bytes include those of the other members.
    staged: list[Cost] = []
    # The application's user commits, because an administrator passes the fence.
    with (
        measuring(cluster.bucket) as cost,
        committing(cluster.name, cluster.members, lambda: cluster.logins("app"), cost) as commit,
        ThreadPoolExecutor(1) as pool,
    ):
        restore = pool.submit(cluster.replace, f"--to {target:%FT%TZ}", lambda: staged.append(cost()))

        def has_committed() -> bool:
            assert not (restore.done() and restore.exception()), restore.exception()
            return commit.done()

        eventually("the first commit", has_committed, LONG, POLL_EVERY)
        first, login = commit.result()
        primary = SHOPS[cluster.name](replace(administrator, host=login.host))
        eventually(
            "all members", lambda: cluster.all_are_ready() and primary.voters() == cluster.members, LONG, POLL_EVERY
        )
        complete = cost()
        restore.result()

    for what, spent in [("the approval", *staged), ("the first commit", first), ("all members are back", complete)]:
        figures.add(f"going back, until {what}", f"{spent}, {spent.downloaded / stored:.1%} of the stored backup")
    figures.add("until all members are back, against the first commit", f"{complete.seconds / first.seconds:.2f}")
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(digests, cluster.shops())) == [before] * cluster.members
    return first


def go_back_with_pgbackrest(
    tool: pgbackrest.PgBackRest, application: Login, before: Digests, ours: Cost, figures: Figures
) -> None:
    note("taking pgBackRest's backup")
    tool.shop.sql("DELETE FROM marks")
    tool.run("backup")
    stored = tool.stored_bytes()
    figures.add("pgBackRest's backup", f"{stored / 1e6:.1f} MB stored")
    target = have_accident(tool.shop, [], before)
    # This waits until the WAL is archived.
    tool.run("check")
    login = replace(application, host=tool.login.host, port=tool.login.port)

    def measure(what: str, *options: str) -> None:
        os.sync()
        with measuring(tool.bucket) as cost:
            tool.go_back(target, *options)
            with committing("postgresql", 1, lambda: [login], cost) as commit:
                theirs, _ = commit.result(timeout=300)
        assert digests(tool.shop) == before
        share = f"{theirs.downloaded / stored:.1%} of its stored backup"
        figures.add(f"pgBackRest's {what}, until the first commit", f"{theirs}, {share}")
        figures.add(f"going back, against pgBackRest's {what}", f"{ours.seconds / theirs.seconds:.2f}")

    # Like the pilots' restore, this one includes the stop of the running server.
    measure("--delta restore", "--delta")
    tool.close()
    shutil.rmtree(tool.data)
    measure("full restore")


@pytest.fixture
def bucket(directory: Path) -> Iterator[Bucket]:
    started = Bucket(directory / "bucket")
    yield started
    started.stop()


def test_benchmark(database: str, directory: Path, members: int, bucket: Bucket, pytestconfig: pytest.Config) -> None:
    megabytes = pytestconfig.getoption("benchmark")
    distance = f"{ROUND_TRIP * 1000:.0f} ms and {BYTES_PER_SECOND / 1e6:.0f} MB/s"
    figures = Figures(f"{database}, {megabytes} MB, --members {members}, a bucket behind {distance}")
    peer = pgbackrest.locate() if database == "postgresql" else None

    with closing(DistantCluster(database, directory / "sandbox", members, bucket)) as cluster:
        cluster.await_start()
        with repeating(cluster.watch, POLL_EVERY):
            cluster.await_automatic_backup()
            if peer:
                alone, _ = get_table_back(cluster, "lost_alone")
                figures.add(f"a dropped table of {LOST_ROWS} rows, alone", alone)
            before = load(cluster, megabytes)
            if peer:
                beside, backup = get_table_back(cluster, "lost_beside")
                figures.add("the same beside the large table", beside)
                figures.add("beside the large table, against alone", f"{beside.seconds / alone.seconds:.2f}")
            else:
                backup = cluster.take()
            ours = go_back(cluster, backup, before, figures)
        assert cluster.peak_bytes, "no agent was found"
        figures.add("the peak resident memory of an agent", f"{cluster.peak_bytes / 1e6:.1f} MB")
        superuser, application = cluster.administrator(), cluster.login("app")
        if peer:
            data = Path(PostgresqlShop(superuser).sql("SHOW data_directory"))

    if peer:
        with closing(pgbackrest.PgBackRest(peer, directory / "pgbackrest", bucket, superuser)) as tool:
            tool.take_over(data)
            shutil.rmtree(cluster.directory / "volumes")
            shutil.rmtree(bucket.folder(PREFIX))
            go_back_with_pgbackrest(tool, application, before, ours, figures)
    print("", *figures.lines, sep="\n")
