"""What the adapters need to classify the errors and responses of their libraries, and to raise errors of their own."""

import ssl
from collections.abc import Mapping
from typing import Any

from ..errors import ServiceNotFoundError
from ..served_as import REFUSAL_HEADER, REFUSAL_STATUS
from .outcomes import Outcome
from .shortages import shortage_among
from .target import Target


class _MessageOnly(Exception):
    """Gives the library's class only the message, because that class takes no error code."""

    def __init__(self, error_code: str, message: str) -> None:
        super().__init__(message)
        self.args = (error_code, message)


class NoInstanceError(ServiceNotFoundError, _MessageOnly):
    """Each adapter combines this class with the connection error of its library, which must be the later base."""


def classify_response(target: Target, status: int, headers: Mapping[str, Any]) -> Outcome:
    is_refusal = status == REFUSAL_STATUS and target.mark is not None and headers.get(REFUSAL_HEADER) == target.mark
    return "misdirected" if is_refusal else status


def describe_refusal(target: Target) -> str:
    return (
        f"The server at {target.host} has refused a call for {target.mark}, because another service has that address now. "
        "No program has seen the request, so it is safe to send it again."
    )


def classify_failed_connect(error: BaseException, target: Target) -> Outcome:
    """A connection that merely ends during the handshake says nothing about the certificate."""
    causes = list_causes(error)
    is_tls = any(isinstance(each, ssl.SSLError) and not isinstance(each, _CLOSED) for each in causes)
    return "certificate" if is_tls else shortage_among(causes, target) or "connection"


def classify_broken_connection(error: BaseException, target: Target) -> Outcome:
    """A shortage blames no instance. But the request may have been sent, so the call ends."""
    return "cancelled" if shortage_among(list_causes(error), target) else "reset"


_CLOSED = (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError)


def list_causes(error: BaseException) -> list[BaseException]:
    """Returns the error and all that it wraps. ``__context__`` is left out, because it can be any error of the program."""
    causes = [error]
    for cause in causes:
        for each in (cause.__cause__, getattr(cause, "reason", None), *getattr(cause, "exceptions", ()), *cause.args):
            if isinstance(each, BaseException) and each not in causes:
                causes.append(each)
    return causes
