"""`secure`, declared users and `pilot connect` on a real Kubernetes. `.ci/kubernetes-secure` sets it up."""

import argparse
import os
import tempfile
import time
from pathlib import Path

import install_time
import scenarios
from cluster import Cluster
from databases import DATABASES


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("database", choices=DATABASES)
    parser.add_argument("words", nargs="*", help="run only the scenarios whose names contain one of these")
    parser.add_argument("--later", action="store_true", help="start without TLS, and turn it on in steps")
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--benchmark", type=int, metavar="ROUNDS", help="only time PostgreSQL's installation")
    options = parser.parse_args()
    if options.benchmark:
        install_time.compare(options.database, options.benchmark)
        return
    selected = [scenarios.turn_on_later if options.later else scenarios.install]
    selected += [one for one in scenarios.AFTER_INSTALL if any(word in one.__name__ for word in options.words or [""])]
    selected = [one for one in selected if options.database in scenarios.ONLY_FOR.get(one, DATABASES)]
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(
            options.database, f"secure-{options.database}-{os.getpid()}", options.members, Path(directory)
        )
        cluster.create_namespace()
        try:
            for scenario in selected:
                began = time.monotonic()
                scenario(cluster)
                print(f"test {options.database}::{scenario.__name__} ... ok ({time.monotonic() - began:.0f} s)")
        except Exception:
            print(cluster.run("kubectl get pods; pilot status orders; pilot logs orders --tail 15; true"))
            raise
        finally:
            if "PILOT_E2E_KEEP" not in os.environ:
                cluster.delete_namespace()


if __name__ == "__main__":
    main()
