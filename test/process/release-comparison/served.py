"""Does the same as served.mjs with http.server or Uvicorn, and with the client that PYTHONPATH finds."""

import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from chora_manifest_client import ManifestClient


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        print("POST", self.path, flush=True)
        body = self.rfile.read(int(self.headers["content-length"]))
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


async def application(scope: dict[str, Any], receive: Any, send: Any) -> None:
    print(scope["method"], scope["path"], flush=True)
    parts = [await receive()]
    while parts[-1].get("more_body"):
        parts.append(await receive())
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": b"".join(part["body"] for part in parts)})


def make_server(host: str, port: int) -> Any:
    if os.environ["SERVER"] == "http.server":
        return ThreadingHTTPServer((host, port), Handler)
    import uvicorn

    return uvicorn.Server(uvicorn.Config(application, host=host, port=port, lifespan="off", access_log=False))


server = make_server(os.environ["HOST"], int(os.environ["PORT"]))
# On a busy machine, the first registration can time out.
ManifestClient().serve("web", "1.0.0", server, metadata={"tags": ["blue"]}, keep_trying=True)
print("cleaned up", flush=True)
