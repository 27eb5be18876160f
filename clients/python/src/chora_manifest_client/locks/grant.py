"""The time for which a client may act as the holder of a lock, or as a leader.

The registry counts a lease from the moment at which a renewal arrives. The client counts from the earlier moment at which it
sent that renewal, and gives up before the whole lease is over. So a holder stops before the next one can begin.
"""

import math
import os
from collections.abc import Callable

from ..errors import LockLostError
from .latch import Latch

#: A holder renews after this share of its lease, which leaves time to try several members.
RENEWAL_SHARE = 1 / 3

#: A holder gives up after this share of its lease. The rest is for stopping its work, and for clocks of different speed.
HOLDING_SHARE = 0.8

#: A release may take this long. Programs that end have little time, and the lease ends by itself.
MAX_RELEASE_SECONDS = 3.0

#: A renewal that has failed is repeated after this time.
RETRY_SECONDS = 0.1


class Grant:
    """A grant that has ended never holds again. It is thread safe without a lock, even in signal handlers."""

    def __init__(
        self, label: str, fencing_token: int, ttl_seconds: float, sent_at: float, monotonic: Callable[[], float]
    ) -> None:
        """``sent_at`` is the time on the clock ``monotonic`` at which the last acknowledged renewal was sent."""
        self.fencing_token = fencing_token
        self._label = label
        self._ttl_seconds = ttl_seconds
        self._sent_at = sent_at
        self._monotonic = monotonic
        self._pid = os.getpid()
        self._reasons: list[str] = []
        self._ended = Latch()

    @property
    def held(self) -> bool:
        """Whether the program may still act. It reads the clock, so it is right even just after the process was paused."""
        if self._pid != os.getpid():
            self.end("it belongs to the parent of this forked process")
        elif not self._reasons and self.left_seconds <= 0:
            self.end(f"the registry confirmed no renewal for {self._ttl_seconds * HOLDING_SHARE:g} s")
        return not self._reasons

    @property
    def left_seconds(self) -> float:
        """The time until the grant ends, unless it is renewed."""
        return self._sent_at + self._ttl_seconds * HOLDING_SHARE - self._monotonic()

    @property
    def seconds_to_renewal(self) -> float:
        """The time until the next renewal is due. It is negative if the renewal is overdue."""
        return self._sent_at + self._ttl_seconds * RENEWAL_SHARE - self._monotonic()

    @property
    def error(self) -> LockLostError | None:
        """The error that names why the grant has ended, or ``None`` while it holds."""
        if self.held:
            return None
        message = f"This process no longer has {self._label}: {self._reasons[0]}."
        return LockLostError("lock_lost", message, details={"fencing_token": self.fencing_token})

    def check(self) -> None:
        """Raises ``LockLostError`` if the grant has ended."""
        if error := self.error:
            raise error

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the grant ends, but at most ``timeout`` seconds. Returns whether it has ended."""
        deadline = self._deadline_of(timeout)
        while self.held and (seconds := deadline - self._monotonic()) > 0:
            self._ended.wait(min(seconds, self.left_seconds))
        return not self.held

    async def wait_lost_async(self, timeout: float | None = None) -> bool:
        """See ``wait_lost``."""
        deadline = self._deadline_of(timeout)
        while self.held and (seconds := deadline - self._monotonic()) > 0:
            await self._ended.wait_async(min(seconds, self.left_seconds))
        return not self.held

    def _deadline_of(self, timeout: float | None) -> float:
        return math.inf if timeout is None else self._monotonic() + timeout

    def extend(self, sent_at: float) -> None:
        """Notes an acknowledged renewal. A response that arrives after the deadline does not revive the grant."""
        if self.held:
            self._sent_at = max(self._sent_at, sent_at)

    def end(self, reason: str) -> None:
        """Ends the grant. The first reason stays."""
        if not self._reasons:
            self._reasons.append(reason)
            # In a forked child, the latch's listeners would wake the event loop of the parent.
            if self._pid == os.getpid():
                self._ended.set()
