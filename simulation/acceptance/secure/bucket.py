"""A bucket on this machine for a cluster's backups."""

from collections.abc import Iterator
from contextlib import contextmanager

from support.storage import Minio, address_for_pods

from secure.cluster import Cluster


@contextmanager
def bucket(cluster: Cluster) -> Iterator[str]:
    """The endpoint of `s3://backups`. Creates the Secrets `orders-s3` and `orders-backup-keys`."""
    minio = Minio(cluster.directory / "minio", ["backups"], address_for_pods())
    try:
        cluster.run(f"kubectl create secret generic orders-s3 --from-file={minio.credentials}")
        cluster.run(
            'kubectl create secret generic orders-backup-keys --from-literal=key-01="$(openssl rand -base64 32)"'
        )
        yield f"http://{minio.host}:{minio.port}"
    finally:
        minio.stop()
