"""What one application was told, when and where. It reads no clock and nothing of the pilots."""

import math
from dataclasses import dataclass, field
from itertools import dropwhile, pairwise

from verdicts import Check, format_time, require

# A restore's target includes its whole millisecond.
PRECISION = 0.001


@dataclass
class Write:
    key: int
    place: str
    sent: float
    # A write without an answer may have been committed.
    acknowledged: float | None = None

    def __str__(self) -> str:
        return f"row {self.key}, sent to {self.place} at {format_time(self.sent)}"


@dataclass(frozen=True)
class Rows:
    """The keys that a table must have, and all that it may have."""

    required: frozenset[int] = frozenset()
    allowed: frozenset[int] = frozenset()


@dataclass
class History:
    """The data from one restore or loss to the next. A cut-over or a move continues it."""

    began: float
    base: Rows
    writes: list[Write] = field(default_factory=list)


def acknowledgements(writes: list[Write]) -> list[tuple[float, Write]]:
    timed = [(write.acknowledged, write) for write in writes if write.acknowledged is not None]
    return sorted(timed, key=lambda pair: pair[0])


class Ledger:
    def __init__(self) -> None:
        self.writes: list[Write] = []
        self.histories = [History(-math.inf, Rows())]

    def send(self, place: str, now: float) -> Write:
        write = Write(len(self.writes), place, now)
        self.writes.append(write)
        self.histories[-1].writes.append(write)
        return write

    def begin_history(self, now: float, base: Rows) -> None:
        self.histories.append(History(now, base))

    def lose_site(self, now: float) -> None:
        """Begins the successor's history. It may take writes before `announce` says what it must have."""
        self.begin_history(now, Rows(allowed=self.at(now).allowed))

    def announce(self, last_commit: float) -> None:
        """The successor has all rows up to that time, and may have any that the lost site held later."""
        *earlier, current = self.histories
        then = self.at(min(last_commit, current.began - PRECISION))
        later = {write.key for history in earlier for write in history.writes if write.sent >= last_commit}
        current.base = Rows(then.required, then.allowed | current.base.allowed | later)

    def at(self, moment: float) -> Rows:
        """The data as the application knew it at that time, at whichever place served."""
        history = next(history for history in reversed(self.histories) if history.began <= moment)
        acknowledged = {write.key for at, write in acknowledgements(history.writes) if at <= moment}
        sent = {write.key for write in history.writes if write.sent <= moment + PRECISION}
        return Rows(history.base.required | acknowledged, history.base.allowed | sent)

    def place_at(self, moment: float) -> str | None:
        places = [write.place for at, write in acknowledgements(self.writes) if at <= moment]
        return places[-1] if places else None

    def times_away_from(self, place: str) -> list[float]:
        """When other places acknowledged writes, after this one's first."""
        since_first = dropwhile(lambda pair: pair[1].place != place, acknowledgements(self.writes))
        return [at for at, write in since_first if write.place != place]

    def check_rows(self, what: str, found: set[int], expected: Rows) -> None:
        lost = expected.required - found
        require(not lost, Check.ROWS, f"{what} lacks acknowledged rows: {self.describe(lost)}")
        surplus = frozenset(found) - expected.allowed
        require(not surplus, Check.ROWS, f"{what} has rows that it must not have: {self.describe(surplus)}")

    def check_live_rows(self, what: str, found: set[int], read_began: float) -> None:
        self.check_rows(what, found, Rows(self.at(read_began).required, self.at(math.inf).allowed))
        # What a restore was free to keep or to drop is decided now, and must stay so.
        history = self.histories[-1]
        kept = history.base.allowed & found
        history.base = Rows(kept, kept)

    def check_places(self, since: float, old: str, new: str) -> None:
        """Only these places have taken writes, and the old one none after the new one's first."""
        recent = [(at, write) for at, write in acknowledgements(self.writes) if at >= since]
        opened = min((at for at, write in recent if write.place == new), default=math.inf)
        for _, write in recent:
            is_in_turn = write.place == new or (write.place == old and write.sent < opened)
            require(is_in_turn, Check.ONE_SITE, f"{write}, was acknowledged although {new} serves")

    def longest_gap(self, since: float) -> float:
        times = [at for at, _ in acknowledgements(self.writes)]
        return max((later - earlier for earlier, later in pairwise(times) if later >= since), default=0)

    def describe(self, keys: frozenset[int]) -> str:
        known = [write for write in self.writes if write.key in keys]
        return f"{len(keys)}, from {known[0]}, to {known[-1]}" if known else str(sorted(keys))
