"""A server without pilots, from which a database is imported."""

import secrets
import shutil
import socket
from pathlib import Path

import processes
from family import MOVER, Login
from settings import Settings


class Source:
    def __init__(self, settings: Settings, database: str) -> None:
        self.name = f"old-{database}"
        self.data = settings.root / self.name / "data"
        processes.make_private_directory(self.data.parent)
        processes.make_private_directory(self.data)
        with socket.create_server(("127.0.0.1", 0)) as free:
            host, port = free.getsockname()
        self.owner = Login(host, port, database, secrets.token_hex(16), database)
        command = settings.family.initialize_source(Path(settings.programs), self.data, self.owner)
        self.process = processes.start(command, self.data.with_name("server.log"))
        settings.family.create_accounts(self.owner)

    def logins(self, _application: str) -> list[Login]:
        return [self.owner]

    def secret(self) -> dict[str, str]:
        address = {"host": self.owner.host, "port": str(self.owner.port), "sslmode": "disable"}
        return {**address, "username": MOVER, "password": self.owner.password}

    def kill(self) -> None:
        if self.process.returncode is None:
            processes.kill([self.process.pid])
            self.process.wait()

    def retire(self) -> None:
        self.kill()
        shutil.rmtree(self.data, ignore_errors=True)
