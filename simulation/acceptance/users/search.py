"""The Python clients of OpenSearch and Elasticsearch."""

import ssl
from collections.abc import Callable
from typing import Any

import elasticsearch
import elasticsearch.helpers
import opensearchpy
import opensearchpy.helpers

from users.cluster import Cluster

SERVER_NAME = "search.test"
HELPERS: dict[str, Any] = {"opensearch": opensearchpy.helpers, "elasticsearch": elasticsearch.helpers}


def connect(cluster: Cluster, login: str) -> Any:
    """Takes `USER:PASSWORD` as a URL has it."""
    url = f"https://{login}@{cluster.pilots()[0]['address']}:9200"
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(cluster.home / "secrets/tls/ca.crt")
    # Neither client takes a server name together with a context, so its pool checks the name.
    tls.check_hostname = False
    if cluster.name == "opensearch":
        client: Any = opensearchpy.OpenSearch(url, ssl_context=tls, timeout=120)
        client.transport.get_connection().pool.assert_hostname = SERVER_NAME
    else:
        client = elasticsearch.Elasticsearch(url, ssl_context=tls, request_timeout=120)
        client.transport.node_pool.get().pool.assert_hostname = SERVER_NAME
    return client


def as_user(cluster: Cluster, user: str) -> Any:
    """With the URL of the user's Secret, but for its host, because the sandbox has no DNS."""
    login, host = cluster.secret(user)["DATABASE_URL"].removeprefix("http://").split("@")
    assert host == f"{cluster.name}.default.svc:9200"
    return connect(cluster, login)


def as_admin(cluster: Cluster) -> Any:
    return connect(cluster, "admin:" + (cluster.home / "secrets/admin/password").read_text())


def status(call: Callable[..., object], **arguments: object) -> object:
    """The HTTP status of a refusal, or 200."""
    try:
        call(**arguments)
    except (opensearchpy.TransportError, elasticsearch.ApiError) as error:
        return error.status_code
    except elasticsearch.ConnectionError:
        return None
    return 200


def create_user(cluster: Cluster, name: str, password: str, is_superuser: bool = False) -> None:
    """Creates a user that can read every index."""
    security = as_admin(cluster).security
    if cluster.name == "opensearch":
        role = "all_access" if is_superuser else "readall"
        security.create_user(username=name, body={"password": password, "opendistro_security_roles": [role]})
    else:
        security.put_user(username=name, password=password, roles=["superuser" if is_superuser else "viewer"])


def stamping_pipeline(cluster: Cluster) -> dict[str, Any]:
    """It adds the field `stamp`. Elasticsearch's test distribution has no `set` processor."""
    if cluster.name == "opensearch":
        processor: dict[str, Any] = {"set": {"field": "stamp.username", "value": "{{ by }}"}}
    else:
        processor = {"set_security_user": {"field": "stamp", "properties": ["username"]}}
    return {"description": "{{ by }} $(HOME) é", "processors": [processor]}
