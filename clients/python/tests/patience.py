"""The one limit of real time for the tests, and the ways to wait within it."""

import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

#: How long a test waits for a condition. Only a test that fails waits so long.
PATIENCE_SECONDS = 60.0


def await_that(condition: Callable[[], object], what: str = "the condition is met") -> None:
    """Raises ``AssertionError`` if the condition is not met in time. The pauses grow, so a long wait costs little CPU time."""
    deadline, pause_seconds = time.monotonic() + PATIENCE_SECONDS, 0.001
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"waited in vain until {what}")
        time.sleep(pause_seconds)
        pause_seconds = min(0.05, pause_seconds * 1.3)


@contextmanager
def in_time() -> Iterator[None]:
    """Interrupts a block of the main thread that hangs."""

    def fail(*_: object) -> None:
        raise AssertionError("the block did not end")

    before = signal.signal(signal.SIGALRM, fail)
    signal.setitimer(signal.ITIMER_REAL, PATIENCE_SECONDS)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)
