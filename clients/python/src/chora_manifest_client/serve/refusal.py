"""Decides which requests are meant for another service or environment."""

from collections.abc import Iterable

from ..served_as import REFUSAL_HEADER, is_mark

#: Closing a connection with an unread body resets it, and the caller could lose the refusal. So the server discards the
#: body, for at most this time.
DISCARD_SECONDS = 30.0


def refusal_headers(own_mark: str, requested: Iterable[str]) -> list[tuple[str, str]] | None:
    """Returns the headers of the refusal, or ``None`` if the request is accepted."""
    for mark in (each.strip() for each in requested):
        if mark != own_mark:
            return [("content-length", "0"), ("connection", "close"), *([(REFUSAL_HEADER, mark)] if is_mark(mark) else [])]
    return None
