"""Says what a stop waits for."""

import enum
import math
import time
from collections.abc import Container, Hashable

#: A stream has this time to react to each step of the stop.
REACTION_SECONDS = 1.0

#: A GET stream of events may need what the clean-up closes. But it may also never end, and a supervisor may not
#: wait for the whole grace. So the clean-up waits for such streams only for this share of the grace.
_SHARE_OF_EVENT_STREAMS = 1 / 5


class Work(enum.Enum):
    """The kind of an open request."""

    #: The stop waits for it. If it outlasts the grace, the stop has failed.
    REQUEST = enum.auto()
    #: It has an end, as the events of a POST do. The stop waits for it, and cuts it off when the grace is over.
    FINITE_STREAM = enum.auto()
    #: A WebSocket, a live feed, or the body of a refused request. The stop ends it after all other work.
    ENDLESS_STREAM = enum.auto()
    #: The events of a GET. They may well have an end, even if they pause, so they can use the grace.
    #: ``Feeds`` finds those that count as an endless stream instead.
    EVENT_STREAM = enum.auto()


STREAMS = (Work.FINITE_STREAM, Work.ENDLESS_STREAM, Work.EVENT_STREAM)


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
        """A stream that began before this time can show that it is a live feed, because it has outlasted a grace."""
        return min(self._began_at, time.monotonic()) - self.seconds

    @property
    def has_clean_up_begun(self) -> bool:
        """Whether the clean-up has been due for so long that the streams could react to it."""
        return time.monotonic() - self._began_at >= self.seconds * _SHARE_OF_EVENT_STREAMS + REACTION_SECONDS

    @property
    def awaited_work(self) -> tuple[Work, ...]:
        """The kinds of work for which the program's clean-up waits now."""
        is_due = time.monotonic() - self._began_at >= self.seconds * _SHARE_OF_EVENT_STREAMS
        return (Work.REQUEST, Work.FINITE_STREAM) if is_due else (Work.REQUEST, Work.FINITE_STREAM, Work.EVENT_STREAM)


class OpenWork:
    """An open request or connection."""

    def __init__(self, work: Work = Work.REQUEST) -> None:
        self.work = work
        #: The path and the query of the request.
        self.url: tuple[str, Hashable] = "", None
        self.arrived_at = time.monotonic()
        self.has_lost_caller = False
        self.is_mcp_feed = False
        self.sent_at = -math.inf

    def note_headers(self, names: Container[str]) -> None:
        """The GET stream of an MCP client has only notifications, unless it resumes the response to an earlier request."""
        self.is_mcp_feed = ("mcp-session-id" in names or "mcp-protocol-version" in names) and "last-event-id" not in names

    def note_event(self) -> None:
        """Call this when a stream of events sends something."""
        self.sent_at = time.monotonic()

    @property
    def has_sent_events(self) -> bool:
        return self.work is Work.EVENT_STREAM and self.sent_at >= self.arrived_at

    def present_work(self, feeds: Container[OpenWork]) -> Work:
        return Work.ENDLESS_STREAM if self in feeds else self.work


def work_of(method: str, content_type: str) -> Work:
    """``content_type`` is that of the response."""
    if not content_type.strip().lower().startswith("text/event-stream"):
        return Work.REQUEST
    return Work.EVENT_STREAM if method == "GET" else Work.FINITE_STREAM
