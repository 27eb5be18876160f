"""Sees the requests of an ASGI application before the application does."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from ..served_as import REFUSAL_STATUS, SERVICE_HEADER
from .arrivals import Arrivals
from .feeds import Feeds
from .open_work import OpenWork, Work, work_of
from .refusal import DISCARD_SECONDS, refusal_headers

type Message = dict[str, Any]
type Receive = Callable[[], Awaitable[Message]]
type Send = Callable[[Message], Awaitable[None]]
type Application = Callable[[Message, Receive, Send], Awaitable[None]]

_SERVICE_HEADER = SERVICE_HEADER.encode()


class Exchange(OpenWork):
    """A request whose response is not complete, or a WebSocket."""

    def __init__(self, scope: Message) -> None:
        super().__init__(Work.ENDLESS_STREAM if scope["type"] == "websocket" else Work.REQUEST)
        self.scope = scope
        self.url = scope.get("path", ""), scope.get("query_string")
        self.task: Any = asyncio.current_task()
        self.is_refused = False
        self.is_cancelled = False

    def cancel(self) -> None:
        self.is_cancelled = True
        self.task.cancel()


class AsgiGuard:
    """An ASGI application that refuses the requests for other services, and knows which of the others are open."""

    def __init__(self, app: Application, mark: str, arrivals: Arrivals, feeds: Feeds) -> None:
        self.app = app
        self._mark = mark
        self._arrivals = arrivals
        self._feeds = feeds
        self.open: set[Exchange] = set()

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            return await self.app(scope, receive, send)
        self._arrivals.note()
        requested = [value.decode("latin-1") for name, value in scope["headers"] if name == _SERVICE_HEADER]
        if requested:
            scope["headers"] = [each for each in scope["headers"] if each[0] != _SERVICE_HEADER]
        exchange = Exchange(scope)
        self.open.add(exchange)
        try:
            if refusal := refusal_headers(self._mark, requested):
                exchange.work, exchange.is_refused = Work.ENDLESS_STREAM, True
                await _refuse(scope, receive, send, refusal)
            elif scope["type"] == "websocket":
                await self.app(scope, _noting_disconnect(exchange, receive), send)
            else:
                await self.app(scope, _noting_disconnect(exchange, receive), self._noting_response(exchange, send))
        except asyncio.CancelledError:
            if not exchange.is_cancelled:
                raise
            # Any other response stays incomplete, so that its caller sees the loss.
            if scope["type"] == "http" and exchange.is_refused:
                await send({"type": "http.response.body"})
        finally:
            # A framework cancels the stream of a lost caller, which then sends no last message.
            if exchange.has_lost_caller:
                self._feeds.note_end(exchange)
            self.open.discard(exchange)

    def _noting_response(self, exchange: Exchange, send: Send) -> Send:
        method = exchange.scope["method"]

        async def noting(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = list(message.get("headers", ()))
                content_type = next((value for name, value in headers if name.lower() == b"content-type"), b"")
                exchange.work = work_of(method, content_type.decode("latin-1"))
                if exchange.work is Work.EVENT_STREAM:
                    exchange.note_headers([name.decode("latin-1") for name, _ in exchange.scope["headers"]])
                if self._arrivals.is_stopping:
                    headers = [*(each for each in headers if each[0].lower() != b"connection"), (b"connection", b"close")]
                message = {**message, "headers": headers}
            if exchange.work is Work.EVENT_STREAM:
                exchange.note_event()
            is_last = message["type"] == "http.response.body" and not message.get("more_body")
            if is_last:
                self._feeds.note_end(exchange)
            await send(message)
            if is_last:
                self.open.discard(exchange)

        return noting


def _noting_disconnect(exchange: Exchange, receive: Receive) -> Receive:
    async def noting() -> Message:
        message = await receive()
        if message["type"] == "websocket.disconnect":
            exchange.work = Work.FINITE_STREAM  # The handler is cleaning up.
        elif message["type"] == "http.disconnect":
            exchange.has_lost_caller = True
        return message

    return noting


async def _refuse(scope: Message, receive: Receive, send: Send, headers: list[tuple[str, str]]) -> None:
    head = {"status": REFUSAL_STATUS, "headers": [(name.encode(), value.encode()) for name, value in headers]}
    if scope["type"] == "http":
        await send({"type": "http.response.start", **head})
        with suppress(TimeoutError):
            await asyncio.wait_for(_discard_body(receive), DISCARD_SECONDS)
        await send({"type": "http.response.body"})
    elif "websocket.http.response" in (scope.get("extensions") or {}):
        await send({"type": "websocket.http.response.start", **head})
        await send({"type": "websocket.http.response.body", "body": b""})
    else:
        await send({"type": "websocket.close"})


async def _discard_body(receive: Receive) -> None:
    while (await receive()).get("more_body"):
        pass
