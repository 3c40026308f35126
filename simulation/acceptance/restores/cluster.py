"""A sandbox whose backups are restored as the manual says."""

import json
import re
import shlex
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from damage.site import ZSTD
from support.clients import Mysql, Postgresql
from support.commands import Failed, eventually, note, run, shell
from support.sandbox import SoleSandbox
from support.servers import Login


class Cluster(SoleSandbox):
    def administrator(self) -> Login:
        return self.login({"postgresql": "postgres", "mysql": "root", "mongodb": "admin"}[self.name])

    def sql(self, statement: str, database: str = "shop") -> list[str]:
        if self.name == "postgresql":
            with closing(Postgresql(self.administrator())) as postgresql:
                lines = postgresql.sql(f"\\c {database}\nSET client_min_messages = error; {statement}", within=300)
        else:
            with closing(Mysql(self.administrator())) as mysql:
                lines = mysql.sql(statement, within=300)
        return [line.decode() for line in lines]

    def command(self, line: str) -> str:
        """All that a command of `pilot` prints."""
        try:
            printed = shell(shlex.join(shlex.split(line)) + " 2>&1")
        except Failed as error:
            note(str(error))
            raise
        note(printed)
        return printed

    def take(self) -> str:
        return str(json.loads(run("pilot", "backup", "create", self.name, "-o", "json"))["backup"])

    def restore(self, arguments: str) -> str:
        return self.command(f"pilot restore {self.name} {arguments}")

    def replace(self, arguments: str, when_staged: Callable[[], object] = lambda: None) -> str:
        """Restores with `--replace`, and approves that."""
        printed = self.restore(f"{arguments} --replace")
        approval = re.search(r"pilot approve [^`\n]*restore-[0-9-]+", printed)
        assert approval, printed
        when_staged()
        self.command(approval[0])
        return printed + self.command(f"pilot backup wait {self.name}")

    def undo_command(self, name: str) -> str:
        """The command that `pilot backup drops` prints, once the last drop is that of this object."""

        def printed() -> str | None:
            drops = json.loads(run("pilot", "backup", "drops", self.name, "-o", "json"))["drops"]
            is_last = drops and any(one["name"] == name for one in drops[-1]["objects"])
            return str(drops[-1]["command"]) if is_last else None

        return eventually(f"the drop of {name} in the archive", printed, seconds=120)

    def chunks(self, backup: str, path: str) -> list[Path]:
        """The objects of a file of up to 32 MiB, in order."""
        (manifest,) = self.directory.glob(f"backups/*/*/manifests/{backup}/*")
        (file,) = [file for file in json.loads(run(ZSTD, "-dc", manifest))["files"] if file["path"] == path]
        return [manifest.parents[2] / "chunks" / chunk for chunk in file["chunks"]]

    def bytes_from_live_data(self) -> int:
        """What the one restore so far has not downloaded, by its pilot's log."""
        logs = "".join(log.read_text() for log in self.directory.glob("logs/*-pilot.log"))
        (line,) = [line for line in logs.splitlines() if "took from the live data" in line]
        return int(re.findall(r"bytes\W+([0-9]+)", line)[0])
