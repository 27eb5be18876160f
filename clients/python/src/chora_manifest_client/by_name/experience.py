"""When an instance is paused."""

from __future__ import annotations

from typing import Callable, Literal

#: How an attempt has ended:
#:
#: - ``worked``: the instance has responded with a status other than 502, 503 and 504
#: - ``unreached``: no connection was made, so the instance has not seen the request
#: - ``failed``: the instance may have seen the request
#: - ``cancelled``: the caller has given up or made a mistake, which says nothing about the instance
Outcome = Literal["worked", "unreached", "failed", "cancelled"]

_FAILURES_BEFORE_PAUSE = 3
_FIRST_PAUSE_SECONDS = 1.0
_LONGEST_PAUSE_SECONDS = 30.0


def outcome_of_status(status: int) -> Outcome:
    """The status 500 is no failure of the instance, because one bad request could then pause all instances."""
    return "failed" if 502 <= status <= 504 else "worked"


class Experience:
    """What the calls of this process have shown about one registration of an instance."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self.open_calls = 0
        #: Whether the instance was paused, and no call has worked since.
        self.is_doubted = False
        self._monotonic = monotonic
        self._failures_in_a_row = 0
        self._pause_seconds = self._paused_until = 0.0

    def is_available(self) -> bool:
        """After a pause, one call at a time tests whether the instance works again."""
        return not self.is_doubted or (self.open_calls == 0 and self._monotonic() >= self._paused_until)

    def end(self, outcome: Outcome) -> None:
        self.open_calls -= 1
        if outcome == "worked":
            self._failures_in_a_row = 0
            self.is_doubted = False
        elif outcome == "cancelled":
            return
        elif not self.is_doubted:
            self._failures_in_a_row += 1
            if outcome == "unreached" or self._failures_in_a_row >= _FAILURES_BEFORE_PAUSE:
                self._pause(_FIRST_PAUSE_SECONDS)
        # Calls that fail together, as at a crash, lengthen the pause only once.
        elif self._monotonic() >= self._paused_until:
            self._pause(min(_LONGEST_PAUSE_SECONDS, 2 * self._pause_seconds))

    def _pause(self, seconds: float) -> None:
        self.is_doubted = True
        self._pause_seconds = seconds
        self._paused_until = self._monotonic() + seconds
