"""MongoDB, through pymongo."""

import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import processes
from bson import Int64
from family import MOVER, TIMEOUT, Family, Login, Session
from pymongo import MongoClient
from pymongo.errors import PyMongoError
from verdicts import Check, Failed, eventually

# The server limits both counters to 2^31.
AGED_COUNT = 2_000_000_000
FENCE_PRIVILEGES = [
    {"resource": {"cluster": True}, "actions": ["setUserWriteBlockMode"]},
    {"resource": {"db": "", "collection": ""}, "actions": ["viewUser"]},
]


@contextmanager
def errors() -> Iterator[None]:
    try:
        yield
    except PyMongoError as error:
        raise Failed(str(error)) from error


class MongodbSession(Session):
    def __init__(self, login: Login) -> None:
        self.client = MongoClient[Any](
            login.host,
            login.port,
            username=login.user or None,
            password=login.password,
            directConnection=True,
            retryWrites=False,
            w="majority",
            serverSelectionTimeoutMS=1000,
            socketTimeoutMS=TIMEOUT * 1000,
        )
        self.database = self.client[login.database]
        # The driver logs in only with its first command.
        try:
            self.command(ping=1)
        except Failed:
            self.close()
            raise

    @errors()
    def command(self, **command: object) -> Any:
        return self.client.admin.command(command)

    @errors()
    def create_table(self) -> None:
        self.database.create_collection("orders")

    @errors()
    def insert(self, key: int) -> None:
        self.database.orders.insert_one({"_id": key})

    @errors()
    def look_up(self, key: int) -> None:
        self.database.orders.find_one({"_id": key})

    @errors()
    def keys(self, table: str = "orders") -> set[int]:
        return {order["_id"] for order in self.database[table].find()}

    @errors()
    def drop_table(self, name: str) -> None:
        self.database.drop_collection(name)

    @errors()
    def drop_database(self, name: str) -> None:
        self.client.drop_database(name)

    def close(self) -> None:
        self.client.close()


class Mongodb(Family):
    administrator = "admin"

    def connect(self, login: Login) -> MongodbSession:
        return MongodbSession(login)

    def initialize_source(self, programs: Path, data: Path, owner: Login) -> list[str]:
        key = data.with_name("key")
        key.touch(0o600)
        key.write_text(owner.password)
        network = [f"--bind_ip={owner.host}", f"--port={owner.port}", "--nounixsocket"]
        small = ["--wiredTigerCacheSizeGB=0.25", "--setParameter=diagnosticDataCollectionEnabled=false"]
        return [f"{programs}/mongod", f"--dbpath={data}", "--replSet=old", f"--keyFile={key}", *network, *small]

    def create_accounts(self, owner: Login) -> None:
        anonymous = replace(owner, user="")
        with closing(eventually(Check.DONE, "the source", lambda: self.connect(anonymous))) as local:
            local.command(replSetInitiate={"_id": "old", "members": [{"_id": 0, "host": f"{owner.host}:{owner.port}"}]})
            eventually(Check.DONE, "the source's election", lambda: local.command(hello=1)["isWritablePrimary"])
            local.command(createUser=self.administrator, pwd=owner.password, roles=["root"])
        login = replace(owner, user=self.administrator)
        with closing(eventually(Check.DONE, "the source", lambda: self.connect(login))) as admin:
            admin.command(createRole=MOVER, privileges=FENCE_PRIVILEGES, roles=["readAnyDatabase", "clusterMonitor"])
            admin.command(createUser=MOVER, pwd=owner.password, roles=[MOVER])
            admin.command(createUser=owner.user, pwd=owner.password, roles=[{"role": "dbOwner", "db": owner.database}])

    def age(self, programs: Path, data: Path) -> str:
        with socket.create_server(("127.0.0.1", 0)) as free:
            host, port = free.getsockname()
        network = [f"--bind_ip={host}", f"--port={port}", "--nounixsocket"]
        command = [f"{programs}/mongod", f"--dbpath={data}", "--wiredTigerCacheSizeGB=0.25", *network]
        server = processes.start(command, data.with_name("aging.log"))
        login = Login(host, port, "", "", "local")
        with closing(eventually(Check.DONE, "a standalone server", lambda: self.connect(login))) as local:
            # Stands for the last vote, from which the next election counts on.
            local.database["replset.election"].update_one({}, {"$set": {"term": Int64(AGED_COUNT)}})
            local.database["system.replset"].update_one({}, {"$set": {"version": AGED_COUNT}})
        server.terminate()
        server.wait()
        return f"the replica set has had {AGED_COUNT} elections, and as many configurations"


FAMILY = Mongodb()
