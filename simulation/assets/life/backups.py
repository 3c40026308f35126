"""The steps of docs/tasks/backup.md and docs/tasks/restore.md."""

import re
import time
from contextlib import closing
from random import Random
from typing import Any

import clock
from cluster import Cluster, Refused
from ledger import Ledger, Rows, acknowledgements
from verdicts import Check, Failed, Violation, eventually, format_time, parse_time, require
from world import World

# About those of the last half minute.
LATEST_WRITES = 120
# Why a time is not listed, although its log is archived.
UNREADABLE = re.compile(r"encrypted with key ID|\[BadObject\]")


def restorable(cluster: Cluster) -> list[tuple[float, float]]:
    return [(parse_time(span["from"]), parse_time(span["to"])) for span in cluster.backups()["restorable"] or []]


def await_archive(world: World) -> list[tuple[float, float]]:
    """The restorable ranges, once they include a write that follows this call."""

    def reaching(moment: float) -> list[tuple[float, float]]:
        ranges = restorable(world.primary)
        # A clock that was ahead leaves times in the future, until the pilots have archived its return.
        return ranges if any(max(start + 1, moment) < end < time.time() for start, end in ranges) else []

    world.sales.await_write()
    now = time.time()
    return eventually(Check.ONE_SITE, f"the present to be restorable at {world.primary.name}", lambda: reaching(now))


def await_idle(cluster: Cluster) -> None:
    """Waits for the tasks that the pilots start one after the other, such as deletions."""

    def is_idle() -> bool:
        before = cluster.backups()
        time.sleep(1)
        after = cluster.backups()
        return not before["task"] and not after["task"] and before["finished"] == after["finished"]

    eventually(Check.ONE_SITE, f"the backup tasks of {cluster.name} to end", is_idle)


def back_up(world: World, _random: Random) -> None:
    cluster = world.primary
    world.under_way.set()
    name = cluster.backup("create")["backup"]
    listed = [backup["name"] for backup in cluster.backups()["backups"]]
    require(name in listed, Check.DONE, f"the backup {name} has succeeded, but {cluster.name} lists only {listed}")


def drill(world: World, _random: Random) -> None:
    cluster = world.primary
    eventually(Check.ONE_SITE, f"a backup of {cluster.name}", lambda: cluster.backups()["backups"])
    world.under_way.set()
    result = cluster.backup("drill")
    require("seconds" in result, Check.DONE, f"the drill has succeeded, but none is recorded as passed: {result}")


def choose_time(world: World, random: Random, is_away: bool = False) -> tuple[float, bool]:
    """The time of some write, and whether `pilot backup list` calls it restorable. Most are."""
    ranges = await_archive(world)

    def is_listed(moment: float) -> bool:
        return any(start <= moment <= end for start, end in ranges)

    ledger = world.sales.ledger
    times = ledger.times_away_from(world.primary.name) if is_away else [at for at, _ in acknowledgements(ledger.writes)]
    # `restore_listed` takes the times that a wrong clock has shown or skipped.
    times = [at for at in times if clock.moments(world.jumps, at) == [at]] or times
    listed = list(filter(is_listed, times))
    if (is_away or random.random() < 0.8) and listed:
        times = listed
    chosen = times[int(random.random() * len(times))]
    place = ledger.place_at(chosen)
    moment = round(chosen, 3)
    world.note(f"restoring {world.primary.name} to {format_time(moment)}, when {place} served")
    return moment, is_listed(moment)


def request_restore(world: World, moment: float, is_listed: bool, *flags: str) -> Any:
    """None if the pilots rightly refuse that time."""
    world.under_way.set()
    try:
        return world.primary.backup("restore", "--to", format_time(moment), *flags)
    except Refused as refusal:
        if "still being imported" in str(refusal):
            is_true = any(found.was_at_source(moment) for found in world.imports)
            require(is_true, Check.ROWS, f"no import ran at that time: {refusal}")
        elif "cannot restore to" in str(refusal) or (not is_listed and UNREADABLE.search(str(refusal))):
            # Retention may have deleted its backup meanwhile.
            is_offered = is_listed and any(start <= moment <= end for start, end in restorable(world.primary))
            require(not is_offered, Check.ROWS, f"`pilot backup list` offers a time that is refused: {refusal}")
        else:
            raise
        world.accept(refusal)
        return None


