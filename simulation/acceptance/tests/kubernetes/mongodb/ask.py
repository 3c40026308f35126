"""Sends one command to one member with pymongo, and prints the reply as Extended JSON.

The request is a JSON object on standard input.
"""

import json
import sys
from typing import Any

from bson import json_util
from pymongo import MongoClient
from pymongo.errors import PyMongoError


def main() -> None:
    """Exits with the server's error if the command fails."""
    request = json.load(sys.stdin)
    options: dict[str, Any] = {"directConnection": True, "serverSelectionTimeoutMS": 5000, "socketTimeoutMS": 60000}
    if request["user"]:
        name, password = request["user"]
        source = "local" if name == "__system" else "admin"
        options.update(username=name, password=password, authSource=source, authMechanism="SCRAM-SHA-256")
    if request["tls"]:
        # The members' names resolve only inside Kubernetes.
        options.update(tls=True, tlsCAFile="ca.crt", tlsAllowInvalidHostnames=True)
    client: MongoClient[dict[str, Any]] = MongoClient(request["address"], **options)
    try:
        reply = client[request["database"]].command(json_util.loads(request["command"]))
    except PyMongoError as error:
        sys.exit(str(error))
    if "writeErrors" in reply or "writeConcernError" in reply:
        sys.exit(json_util.dumps(reply))
    print(json_util.dumps(reply))


if __name__ == "__main__":
    main()
