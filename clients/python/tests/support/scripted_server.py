"""An HTTP server that responds as a test tells it, and records all requests."""

import json
import queue
import socket
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from chora_manifest_client.process_registrations import forget_registrations
from chora_manifest_client.testing import send
from chora_manifest_client.testing.http_calls import Reply


@dataclass(frozen=True)
class Received:
    method: str
    path: str
    headers: Mapping[str, str]
    body: bytes
    connection: int

    @property
    def json(self) -> Any:
        return json.loads(self.body)


@dataclass(frozen=True)
class Respond:
    status: int = 200
    content: Any = None
    headers: Mapping[str, str] = field(default_factory=dict)
    raw: bytes | None = None
    close_after: bool = False


@dataclass(frozen=True)
class HangUp:
    """Close the connection without a response, or in the middle of the body."""

    after_half_of: bytes | None = None


@dataclass(frozen=True)
class StaySilent:
    """Keep the connection open without a response, until the server stops."""


#: The connections on which a server will send nothing more, by the addresses of their clients.
_silenced: dict[Any, socket.socket] = {}


def is_silenced(client: socket.socket) -> bool:
    """Whether the server at the other end stays silent on purpose."""
    connection = _silenced.get(client.getsockname())
    with suppress(OSError):
        return connection is not None and connection.getsockname() == client.getpeername()
    return False


class Stream:
    """A stream of events that a test sends one by one, until it ends or breaks the stream."""

    def __init__(self, *texts: str) -> None:
        self._pieces: queue.SimpleQueue[bytes | StaySilent | None] = queue.SimpleQueue()
        self._is_torn = False
        self.is_open = threading.Event()  #: its head has been sent
        for text in texts:
            self.send(text)

    def send(self, text: str) -> Stream:
        self._pieces.put(text.encode())
        return self

    def fall_silent(self) -> Stream:
        self._pieces.put(StaySilent())
        return self

    def end(self) -> Stream:
        self._pieces.put(None)
        return self

    def tear(self) -> Stream:
        self._is_torn = True
        return self.end()

    def carry_out(self, handler: BaseHTTPRequestHandler) -> None:
        handler.send_response(200)
        handler.send_header("Content-Type", "text/event-stream; charset=utf-8")
        handler.send_header("Transfer-Encoding", "chunked")
        handler.end_headers()
        self.is_open.set()
        handler.close_connection = True
        while True:
            piece = self._pieces.get()
            if piece is None:
                break
            if isinstance(piece, StaySilent):
                _silenced[handler.client_address] = handler.connection
                continue
            try:
                handler.wfile.write(b"%x\r\n%s\r\n" % (len(piece), piece))
            except OSError:
                return
        if not self._is_torn:
            handler.wfile.write(b"0\r\n\r\n")


Behaviour = Respond | HangUp | StaySilent | Stream | Reply


INDEX = {"X-Manifest-Index": "7"}

REGISTERED = Respond(201, {"lease_id": 7, "heartbeat_interval": 10})


def refuse(
    status: int, code: str, *, retryable: bool = False, retry_after: str | None = None, **more: Any
) -> Respond:
    body: dict[str, Any] = {"error": code, "message": f"because of {code}", "request_id": "r-1", "retryable": retryable}
    body.update(more)
    return Respond(status, body, {} if retry_after is None else {"Retry-After": retry_after})


