"""An event that happens once, for threads, event loops and signal handlers."""

import asyncio
import queue
from collections.abc import Callable
from contextlib import suppress


class Latch:
    """Unlike ``threading.Event``, a latch has no lock, so a signal handler can set it while its own thread waits for it."""

    def __init__(self) -> None:
        self.is_set = False
        self._bell: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._listeners: list[Callable[[], None]] = []

    def set(self) -> None:
        """Wakes all who wait, now and later."""
        self.is_set = True
        self._bell.put(None)
        for listener in list(self._listeners):
            listener()

    def wait(self, seconds: float | None = None) -> bool:
        """Returns whether the latch was set in time."""
        if not self.is_set:
            with suppress(queue.Empty):
                self._bell.get(timeout=None if seconds is None else max(0.0, seconds))
                self._bell.put(None)  # Each thread that wakes up wakes the next one.
        return self.is_set

    async def wait_async(self, seconds: float | None = None) -> bool:
        """See ``wait``."""
        loop = asyncio.get_running_loop()
        woken: asyncio.Future[None] = loop.create_future()

        def wake() -> None:
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(woken.cancel)

        self._listeners.append(wake)
        try:
            if not self.is_set:
                await asyncio.wait([woken], timeout=seconds)
        finally:
            self._listeners.remove(wake)
        return self.is_set
