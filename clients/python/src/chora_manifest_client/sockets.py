"""Connections that respect one deadline, from the name lookup to the last byte."""

import io
import os
import queue
import socket
import ssl
from contextlib import suppress
from typing import Any

from . import clock, fork_safety, green

#: What ``socket.getaddrinfo`` returns: family, type, protocol, canonical name, address.
type AddressInfo = tuple[Any, ...]

#: How long the result of a lookup is used if it came too late for a caller. If the first name server is down, each lookup
#: takes 5 s, which is longer than any attempt.
LATE_RESULT_SECONDS = 30.0

type _Key = tuple[int, str, int]

# The key contains the process id, because a forked child has no thread that finishes its parent's lookups.
_lookups: dict[_Key, _Lookup] = {}


class TimedSocket:
    """As much of a socket as http.client needs, with one deadline for all that is sent and received.

    The timeout of a socket starts again with each byte, so a server that sends one byte now and then could block for hours.
    """

    def __init__(self, raw: socket.socket, pid: int | None = None) -> None:
        """``pid`` is the process that began to connect, by default this one."""
        self.raw = raw
        self._pid = pid or os.getpid()
        self.deadline = 0.0  #: on the monotonic clock, in seconds

    @property
    def is_inherited(self) -> bool:
        """Whether the connection belongs to a parent of this process."""
        return self._pid != os.getpid()

    def limit(self) -> None:
        """Gives the next operation the time that is left. Raises ``TimeoutError`` if there is none."""
        fork_safety.check()
        if self.is_inherited:
            raise ConnectionResetError("the connection belongs to the parent of this forked process")
        self.raw.settimeout(_left_seconds(self.deadline))

    def sendall(self, data: Any) -> None:
        self.limit()
        self.raw.sendall(data)

    def makefile(self, mode: str, *_: Any) -> io.BufferedReader:
        return io.BufferedReader(_TimedReader(self))

    def close(self) -> None:
        self.raw.close()


class _TimedReader(io.RawIOBase):
    def __init__(self, timed: TimedSocket) -> None:
        self._timed = timed
        # Keeps the socket open while a response is read, although http.client may have closed the connection.
        self._stream = timed.raw.makefile("rb", buffering=0)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        self._timed.limit()
        if green.is_patched("socket"):
            return self._read_in_greenlet(buffer)
        return self._stream.readinto(buffer) or 0

    def _read_in_greenlet(self, buffer: Any) -> int:
        """Waits and reads in separate steps. A greenlet that wakes up in a forked child must not take the parent's data."""
        timed = self._timed
        while True:
            timed.raw.settimeout(0.0)
            with suppress(ssl.SSLWantReadError):
                if (size_bytes := self._stream.readinto(buffer)) is not None:
                    return size_bytes
            with suppress(TimeoutError):
                green.wait_readable(timed.raw.fileno(), _left_seconds(timed.deadline))
            timed.limit()

    def close(self) -> None:
        self._stream.close()
        super().close()


def connect(found: list[AddressInfo], deadline: float) -> socket.socket:
    """Opens a TCP connection to the first of these addresses that accepts one.

    Args:
        found: see ``look_up``.
        deadline: on the monotonic clock, in seconds.

    Raises:
        OSError: no address accepts, or the time is over (``TimeoutError``).
    """
    problem = OSError("the name has no address")
    for position, (family, kind, protocol, _, address) in enumerate(found):
        left_seconds = _left_seconds(deadline)
        try:
            stream = socket.socket(family, kind, protocol)
        except OSError as unsupported:  # a name can have an IPv6 address on a system without IPv6
            problem = unsupported if position == 0 else problem
            continue
        try:
            # An address that does not respond leaves half of the time to the next ones.
            stream.settimeout(left_seconds if position == len(found) - 1 else left_seconds / 2)
            stream.connect(address)
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return stream
        except OSError as refused:
            stream.close()
            problem = refused
        except BaseException:
            stream.close()
            raise
    raise problem


def _left_seconds(deadline: float) -> float:
    left_seconds = deadline - clock.monotonic()
    if left_seconds <= 0:
        raise TimeoutError("timed out")
    return left_seconds


def look_up(host: str, port: int, deadline: float) -> list[AddressInfo]:
    """The addresses of a host.

    Args:
        deadline: on the monotonic clock, in seconds.

    Raises:
        OSError: the name is unknown, or the time is over (``TimeoutError``).
    """
    try:
        return _getaddrinfo(host, port, socket.AI_NUMERICHOST)
    except (OSError, UnicodeError):
        pass  # a name
    # The system's lookup has no timeout, so it runs in a thread. Calls that need the same name share one lookup: a name
    # server that does not respond must not cause many threads.
    own = _Lookup(host, port)
    earlier = _lookups.get(own.key)
    if earlier is not None and clock.monotonic() - earlier.ended_at >= LATE_RESULT_SECONDS:
        _lookups.pop(own.key, None)
    lookup = _lookups.setdefault(own.key, own)
    if lookup is own:
        try:
            fork_safety.daemon_thread(own.run, "manifest-lookup").start()
        except RuntimeError:
            own.run()  # the interpreter is shutting down and starts no more threads
    outcome = lookup.wait(_left_seconds(deadline))
    if outcome is None:
        raise TimeoutError(f"timed out while looking up {host}")
    if isinstance(outcome, Exception):
        raise OSError(f"cannot look up {host}: {getattr(outcome, 'strerror', None) or outcome}") from outcome
    return outcome


def _getaddrinfo(host: str, port: int, flags: int = 0) -> list[AddressInfo]:
    return list(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=flags))


class _Lookup:
    """One lookup and its callers. It has no locks, because a signal handler may start a call in the middle of it."""

    def __init__(self, host: str, port: int) -> None:
        self.key: _Key = (os.getpid(), host, port)
        self._bells: list[queue.SimpleQueue[None]] = []
        self._outcome: list[AddressInfo] | Exception | None = None
        self._is_late = False
        self.ended_at = float("inf")

    def run(self) -> None:
        _, host, port = self.key
        try:
            self._outcome = _getaddrinfo(host, port)
        except Exception as problem:  # OSError for unknown names, UnicodeError for impossible ones
            self._outcome = problem
        finally:
            self.ended_at = clock.monotonic()
            if not (self._is_late and isinstance(self._outcome, list)):
                _lookups.pop(self.key, None)
        for bell in self._bells:
            bell.put(None)

    def wait(self, seconds: float) -> list[AddressInfo] | Exception | None:
        """The outcome, or ``None`` if there is none in time."""
        bell: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._bells.append(bell)
        if self._outcome is None:
            try:
                bell.get(timeout=seconds)
            except queue.Empty:
                self._is_late = True
        return self._outcome