class ScriptedServer:
    """Responds with ``behaviours`` in turn; the last one repeats. A function returns the behaviour for a request."""

    def __init__(self, *behaviours: Behaviour | Callable[[Received], Behaviour]) -> None:
        self._behaviours = list(behaviours) or [Respond(204)]
        self._lock = threading.Lock()
        self._stopped = threading.Event()
        self.received: list[Received] = []
        self.connections: list[socket.socket] = []
        self.ended = threading.Event()  #: a connection came to its end
        outer = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def setup(self) -> None:
                super().setup()
                with outer._lock:
                    outer.connections.append(self.connection)

            def finish(self) -> None:
                super().finish()
                outer.ended.set()

            def log_message(self, format: str, *args: Any) -> None:
                pass

            def _handle(self) -> None:
                body = self.rfile.read(int(self.headers.get("content-length") or 0))
                request = Received(
                    self.command,
                    self.path,
                    {key.lower(): value for key, value in self.headers.items()},
                    body,
                    outer.connections.index(self.connection),
                )
                outer._carry_out(self, outer._next(request))

            do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = _handle

        class Server(ThreadingHTTPServer):
            daemon_threads = True
            block_on_close = False
            request_queue_size = 128

            def handle_error(self, request: Any, client_address: Any) -> None:
                pass  # tests break connections on purpose

        self._server = Server(("127.0.0.1", 0), Handler)
        self.port = int(self._server.server_address[1])
        forget_registrations(self.port)
        self.url = f"http://127.0.0.1:{self.port}"
        self._thread = threading.Thread(target=self._accept, daemon=True)
        self._thread.start()

    def _accept(self) -> None:
        """``serve_forever`` would poll for its end."""
        with suppress(OSError):
            while True:
                connection, address = self._server.get_request()
                if self._stopped.is_set():
                    connection.close()
                    return
                try:
                    self._server.process_request(connection, address)
                except RuntimeError:  # A test lets no thread start.
                    connection.close()

    def _next(self, request: Received) -> Behaviour:
        with self._lock:
            self.received.append(request)
            behaviour = self._behaviours[0] if len(self._behaviours) == 1 else self._behaviours.pop(0)
        return behaviour(request) if callable(behaviour) else behaviour

    def _carry_out(self, handler: BaseHTTPRequestHandler, behaviour: Behaviour) -> None:
        if isinstance(behaviour, StaySilent):
            _silenced[handler.client_address] = handler.connection
            self._stopped.wait()
            handler.close_connection = True
            return
        if isinstance(behaviour, Stream):
            behaviour.carry_out(handler)
            return
        if isinstance(behaviour, Reply):
            send(handler, behaviour)
            return
        if isinstance(behaviour, HangUp):
            if behaviour.after_half_of is not None:
                handler.send_response(200)
                handler.send_header("Content-Length", str(len(behaviour.after_half_of)))
                handler.end_headers()
                handler.wfile.write(behaviour.after_half_of[: len(behaviour.after_half_of) // 2])
            handler.close_connection = True
            return
        body = behaviour.raw
        if body is None:
            body = b"" if behaviour.content is None else json.dumps(behaviour.content).encode()
        handler.send_response(behaviour.status)
        for name, value in behaviour.headers.items():
            handler.send_header(name, value)
        if behaviour.status != 204:
            handler.send_header("Content-Type", "application/json")
            handler.send_header("Content-Length", str(len(body)))
        if behaviour.close_after:
            handler.send_header("Connection", "close")
            handler.close_connection = True
        handler.end_headers()
        if behaviour.status != 204:
            handler.wfile.write(body)

    def close_connections(self) -> None:
        """Closes the open connections, as servers do with idle ones."""
        with self._lock:
            for connection in self.connections:
                try:
                    connection.shutdown(socket.SHUT_RDWR)
                except OSError:
                    pass

    def stop_listening(self) -> None:
        """Accepts no more connections. Open ones continue."""
        self._server.socket.shutdown(socket.SHUT_RDWR)

    def stop(self) -> None:
        self._stopped.set()
        if self._thread.is_alive():
            # This connection wakes the thread that accepts.
            with suppress(OSError), socket.socket() as waker:
                waker.connect(("127.0.0.1", self.port))
        self._thread.join()
        self._server.server_close()
        self.close_connections()

    def __enter__(self) -> ScriptedServer:
        return self

    def __exit__(self, *_: Any) -> None:
        self.stop()


def unused_url() -> str:
    """A URL where no server listens."""
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return f"http://127.0.0.1:{listener.getsockname()[1]}"