def restore_listed(world: World, random: Random, is_earliest: bool = False) -> None:
    """A time that is listed as restorable must restore exactly. Half of them are among the latest."""
    while True:
        ranges = await_archive(world)
        written = [at for at, _ in acknowledgements(world.sales.ledger.writes)]
        # Both the true time of a write, and what a wrong clock showed then.
        times = [round(shown, 3) for at in written for shown in sorted({at, clock.label(world.jumps, at)})]
        listed = [at for at in times if any(start <= at <= end for start, end in ranges)]
        if not listed:
            continue
        if is_earliest:
            listed = listed[:1]
        elif random.random() < 0.5:
            listed = listed[-LATEST_WRITES:]
        moment = random.choice(listed)
        world.note(f"restoring a copy at {world.primary.name} to {format_time(moment)}, which is listed")
        try:
            if compare_copy(world, moment, is_listed=True):
                world.restores += 1
                return
        except Refused as refusal:
            raise Violation(Check.ROWS, f"`pilot backup list` offers a time that fails: {refusal}") from None


def restore_copy(world: World, random: Random, is_away: bool = False) -> None:
    moment, is_listed = choose_time(world, random, is_away)
    if compare_copy(world, moment, is_listed):
        compare_copy(world, moment, is_listed, is_table=True)


def compare_copy(world: World, moment: float, is_listed: bool, is_table: bool = False) -> bool:
    """Restores one database or its table under another name, and checks and drops it. False if rightly refused."""
    cluster = world.primary
    sales = world.sales
    name = f"copy{len(sales.ledger.writes)}"
    only, renamed = (f"{sales.name}.orders", f"{sales.name}.{name}") if is_table else (sales.name, name)
    if not request_restore(world, moment, is_listed, "--only", only, "--as", renamed):
        return False
    database, table = (sales.name, name) if is_table else (name, "orders")

    def check() -> bool:
        with closing(sales.family.connect(cluster.administrator(sales.await_write().host, database))) as session:
            found = session.keys(table)
        # If the clock has shown that time twice, either moment will do.
        states = [sales.ledger.at(at) for at in clock.moments(world.jumps, moment) if at < time.time()]
        expected = next((rows for rows in states if rows.required <= found <= rows.allowed), states[0])
        sales.ledger.check_rows(f"the restore of {cluster.name} to {format_time(moment)}", found, expected)
        return True

    def drop() -> bool:
        with closing(sales.family.connect(cluster.administrator(sales.await_write().host, sales.name))) as session:
            if is_table:
                session.drop_table(name)
            else:
                session.drop_database(name)
        return True

    eventually(Check.DONE, f"the restored copy {name}", check)
    eventually(Check.DONE, f"{name} to be dropped", drop)
    return True


def restore(world: World, random: Random) -> None:
    cluster = world.primary
    moment, is_listed = choose_time(world, random)
    staged = request_restore(world, moment, is_listed, "--replace")
    if not staged:
        return

    def base(ledger: Ledger) -> Rows:
        rows = ledger.at(moment)
        # Before its cut-over, the cluster had at most a part of an imported database.
        was_outside = any(ledger.place_at(moment) == found.source.name for found in world.imports)
        return Rows(allowed=rows.allowed) if was_outside else rows

    def outcome() -> Any:
        listed = cluster.backups()
        for finished in listed["finished"]:
            if finished["request"] == staged["restore"]["request"]:
                return finished
        raise Failed(f"the task is {listed['task']}")

    for application in world.residents:
        application.disconnect(cluster)
    eventually(Check.ONE_SITE, "the approval", lambda: cluster.pilot("approve", staged["approval"]))
    # `pilot backup wait` would follow a later request instead.
    error = eventually(Check.ONE_SITE, f"{staged['approval']} to end", outcome)["error"]
    require(not error, Check.ROWS, f"{staged['approval']} has failed after its approval: {error}")
    for application in world.residents:
        application.ledger.begin_history(time.time(), base(application.ledger))
    world.serve_at(cluster)
