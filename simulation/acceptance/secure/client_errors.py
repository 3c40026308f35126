"""What the applications saw during one kind of maintenance, as a table."""

import re
from collections import Counter, defaultdict
from dataclasses import dataclass, field

from secure.applications import CLIENTS, PAUSES, Transaction, Work

# PostgreSQL's SQLSTATEs, MySQL's numbers, and the words for the errors to which a driver or PgBouncer gives no code.
READ_ONLY = re.compile(r"^25006|/(1290|1792|1836) |read.only", re.IGNORECASE)
UNAUTHORIZED = re.compile(r"^28...|^42501|/(1044|1045|1130|1142|3118) |authentication failed|pg_hba|Access denied")


@dataclass(frozen=True)
class Route:
    name: str
    service: str
    work: Work
    # By default, the database's.
    port: int | None = None


WRITES = Route("direct writes", "orders", "write")
READS = Route("direct reads", "orders-read", "read")
POOLER = Route("pooled writes", "orders-pooler", "write")
POOLED_READS = Route("pooled reads", "orders-pooler", "read", 5433)
# Through a driver that follows the members, or repeats a request by itself.
DRIVER_WRITES = Route("writes", "orders", "write")
DRIVER_READS = Route("reads", "orders", "read")


def summary(failed: Transaction) -> str:
    """The error without the details in which its repetitions differ."""
    message = re.sub(r"\d+(\.\d+){3}(:\d+)?", "ADDRESS", " ".join(failed.message.split()))
    message = re.sub(r"[\d,.]+ ?(ms|milliseconds)\b", "N ms", message)
    message = re.sub(r"(stmtcache_|S_|_pg3_)\w+", r"\1N", message)
    return f"{failed.phase}: [{failed.code}] {message[:240]}"


def longest_wait(transactions: list[Transaction], pause: float) -> float:
    """From a client's first attempt to its next commit, so that a series of quick errors is a wait too."""
    since: dict[int, float] = {}
    longest = 0.0
    for done in transactions:
        longest = max(longest, done.end - since.setdefault(done.client, done.start) - pause)
        if done.is_committed:
            del since[done.client]
    return longest


@dataclass
class Row:
    """One application on one route, over all rounds."""

    commits: int = 0
    aborted: int = 0
    refused: int = 0
    # For each round, the errors that lost no work: at a transaction's first statement, or after its commit.
    early: list[int] = field(default_factory=list)
    # For each round, the connections to the pods of the pooler that it has replaced.
    on_replaced_poolers: list[int] = field(default_factory=list)
    # These are also counted under their phase.
    denied: int = 0
    # Clients that did not commit again after the step.
    stalled: int = 0
    wait: float = 0
    messages: Counter[str] = field(default_factory=Counter)

    def add_round(self, transactions: list[Transaction], work: Work, stalled: int, on_replaced_poolers: int) -> None:
        phases = Counter(done.phase for done in transactions)
        failures = [done for done in transactions if done.phase]
        texts = [f"{failed.code} {failed.message}" for failed in failures]
        self.commits += sum(done.is_committed for done in transactions)
        self.aborted += phases["later"] + phases["commit"]
        self.refused += phases["connect"]
        self.early.append(phases["first"] + phases["release"])
        self.on_replaced_poolers.append(on_replaced_poolers)
        self.denied += sum(bool(READ_ONLY.search(text) or UNAUTHORIZED.search(text)) for text in texts)
        self.stalled += stalled
        self.wait = max(self.wait, longest_wait(transactions, PAUSES[work]))
        self.messages.update(map(summary, failures))

    def cells(self) -> list[object]:
        early = sum(self.early)
        per_connection = f"{early / len(self.early) / CLIENTS:.2f} ({max(self.early) / CLIENTS:.2f})"
        return [self.commits, self.aborted, self.refused, early, per_connection, self.denied, f"{self.wait:.2f} s"]


HEADINGS = [
    "Path",
    "Application",
    "Commits",
    "Aborted",
    "Refused",
    "Early errors",
    "Per connection and round (worst)",
    "Read-only or unauthorized",
    "Longest wait",
]


@dataclass
class Report:
    rows: defaultdict[tuple[Route, str], Row] = field(default_factory=lambda: defaultdict(Row))
    # The readers' sessions on members that kept their role and their pod, and how many of them were closed.
    bystanders: int = 0
    cut_off: int = 0
    acknowledged: set[str] = field(default_factory=set)

    def __str__(self) -> str:
        rows = sorted(self.rows.items(), key=lambda item: item[0][0].name)
        table = [HEADINGS, ["---"] * len(HEADINGS)]
        table += [[route.name, application, *map(str, row.cells())] for (route, application), row in rows]
        widths = [max(map(len, column)) for column in zip(*table, strict=True)]
        lines = [f"| {' | '.join(map(str.ljust, cells, widths, strict=True))} |" for cells in table]
        lines.append(f"\n{self.cut_off} of {self.bystanders} readers were cut off on replicas that kept role and pod")
        for (route, application), row in rows:
            name = f"{route.name}, {application}"
            lines += [f"{count:6} x {name}, {message}" for message, count in row.messages.most_common()]
            if row.stalled:
                lines.append(f"{row.stalled:6} x {name}: a client did not commit again, so its wait is unknown")
        return "\n".join(lines)

    def missed_aims(self, reader_moves: int) -> list[str]:
        """`reader_moves` is how often a round can take a reader's member away. Waits depend on the machine."""
        missed = [f"{self.cut_off} readers were cut off"] if self.cut_off else []
        for (route, application), row in self.rows.items():
            direct = CLIENTS * {WRITES: 1, READS: reader_moves}.get(route, 0)
            rounds = zip(row.early, row.on_replaced_poolers, strict=True)
            surplus = max(early - direct - pooled for early, pooled in rounds)
            counts = {
                "aborted transactions": row.aborted,
                "refused connections": row.refused,
                "read-only or unauthorized errors": row.denied,
                "stalled clients": row.stalled,
                "early errors in one round beyond one for each connection that had to close": surplus,
            }
            missed += [f"{route.name}, {application}: {count} {what}" for what, count in counts.items() if count > 0]
        return missed
