"""Does the same as link.mjs."""

import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx

from chora_manifest_client import ManifestClient
from chora_manifest_client.for_httpx import ServiceTransport

NAME, ADDRESS = sys.argv[1:]
client = ManifestClient()
http = httpx.Client(transport=ServiceTransport(client), timeout=30)


def answer_of(path: str) -> str:
    try:
        return http.get(f"http:/{path}").raise_for_status().text
    except Exception:
        return "failed"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        own = f"{NAME} in {os.environ['MANIFEST_ENVIRONMENT']}"
        text = own if self.path == "/" else f"{own}, {answer_of(self.path)}"
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(text.encode())


client.serve(NAME, "1.0.0", ThreadingHTTPServer((ADDRESS, 0), Handler))
