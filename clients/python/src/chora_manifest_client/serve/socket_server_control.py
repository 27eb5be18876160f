"""Runs and stops a server of ``socketserver``, such as those of ``http.server``, wsgiref and Werkzeug."""

import selectors
import socket
import socketserver
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler
from typing import Any

from .arrivals import Arrivals
from .cutting import reset, reset_at_close, shut_down
from .feeds import Feeds
from .handler_guard import Connection, guarded_handler
from .open_work import REACTION_SECONDS, STREAMS, Grace, Work

#: A request may be on its way over a connection that has been idle for less than this time.
_IDLE_SECONDS = 0.5
_POLL_SECONDS = 0.02


class SocketServerControl:
    """All public methods but ``run`` are called from other threads than that of the server."""

    def __init__(self, server: socketserver.TCPServer, mark: str, grace: Grace) -> None:
        self._server: Any = server
        self._grace = grace
        self._feeds = Feeds(grace)
        self.has_tls = isinstance(server.socket, ssl.SSLSocket)
        self.arrivals = Arrivals()
        self._connections: dict[socket.socket, Connection] = {}
        #: A connection is not closed while this lock is held, so its descriptor stays valid.
        self._closing = threading.Lock()
        self._is_port_closed = False
        self._is_cut = False
        self._closed = threading.Event()
        handler: Any = server.RequestHandlerClass
        self.sees_requests = isinstance(handler, type) and issubclass(handler, BaseHTTPRequestHandler)
        if self.sees_requests:
            server.RequestHandlerClass = guarded_handler(handler, mark, self.arrivals, self._feeds, self._connections)

    def address(self) -> Any:
        return self._server.socket.getsockname()

    def run(self, _: Callable[[int, Any], None]) -> None:
        if isinstance(self._server, socketserver.ThreadingMixIn):
            # Python cannot interrupt the thread of a stream, so the process must be able to end without that thread.
            self._server.daemon_threads = self.sees_requests
        self._before("process_request", self._note_connection)
        for method in ("shutdown_request", "close_request"):
            self._before(method, self._forget)
        self._before("server_close", self._close_port)
        try:
            with self._server:
                self._server.serve_forever()
        finally:
            self._closed.set()

    def catch_up(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        while self._has_backlog() and time.monotonic() < until:
            self.arrivals.note()
            time.sleep(_POLL_SECONDS)

    def stop(self) -> None:
        threading.Thread(target=self._server.shutdown, daemon=True).start()
        while not self._closed.wait(_POLL_SECONDS):
            # A handler of ``http.server`` waits for the next request without a limit.
            for request, state in self._connections.copy().items():
                if (since := state.idle_since) is not None and time.monotonic() - since >= _IDLE_SECONDS:
                    shut_down(request, socket.SHUT_RD)
            # An open request may need a stream, so the streams end last.
            if not self._open(*self._grace.awaited_work):
                self._cut(self._open(Work.ENDLESS_STREAM))

    def cut_streams(self) -> bool:
        """Returns false, and does nothing, if streams are not what delays the stop."""
        streams = self._open(*STREAMS)
        if not streams or self._open(Work.REQUEST):
            return False
        self._cut(streams)
        self._is_cut = True
        return True

    def reset_at_exit(self) -> None:
        """Makes the end of the process an error for the callers of the open requests."""
        for request, state in self._connections.copy().items():
            if state.idle_since is None:
                reset_at_close(request)

    def _cut(self, requests: list[socket.socket]) -> None:
        with self._closing:
            for request in requests:
                state = self._connections.get(request)
                if state is None or state.is_cut:
                    continue
                state.is_cut = True
                # A reset would discard a refusal that its caller has not read yet.
                if state.is_refused:
                    shut_down(request, socket.SHUT_RDWR)
                else:
                    reset(request)

    def _forget(self, request: socket.socket) -> None:
        with self._closing:
            self._connections.pop(request, None)

    def _before(self, method: str, action: Callable[..., object]) -> None:
        original = getattr(self._server, method)

        def extended(*arguments: Any) -> Any:
            action(*arguments)
            return original(*arguments)

        setattr(self._server, method, extended)

    def _note_connection(self, request: socket.socket, _: Any) -> None:
        self.arrivals.note()
        self._connections[request] = Connection()

    def _close_port(self) -> None:
        """Closing the port would reset the connections that are not accepted yet, so this accepts and serves them."""
        if self._is_port_closed:
            return
        self._is_port_closed = True
        accepted = []
        until = time.monotonic() + REACTION_SECONDS
        while self._has_backlog() and time.monotonic() < until:
            with suppress(OSError):
                accepted.append(self._server.get_request())
        self._server.socket.close()
        for request, address in accepted:
            self._serve(request, address)
        if self.sees_requests:
            self._wait_for_handlers()

    def _serve(self, request: socket.socket, address: Any) -> None:
        try:
            if self._server.verify_request(request, address):
                self._server.process_request(request, address)
                return
        except Exception:
            self._server.handle_error(request, address)
        self._server.shutdown_request(request)

    def _wait_for_handlers(self) -> None:
        # The program may have shut the server down itself.
        self._grace.begin()
        while self._open(*self._grace.awaited_work) and not self._is_cut:
            time.sleep(_POLL_SECONDS)
        until = time.monotonic() + REACTION_SECONDS
        while self._open(Work.REQUEST, Work.FINITE_STREAM, Work.ENDLESS_STREAM) and time.monotonic() < until:
            time.sleep(_POLL_SECONDS)
        self._cut(self._open(Work.FINITE_STREAM, Work.ENDLESS_STREAM))
        if self._open(Work.EVENT_STREAM):
            threading.Thread(target=self._finish_streams, name="manifest-serve-streams", daemon=False).start()

    def _finish_streams(self) -> None:
        """Keeps the process alive for the streams that may still end, while the program goes on to its clean-up."""
        while self._open(Work.EVENT_STREAM) and not self._grace.is_over:
            time.sleep(_POLL_SECONDS)
            self._cut(self._open(Work.ENDLESS_STREAM))
        self._cut(self._open(*STREAMS))

    def _has_backlog(self) -> bool:
        # A failed server has closed its port already.
        with suppress(ValueError, OSError), selectors.DefaultSelector() as waiting:
            waiting.register(self._server.socket, selectors.EVENT_READ)
            return bool(waiting.select(0))
        return False

    def _open(self, *kinds: Work) -> list[socket.socket]:
        connections = self._connections.copy()
        feeds = self._feeds.find(list(connections.values()))
        return [request for request, state in connections.items() if state.present_work(feeds) in kinds]
