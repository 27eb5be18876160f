"""Tells from an error whether the caller itself lacks something, which is no fault of the called instance."""

import errno
import re
import socket
import ssl
from collections.abc import Sequence

from .outcomes import Outcome, Shortage
from .target import Target

_SHORTAGES: dict[int | None, Shortage] = {
    errno.EMFILE: "descriptors",
    errno.ENFILE: "descriptors",
    errno.EADDRNOTAVAIL: "ports",
    errno.EADDRINUSE: "ports",
    errno.ENOMEM: "memory",
    errno.ENOBUFS: "memory",
}

_ADVICE: dict[Outcome, str] = {
    "descriptors": "has no file descriptors left. Look for files or connections that it never closes, or raise its limit",
    "ports": "has no local ports left. Reuse connections, or widen the range of local ports",
    "memory": "gets no memory for a connection. Free some memory on its host, or raise its limit",
}

_IPV4_HOST = re.compile(r"[\d.]+(?::\d+)?")


def shortage_among(causes: Sequence[BaseException], target: Target) -> Shortage | None:
    """``causes`` are an error and all that it wraps."""
    return next(filter(None, (_shortage_of(each, target) for each in causes if isinstance(each, OSError))), None)


def describe_shortage(shortage: Outcome, target: Target, error: BaseException) -> str:
    return f"The call to {target.record['name']} was not sent, because this process {_ADVICE[shortage]}. ({error})"


def _shortage_of(error: OSError, target: Target) -> Shortage | None:
    # These errors have codes of the TLS library.
    if isinstance(error, ssl.SSLError):
        return None
    # A resolver that cannot open its files reports an unknown name.
    if isinstance(error, socket.gaierror):
        return "memory" if error.errno == socket.EAI_MEMORY else _SHORTAGES.get(_try_socket(socket.AF_INET))
    # A host without IPv6 reports the same code for such an address as one without free ports. A name can have one too.
    if error.errno == errno.EADDRNOTAVAIL and not _IPV4_HOST.fullmatch(target.host):
        if _try_socket(socket.AF_INET6, "::1") is not None:
            return None
    return _SHORTAGES.get(error.errno)


def _try_socket(family: int, host: str = "") -> int | None:
    """Opens a UDP socket, binds it to ``host`` if there is one, and closes it. Returns the code of the error, if any."""
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            if host:
                probe.bind((host, 0))
    except OSError as error:
        return error.errno
    return None
