"""A real registry, which each node reaches as `localhost` over a slow link."""

import json
import shutil
import socket
import socketserver
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest
from support.commands import eventually, refusal, run, run_line

from secure import nodes

CHUNK = 1 << 16


class Link(socketserver.BaseRequestHandler):
    server: Registry

    def handle(self) -> None:
        with socket.create_connection(("127.0.0.1", self.server.own_port)) as registry, suppress(OSError):
            threading.Thread(target=self.send_requests, args=[registry], daemon=True).start()
            start = time.monotonic()
            sent = 0.0
            while data := registry.recv(CHUNK):
                self.request.sendall(data)
                sent += len(data) / self.server.bytes_per_second
                time.sleep(max(0, start + sent - time.monotonic()))

    def send_requests(self, registry: socket.socket) -> None:
        with suppress(OSError):
            while data := self.request.recv(CHUNK):
                registry.sendall(data)
            registry.shutdown(socket.SHUT_WR)


class Registry(socketserver.ThreadingTCPServer):
    daemon_threads = True
    bytes_per_second = float("inf")

    def __init__(self, address: str, directory: Path) -> None:
        super().__init__((address, 0), Link)
        self.port = self.server_address[1]
        self.host = f"localhost:{self.port}"
        self.directory = directory
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.own_port = free.getsockname()[1]

    def push_pilot(self, tag: str, pull_seconds: float = 0) -> None:
        """Each tag gets a layer of its own, so that no node has it."""
        program = self.directory / "pilot"
        program.write_bytes(Path(run("which", "pilot")).read_bytes() + f"{tag} {self.port}".encode())
        before = self.stored_bytes()
        run("pilot", "image", f"127.0.0.1:{self.own_port}/pilot:{tag}", "--program", program, "--push", "--plain-http")
        self.bytes_per_second = (self.stored_bytes() - before) / pull_seconds if pull_seconds else float("inf")

    def stored_bytes(self) -> int:
        return sum(path.stat().st_size for path in self.directory.rglob("data"))


@contextmanager
def slow_registry(directory: Path) -> Iterator[Registry]:
    for program in ["docker-registry", "socat"]:
        if not shutil.which(program):
            pytest.skip(f"pulls from a registry: needs Debian's package {program}")
    # The box's API server is on this machine, so the nodes reach it under this address.
    address = run_line("kubectl get endpointslice kubernetes -n default -o jsonpath={.endpoints[0].addresses[0]}")
    with Registry(address, directory) as registry, ExitStack() as stack:
        storage = {"filesystem": {"rootdirectory": str(directory)}}
        config = {"version": "0.1", "storage": storage, "http": {"addr": f"127.0.0.1:{registry.own_port}"}}
        (directory / "registry.json").write_text(json.dumps(config))
        log = stack.enter_context(open(directory / "registry.log", "wb"))
        server = subprocess.Popen(["docker-registry", "serve", directory / "registry.json"], stdout=log, stderr=log)
        stack.callback(server.kill)
        eventually("the registry", lambda: not refusal(run, "curl", "-sf", f"127.0.0.1:{registry.own_port}/v2/"))
        threading.Thread(target=registry.serve_forever, daemon=True).start()
        stack.callback(registry.shutdown)
        # containerd uses plain HTTP only for `localhost`.
        forward = f"socat TCP-LISTEN:{registry.port},bind=127.0.0.1,fork TCP:{address}:{registry.port}"
        for node in run_line("kubectl get nodes -o jsonpath={.items[*].metadata.name}").split():
            pid = nodes.on_node(node, f"setsid {forward} >/dev/null 2>&1 & echo $!")
            stack.callback(nodes.on_node, node, f"kill {pid}")
        yield registry
