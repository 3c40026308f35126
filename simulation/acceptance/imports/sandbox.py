"""The sandbox that imports."""

import json
import subprocess
import time
import urllib.request
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from support.commands import eventually, run
from support.sandbox import Sandbox
from support.servers import Login

from imports.servers import PASSWORD, Server


class Target(Sandbox):
    def __init__(self, name: str, directory: Path, members: int, source: Server) -> None:
        super().__init__(name, directory, members)
        self.name = name
        self.source = source
        self.database = ""
        self.count = 0
        self.start()
        self.select()

    def await_ready(self, password: str = PASSWORD) -> None:
        self.await_start()
        self.secret("clerk", username="clerk", password=password)
        run("kubectl", "annotate", "secret", "clerk", f"pilotmesh.io/user-of={self.name}")
        self.point_at_source()

    def secret(self, name: str, **entries: object) -> None:
        run("kubectl", "delete", "secret", name, "--ignore-not-found")
        literals = [f"--from-literal={key}={value}" for key, value in entries.items()]
        manifest = run("kubectl", "create", "secret", "generic", name, *literals, "--dry-run=client", "-ojson")
        run("kubectl", "create", "--validate=false", "-f-", stdin=manifest)

    def point_at_source(self, changes: dict[str, str] | None = None) -> None:
        entries = {"host": "localhost", "port": self.source.port, "username": "mover", "password": PASSWORD}
        self.secret("old", **{**entries, "ca.crt": self.source.ca.read_text(), **(changes or {})})

    def new_database(self) -> str:
        self.count += 1
        self.database = f"store_{self.count}"
        self.source.create(self.database)
        return self.database

    def follow(self, offline: bool = False, with_user: bool = False, after: Sequence[str] = ()) -> None:
        """Writes what the chart would. `after` names databases to import before the newest."""
        databases = [*after, self.database]
        self.source.retire({f"store_{number}" for number in range(1, self.count)} - {*after})
        server = {"secret": "old", "databases": databases, "offline": offline}
        users = [{"name": "clerk", "database": self.database, "access": "owner", "secret": "clerk"}] * with_user
        spec = {"database": self.name, "cluster": self.name, "follow": {"server": server}, "users": users}
        (self.directory / "access.json").write_text(json.dumps(spec))
        eventually("the new import", lambda: self.status()["databases"] == databases)

    def status(self) -> Any:
        return json.loads(run("pilot", "follow", "status", "-o", "json"))

    def await_step(self, step: str, seconds: int = 180) -> None:
        eventually(f"the step {step}", lambda: self.status()["step"] == step, seconds)

    def await_words(self, field: str, words: str) -> None:
        eventually(f"{words} in {field}", lambda: words in str(self.status()[field]))

    def steps(self) -> subprocess.Popen[str]:
        """Prints the stored state at each change."""
        watch = ["kubectl", "get", "configmap", f"{self.name}-follow", "-w", r'-ojsonpath={.data.state\.json}{"\n"}']
        return subprocess.Popen(watch, stdout=subprocess.PIPE, text=True)

    def primary(self) -> Any:
        for _ in range(120):
            for pilot in self.pilots():
                try:
                    state = json.load(urllib.request.urlopen(pilot["stateUrl"], timeout=5))
                except OSError:
                    continue
                if state.get("admin", {}).get(pilot["name"], {}).get("role") == "primary":
                    return pilot
            time.sleep(1)
        raise AssertionError("there is no primary")

    def admin(self) -> Login:
        return self.login_at(self.primary(), self.source.administrator)
