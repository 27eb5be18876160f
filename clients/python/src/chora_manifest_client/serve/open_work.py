"""Says what a stop waits for."""

from __future__ import annotations

import enum
import math
import time
from typing import Hashable, Set, Tuple

#: A stream has this time to react to each step of the stop.
REACTION_SECONDS = 1.0

#: A stream of events that has sent nothing for this time is taken to wait for ever.
_SILENT_SECONDS = 3.0

#: A stream of events that still sends may need what the clean-up closes. But it may also never end, and a supervisor may not
#: wait for the whole grace. So the clean-up waits for such streams only for this share of the grace.
_SHARE_OF_SENDING_STREAMS = 1 / 5


class Work(enum.Enum):
    """The kind of an open request."""

    #: The stop waits for it. If it outlasts the grace, the stop has failed.
    REQUEST = enum.auto()
    #: It has an end, as the events of a POST do. The stop waits for it, and cuts it off when the grace is over.
    FINITE_STREAM = enum.auto()
    #: A WebSocket, the events of a GET, or the body of a refused request. The stop ends it after all other work.
    ENDLESS_STREAM = enum.auto()
    #: The events of a GET while they are still being sent, unless they are a live feed.
    #: They may well have an end, so they can use the grace.
    SENDING_STREAM = enum.auto()


STREAMS = (Work.FINITE_STREAM, Work.ENDLESS_STREAM, Work.SENDING_STREAM)


class Grace:
    """The time that a stop may take."""

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self._began_at = math.inf

    def begin(self) -> None:
        """Only the first call has an effect."""
        self._began_at = min(self._began_at, time.monotonic())

    @property
    def is_over(self) -> bool:
        return time.monotonic() - self._began_at >= self.seconds

    @property
    def oldest_stream_at(self) -> float:
        """A stream that began before this time can show that its URL is a live feed, because it has outlasted a grace."""
        return min(self._began_at, time.monotonic()) - self.seconds

    @property
    def awaited_work(self) -> Tuple[Work, ...]:
        """The kinds of work for which the program's clean-up waits now."""
        is_due = time.monotonic() - self._began_at >= self.seconds * _SHARE_OF_SENDING_STREAMS
        return (Work.REQUEST, Work.FINITE_STREAM) if is_due else (Work.REQUEST, Work.FINITE_STREAM, Work.SENDING_STREAM)


class OpenWork:
    """An open request or connection."""

    def __init__(self, work: Work = Work.REQUEST) -> None:
        self.work = work
        #: The path and the query of the request.
        self.url: Tuple[str, Hashable] = "", None
        self.arrived_at = time.monotonic()
        self.has_lost_caller = False
        self._sent_at = -math.inf

    def note_event(self) -> None:
        """Call this when a stream of events sends something."""
        self._sent_at = time.monotonic()

    @property
    def has_sent_events(self) -> bool:
        return self.work is Work.ENDLESS_STREAM and self._sent_at >= self.arrived_at

    @property
    def is_sending(self) -> bool:
        return self.work is Work.ENDLESS_STREAM and time.monotonic() - self._sent_at < _SILENT_SECONDS

    def present_work(self, feeds: Set[Hashable]) -> Work:
        return Work.SENDING_STREAM if self.is_sending and self.url not in feeds else self.work


def work_of(method: str, content_type: str) -> Work:
    """``content_type`` is that of the response."""
    if not content_type.strip().lower().startswith("text/event-stream"):
        return Work.REQUEST
    return Work.ENDLESS_STREAM if method == "GET" else Work.FINITE_STREAM
