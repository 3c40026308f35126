"""The three checks of a life, and waiting for a fact."""

import time
from collections.abc import Callable
from datetime import UTC, datetime
from enum import Enum

# The seconds that any one fact may take, also on a busy machine.
PATIENCE = 600


class Check(Enum):
    ROWS = "The data has exactly the announced rows"
    ONE_SITE = "One site takes writes, and every refusal has a way out"
    DONE = "Secrets log in, and successful commands have done their work"


class Violation(Exception):
    def __init__(self, check: Check, detail: str) -> None:
        super().__init__(detail)
        self.check = check


class Failed(Exception):
    """A request to a server or a command has failed. That alone breaks no promise."""


def require(holds: object, check: Check, detail: str) -> None:
    if not holds:
        raise Violation(check, detail)


def eventually[T](check: Check, what: str, probe: Callable[[], T | None], seconds: int = PATIENCE) -> T:
    """The first result that is true. The pauses grow, so that a long wait takes little CPU time."""
    deadline = time.monotonic() + seconds
    pause = 0.2
    while True:
        reason = ""
        try:
            if result := probe():
                return result
        except Failed as error:
            reason = f": {error}"
        require(time.monotonic() < deadline, check, f"waited {seconds} s for {what}{reason}")
        time.sleep(pause)
        pause = min(pause * 1.3, 2)


def format_time(moment: float) -> str:
    return datetime.fromtimestamp(moment, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def parse_time(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()
