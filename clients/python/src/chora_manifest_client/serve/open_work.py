"""Says what a stop waits for."""

from __future__ import annotations

import enum

#: A stream has this time to react to each step of the stop.
REACTION_SECONDS = 1.0


class Work(enum.Enum):
    """The kind of an open request."""

    #: The stop waits for it. If it outlasts the grace, the stop has failed.
    REQUEST = enum.auto()
    #: It has an end, as the events of a POST do. The stop waits for it, and cuts it off when the grace is over.
    FINITE_STREAM = enum.auto()
    #: A WebSocket, the events of a GET, or the body of a refused request. The stop ends it after all other work.
    ENDLESS_STREAM = enum.auto()


def work_of(method: str, content_type: str) -> Work:
    """``content_type`` is that of the response."""
    if not content_type.strip().lower().startswith("text/event-stream"):
        return Work.REQUEST
    return Work.ENDLESS_STREAM if method == "GET" else Work.FINITE_STREAM
