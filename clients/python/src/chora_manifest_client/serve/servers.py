"""Runs and stops the servers that ``serve`` accepts, without importing their packages."""

from __future__ import annotations

import selectors
import signal
import socketserver
import ssl
import threading
from contextlib import suppress
from typing import Any, Callable, Protocol, Union

from ..errors import ValidationError
from .idle_connections import IdleConnections


class UvicornServer(Protocol):
    """A ``uvicorn.Server``."""

    should_exit: bool

    def run(self) -> None:
        """Serves until ``should_exit`` is set."""


Server = Union[socketserver.TCPServer, UvicornServer]


class _Uvicorn:
    def __init__(self, server: Any) -> None:
        self._server = server
        self.has_tls = bool(server.config.is_ssl)
        self._handle_exit = server.handle_exit
        self._ended = threading.Event()

    def address(self) -> Any:
        """Returns ``None`` until the server listens."""
        if not self._server.started:
            return None
        return min(self._server.servers[0].sockets, key=lambda each: int(each.family)).getsockname()

    def run(self, on_signal: Callable[[int, Any], None]) -> None:
        # Uvicorn installs this method as its signal handler.
        self._server.handle_exit = on_signal
        try:
            self._server.run()
        finally:
            self._ended.set()

    def stop(self) -> None:
        self._server.should_exit = True
        # The result of an MCP tool is a stream too, so the streams end only after the last POST.
        while not self._ended.wait(0.2):
            if not self._has_open_post():
                break
        else:
            return
        # sse-starlette wraps this method to end its streams, such as those of an MCP server.
        self._handle_exit(signal.SIGTERM, None)

    def _has_open_post(self) -> bool:
        cycles = [getattr(each, "cycle", None) for each in list(self._server.server_state.connections)]
        return any(each and each.scope["method"] == "POST" and not each.response_complete for each in cycles)


class _SocketServer:
    def __init__(self, server: socketserver.TCPServer) -> None:
        self._server = server
        self.has_tls = isinstance(server.socket, ssl.SSLSocket)
        self._idle = IdleConnections(server)
        self._closed = threading.Event()

    def address(self) -> Any:
        return self._server.socket.getsockname()

    def run(self, _: Callable[[int, Any], None]) -> None:
        if isinstance(self._server, socketserver.ThreadingMixIn):
            # Closing the server then waits for its open requests.
            self._server.daemon_threads = False
        try:
            with self._server:
                self._server.serve_forever()
        finally:
            self._closed.set()

    def stop(self) -> None:
        threading.Thread(target=self._idle.end_until, args=[self._closed], daemon=True).start()
        # Closing the port would reset the connections that wait for a busy server. A failed server has closed it already.
        with suppress(ValueError, OSError), selectors.DefaultSelector() as waiting:
            waiting.register(self._server.socket, selectors.EVENT_READ)
            while waiting.select(0) and not self._closed.wait(0.01):
                pass
        self._server.shutdown()


def control_of(server: Server) -> Union[_Uvicorn, _SocketServer]:
    """Raises ``ValidationError`` for anything but a server, such as an application."""
    if isinstance(server, socketserver.TCPServer):
        return _SocketServer(server)
    if hasattr(server, "handle_exit"):
        return _Uvicorn(server)
    raise ValidationError(
        "validation_error",
        "server must be a uvicorn.Server, a server of http.server, or the result of werkzeug.serving.make_server; "
        f"got {type(server).__name__}. If you have only a port, use serving_async.",
        field="server",
    )
