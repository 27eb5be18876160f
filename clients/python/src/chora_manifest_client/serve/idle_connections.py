"""A handler of ``http.server`` waits for the next request without a limit, and so would keep its server from closing."""

from __future__ import annotations

import socket
import socketserver
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler
from typing import Any, Dict

#: A request may be on its way over a connection that has been idle for less than this time.
_IDLE_SECONDS = 0.5


class IdleConnections:
    """Knows which connections of a server wait for a request."""

    def __init__(self, server: socketserver.TCPServer) -> None:
        self._since: Dict[socket.socket, float] = {}
        since = self._since
        base: Any = server.RequestHandlerClass
        if not (isinstance(base, type) and issubclass(base, BaseHTTPRequestHandler)):
            return

        def handle_one_request(handler: Any) -> None:
            since[handler.connection] = time.monotonic()
            try:
                base.handle_one_request(handler)
            finally:
                since.pop(handler.connection, None)

        def parse_request(handler: Any) -> bool:
            since.pop(handler.connection, None)
            return bool(base.parse_request(handler))

        methods = {"handle_one_request": handle_one_request, "parse_request": parse_request}
        server.RequestHandlerClass = type(base.__name__, (base,), methods)

    def end_until(self, closed: threading.Event) -> None:
        while not closed.wait(0.05):
            for connection, since in self._since.copy().items():
                if time.monotonic() - since >= _IDLE_SECONDS:
                    with suppress(OSError):
                        socket.socket.shutdown(connection, socket.SHUT_RD)
