"""A registry for the tests of your own programs. It runs in the process and starts in milliseconds.

>>> with TestRegistry() as registry:
...     client = registry.client()
...     client.register("billing", "1.0.0", {"REST": "http://localhost:9000"})
...     registry.advance(31)  # no heartbeat for 31 seconds
...     client.get_service("billing")["status"]
'unhealthy'

As a fixture of pytest, in ``conftest.py``:

>>> registry = pytest.fixture(registry_fixture)

For programs in other languages, ``python3 -m chora_manifest_client.testing --port 8500`` starts the same registry.
"""

import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from .. import ManifestClient
from ..process_registrations import forget_registrations
from .http_calls import Reply
from .rest import RestApi
from .state import State

__all__ = ["TestRegistry", "registry_fixture"]

#: As long as in a real cluster, so that tests notice a program that keeps only 32 bits of a revision or lease id.
_FIRST_REVISION = 2**47


class TestRegistry:
    """A registry with one member and the REST API of a real one. It begins without any instance, not even its own.

    It probes nothing: every check passes, except for one of the type ``ttl`` without heartbeats.

    Attributes:
        url: for ``ManifestClient``, or for the variable ``MANIFEST_URL`` of the program under test.
    """

    __test__ = False  # pytest would take it for a test

    def __init__(
        self,
        port: int = 0,
        *,
        host: str = "127.0.0.1",
        auth_token: str | None = None,
        ttl: Mapping[str, float] | None = None,
    ) -> None:
        """Starts the registry.

        Args:
            port: 0 for any free port.
            auth_token: the token that writes need, if any.
            ttl: default lease times in seconds: ``heartbeat_interval``, ``unhealthy_after``, ``remove_after``.
        """
        self._state = State(ttl, _FIRST_REVISION)
        self._api = RestApi(self._state, auth_token)
        self._clients: list[ManifestClient] = []
        self._server = _Server((host, port), _handler_of(self._api))
        forget_registrations(self._server.server_address[1])
        self.url = self._api.url = f"http://{host}:{self._server.server_address[1]}"
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True)
        self._thread.start()

    def client(self, **settings: Any) -> ManifestClient:
        """A client of this registry. It is closed at the end."""
        client = ManifestClient(self.url, **settings)
        self._clients.append(client)
        return client

    def advance(self, seconds: float) -> None:
        """Lets time pass for all leases: instances without a heartbeat become ``unhealthy`` or are removed, and locks end."""
        self._state.advance(seconds)

    def outage(self) -> AbstractContextManager[None]:
        """Ends all watches, and rejects every request with 503 for the length of a ``with`` block.

        No lease expires in this time. If it is longer than 60 seconds, instances are ``unknown`` until their next heartbeat.
        """
        return self._state.outage()

    def restart(self) -> None:
        """As if the whole cluster had been down: instances are ``unknown`` until their next heartbeat."""
        self._state.restart()

    def lose_data(self) -> None:
        """As if the registry had been set up again without its data."""
        self._state.lose_data()

    def stop(self) -> None:
        """Ends the registry and its clients."""
        for client in self._clients:
            client.close()
        self._api.is_stopped = True
        self._state.end_streams()
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()

    def __enter__(self) -> TestRegistry:
        return self

    def __exit__(self, *_: Any) -> None:
        self.stop()


def registry_fixture() -> Iterator[TestRegistry]:
    """For pytest: ``registry = pytest.fixture(registry_fixture)``."""
    with TestRegistry() as registry:
        yield registry


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    block_on_close = False
    request_queue_size = 128

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exc_info()[1], OSError):  # the client has closed the connection
            super().handle_error(request, client_address)


def _handler_of(api: RestApi) -> Any:
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True
        wbufsize = -1  # one packet for headers and body

        def handle_expect_100(self) -> bool:
            super().handle_expect_100()
            self.wfile.flush()  # the client sends the body only after this response
            return True

        def _body(self) -> bytes:
            if self.headers.get("transfer-encoding", "").lower() != "chunked":
                return self.rfile.read(int(self.headers.get("content-length") or 0))
            body = b""
            while size := int(self.rfile.readline().partition(b";")[0] or b"0", 16):
                body += self.rfile.read(size)
                self.rfile.readline()
            while self.rfile.readline().strip():
                pass  # trailers
            return body

        def _handle(self) -> None:
            body = self._body()
            headers = {name.lower(): value for name, value in self.headers.items()}
            if api.is_stopped:
                self.close_connection = True  # it was open since an earlier request
                return
            try:
                # self.path lacks the second of two slashes at its beginning.
                send(self, api.respond(self.command, self.requestline.split()[1], headers, body))
            except OSError:
                self.close_connection = True  # the client has gone

        do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = do_PATCH = do_OPTIONS = do_TRACE = do_PROPFIND = _handle

        def log_message(self, format: str, *args: Any) -> None:
            pass

    return Handler


def send(handler: BaseHTTPRequestHandler, reply: Reply) -> None:
    """Writes a response of the API to a connection."""
    handler.send_response(reply.status)
    for name, value in reply.headers.items():
        handler.send_header(name, value)
    if reply.events is None:
        body = reply.text.encode()
        if reply.status not in (204, 304):
            if "Content-Type" not in reply.headers:
                handler.send_header("Content-Type", "application/json; charset=utf-8")
            handler.send_header("Content-Length", str(len(body)))
        handler.end_headers()
        if handler.command != "HEAD" and reply.status not in (204, 304):
            handler.wfile.write(body)
        handler.wfile.flush()
        return
    handler.send_header("Transfer-Encoding", "chunked")
    handler.end_headers()
    handler.close_connection = True
    if handler.command == "HEAD":
        return
    for text in reply.events:
        _write_chunk(handler, text)
    handler.wfile.write(b"0\r\n\r\n")
    handler.wfile.flush()


def _write_chunk(handler: BaseHTTPRequestHandler, text: str) -> None:
    piece = text.encode()
    handler.wfile.write(b"%x\r\n%s\r\n" % (len(piece), piece))
    handler.wfile.flush()
