"""Does the same as peer.mjs, with the client that PYTHONPATH finds."""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx

from chora_manifest_client import ManifestClient
from chora_manifest_client.for_httpx import ServiceTransport

NAME = sys.argv[1]
client = ManifestClient(discover=False)
http = httpx.Client(transport=ServiceTransport(client), timeout=30)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        text = f"{NAME} {self.command} {body.decode()}"
        if self.path != "/":
            text = http.request(self.command, f"http:/{self.path}/", content=body).text
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def do_POST(self) -> None:
        self.do_GET()


client.serve(NAME, "1.0.0", ThreadingHTTPServer(("127.0.0.1", 0), Handler))
