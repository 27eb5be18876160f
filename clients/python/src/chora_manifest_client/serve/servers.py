"""Recognises the servers that ``serve`` accepts, without importing their packages."""

import socketserver
from typing import Protocol

from ..errors import ValidationError
from .open_work import Grace
from .socket_server_control import SocketServerControl
from .uvicorn_control import UvicornControl


class UvicornServer(Protocol):
    """A ``uvicorn.Server``."""

    should_exit: bool

    def run(self) -> None:
        """Serves until ``should_exit`` is set."""


type Server = socketserver.TCPServer | UvicornServer


def control_of(server: Server, mark: str, grace: Grace) -> UvicornControl | SocketServerControl:
    """Raises ``ValidationError`` for anything but a server, such as an application."""
    if isinstance(server, socketserver.TCPServer):
        return SocketServerControl(server, mark, grace)
    if hasattr(server, "handle_exit"):
        return UvicornControl(server, mark, grace)
    raise ValidationError(
        "validation_error",
        "server must be a uvicorn.Server, a server of http.server, or the result of werkzeug.serving.make_server; "
        f"got {type(server).__name__}. If you have only a port, use serving_async.",
        field="server",
    )
