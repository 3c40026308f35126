"""What a life needs from a database. Its module has the name of `--database`, and a `FAMILY`."""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from pathlib import Path

from verdicts import Failed

# The seconds for one request to a server.
TIMEOUT = 30
# The import's account on its source.
MOVER = "mover"


@dataclass(frozen=True)
class Login:
    host: str
    port: int
    user: str
    password: str
    database: str


class NoTable(Failed):
    pass


class Session(ABC):
    """A connection to one server, for the table `orders`. Every error is a `Failed`."""

    @abstractmethod
    def create_table(self) -> None: ...

    @abstractmethod
    def insert(self, key: int) -> None: ...

    @abstractmethod
    def look_up(self, key: int) -> None:
        """One cheap read."""

    @abstractmethod
    def keys(self, table: str = "orders") -> set[int]: ...

    @abstractmethod
    def drop_table(self, name: str) -> None: ...

    @abstractmethod
    def drop_database(self, name: str) -> None: ...

    @abstractmethod
    def close(self) -> None: ...


class Family(ABC):
    administrator: str
    # Otherwise the pilots create the data, and are stopped while it is aged.
    is_aged_before_adoption = False

    @abstractmethod
    def connect(self, login: Login) -> Session: ...

    @abstractmethod
    def initialize_source(self, programs: Path, data: Path, owner: Login) -> list[str]:
        """Prepares the empty data directory of a server without pilots, and returns the command that runs it."""

    @abstractmethod
    def create_accounts(self, owner: Login) -> None:
        """Waits for that server, and creates the owner, its database and `MOVER`. All share one password."""

    @abstractmethod
    def age(self, programs: Path, data: Path) -> str:
        """Gives a data directory the counters of many years, and describes them. No server runs on it."""
