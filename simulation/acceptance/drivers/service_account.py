"""`pilot create-secrets` connects only as a pod does, over HTTPS. The sandbox's API server has only HTTP."""

import ssl
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import urlsplit

from support.commands import run_line

from drivers.machine import NAMESPACE, write_volume

VOLUME = Path("/run/secrets/kubernetes.io/serviceaccount")


@contextmanager
def service_account(url: str, token: str) -> Iterator[dict[str, str]]:
    """Serves the API at this URL over HTTPS, and yields a pod's variables."""
    api = urlsplit(url)

    class Proxy(BaseHTTPRequestHandler):
        def forward(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            with closing(HTTPConnection(api.netloc)) as connection:
                connection.request(self.command, api.path + self.path, body, dict(self.headers))
                response = connection.getresponse()
                answer = response.read()
            self.send_response_only(response.status)
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

        do_GET = do_POST = do_PUT = forward

    write_volume(VOLUME, {"token": token, "namespace": NAMESPACE})
    run_line(
        f"openssl req -x509 -nodes -newkey ed25519 -subj /CN=api -keyout {VOLUME}/key -out {VOLUME}/ca.crt"
        " -addext basicConstraints=CA:false -addext subjectAltName=IP:127.0.0.1"
    )
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(VOLUME / "ca.crt", VOLUME / "key")
    with HTTPServer(("127.0.0.1", 443), Proxy) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        try:
            yield {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": "443", "POD_NAMESPACE": NAMESPACE}
        finally:
            server.shutdown()
