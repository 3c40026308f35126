"""An application with its own user and database. It tries to write at every place, also where it must be refused."""

import threading
import time
from contextlib import closing

from cluster import Cluster
from family import Family, Login, NoTable
from ledger import Ledger
from source import Source
from verdicts import PATIENCE, Check, Failed, eventually, require

type Place = Cluster | Source

WRITE_EVERY = 0.25
# A refused login costs the server more than a write.
PROBE_EVERY = 3


class Application:
    def __init__(self, family: Family, name: str, home: Place) -> None:
        self.family = family
        self.name = name
        self.ledger = Ledger()
        self.sending = threading.Lock()
        self.writers: dict[str, Writer] = {}
        # The place that must take its writes, and the one that is about to.
        self.home = home
        self.next_home = home
        self.checked = (time.time(), home.name)
        self.connect(home)

    def connect(self, place: Place) -> None:
        if place.name not in self.writers:
            self.writers[place.name] = Writer(self, place)

    def disconnect(self, place: Place) -> None:
        if writer := self.writers.pop(place.name, None):
            writer.stopped.set()
            writer.join(PATIENCE)
            require(not writer.is_alive(), Check.ONE_SITE, f"a write of {self.name} at {place.name} never ends")

    def stop(self) -> None:
        for writer in list(self.writers.values()):
            self.disconnect(writer.place)

    def await_write(self, seconds: int = PATIENCE) -> Login:
        """Returns the login of a write that was sent after this call."""
        since = time.time()
        writer = self.writers[self.home.name]

        def written() -> Login:
            if writer.success and writer.success[0] >= since:
                return writer.success[1]
            raise Failed(writer.error)

        return eventually(Check.ONE_SITE, f"a write of {self.name} at {self.home.name}", written, seconds)

    def read(self) -> tuple[float, set[int]]:
        """Logs in anew with the Secret, at the member that takes writes."""
        host = self.await_write().host
        began = time.time()
        for login in self.home.logins(self.name):
            if login.host == host:
                with closing(self.family.connect(login)) as session:
                    return began, session.keys()
        raise Failed(f"{host} is gone")

    def check(self) -> None:
        began, found = eventually(Check.DONE, f"{self.name} to log in with its Secret at {self.home.name}", self.read)
        for writer in self.writers.values():
            writer.await_attempt()
        since, old_home = self.checked
        self.checked = (time.time(), self.home.name)
        self.ledger.check_places(since, old_home, self.home.name)
        self.ledger.check_live_rows(f"{self.name} at {self.home.name}", found, began)
        self.next_home = self.home


class Writer(threading.Thread):
    """Keeps its session until an error, so a fence must also stop the clients that are already in."""

    def __init__(self, application: Application, place: Place) -> None:
        super().__init__(daemon=True)
        self.application = application
        self.place = place
        self.stopped = threading.Event()
        self.attempted = threading.Event()
        self.success: tuple[float, Login] | None = None
        self.error = "no answer"
        self.start()

    def await_attempt(self) -> None:
        self.attempted.clear()
        require(self.attempted.wait(PATIENCE), Check.ONE_SITE, f"{self.place.name} neither takes nor refuses a write")

    def run(self) -> None:
        next_probe = 0.0
        while not self.stopped.wait(WRITE_EVERY):
            is_expected = self.place in (self.application.home, self.application.next_home)
            if is_expected or not self.attempted.is_set() or time.monotonic() > next_probe:
                self.try_members()
                self.attempted.set()
                next_probe = time.monotonic() + PROBE_EVERY

    def try_members(self) -> None:
        errors = []
        try:
            for login in self.place.logins(self.application.name):
                try:
                    return self.write_until_stopped(login)
                except Failed as error:
                    errors.append(f"{login.host}: {error}")
        except Failed as error:
            errors.append(str(error))
        self.error = "; ".join(errors)

    def write_until_stopped(self, login: Login) -> None:
        with closing(self.application.family.connect(login)) as session:
            while not self.stopped.is_set():
                with self.application.sending:
                    write = self.application.ledger.send(self.place.name, time.time())
                try:
                    session.insert(write.key)
                except NoTable:
                    # As an application's migrations do, if it is let into an empty database.
                    session.create_table()
                    session.insert(write.key)
                write.acknowledged = time.time()
                self.success = (write.sent, login)
                self.attempted.set()
                self.stopped.wait(WRITE_EVERY)
