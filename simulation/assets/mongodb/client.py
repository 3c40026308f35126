"""Runs the sandbox's MongoDB commands through pymongo.

Each line of standard input is a request, and each line of standard output the answer with the same `id`. Both are
relaxed Extended JSON. Requests run concurrently. The program ends with its input.
"""

import os
import sys
import tempfile
import threading
import time
from typing import Any

import pymongo
from bson import json_util
from pymongo.client_session import ClientSession
from pymongo.errors import OperationFailure, ServerSelectionTimeoutError
from pymongo.server_type import SERVER_TYPE
from pymongo.write_concern import WriteConcern

Document = dict[str, Any]
Client = pymongo.MongoClient[Document]

POLL_SECONDS = 0.01


def open_client(hosts: list[str], target: Document) -> Client:
    """Connect to one member, or with the route `discover` to the replica set that these hosts name."""
    options: Document = {
        "directConnection": target["route"] != "discover",
        "heartbeatFrequencyMS": 500,
        "retryReads": False,
        "retryWrites": False,
    }
    if target["role"]:
        options["username"], options["password"] = target["role"]
    if not target["authority"]:
        return pymongo.MongoClient(hosts, **options)
    with tempfile.NamedTemporaryFile("w") as authority:
        authority.write(target["authority"])
        authority.flush()
        # The hosts are the addresses of pods, which a certificate does not list.
        return pymongo.MongoClient(hosts, tls=True, tlsCAFile=authority.name, tlsAllowInvalidHostnames=True, **options)


class Connection:
    """The clients for one target."""

    def __init__(self, target: Document) -> None:
        self.follows_primary = target["route"] == "primary"
        groups = [[host] for host in target["hosts"]] if self.follows_primary else [target["hosts"]]
        self.clients = [open_client(hosts, target) for hosts in groups]

    def select(self, deadline: float) -> Client:
        """Return the client for the next command. Of several primaries, the one that was elected last counts."""
        if not self.follows_primary:
            return self.clients[0]
        while time.monotonic() < deadline:
            primaries = [
                (str(server.election_id), client)
                for client in self.clients
                for server in client.topology_description.server_descriptions().values()
                if server.server_type in (SERVER_TYPE.RSPrimary, SERVER_TYPE.Standalone)
            ]
            if primaries:
                return max(primaries, key=lambda primary: primary[0])[1]
            time.sleep(POLL_SECONDS)
        raise ServerSelectionTimeoutError("no member is the primary")

    def close(self) -> None:
        for client in self.clients:
            client.close()


def run_command(client: Client, command: Document, session: ClientSession | None = None) -> Document:
    """Send a command once, and raise the errors that a write reports inside a successful reply."""
    name, body = command["name"], command["body"]
    reply = client[command["database"]].command({name: body[name], **body}, session=session)
    if reply.get("writeErrors") or reply.get("writeConcernError"):
        raise OperationFailure(str(reply.get("writeErrors") or reply["writeConcernError"]))
    return reply


def run_transaction(client: Client, commands: list[Document]) -> list[Document]:
    with client.start_session() as session:
        return session.with_transaction(
            lambda session: [run_command(client, command, session) for command in commands],
            write_concern=WriteConcern("majority"),
        )


def run(connection: Connection, request: Document) -> Document | list[Document]:
    deadline = time.monotonic() + request["seconds"]
    client = connection.select(deadline)
    with pymongo.timeout(max(deadline - time.monotonic(), POLL_SECONDS)):
        if "transaction" in request:
            return run_transaction(client, request["transaction"])
        return run_command(client, request["command"])


class Server:
    """Answers requests, and keeps each connection until it is closed."""

    def __init__(self) -> None:
        self.connections: dict[int, Connection] = {}
        self.output = threading.Lock()

    def accept(self, request: Document) -> None:
        number = request["connection"]
        if "close" in request:
            if connection := self.connections.pop(number, None):
                threading.Thread(target=connection.close).start()
            return
        try:
            if number not in self.connections:
                self.connections[number] = Connection(request["target"])
        except Exception as error:
            self.fail(request, error)
            return
        threading.Thread(target=self.answer, args=(self.connections[number], request)).start()

    def answer(self, connection: Connection, request: Document) -> None:
        try:
            self.send({"id": request["id"], "reply": run(connection, request)})
        except Exception as error:
            self.fail(request, error)

    def fail(self, request: Document, error: Exception) -> None:
        details = getattr(error, "details", None)
        code = details.get("code") if isinstance(details, dict) else None
        self.send({"id": request["id"], "error": str(error), "code": code})

    def send(self, answer: Document) -> None:
        line = json_util.dumps(answer)
        with self.output:
            print(line, flush=True)


def main() -> None:
    server = Server()
    for line in sys.stdin:
        server.accept(json_util.loads(line))
    # The sandbox has exited, so the requests that still run have no reader.
    os._exit(0)


if __name__ == "__main__":
    main()
