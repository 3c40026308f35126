"""Clients that send requests at a given rate, and count those that fail."""

import random
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass, field

from support.commands import Failed, note

from secure.sessions import MATCHES, Session

# Each connection is replaced after a random time in this range of seconds, as by a pool with a maximum lifetime.
LIFETIME = (10, 20)


@dataclass
class Results:
    # Of the requests that succeeded, in seconds.
    latencies: list[float] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)

    def __str__(self) -> str:
        slow = sorted(self.latencies)[len(self.latencies) * 99 // 100]
        total = len(self.latencies) + len(self.failures)
        return f"{len(self.failures)} of {total} failed, and 99% of the others took at most {slow * 1000:.0f} ms"


def read(session: Session) -> None:
    """A member that has not caught up would give a wrong answer."""
    if (found := session.count_matches()) != MATCHES:
        raise Failed(f"a read found {found} items instead of {MATCHES}")


def write(session: Session) -> None:
    session.add_order()


@contextmanager
def clients(
    count: int, connect: Callable[[], Session], request: Callable[[Session], None], rate: Callable[[], float]
) -> Iterator[Results]:
    """Together, they send `rate()` requests a second while the body runs."""
    results = Results()
    stop = threading.Event()

    def use(session: Session, due: float) -> float:
        """Returns when the next request is due. One that is late is sent at once, so slow answers shed no load."""
        end = time.monotonic() + random.uniform(*LIFETIME)
        while due < end and time.monotonic() < end and not stop.wait(due - time.monotonic()):
            began = time.monotonic()
            due += count / rate()
            try:
                request(session)
            except Failed as error:
                note(f"{request.__name__} failed: {error}")
                results.failures.append(str(error))
                break
            results.latencies.append(time.monotonic() - began)
        return due

    def client(index: int) -> None:
        due = time.monotonic() + index / rate()
        while not stop.wait(due - time.monotonic()):
            with closing(connect()) as session:
                due = use(session, due)

    with ThreadPoolExecutor(count) as pool:
        running = [pool.submit(client, index) for index in range(count)]
        try:
            yield results
        finally:
            stop.set()
        for future in running:
            future.result()
