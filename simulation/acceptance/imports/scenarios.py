"""Each scenario imports a new database of the same source."""

import json
import os
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from sandbox import Target
from servers import PASSWORD, Server, eventually, refusal, run


class Writer:
    """The application, which stays pointed at the source."""

    def __init__(self, source: Server, database: str) -> None:
        self.source = source
        self.database = database
        self.acknowledged: list[str] = []
        self.errors: list[str] = []

    def write(self) -> None:
        key = f"key{time.time_ns()}"
        self.source.write(self.source.clerk, self.database, key)
        self.acknowledged.append(key)

    @contextmanager
    def running(self) -> Iterator["Writer"]:
        stop = threading.Event()

        def keep_writing() -> None:
            while not stop.wait(0.2):
                if error := refusal(self.write):
                    self.errors.append(error)

        thread = threading.Thread(target=keep_writing)
        thread.start()
        try:
            yield self
        finally:
            stop.set()
            thread.join()


@contextmanager
def at_each_step(target: Target, action: Callable[[str], object]) -> Iterator[list[str]]:
    """Runs the action when the current import first enters a step."""
    seen: list[str] = []
    watch = target.steps()

    def follow() -> None:
        for line in watch.stdout or []:
            state = json.loads(line)
            if state["source"]["databases"] == [target.database] and state["step"] not in seen:
                seen.append(state["step"])
                action(state["step"])

    thread = threading.Thread(target=follow)
    thread.start()
    try:
        yield seen
    finally:
        watch.terminate()
        thread.join()


def promote(*options: str) -> str:
    return run("pilot", "promote", "--yes", *options)


def check_equal(source: Server, target: Target, database: str) -> str:
    """Returns the dump that both sides have."""
    target.await_step("done")
    expected = source.dump(source.admin, database)
    found = source.dump(target.admin(), database)
    assert expected == found, (sorted(set(expected) - set(found))[:9], sorted(set(found) - set(expected))[:9])
    return "".join(found)


def check_moved(source: Server, target: Target, writer: Writer) -> None:
    target.await_step("done")
    assert refusal(writer.write), "the source takes writes"
    text = check_equal(source, target, target.database)
    assert writer.acknowledged and all(key in text for key in writer.acknowledged)
    assert "pilotmesh" not in source.footprint(target.database)
    assert not target.status()["sourceWritten"]
    print(f"  the dumps match, with all {len(writer.acknowledged)} acknowledged writes")


def check_names_every_obstacle(source: Server, target: Target) -> None:
    names = source.spoil(target.new_database())
    before = source.footprint(target.database)
    target.point_at_source({"ca.crt": source.certificate("stranger").read_text()})
    target.follow()
    eventually("the wrong CA", lambda: "UnknownIssuer" in str(target.status()["problem"]))
    target.point_at_source({"host": "127.0.0.1"})
    eventually("the wrong name", lambda: "not valid for name" in str(target.status()["problem"]))
    target.point_at_source()
    eventually("the findings", lambda: target.status()["blockers"])
    blockers = str(target.status()["blockers"])
    assert all(name in blockers for name in names), blockers
    assert "cannot promote" in refusal(promote)
    assert source.footprint(target.database) == before


def offline_import_opens_for_the_declared_user(source: Server, target: Target) -> None:
    with Writer(source, target.new_database()).running() as writer:
        target.follow(offline=True, with_user=True)
        target.await_step("ready")
        assert "not confirmed" in refusal(lambda: run("pilot", "promote"))
        assert not writer.errors, writer.errors
        promote()
    check_moved(source, target, writer)
    source.write(replace(target.admin(), user="clerk", password=PASSWORD), target.database, "after")
    assert "cannot promote" in refusal(promote)
    assert "cannot cancel" in refusal(lambda: run("pilot", "follow", "cancel"))
    source.stop()
    source.start()
    assert refusal(writer.write), "a restart has lifted the fence"
    source.plant(source.admin, target.database)
    eventually("the late write", lambda: "SourceWritten" in run("kubectl", "get", "configmaps", "-ojson"))


