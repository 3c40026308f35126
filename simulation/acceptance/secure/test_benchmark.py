"""Times `helm install` up to a commit on three ready members, as the quick start runs it and with handmade Secrets."""

import os
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from secure.cluster import Cluster
from secure.databases import DATABASES
from secure.installation import use_handmade_secrets

pytestmark = [pytest.mark.databases(*DATABASES), pytest.mark.mode("benchmark")]


def measure(database: str, is_secure: bool) -> float:
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(database, f"install-{os.urandom(4).hex()}", 3, Path(directory))
        cluster.create_namespace()
        try:
            del cluster.values["policy"]
            if is_secure:
                cluster.values.update(wait="4m")
            else:
                use_handmade_secrets(cluster)
                cluster.values.update(users=[], followMembers=False)
            began = time.monotonic()
            # With `wait`, Helm returns only after its hook has seen the members, and has been removed.
            with ThreadPoolExecutor() as pool:
                helm = pool.submit(cluster.helm)
                cluster.run("kubectl wait statefulset/orders --for=create --timeout=5m")
                cluster.run("kubectl wait statefulset/orders --for=jsonpath={.status.readyReplicas}=3 --timeout=10m")
                cluster.connect(cluster.database.create, "")
                committed = time.monotonic() - began
                helm.result()
            print(f"Helm had returned after {time.monotonic() - began:.1f} s")
            return committed
        finally:
            cluster.delete_namespace()


def test_benchmark(kubernetes: None, database: str, pytestconfig: pytest.Config) -> None:
    ratios = []
    for _ in range(pytestconfig.getoption("benchmark")):
        generated = measure(database, is_secure=True)
        handmade = measure(database, is_secure=False)
        print(f"generated Secrets {generated:.1f} s, handmade Secrets {handmade:.1f} s")
        ratios.append(generated / handmade)
    print(f"median ratio {statistics.median(ratios):.2f}")
