"""Virtual time for a client that has real sockets and threads."""

import queue
import select
import socket
import threading
import unittest
from collections.abc import Callable
from typing import Any

from patient_limits import USUAL_LIMITS

from patience import PATIENCE_SECONDS

from chora_manifest_client import clock, sockets
from chora_manifest_client.environment import Environment

from .scripted_server import is_silenced

_LOOK_SECONDS = 0.005


class VirtualTime:
    """Stops the clocks of the client until the test ends. Pass ``environment`` to the client.

    A wait for a ``ScriptedServer`` that stays silent moves the clock to the end of that wait, and so does a pause between two
    attempts. The other waits of a thread end only when the clock has moved, unless ``skip_waits_of`` names that thread.
    """

    def __init__(self, test: unittest.TestCase) -> None:
        self.now = 0.0
        # With this chance, the client tries the members in the given order.
        self.environment = Environment(monotonic=lambda: self.now, sleep=self.advance, random=lambda: 0.999)
        self._skips_waits: Callable[[threading.Thread], bool] = lambda _: False
        for owner, name, value in [
            *USUAL_LIMITS,
            (clock, "monotonic", self.environment.monotonic),
            (sockets._TimedReader, "readinto", self._reader()),
            (sockets, "_lookups", {}),
            (queue, "SimpleQueue", self._queue()),
        ]:
            test.addCleanup(setattr, owner, name, getattr(owner, name))
            setattr(owner, name, value)
        test.addCleanup(self.skip_waits_of, lambda _: False)

    def advance(self, seconds: float) -> None:
        self.now += seconds

    def skip_waits_of(self, is_meant: Callable[[threading.Thread], bool] = lambda _: True) -> None:
        """From now on, a wait of these threads for a queue or a latch moves the clock to its end."""
        self._skips_waits = is_meant

    def _reader(self) -> Callable[[Any, Any], int]:
        read = sockets._TimedReader.readinto

        def readinto(reader: Any, buffer: Any) -> int:
            raw: socket.socket = reader._timed.raw
            # The client checks failed members in the background, which takes no time from a call.
            moves_clock = threading.current_thread().name != "manifest-background"
            for _ in range(int(PATIENCE_SECONDS / _LOOK_SECONDS)):
                reader._timed.limit()
                # What the server sent before its silence has arrived by now.
                is_silent = is_silenced(raw)
                if select.select([raw], [], [], _LOOK_SECONDS)[0]:
                    return read(reader, buffer)
                if is_silent and moves_clock:
                    self.now = max(self.now, reader._timed.deadline)
                    return read(reader, buffer)
            raise AssertionError("the server neither responded nor fell silent")

        return readinto

    def _queue(self) -> type:
        time = self

        class Queue(queue.SimpleQueue[Any]):
            def get(self, block: bool = True, timeout: float | None = None) -> Any:
                if timeout is None:
                    return super().get(block)
                deadline = time.now + timeout
                for _ in range(int(PATIENCE_SECONDS / _LOOK_SECONDS)):
                    try:
                        return super().get(timeout=_LOOK_SECONDS)
                    except queue.Empty:
                        if time._skips_waits(threading.current_thread()):
                            time.now = max(time.now, deadline)
                        if time.now >= deadline:
                            raise
                raise AssertionError("nothing ended the wait, and the clock did not move")

        return Queue
