"""Runs and stops a ``uvicorn.Server``, without importing its package."""

import asyncio
import functools
import signal
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ..exit_handlers import PROPAGATION_SECONDS
from .arrivals import Arrivals
from .asgi_guard import AsgiGuard, Exchange
from .cutting import reset_at_close
from .feeds import Feeds
from .open_work import REACTION_SECONDS, STREAMS, Grace, Work

_POLL_SECONDS = 0.05


class UvicornControl:
    """All methods but ``run`` are called from other threads than that of the event loop."""

    sees_requests = True

    def __init__(self, server: Any, mark: str, grace: Grace) -> None:
        self._server = server
        self._mark = mark
        self._grace = grace
        self._feeds = Feeds(grace)
        self.has_tls = bool(server.config.is_ssl)
        self.arrivals = Arrivals()
        self._handle_exit = server.handle_exit
        self._guard: AsgiGuard | None = None
        self._abandoned: list[Exchange] = []
        self._is_loop_stopped = False
        self._ended = threading.Event()

    def address(self) -> Any:
        """Returns ``None`` until the server listens."""
        if not self._server.started:
            return None
        return min(self._server.servers[0].sockets, key=lambda each: int(each.family)).getsockname()

    def run(self, on_signal: Callable[[int, Any], None]) -> None:
        config = self._server.config
        load = config.load

        # Uvicorn loads the application in its event loop, which a factory may need.
        def load_guarded() -> None:
            if not config.loaded:
                load()
            config.loaded_app = self._guard = AsgiGuard(config.loaded_app, self._mark, self.arrivals, self._feeds)

        config.load = load_guarded
        if config.loaded:
            load_guarded()
        self._server.serve = functools.partial(self._serve, self._server.serve)
        # Uvicorn installs this method as its signal handler.
        self._server.handle_exit = on_signal
        try:
            self._server.run()
        except RuntimeError:
            if not self._is_loop_stopped:
                raise
        finally:
            self._ended.set()
            del config.load
            if self._guard is not None:
                config.loaded_app = self._guard.app

    def catch_up(self, seconds: float) -> None:
        done = threading.Event()
        # The event loop needs several turns to accept a connection and to read its request.
        if self._in_loop(lambda: asyncio.get_running_loop().call_later(0.02, done.set)):
            done.wait(seconds)

    def stop(self) -> None:
        # Uvicorn would close new connections with the port, although their requests are on their way.
        if self._in_loop(lambda: [each.close() for each in self._server.servers]) and self._server.server_state.connections:
            self._ended.wait(PROPAGATION_SECONDS)
        self._server.should_exit = True
        # An open request may need a stream, as an MCP tool does, so the streams end last.
        if not self._wait_for_awaited_work():
            return
        # sse-starlette wraps this method to end its streams, such as those of an MCP server.
        self._handle_exit(signal.SIGTERM, None)
        self._ended.wait(REACTION_SECONDS)
        cancelled: set[Exchange] = set()
        while self._wait_for_awaited_work():
            if streams := [each for each in self._open(Work.ENDLESS_STREAM) if each not in cancelled]:
                cancelled.update(streams)
                self._in_loop(functools.partial(self._cancel, streams))
                if not self._ended.wait(REACTION_SECONDS):
                    self._in_loop(functools.partial(self._abandon, streams))
            elif self._open(Work.EVENT_STREAM) and Work.EVENT_STREAM not in self._grace.awaited_work:
                self._in_loop(self._begin_clean_up)

    def cut_streams(self) -> bool:
        """Returns false, and does nothing, if streams are not what delays the stop."""
        streams = self._open(*STREAMS)
        return bool(streams) and not self._open(Work.REQUEST) and self._in_loop(lambda: self._abandon(streams))

    def reset_at_exit(self) -> None:
        """Makes the end of the process an error for the callers of the open requests."""
        for transport in self._transports_of(self._open(*Work)):
            reset_at_close(transport.get_extra_info("socket"))

    def _wait_for_awaited_work(self) -> bool:
        """Returns false if the server has ended."""
        while not self._ended.wait(_POLL_SECONDS):
            if not self._open(*self._grace.awaited_work):
                return True
        return False

    async def _serve(self, serve: Any, *arguments: Any, **options: Any) -> None:
        await serve(*arguments, **options)
        asyncio.get_running_loop().call_later(REACTION_SECONDS, self._leave_abandoned_streams)

    def _leave_abandoned_streams(self) -> None:
        """``asyncio.run`` waits for all tasks, but AnyIO does not let a task end while it waits for a thread."""
        if not all(each.task.done() for each in self._abandoned):
            self._is_loop_stopped = True
            asyncio.get_running_loop().stop()

    def _begin_clean_up(self) -> None:
        """Uvicorn ends the lifespan only after its last connection. Then it awaits the end that begins here."""
        lifespan = self._server.lifespan
        if "shutdown" not in vars(lifespan) and self._server.server_state.connections:
            ending = asyncio.ensure_future(lifespan.shutdown())
            lifespan.shutdown = lambda: ending

    def _cancel(self, streams: list[Exchange]) -> None:
        """Uvicorn closes a WebSocket in its own protocol, and a refusal is complete without its body."""
        self._reset([each for each in streams if each.scope["type"] == "http" and not each.is_refused])
        for each in streams:
            each.cancel()

    def _reset(self, streams: list[Exchange]) -> None:
        for transport in self._transports_of(streams):
            reset_at_close(transport.get_extra_info("socket"))
            transport.abort()

    def _transports_of(self, exchanges: list[Exchange]) -> list[Any]:
        scopes = {id(each.scope) for each in exchanges}
        connections = self._server.server_state.connections.copy()
        return [each.transport for each in connections if id(getattr(each, "scope", None)) in scopes]

    def _abandon(self, streams: list[Exchange]) -> None:
        """Lets Uvicorn go on to the lifespan function, even if a peer reads nothing or a handler waits for a thread."""
        self._abandoned += streams
        self._reset(streams)
        for each in streams:
            if not each.is_cancelled:
                each.cancel()
            self._server.server_state.tasks.discard(each.task)

    def _open(self, *kinds: Work) -> list[Exchange]:
        exchanges = list(self._guard.open.copy()) if self._guard else []
        feeds = self._feeds.find(exchanges)
        return [each for each in exchanges if each.present_work(feeds) in kinds]

    def _in_loop(self, action: Callable[[], object]) -> bool:
        """Returns false if the server does not run."""
        if self._server.started and not self._ended.is_set():
            with suppress(RuntimeError):  # The event loop has just been closed.
                self._server.servers[0].get_loop().call_soon_threadsafe(action)
                return True
        return False
