"""Decides how long a server works after its deregistration, because callers learn of the deregistration late."""

import math
import time
from collections.abc import Callable

from ..exit_handlers import PROPAGATION_SECONDS

#: A server that had a request within this time before its deregistration, or since, waits for a pause of this length.
_BUSY_SECONDS = 1.0
_MAX_SECONDS = 5.0


class Arrivals:
    """Knows when the last request arrived."""

    def __init__(self) -> None:
        self._last = -math.inf
        #: Responses close their connections from now on, so that no request is sent on a connection that is closing.
        self.is_stopping = False

    def note(self) -> None:
        self._last = time.monotonic()

    def wait_for_quiet(self, grace: float, catch_up: Callable[[float], None]) -> None:
        """``catch_up`` waits, at most for the given seconds, until a busy server has noticed the requests that wait."""
        self.is_stopping = True
        began = time.monotonic()
        limit = began + min(_MAX_SECONDS, grace / 3)

        def remaining() -> float:
            quiet = _BUSY_SECONDS if self._last > began - _BUSY_SECONDS else PROPAGATION_SECONDS
            return min(limit, max(began, self._last) + quiet) - time.monotonic()

        while (seconds := remaining()) > 0:
            time.sleep(seconds)
            catch_up(max(0.0, limit - time.monotonic()))
