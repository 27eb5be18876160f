"""HTTP connections to one member, kept open between requests and shared by all threads."""

import functools
import http.client
import os
import select
import socket
import ssl
import zlib
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from . import clock, fork_safety
from .address import Address
from .ca_file import CaFile, Trust
from .sockets import TimedSocket, connect, look_up

#: Open connections that wait for the next request; more are closed after use.
MAX_IDLE = 8

#: Shorter than the time for which servers and proxies commonly keep an idle connection.
MAX_IDLE_SECONDS = 50.0

#: From the name lookup to the end of the TLS handshake. A healthy member accepts a connection within a round trip.
MAX_CONNECT_SECONDS = 2.0

#: Codes of OpenSSL: the certificate is for another host name or IP address; no trusted CA has signed it.
_OTHER_NAME = (62, 64)
_UNTRUSTED = (2, 7, 18, 19, 20, 21)

#: As in the TypeScript client. All instances of a service come in one response, with up to 10 KB each.
MAX_RESPONSE_BYTES = 128 * 1024 * 1024


@dataclass(frozen=True)
class HttpResponse:
    """Header names are in lower case."""

    status: int
    headers: Mapping[str, str]
    body: bytes


class NotSentError(Exception):
    """The request cannot have reached the member."""


class NoResponseError(Exception):
    """The request may have reached the member, and no complete response came back."""


class NotHttpError(Exception):
    """The server is something else than a member."""


class StaleConnectionError(Exception):
    """The member closed a connection that was open since an earlier request. It may have received this one."""


@dataclass(frozen=True)
class Connection:
    """An open connection. It holds the socket, because http.client drops it when a member announces to close."""

    http: http.client.HTTPConnection
    stream: TimedSocket
    #: The IP address and port of the member.
    peer: Any
    idle_since: float = 0.0

    def close(self) -> None:
        self.http.close()
        self.stream.close()


class Connections:
    """Gives each connection to one request at a time.

    It is thread safe without a lock: operations of ``deque`` are atomic. A forked child, or a signal handler that
    interrupts a call, could wait for a lock forever.
    """

    def __init__(self, address: Address, trust: Trust = None) -> None:
        self._address = address
        self._trust = trust
        self._idle: deque[Connection] = deque()
        self._is_closed = False
        #: The peer that did not respond to the latest request, if any.
        self._avoided: Any = None

    def exchange(
        self,
        method: str,
        target: str,
        headers: Mapping[str, str],
        body: bytes | None,
        limit_seconds: float,
    ) -> HttpResponse:
        """Sends one request and reads the whole response within this time.

        Raises:
            NotSentError, NoResponseError, NotHttpError, StaleConnectionError
        """
        deadline = clock.monotonic() + limit_seconds
        kept = self._take()
        connection = kept or self.open(limit_seconds)
        keep = False
        try:
            connection.stream.deadline = deadline
            connection.http.request(method, self._address.base_path + target, body=body, headers=dict(headers))
            response = connection.http.getresponse()
            content = _read_all(response)
            keep = not response.will_close
            return HttpResponse(response.status, lower_case(response), content)
        except (http.client.RemoteDisconnected, BrokenPipeError, ConnectionResetError) as problem:
            if kept is not None:
                raise StaleConnectionError() from problem
            raise NoResponseError(f"{self._address} closed the connection without a response") from problem
        except http.client.BadStatusLine as problem:
            raise NotHttpError(f"no response from {self._address} ({reason_of(problem)})") from problem
        except (OSError, EOFError, zlib.error, http.client.HTTPException) as problem:
            self.avoid(connection)
            if kept is not None:
                # Load balancers and firewalls forget idle connections without closing them, and often all at once.
                self._close_idle()
            raise NoResponseError(f"no response from {self._address} ({reason_of(problem)})") from problem
        finally:
            # Also after KeyboardInterrupt: the next request must not receive the rest of this response.
            if keep:
                self._give_back(connection)
            else:
                connection.close()

    def open(self, limit_seconds: float) -> Connection:
        """Opens a connection that the caller closes.

        Raises:
            NotSentError: it could not be opened in time.
        """
        deadline = clock.monotonic() + min(MAX_CONNECT_SECONDS, limit_seconds)
        if self._is_closed:
            raise NotSentError(f"the connections to {self._address} are closed")
        address, pid = self._address, os.getpid()
        try:
            found = look_up(address.host, address.port, deadline)
            # The name of a headless service in Kubernetes has the addresses of all members.
            stream = connect(sorted(found, key=lambda each: bool(each[4] == self._avoided)), deadline)
        except OSError as problem:
            raise NotSentError(f"cannot connect to {address} ({reason_of(problem)})") from problem
        fork_safety.check()
        connection = http.client.HTTPConnection(address.host, address.port)
        try:
            peer = stream.getpeername()
            if address.scheme == "https":
                connection.default_port = http.client.HTTPS_PORT
                stream.settimeout(max(0.001, deadline - clock.monotonic()))
                stream = self._tls().wrap_socket(stream, server_hostname=address.host)
        except (OSError, ValueError) as problem:
            stream.close()
            raise NotSentError(f"cannot connect to {address} ({reason_of(problem)})") from problem
        except BaseException:
            stream.close()
            raise
        timed = TimedSocket(stream, pid)
        connection.sock = timed
        return Connection(connection, timed, peer)

    def _tls(self) -> ssl.SSLContext:
        return self._trust.context() if isinstance(self._trust, CaFile) else self._trust or _default_tls()

    def avoid(self, silent: Connection) -> None:
        """The next connection goes to another IP address of the host, if it has one."""
        self._avoided = silent.peer

    def close(self) -> None:
        """Closes idle connections now, and the others when their request ends."""
        self._is_closed = True
        self._close_idle()

    def forget_after_fork(self) -> None:
        """Called in a forked child, which must not use connections of its parent."""
        self._close_idle()

    def _close_idle(self) -> None:
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return
            connection.close()

    def _take(self) -> Connection | None:
        while True:
            try:
                kept = self._idle.pop()
            except IndexError:
                return None
            if isinstance(self._trust, CaFile) and getattr(kept.stream.raw, "context", None) not in (None, self._tls()):
                kept.close()  # its certificate may no longer be trusted
                continue
            if clock.monotonic() - kept.idle_since < MAX_IDLE_SECONDS and not _is_readable(kept.stream.raw):
                return kept
            kept.close()

    def _give_back(self, connection: Connection) -> None:
        if len(self._idle) >= MAX_IDLE:
            connection.close()
            return
        self._idle.append(replace(connection, idle_since=clock.monotonic()))
        if self._is_closed:
            self._close_idle()


