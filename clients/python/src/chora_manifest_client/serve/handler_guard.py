"""Sees the requests of a handler of ``http.server``, wsgiref or Werkzeug before the program does."""

import socket
import time
from contextlib import suppress
from typing import Any

from ..served_as import REFUSAL_STATUS, SERVICE_HEADER
from .arrivals import Arrivals
from .feeds import Feeds
from .open_work import OpenWork, Work, work_of
from .refusal import DISCARD_SECONDS, refusal_headers

#: A refused caller that sends nothing for this time must not hold a server that has only one thread.
_SILENCE_SECONDS = 2.0


class Connection(OpenWork):
    """What an open connection does."""

    def __init__(self) -> None:
        super().__init__()
        #: This is ``None`` unless the connection waits for a request.
        self.idle_since: float | None = None
        self.status = 0
        self.are_writes_noted = False
        self.is_refused = False
        self.is_cut = False


def guarded_handler(
    base: Any, mark: str, arrivals: Arrivals, feeds: Feeds, connections: dict[socket.socket, Connection]
) -> type:
    """Returns a subclass that refuses the requests for other services, and keeps ``connections`` up to date."""

    def state_of(handler: Any) -> Connection:
        return connections.get(handler.request) or Connection()

    def refusal_of(handler: Any) -> list[tuple[str, str]] | None:
        return refusal_headers(mark, handler.headers.get_all(SERVICE_HEADER, ()))

    def await_request(handler: Any) -> None:
        state = state_of(handler)
        feeds.note_end(state)
        state.work, state.idle_since = Work.REQUEST, time.monotonic()

    def expect_content(handler: Any, content_type: str) -> None:
        state, write = state_of(handler), handler.wfile.write
        state.work = work_of(handler.command, content_type)
        if state.work is Work.EVENT_STREAM:
            state.note_headers(handler.headers)
        if state.work is not Work.EVENT_STREAM or state.are_writes_noted:
            return

        def noting(data: bytes) -> Any:
            state.note_event()
            try:
                return write(data)
            except OSError:
                state.has_lost_caller = True
                raise

        handler.wfile.write, state.are_writes_noted = noting, True

    # wsgiref does not call ``handle_one_request``.
    def setup(handler: Any) -> None:
        base.setup(handler)
        await_request(handler)

    def handle_one_request(handler: Any) -> None:
        await_request(handler)
        base.handle_one_request(handler)

    def finish(handler: Any) -> None:
        feeds.note_end(state_of(handler))
        base.finish(handler)

    def handle_expect_100(handler: Any) -> bool:
        return bool(refusal_of(handler) or base.handle_expect_100(handler))

    def parse_request(handler: Any) -> bool:
        state = state_of(handler)
        state.idle_since, state.arrived_at = None, time.monotonic()
        arrivals.note()
        if not base.parse_request(handler):
            return False
        path, _, query = handler.path.partition("?")
        state.url = path, query
        if refusal := refusal_of(handler):
            state.work, state.is_refused = Work.ENDLESS_STREAM, True
            _refuse(handler, refusal)
            return False
        del handler.headers[SERVICE_HEADER]
        if handler.headers.get("upgrade", "").lower() == "websocket":
            state.work = Work.ENDLESS_STREAM
        return True

    def send_response_only(handler: Any, code: int, message: str | None = None) -> None:
        state_of(handler).status = code
        base.send_response_only(handler, code, message)

    def end_headers(handler: Any) -> None:
        if arrivals.is_stopping and state_of(handler).status >= 200 and not handler.close_connection:
            handler.send_header("Connection", "close")
        base.end_headers(handler)

    def send_header(handler: Any, keyword: str, value: str) -> None:
        if keyword.lower() == "content-type":
            expect_content(handler, str(value))
        base.send_header(handler, keyword, value)

    # wsgiref writes the headers of its application itself, so only the request can announce a stream.
    def get_environ(handler: Any) -> Any:
        expect_content(handler, handler.headers.get("accept", ""))
        return base.get_environ(handler)

    methods = [setup, handle_one_request, handle_expect_100, parse_request, send_response_only, end_headers, send_header]
    own: list[Any] = [*methods, finish, get_environ]
    return type(base.__name__, (base,), {each.__name__: each for each in own if hasattr(base, each.__name__)})


def _refuse(handler: Any, headers: list[tuple[str, str]]) -> None:
    handler.close_connection = True
    lines = [f"{handler.protocol_version} {REFUSAL_STATUS} Misdirected Request", *(": ".join(each) for each in headers)]
    with suppress(OSError):
        handler.wfile.write("\r\n".join([*lines, "", ""]).encode())
        handler.wfile.flush()
        if "transfer-encoding" in handler.headers or handler.headers.get("content-length", "0") != "0":
            handler.connection.settimeout(_SILENCE_SECONDS)
            until = time.monotonic() + DISCARD_SECONDS
            while time.monotonic() < until and handler.connection.recv(65_536):
                pass
