"""Runs and stops the servers that ``serve`` accepts, without importing their packages."""

from __future__ import annotations

import socketserver
import ssl
from typing import Any, Callable, Protocol, Union

from ..errors import ValidationError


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

    def address(self) -> Any:
        """Returns ``None`` until the server listens."""
        if not self._server.started:
            return None
        return min(self._server.servers[0].sockets, key=lambda each: int(each.family)).getsockname()

    def run(self, on_signal: Callable[[int, Any], None]) -> None:
        # Uvicorn installs this method as its signal handler.
        self._server.handle_exit = on_signal
        self._server.run()

    def stop(self) -> None:
        self._server.should_exit = True


class _SocketServer:
    def __init__(self, server: socketserver.TCPServer) -> None:
        self._server = server
        self.has_tls = isinstance(server.socket, ssl.SSLSocket)

    def address(self) -> Any:
        return self._server.socket.getsockname()

    def run(self, _: Callable[[int, Any], None]) -> None:
        if isinstance(self._server, socketserver.ThreadingMixIn):
            # Closing the server then waits for its open requests.
            self._server.daemon_threads = False
        with self._server:
            self._server.serve_forever()

    def stop(self) -> None:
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
