"""What the applications in Python share. ../applications.py describes their arguments and their output."""

import itertools
import json
import os
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

DATABASE, ADDRESS, WORK, PREFIX = sys.argv[1:5]
CLIENTS = int(sys.argv[5])
PAUSE = int(sys.argv[6]) / 1000

# Takes a key, and returns the fields of the error, if there is one.
type Transact = Callable[[str], dict[str, str]]


def run_client(transact: Transact, client: int, stop: threading.Event) -> None:
    time.sleep(PAUSE * client / CLIENTS)
    for number in itertools.count():
        if stop.is_set():
            return
        key, start = f"{PREFIX}-{client}-{number}", time.time()
        error = transact(key)
        line = json.dumps({"client": client, "key": key, "start": start, "end": time.time(), **error})
        os.write(1, f"{line}\n".encode())
        if error:
            time.sleep(0.02)


def run_clients(transact: Transact) -> None:
    """Returns when standard input has closed."""
    stop = threading.Event()
    with ThreadPoolExecutor(CLIENTS) as threads:
        running = [threads.submit(run_client, transact, client, stop) for client in range(CLIENTS)]
        sys.stdin.read()
        stop.set()
        for future in running:
            future.result()