@functools.lru_cache(maxsize=1)
def _default_tls() -> ssl.SSLContext:
    # Reading the certificates of the system takes tens of milliseconds.
    return ssl.create_default_context()


def lower_case(response: http.client.HTTPResponse) -> Mapping[str, str]:
    """The headers of a response."""
    return {key.lower(): value for key, value in response.getheaders()}


def _read_all(response: http.client.HTTPResponse) -> bytes:
    pieces: list[bytes] = []
    size_bytes = 0
    while response.length != 0 and not response.isclosed():
        piece = response.read1(65_536)
        if not piece:
            break
        size_bytes += len(piece)
        if size_bytes > MAX_RESPONSE_BYTES:
            raise http.client.HTTPException(f"response of more than {MAX_RESPONSE_BYTES} bytes")
        pieces.append(piece)
    if response.length:
        raise http.client.IncompleteRead(b"", response.length)
    response.read()  # lets http.client use the connection again
    body = b"".join(pieces)
    return _decompress(body) if response.getheader("content-encoding") == "gzip" else body


def _decompress(body: bytes) -> bytes:
    # A small response can contain gigabytes.
    decompressor = zlib.decompressobj(16 + zlib.MAX_WBITS)
    text = decompressor.decompress(body, MAX_RESPONSE_BYTES)
    if decompressor.unconsumed_tail or not decompressor.eof:
        raise http.client.HTTPException(f"compressed response that is incomplete or has more than {MAX_RESPONSE_BYTES} bytes")
    return text


def _is_readable(kept: socket.socket) -> bool:
    """Whether an idle connection has something to read, which can only be its end."""
    if hasattr(select, "poll"):
        poll = select.poll()
        poll.register(kept, select.POLLIN)
        return bool(poll.poll(0))
    return bool(select.select([kept], [], [], 0)[0])


def reason_of(problem: Exception) -> str:
    """Why a connection failed, in a few words."""
    if isinstance(problem, TimeoutError):
        return "timed out"
    if isinstance(problem, ssl.SSLError) and problem.reason == "WRONG_VERSION_NUMBER":
        return "it does not use TLS: try http:// instead of https://"
    if isinstance(problem, ssl.SSLCertVerificationError):
        code = getattr(problem, "verify_code", None)
        if code in _OTHER_NAME:
            return "its certificate is for other names: add this one to --allowed-hosts of the member"
        if code in _UNTRUSTED:
            advice = 'set MANIFEST_CA_FILE or ca_file to a file with its CA, which "chora-manifest ca" prints'
            return f"its certificate is not trusted, CERTIFICATE_VERIFY_FAILED: {advice}"
    if isinstance(problem, OSError) and problem.strerror:
        return problem.strerror
    if isinstance(problem, http.client.BadStatusLine):
        return "it does not speak HTTP/1.1. It may be the gRPC port; REST has port 8500 by default"
    return str(problem) or type(problem).__name__
