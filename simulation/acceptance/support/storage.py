"""One MinIO server with a bucket for each site, and the gateways through which the sites reach it."""

import http.client
import json
import os
import secrets
import shutil
import subprocess
import threading
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from support.commands import eventually, installed_at, run
from support.servers import free_port


def address_for_pods() -> str:
    """The address at which pods reach this machine."""
    if host := os.environ.get("PILOT_E2E_S3_HOST"):
        return host
    node = run("kubectl", "get", "nodes", '-ojsonpath={.items[0].status.addresses[?(@.type=="InternalIP")].address}')
    return str(json.loads(run("ip", "-json", "route", "get", node.split()[0]))[0]["prefsrc"])


class Minio:
    def __init__(self, directory: Path, buckets: list[str], host: str = "127.0.0.1") -> None:
        self.host = host
        self.credentials = directory / "credentials"
        self.credentials.mkdir(parents=True)
        password = secrets.token_hex(16)
        (self.credentials / "AWS_ACCESS_KEY_ID").write_text("pilotmesh")
        (self.credentials / "AWS_SECRET_ACCESS_KEY").write_text(password)
        for bucket in buckets:
            (directory / "data" / bucket).mkdir(parents=True)
        self.port = free_port(host)
        options = ["--quiet", "--address", f"{host}:{self.port}", "--certs-dir", "certs"]
        login = {"MINIO_ROOT_USER": "pilotmesh", "MINIO_ROOT_PASSWORD": password}
        environment = {**os.environ, **login, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
        command = [installed_at("minio"), "server", *options, "data"]
        with open(directory / "log", "wb") as log:
            self.process = subprocess.Popen(command, cwd=directory, env=environment, stdout=log, stderr=log)
        eventually("MinIO", self.is_ready)

    def connect(self) -> closing[http.client.HTTPConnection]:
        return closing(http.client.HTTPConnection(self.host, self.port, timeout=120))

    def is_ready(self) -> bool:
        with suppress(OSError), self.connect() as connection:
            connection.request("GET", "/minio/health/cluster")
            return connection.getresponse().status == 200
        return False

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


class Gateway(ThreadingHTTPServer):
    """Lets a site write only its own bucket, and records its requests for any other."""

    request_queue_size = 128

    def __init__(self, minio: Minio, bucket: str) -> None:
        super().__init__((minio.host, 0), Relay)
        self.minio = minio
        self.bucket = bucket
        self.url = f"http://{minio.host}:{self.server_port}"
        self.reaches_own = True
        self.reaches_others = True
        self.serves_chunks = threading.Event()
        self.serves_chunks.set()
        self.holds_chunk = threading.Event()
        self.reads: list[str] = []
        self.refused_writes: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def chunks_read(self) -> int:
        """Rises only when the site downloads a backup of the other."""
        return sum("/chunks/" in path for path in self.reads)


class Relay(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Gateway

    def handle(self) -> None:
        # The scenarios kill clients in the middle of a request.
        with suppress(OSError, http.client.HTTPException), self.server.minio.connect() as self.upstream:
            super().handle()

    def relay(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            raise ConnectionAbortedError
        bucket = self.path.split("?")[0].split("/")[1]
        if bucket != self.server.bucket:
            if self.command not in ("GET", "HEAD"):
                self.server.refused_writes.append(f"{self.command} {self.path}")
                self.send_error(403)
                return
            if not self.server.reaches_others:
                raise ConnectionAbortedError
            self.server.reads.append(self.path)
        elif not self.server.reaches_own:
            raise ConnectionAbortedError
        if self.command == "GET" and "/chunks/" in self.path.split("?")[0] and not self.server.serves_chunks.is_set():
            self.server.holds_chunk.set()
            self.server.serves_chunks.wait()
            self.server.holds_chunk.clear()
        self.forward(body)

    def forward(self, body: bytes) -> None:
        try:
            self.upstream.request(self.command, self.path, body, dict(self.headers))
            response = self.upstream.getresponse()
        except ConnectionError:
            # MinIO closes idle connections.
            self.upstream.close()
            self.upstream.request(self.command, self.path, body, dict(self.headers))
            response = self.upstream.getresponse()
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            if name.lower() == "transfer-encoding":
                self.send_header("Connection", "close")
            else:
                self.send_header(name, value)
        self.end_headers()
        shutil.copyfileobj(response, self.wfile, 1 << 20)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay
