"""A service that registers and calls another service, with only the client and the standard library.

Run: PORT=9003 python3 examples/greeter.py
"""

import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

from chora_manifest_client import CachedRegistry, ManifestClient, ManifestError

# The client uses the variable MANIFEST_URL, or http://localhost:8500.
client = ManifestClient()
registry = CachedRegistry(client)


class Greeter(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/billing":
            self.call_billing()
        elif self.path.startswith("/greet/"):
            self.respond(200, f"Hello {self.path.removeprefix('/greet/')}\n")
        else:
            self.respond(404, "No such path.\n")

    def call_billing(self) -> None:
        try:
            url = registry.get_service("billing")["interfaces"]["REST"]
            with urlopen(url, timeout=3) as response:
                text = response.read().decode()
        except (ManifestError, OSError) as error:
            self.respond(502, f"Cannot call billing: {error}\n")
        else:
            self.respond(200, text)

    def respond(self, status: int, text: str) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.end_headers()
        self.wfile.write(text.encode())


if __name__ == "__main__":
    port = int(os.environ.get("PORT", "9000"))
    server = ThreadingHTTPServer(("127.0.0.1", port), Greeter)
    with client:
        client.serve("greeter", "1.0.0", server)