def writer_past_the_fence_refuses_the_promotion(source: Server, target: Target) -> None:
    writer = Writer(source, target.new_database())
    target.follow(offline=True)
    target.await_step("ready")
    with source.bypassing(target.database) as words:
        error = refusal(promote)
    assert "called off" in error and words in error.splitlines()[-1], error
    writer.write()
    before = source.footprint(target.database)
    promote("--writers-stopped")
    assert source.dump(source.admin, target.database) == source.dump(target.admin(), target.database)
    assert source.footprint(target.database) == before


def online_import_survives_faults(source: Server, target: Target) -> None:
    def await_following() -> None:
        time.sleep(15)
        eventually("the replication", lambda: target.status()["lagMillis"] is not None)

    with Writer(source, target.new_database()).running() as writer:
        target.follow()
        target.await_step("ready")
        assert refusal(
            lambda: source.write(replace(target.admin(), user="clerk", password=PASSWORD), target.database, "a")
        )
        run("pilot", "switchover", "--url", target.primary()["stateUrl"].removesuffix("/state"))
        await_following()
        target.sandbox("kill", "database", target.primary()["name"])
        await_following()
        assert not writer.errors, writer.errors
        source.stop()
        source.start()
        await_following()
        assert target.status()["setback"] is None, "a fault has cost the copy"
        source.alter(target.database)
        eventually("the DDL", lambda: "schema" in str(target.status()["setback"]))
        target.await_step("ready")
        promote()
    check_moved(source, target, writer)


def planted_difference_refuses_the_promotion(source: Server, target: Target) -> None:
    writer = Writer(source, target.new_database())
    before = source.footprint(target.database)
    target.follow()
    target.await_step("ready")
    admin = target.admin()
    pilot = target.primary()["pid"]

    def plant(step: str) -> None:
        if step == ("ready" if source.has_replication else "finish"):
            os.kill(pilot, signal.SIGSTOP)
            source.plant(admin, target.database)
            os.kill(pilot, signal.SIGCONT)

    with at_each_step(target, plant):
        time.sleep(5)
        error = refusal(lambda: promote("--compare-fenced"))
    assert "orders" in error and "differs" in error, error
    writer.write()
    run("pilot", "follow", "cancel")
    assert source.footprint(target.database) == before


def cancel_at_each_step_restores_the_source(source: Server, target: Target) -> None:
    writer = Writer(source, target.new_database())
    before = source.footprint(target.database)
    target.follow()
    run("pilot", "follow", "cancel")
    for wanted in ["check", "copy", *["compare"] * source.has_replication, "ready", "prepare", "fence", "finish"]:
        pilot = target.primary()["pid"]

        def cancel(step: str, wanted: str = wanted, pilot: int = pilot) -> None:
            if step == wanted:
                os.kill(pilot, signal.SIGSTOP)
                threading.Timer(1, os.kill, [pilot, signal.SIGCONT]).start()
                run("pilot", "follow", "cancel")
            elif step == "ready":
                threading.Thread(target=refusal, args=[promote]).start()

        with at_each_step(target, cancel) as seen:
            eventually("the watch", seen.copy)
            run("pilot", "follow", "retry")
            target.await_step("cancelled")
        assert wanted in seen, seen
        assert source.footprint(target.database) == before, wanted
        writer.write()


def killed_pilot_at_each_step_loses_nothing(source: Server, target: Target) -> None:
    def kill(_step: str) -> None:
        target.sandbox("kill", "pilot", target.primary()["name"])

    with Writer(source, target.new_database()).running() as writer, at_each_step(target, kill) as seen:
        target.follow()
        target.await_step("ready", 600)
        eventually("the promotion", promote, 600)
        target.await_step("done", 600)
    print(f"  killed at {', '.join(seen)}")
    check_moved(source, target, writer)


ALL = [
    check_names_every_obstacle,
    offline_import_opens_for_the_declared_user,
    writer_past_the_fence_refuses_the_promotion,
    online_import_survives_faults,
    planted_difference_refuses_the_promotion,
    cancel_at_each_step_restores_the_source,
    killed_pilot_at_each_step_loses_nothing,
]
