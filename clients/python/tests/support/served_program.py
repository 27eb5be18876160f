"""Serves ``billing`` with the kind of server and the grace in its arguments, and prints when it has cleaned up.

The third argument is the file of ``served_clock``.
``/events`` sends one event and then waits for ever, ``/answer`` pauses for six seconds, and ``/ticker`` sends for ever.
``/ticker?once`` ends after one event. The events say whether the program has cleaned up.
``/hang`` never responds, and ``/`` returns the names of the headers.
"""

import asyncio
import importlib
import itertools
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import ThreadingMixIn
from typing import Any
from wsgiref.simple_server import WSGIServer, make_server

from patient_limits import raise_limits
from served_clock import follow_times

from chora_manifest_client import ManifestClient

EVENT = b"data: 1\n\n"
EVENT_COUNTS = {"/answer": 1, "/ticker?once": 1}
cleaned_up = threading.Event()


def events_of(path: str) -> Iterator[bytes]:
    for _ in range(EVENT_COUNTS[path]) if path in EVENT_COUNTS else itertools.count():
        yield b"data: cleaned up\n\n" if cleaned_up.is_set() else EVENT
    yield b"data: done\n\n"


def pause_after(path: str, event: bytes) -> float:
    return 6 if (path, event) == ("/answer", EVENT) else 0.1


def answer(path: str) -> Iterator[bytes]:
    for event in events_of(path):
        yield event
        time.sleep(pause_after(path, event))


def wsgi(environ: Any, start_response: Any) -> Iterator[bytes]:
    environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    if environ["PATH_INFO"] == "/answer":
        start_response("200 OK", [("Content-Type", "text/event-stream")])
        yield from answer("/answer")
        return
    if environ["PATH_INFO"] == "/events":
        start_response("200 OK", [("Content-Type", "text/event-stream")])
        yield EVENT
    if environ["PATH_INFO"] != "/":
        threading.Event().wait()
    start_response("200 OK", [])
    yield " ".join(key for key in environ if key.startswith("HTTP_")).lower().encode()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("content-length", 0)))
        if self.path == "/hang":
            threading.Event().wait()
        if self.path in (*EVENT_COUNTS, "/ticker"):
            self.send_response(200)
            self.send_header("Content-Type", "text/event-stream")
            self.send_header("Connection", "close")
            self.end_headers()
            with suppress(ConnectionError):
                for event in answer(self.path):
                    self.wfile.write(event)
            return
        body = EVENT if self.path == "/events" else " ".join(self.headers).lower().encode()
        self.send_response(200)
        self.send_header(*(("Content-Type", "text/event-stream") if body == EVENT else ("Content-Length", str(len(body)))))
        self.end_headers()
        self.wfile.write(body)
        if body == EVENT:
            threading.Event().wait()

    do_POST = do_GET


async def asgi(scope: Any, receive: Any, send: Any) -> None:
    await receive()
    if scope["type"] == "lifespan":
        await send({"type": "lifespan.startup.complete"})
        await receive()
        await asyncio.sleep(0.05)
        print("lifespan ended")
        cleaned_up.set()
        await send({"type": "lifespan.shutdown.complete"})
        return
    if scope["type"] == "websocket":
        await send({"type": "websocket.accept"})
    elif scope["path"] in ("/answer", "/ticker"):
        await send({"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/event-stream")]})
        disconnect = asyncio.ensure_future(receive())
        for event in events_of("/ticker?once" if scope["query_string"] else scope["path"]):
            if disconnect.done():
                break
            await send({"type": "http.response.body", "body": event, "more_body": True})
            await asyncio.sleep(pause_after(scope["path"], event))
        await send({"type": "http.response.body"})
        return
    elif scope["path"] in ("/events", "/shielded"):
        await send({"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/event-stream")]})
        await send({"type": "http.response.body", "body": EVENT, "more_body": True})
    while scope["path"] == "/shielded":  # AnyIO waits for a thread in this way.
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
    if scope["path"] != "/":
        await asyncio.Event().wait()
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": b" ".join(name for name, _ in scope["headers"])})


def server_of(kind: str) -> Any:
    if kind == "uvicorn":
        uvicorn = importlib.import_module("uvicorn")
        server = uvicorn.Server(uvicorn.Config(asgi, port=0, log_level="warning"))
        # sse-starlette wraps this method to end its streams.
        server.handle_exit = lambda *_: print("streams were told")
        return server
    if kind == "werkzeug":
        return importlib.import_module("werkzeug.serving").make_server("127.0.0.1", 0, wsgi, threaded=True)
    if kind == "wsgiref":
        return make_server("127.0.0.1", 0, wsgi, type("Threaded", (ThreadingMixIn, WSGIServer), {}))
    return ThreadingHTTPServer(("127.0.0.1", 0), Handler)


if __name__ == "__main__":
    raise_limits()
    follow_times(Path(sys.argv[3]))
    place = {"environment": "production"}
    ManifestClient(environment="staging").serve(
        "billing", "1.0.0", server_of(sys.argv[1]), grace=float(sys.argv[2]), metadata=place
    )
    print("returned")
    cleaned_up.set()
