"""The steps and checks that several scenarios use."""

import json
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from support.commands import refusal, repeating, run

from imports.sandbox import Target
from imports.servers import Server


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
    def running(self) -> Iterator[Writer]:
        def attempt() -> None:
            if error := refusal(self.write):
                self.errors.append(error)

        with repeating(attempt, 0.2):
            yield self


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
