"""An application with the official driver of MongoDB, Cassandra, OpenSearch or Elasticsearch, on its defaults."""

import functools
import os
import ssl
import time
from collections.abc import Callable

from loop import ADDRESS, DATABASE, PAUSE, WORK, run_clients

USERNAME, PASSWORD, CA = (os.environ[name] for name in ["USERNAME", "PASSWORD", "CA"])

type Request = Callable[[str], object]


def mongodb() -> tuple[Request, Request]:
    import pymongo

    uri = f"mongodb://{ADDRESS}/?replicaSet=orders"
    collection = pymongo.MongoClient(uri, username=USERNAME, password=PASSWORD, tlsCAFile=CA).app.t
    return lambda key: collection.insert_one({"_id": key}), collection.find_one


def cassandra() -> tuple[Request, Request]:
    from cassandra.auth import PlainTextAuthProvider
    from cassandra.cluster import Cluster

    tls = ssl.create_default_context(cafile=CA)
    # The driver connects to the members by their addresses.
    tls.check_hostname = False
    login = PlainTextAuthProvider(USERNAME, PASSWORD)
    session = Cluster([ADDRESS.partition(":")[0]], auth_provider=login, ssl_context=tls).connect("s")
    insert = session.prepare("INSERT INTO t (k) VALUES (?)")
    select = session.prepare("SELECT k FROM t WHERE k = ?")
    return lambda key: session.execute(insert, [key]), lambda key: session.execute(select, [key])


def opensearch() -> tuple[Request, Request]:
    from opensearchpy import OpenSearch

    client = OpenSearch(f"https://{ADDRESS}", http_auth=(USERNAME, PASSWORD), ca_certs=CA)
    return lambda key: client.index(index="t", id=key, body={}), lambda key: client.exists(index="t", id=key)


def elasticsearch() -> tuple[Request, Request]:
    from elasticsearch import Elasticsearch

    client = Elasticsearch(f"https://{ADDRESS}", basic_auth=(USERNAME, PASSWORD), ca_certs=CA)
    return lambda key: client.index(index="t", id=key, document={}), lambda key: client.exists(index="t", id=key)


def transact(request: Request, key: str) -> dict[str, str]:
    try:
        request(key)
    except Exception as error:
        return {"phase": "first", "code": type(error).__name__, "message": str(error)}
    time.sleep(PAUSE)
    return {}


if __name__ == "__main__":
    connect = {"mongodb": mongodb, "cassandra": cassandra, "opensearch": opensearch, "elasticsearch": elasticsearch}
    write, read = connect[DATABASE]()
    run_clients(functools.partial(transact, write if WORK == "write" else read))
