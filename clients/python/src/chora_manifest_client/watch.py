"""Changes of the registry, over whichever members work."""

import logging
import queue
import weakref
from collections import deque
from collections.abc import Callable, Iterator
from types import TracebackType

from . import fork_safety
from .address import Address
from .errors import ManifestError, ValidationError, error_of, is_foreign
from .event_stream import EventStream
from .filters import matches_nothing
from .member import Query, Request
from .members import KnownMember
from .registry_calls import RegistryCalls
from .watch_events import PROGRESS, EventOrder, KnownVisibility, RepeatedClusterEvents, WatchEvent

_logger = logging.getLogger("chora_manifest_client")


class Watch:
    """An endless iterator of events. ``ManifestClient.watch`` creates it.

    If a member stops, hangs or falls behind, the watch resumes after the last event at another member. No event is lost and
    none comes twice. A state (``initial``, or after ``compacted``) is delivered when it is complete.

    Entering a ``with`` block waits until the watch has begun: it delivers all changes from then on.
    One thread takes the events. ``close`` ends the watch from any thread and from signal handlers. In a forked child the watch
    continues with a connection of its own.

    Attributes:
        revision: everything through this revision was delivered; a later watch can begin there. ``None`` until the watch has
            begun, and with ``initial`` until ``synced``.
    """

    def __init__(
        self,
        calls: RegistryCalls,
        query: Query,
        initial: bool = False,
        from_revision: int | None = None,
        patience_seconds: float | None = None,
        on_interrupted: Callable[[Exception], None] | None = None,
        max_seconds: float = float("inf"),
        visibility: str | None = None,
    ) -> None:
        #: Limit for the client's timeout.
        self._max_seconds = max_seconds
        self._calls = calls
        self._query = query
        self._initial = initial
        self.revision = from_revision
        self._patience_seconds = patience_seconds
        self._on_interrupted = on_interrupted
        self._monotonic = calls.environment.monotonic
        self._ready: deque[WatchEvent] = deque()
        self._order = EventOrder()
        self._visibility = KnownVisibility(visibility)
        self._repetitions = RepeatedClusterEvents()
        self._known: KnownMember | None = None
        #: Addresses where something that does not know the path responded, such as a proxy without its member.
        self._foreign: set[Address] = set()
        self._stream: EventStream | None = None
        self._has_begun = False
        self._has_worked = False
        self._has_failed = False
        self._has_warned = False
        self._sent_at = self._monotonic()
        #: When the watch broke, while no member has continued it.
        self._lost_at: float | None = None
        self._is_connected = False
        self._is_closed = matches_nothing(query)
        # A queue and not an event, because a signal handler may interrupt any line.
        self._bell: queue.SimpleQueue[None] = queue.SimpleQueue()
        calls.closables[id(self)] = weakref.ref(self)
        fork_safety.watch(self)

    @property
    def is_connected(self) -> bool:
        """Whether a member is sending changes: from its first event or complete state, until the stream breaks."""
        fork_safety.check()
        return self._is_connected

    @property
    def is_closed(self) -> bool:
        """Whether the watch has ended."""
        return self._is_closed

    @property
    def has_ready(self) -> bool:
        """Whether an event has arrived that was not delivered yet."""
        return bool(self._ready)

    def __iter__(self) -> Iterator[WatchEvent]:
        return self

    def __next__(self) -> WatchEvent:
        """Waits for the next event.

        Raises:
            StopIteration: the watch or its client was closed.
            ManifestError: the registry rejects the watch, or no member could be reached for as long as ``patience`` allows.
        """
        while True:
            event = self.next_of_any_type()
            if event is None:
                raise StopIteration
            if event.type != PROGRESS:
                return event

    def next_of_any_type(self) -> WatchEvent | None:
        """Waits for the next event or ``progress``. Returns ``None`` if the watch was closed."""
        while not self._is_closed:
            if not self._ready:
                self._fill()
                continue
            # Removed last: a signal handler that raises an exception in between loses no event.
            event = self._ready[0]
            if event.revision is not None and event.type != "compacted":
                self.revision = event.revision
            self._ready.popleft()
            return event
        return None

    def close(self) -> None:
        """Ends the watch at once, from any thread. Whoever waits for an event gets none."""
        fork_safety.check()
        self._is_closed = True
        self._is_connected = False
        stream = self._stream
        if stream is not None:
            stream.abort()
        self._bell.put(None)

    def __enter__(self) -> Watch:
        try:
            while self._delivered() is None and not self._is_closed:
                self._fill()
            if self._ready and self._ready[0].type == PROGRESS:
                self.revision = self._ready[0].revision
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()
        self._drop_stream()

    def __del__(self) -> None:
        if hasattr(self, "_bell"):
            self._calls.closables.pop(id(self), None)
            self._drop_stream()

    def _delivered(self) -> int | None:
        """Everything through this revision was delivered, or is ready to be."""
        return self._ready[-1].revision if self._ready else self.revision

    def _fill(self) -> None:
        """Waits until something arrives or breaks."""
        fork_safety.check()
        try:
            if not self._has_begun:
                self._begin()
            stream = self._stream
            if stream is None or self._is_closed:
                return
            for sent in stream.read():
                delivered = self._delivered()
                events = self._visibility.take(self._order.take(sent, delivered), delivered)
                if events is None:
                    self._drop_stream()
                    return
                self._ready.extend(filter(self._repetitions.is_new, events))
                self._note_event()
        except (ManifestError, ValueError) as problem:
            self._interrupted(problem)
        except BaseException:
            self._drop_stream()
            raise

    def _begin(self) -> None:
        self._drop_stream()
        members = self._calls.members
        known = self._known = members.choose()
        # Like a call, a new watch tries once at once: the member may work again since an earlier call failed.
        if self._has_failed and known.failures > 0:
            self._sleep(min(members.rest_seconds(known), self._patience_left_seconds()))
        if self._is_closed:
            return
        self._sent_at = self._monotonic()
        self._visibility.is_unchecked = True
        request = Request("GET", "/v1/watch", self._query + self._position())
        self._calls.watch(known, request, self._opened, self._max_seconds)
        self._has_begun = True

    def _opened(self, stream: EventStream) -> None:
        self._stream = stream
        if self._is_closed:
            stream.abort()

    def _position(self) -> Query:
        # In the URL and not as Last-Event-ID: a proxy that drops a header must not make changes disappear.
        delivered = self._delivered()
        if delivered is not None and not self._visibility.needs_state:
            return (("from", str(delivered)),)
        return (("initial", "true"),) if self._initial or self._visibility.needs_state else ()

    def _note_event(self) -> None:
        self._lost_at = None
        self._has_worked = True
        self._has_warned = False
        was_connected, self._is_connected = self._is_connected, not (self._is_closed or self._order.is_holding_back)
        if self._known is not None and self._is_connected:
            if not was_connected:
                self._calls.members.worked(self._known)
            # A program that only watches needs the new addresses of members, too.
            self._calls.members.discover(self._known)

    def _interrupted(self, problem: Exception) -> None:
        known = self._known
        self._drop_stream()
        if self._calls.is_closed:
            self.close()
        if self._is_closed or known is None:
            return
        if isinstance(problem, ManifestError) and self._is_final(problem, known):
            self.close()
            raise problem
        self._has_failed = True
        members = self._calls.members
        members.failed(known, self._sent_at, problem if isinstance(problem, ManifestError) else None)
        # One warning for each outage: it can last for hours, with several attempts a second.
        is_new_outage = not self._has_warned and known.failures > 1 and members.all_failed()
        self._has_warned = self._has_warned or is_new_outage
        _logger.log(logging.WARNING if is_new_outage else logging.INFO, "the watch was interrupted: %s", problem)
        if self._on_interrupted is not None:
            self._on_interrupted(problem)
        self._lost_at = self._monotonic() if self._lost_at is None else self._lost_at
        if members.all_failed() and self._patience_left_seconds() == 0:
            self.close()
            raise error_of("service_unavailable", f"No member could be watched. Last error: {problem}") from problem

    def _patience_left_seconds(self) -> float:
        if self._patience_seconds is None or self._lost_at is None:
            return float("inf")
        return max(0.0, self._lost_at + self._patience_seconds - self._monotonic())

    def _is_final(self, error: ManifestError, known: KnownMember) -> bool:
        """Whether all members would respond in the same way. After a watch has worked, only its query can be wrong for good:
        a token can expire or be missing for a moment."""
        if is_foreign(error):
            self._foreign.add(known.address)
            if len(self._foreign) < self._calls.members.count:
                return False
        return isinstance(error, ValidationError) or (not error.retryable and not self._has_worked)

    def _sleep(self, seconds: float) -> None:
        try:
            self._bell.get(timeout=seconds)
        except queue.Empty:
            pass
        fork_safety.check()

    def _drop_stream(self) -> None:
        fork_safety.check()
        self._has_begun = False
        self._is_connected = False
        # An incomplete state is requested again.
        self._order = EventOrder()
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.close()

    def forget_after_fork(self) -> None:
        """Called in a forked child: the connection belongs to the parent."""
        self._bell = queue.SimpleQueue()
        self._order = EventOrder()
        self._has_begun = False
        self._is_connected = False
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.forget_after_fork()
