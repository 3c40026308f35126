"""MinIO over TLS, behind a relay that counts bytes and can make it as slow as a distant bucket."""

import asyncio
import http.client
import shutil
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

from support.commands import run
from support.storage import Minio

HOST = "127.0.0.1"
NAME = "backups"
ROUND_TRIP = 0.030
BYTES_PER_SECOND = 50e6
READ_BYTES = 256 << 10
# So many reads of a connection may be on their way, which keeps the delay from limiting the bandwidth.
IN_FLIGHT = 128
# A connection reads this far ahead of the link, so that a late wake-up costs no bandwidth.
READ_AHEAD = 0.010


class Link:
    """One direction, which all connections share."""

    def __init__(self) -> None:
        self.is_slow = False
        self.bytes = 0
        self.busy_until = 0.0

    async def carry(self, source: socket.socket, sink: socket.socket) -> None:
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(IN_FLIGHT)
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self.deliver(queue, sink))
            while data := await asyncio.get_running_loop().sock_recv(source, READ_BYTES):
                now = time.monotonic()
                if self.is_slow:
                    sent = self.busy_until = max(self.busy_until, now) + len(data) / BYTES_PER_SECOND
                    await queue.put((sent + ROUND_TRIP / 2, data))
                    await asyncio.sleep(sent - READ_AHEAD - time.monotonic())
                else:
                    await queue.put((now, data))
                    await asyncio.sleep(0)
            await queue.put((0, b""))

    async def deliver(self, queue: asyncio.Queue[tuple[float, bytes]], sink: socket.socket) -> None:
        while True:
            due, data = await queue.get()
            if not data:
                return sink.shutdown(socket.SHUT_WR)
            await asyncio.sleep(due - time.monotonic())
            await asyncio.get_running_loop().sock_sendall(sink, data)
            self.bytes += len(data)


class Relay:
    """It passes TLS through, so its counts include the headers of TLS and HTTP. It ends with the process."""

    def __init__(self, server_port: int) -> None:
        self.server_port = server_port
        self.up = Link()
        self.down = Link()
        self.listener = socket.create_server((HOST, 0))
        self.listener.setblocking(False)
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=asyncio.run, args=[self.serve()], daemon=True).start()

    async def serve(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            while True:
                client, _ = await asyncio.get_running_loop().sock_accept(self.listener)
                tasks.create_task(self.connect(client))

    async def connect(self, client: socket.socket) -> None:
        with client, socket.socket() as server, suppress(OSError):
            for end in (client, server):
                end.setblocking(False)
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self.up.is_slow:
                # TCP's handshake.
                await asyncio.sleep(ROUND_TRIP)
            await asyncio.get_running_loop().sock_connect(server, (HOST, self.server_port))
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self.up.carry(client, server))
                tasks.create_task(self.down.carry(server, client))


class Bucket(Minio):
    """It has TLS, because pgBackRest needs that."""

    def __init__(self, directory: Path) -> None:
        self.data = directory / "data"
        self.certificate = directory / "certs" / "public.crt"
        self.certificate.parent.mkdir(parents=True)
        key = ["-nodes", "-newkey", "rsa:2048", "-keyout", self.certificate.with_name("private.key")]
        extensions = ["-addext", "basicConstraints=CA:false", "-addext", f"subjectAltName=IP:{HOST}"]
        run("openssl", "req", "-x509", "-subj", "/CN=bucket", *key, *extensions, "-out", self.certificate)
        super().__init__(directory, [NAME], HOST)
        shutil.copy(self.certificate, self.credentials / "ca.crt")
        self.relay = Relay(self.port)

    def connect(self) -> closing[http.client.HTTPConnection]:
        context = ssl.create_default_context(cafile=self.certificate)
        return closing(http.client.HTTPSConnection(self.host, self.port, timeout=120, context=context))

    @contextmanager
    def distant(self) -> Iterator[None]:
        """Counts from zero. Outside of this, the bucket is near, so that preparations take little time."""
        self.relay.down.bytes = 0
        self.relay.up.is_slow = self.relay.down.is_slow = True
        try:
            yield
        finally:
            self.relay.up.is_slow = self.relay.down.is_slow = False

    def downloaded(self) -> int:
        return self.relay.down.bytes

    def folder(self, prefix: str) -> Path:
        """It has a directory for each object."""
        return self.data / NAME / prefix

    def empty_trash(self) -> None:
        """MinIO would keep deleted objects for minutes, and then remove them during a measurement."""
        for deleted in self.data.glob(".minio.sys/tmp/.trash/*"):
            shutil.rmtree(deleted, ignore_errors=True)
