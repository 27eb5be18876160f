"""Does the same as service.mjs with http.server or Uvicorn, and with the client that PYTHONPATH finds."""

import asyncio
import itertools
import json
import os
import sys
import time
import uuid
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from chora_manifest_client import ManifestClient

SETTINGS = json.loads(os.environ["SERVICE"])
EVENT_COUNTS = {"/answer": 24, "/pausing-answer": 1, "/logs/short": 1, "/logs/long": 74}
STREAMS = ("/feed", "/quiet-feed", *EVENT_COUNTS)
PAUSES_SECONDS = {"/quiet-feed": 15, "/pausing-answer": 12}


def make_events(path: str) -> Iterator[bytes]:
    part = b"data: part\n\n"
    return iter([part] * EVENT_COUNTS[path] + [b"data: end\n\n"]) if path in EVENT_COUNTS else itertools.repeat(part)


def pause_after(path: str, event: bytes) -> float:
    return PAUSES_SECONDS.get(path, 0.5) if b"part" in event else 0.5


def issue_receipt(call: str | None, method: str) -> bytes:
    receipt = str(uuid.uuid4())
    # A single write keeps the lines of several threads apart.
    sys.stdout.write(json.dumps({"call": call, "method": method, "receipt": receipt}) + "\n")
    return receipt.encode()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path in STREAMS:
            self.stream()
        else:
            self.do_POST()

    def do_POST(self) -> None:
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(issue_receipt(self.headers["x-call"], self.command))

    def stream(self) -> None:
        # The response has chunks, because a busy Node.js can take a reset connection for the end of a response without them.
        self.protocol_version = "HTTP/1.1"
        self.send_response_only(200)
        self.send_header("Content-Type", "text/event-stream")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for event in make_events(self.path):
            self.wfile.write(b"%x\r\n%b\r\n" % (len(event), event))
            time.sleep(pause_after(self.path, event))
        self.wfile.write(b"0\r\n\r\n")


async def application(scope: dict[str, Any], receive: Any, send: Any) -> None:
    if scope["path"] not in STREAMS:
        receipt = issue_receipt(dict(scope["headers"]).get(b"x-call", b"").decode(), scope["method"])
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": receipt})
        return
    await send({"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/event-stream")]})
    for event in make_events(scope["path"]):
        await send({"type": "http.response.body", "body": event, "more_body": True})
        await asyncio.sleep(pause_after(scope["path"], event))
    await send({"type": "http.response.body"})


def make_server(host: str, port: int) -> Any:
    if SETTINGS["kind"] == "http.server":
        return ThreadingHTTPServer((host, port), Handler)
    import uvicorn

    return uvicorn.Server(uvicorn.Config(application, host=host, port=port, lifespan="off", access_log=False))


# On a busy machine, the first registration can time out.
ManifestClient().serve(SETTINGS["name"], "1.0.0", make_server(SETTINGS["host"], SETTINGS["port"]), keep_trying=True)
