"""When an instance is paused."""

from collections.abc import Callable

_FAILURES_BEFORE_PAUSE = 3
_FIRST_PAUSE_SECONDS = 1.0
_MAX_PAUSE_SECONDS = 30.0


class CircuitBreaker:
    """Pauses one registration of an instance for the calls of this process, with an exponential backoff."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        #: The number of attempts that have begun at the instance, and not ended.
        self.in_flight = 0
        #: Whether the instance has failed enough for a pause, and has not passed its tests since.
        self.is_tripped = False
        self._monotonic = monotonic
        self._failures_in_a_row = 0
        self._pause_seconds = self._paused_until = 0.0

    def is_paused(self) -> bool:
        return self._pause_seconds > 0 and self._monotonic() < self._paused_until

    def is_available(self) -> bool:
        """After a pause, the breaker is half open: one call at a time tests whether the instance works again."""
        return not self._pause_seconds or (self.in_flight == 0 and not self.is_paused())

    def reset(self) -> None:
        self._failures_in_a_row = 0
        self._pause_seconds = 0.0
        self.is_tripped = False

    def failed(self, is_improbable: bool, may_pause: bool) -> None:
        """Counts a failure that pauses the instance only if it repeats, or if it was a test.

        Args:
            is_improbable: whether the rate of failures at the instance's siblings does not explain those of the instance.
            may_pause: if this is false, a breaker that had no pause yet trips, but leaves the instance its calls.
        """
        self._failures_in_a_row += 1
        if self._failures_in_a_row >= _FAILURES_BEFORE_PAUSE and is_improbable:
            self.is_tripped = True
        if self.is_tripped and (may_pause or self._pause_seconds > 0):
            self.trip()

    def trip(self) -> None:
        """Calls that fail together, as at a crash, lengthen the pause only once."""
        if self.is_paused():
            return
        self._pause_seconds = min(_MAX_PAUSE_SECONDS, 2 * self._pause_seconds or _FIRST_PAUSE_SECONDS)
        self._paused_until = self._monotonic() + self._pause_seconds
        self.is_tripped = True
