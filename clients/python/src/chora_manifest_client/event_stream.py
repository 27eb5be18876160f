"""Server-Sent Events (HTML Standard, section 9.2) as one member sends them."""

import codecs
import http.client
import os
import re
import socket
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from . import clock, green
from .address import Address
from .connections import MAX_RESPONSE_BYTES, Connection, HttpResponse, lower_case, reason_of
from .errors import error_of

#: Members send an event at least every 15 s. A stream that receives none for this long is considered lost.
SILENCE_SECONDS = 20.0

#: A line may end in any of three ways. A CR at the very end waits for the LF that may follow it.
_LINE_END = re.compile(r"\r\n|\n|\r(?!\Z)")

#: An event contains one record, which has at most 10 KB.
MAX_EVENT_CHARACTERS = 1024 * 1024


@dataclass(frozen=True)
class SentEvent:
    """One event. A watch can be resumed after its id."""

    event: str
    data: str
    id: str | None = None


class EventParser:
    """Takes text in pieces of any size, and returns the complete events."""

    def __init__(self) -> None:
        self._decoder = codecs.getincrementaldecoder("utf-8-sig")("replace")
        self._rest = ""
        self._event = ""
        self._data: list[str] = []
        self._id: str | None = None
        self._size_characters = 0

    def take(self, piece: bytes) -> list[SentEvent]:
        """Returns the events that end in this piece.

        Raises:
            ValueError: an event is longer than any of a registry.
        """
        events: list[SentEvent] = []
        *lines, self._rest = _LINE_END.split(self._rest + self._decoder.decode(piece))
        for line in lines:
            self._size_characters += len(line)
            if line:
                self._take_field(line)
            else:
                if self._data:
                    events.append(SentEvent(self._event or "message", "\n".join(self._data), self._id))
                self._event, self._data, self._id, self._size_characters = "", [], None, 0
        if self._size_characters + len(self._rest) > MAX_EVENT_CHARACTERS:
            raise ValueError(f"an event of more than {MAX_EVENT_CHARACTERS} characters")
        return events

    def _take_field(self, line: str) -> None:
        name, _, value = line.partition(":")
        value = value.removeprefix(" ")
        if name == "event":
            self._event = value
        elif name == "data":
            self._data.append(value)
        elif name == "id" and "\0" not in value:
            self._id = value


class EventStream:
    """One connection that one thread reads. ``abort`` ends it from any other thread, or from a signal handler."""

    def __init__(self, address: Address, connection: Connection) -> None:
        self._address = address
        self._connection = connection
        self._parser = EventParser()
        self._response: http.client.HTTPResponse | None = None
        #: How long ``read`` has waited since the latest event. The program may need any time between two calls.
        self._waited_seconds = 0.0

    def begin(self, target: str, headers: Mapping[str, str], timeout_seconds: float) -> HttpResponse | None:
        """Sends the request and waits for the headers. Returns the response if it is not a stream of events.

        Raises:
            UnavailableError: no response came in time.
        """
        try:
            self._connection.stream.deadline = clock.monotonic() + timeout_seconds
            sent = {"Accept": "text/event-stream", **headers}
            self._connection.http.request("GET", self._address.base_path + target, headers=sent)
            response = self._response = self._connection.http.getresponse()
            named = lower_case(response)
            if response.status == 200 and named.get("content-type", "").startswith("text/event-stream"):
                # Members send the first event with the headers. A proxy may pass on only the headers.
                self._waited_seconds = max(0.0, SILENCE_SECONDS - timeout_seconds)
                return None
            return HttpResponse(response.status, named, response.read(MAX_RESPONSE_BYTES))
        except (OSError, ValueError, http.client.HTTPException) as problem:
            message = f"no response from {self._address} ({reason_of(problem)})."
            raise error_of("service_unavailable", message) from problem

    def read(self) -> list[SentEvent]:
        """Waits for the next piece and returns the events that it completes, which may be none.

        Raises:
            UnavailableError: the stream ended, broke, or was silent for too long.
            ValueError: this is not the stream of a registry.
        """
        began_at = clock.monotonic()
        self._connection.stream.deadline = began_at + SILENCE_SECONDS - self._waited_seconds
        try:
            piece = self._response.read1(65_536) if self._response else b""
        except (OSError, ValueError, http.client.HTTPException) as problem:
            raise error_of(
                "service_unavailable", f"the stream from {self._address} broke ({reason_of(problem)})."
            ) from problem
        if not piece:
            raise error_of("service_unavailable", f"{self._address} ended the stream.")
        events = self._parser.take(piece)
        self._waited_seconds = 0.0 if events else self._waited_seconds + clock.monotonic() - began_at
        return events

    def abort(self) -> None:
        """Wakes the thread that reads."""
        if self._connection.stream.is_inherited:
            return  # a shutdown would also end the stream of the parent process
        raw = self._connection.stream.raw
        # The method of the plain socket: that of a TLS socket would drop the session while the other thread uses it.
        # `socket.socket` itself can be a class without this method, as eventlet replaces it.
        plain: Any = super(ssl.SSLSocket, raw) if isinstance(raw, ssl.SSLSocket) else raw
        try:
            plain.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass  # not connected any more

    def close(self) -> None:
        """Called by the thread that reads."""
        self._connection.close()
        if self._response is not None:
            self._response.close()

    def forget_after_fork(self) -> None:
        """Leaves the connection to the parent process. Touches no buffer: a thread of the parent may hold its lock."""
        if green.is_patched("socket"):
            return  # gevent can abort the process if a descriptor is closed while a greenlet waits for it
        descriptor = self._connection.stream.raw.detach()
        if descriptor >= 0:
            os.close(descriptor)
