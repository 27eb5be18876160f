"""Notices when the caller's own event loop was blocked, so that no instance is blamed for the lost time."""

import asyncio
import collections
import contextvars
import threading

from .call import Call
from .outcomes import Outcome

_TICK_SECONDS = 0.1

#: A tick that is late by less than this shows only a busy loop.
_MIN_STALL_SECONDS = 0.2

#: A stall explains a failure if it has taken this share of the time from its begin until the failure.
_MIN_SHARE = 0.25

_REMEMBERED_STALLS = 8


class StallDetector:
    """One timer runs for all calls of a loop, and only while a call is open."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._open_calls = 0
        self._next_tick_at: float | None = None
        self._stalls: collections.deque[tuple[float, float]] = collections.deque(maxlen=_REMEMBERED_STALLS)

    def enter(self) -> None:
        """Begins to watch for a call, which must ``leave`` when it ends."""
        self._open_calls += 1
        if self._next_tick_at is None:
            self._schedule()

    def leave(self) -> None:
        self._open_calls -= 1

    def repeats_after(self, call: Call, outcome: Outcome, began_at: float) -> bool:
        """Works like ``Call.repeats_after`` for an attempt without a response. ``began_at`` is a time of the loop."""
        now = self.loop.time()
        # The tick that is due may not have run yet.
        for start, end in (*self._stalls, (self._next_tick_at or now, now)):
            start = max(start, began_at)
            if end - start >= max(_MIN_STALL_SECONDS, _MIN_SHARE * (now - start)):
                return call.repeats_after_stall(outcome)
        return call.repeats_after(outcome)

    def _schedule(self) -> None:
        due_at = self._next_tick_at = self.loop.time() + _TICK_SECONDS
        # The timer outlives the call, and must not keep its context variables.
        self.loop.call_at(due_at, self._tick, due_at, context=contextvars.Context())

    def _tick(self, due_at: float) -> None:
        now = self.loop.time()
        if now - due_at >= _MIN_STALL_SECONDS:
            self._stalls.append((due_at, now))
        self._next_tick_at = None
        if self._open_calls:
            self._schedule()


_of_thread = threading.local()


def get_stall_detector() -> StallDetector:
    """Returns the detector of the running loop."""
    loop = asyncio.get_running_loop()
    detector: StallDetector | None = getattr(_of_thread, "detector", None)
    if detector is None or detector.loop is not loop:
        detector = _of_thread.detector = StallDetector(loop)
    return detector
