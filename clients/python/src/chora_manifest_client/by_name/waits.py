"""Ends an attempt from outside, while its HTTP library waits for the response."""

import asyncio
import socket
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from types import FrameType
from typing import Any

from .. import clock, fork_safety, green

#: An attempt that has waited for this time is asked this often whether it must move on.
_ASK_EVERY_SECONDS = 1.0


class Watchdog:
    """One thread watches all open waits. It runs only while there are some."""

    def __init__(self) -> None:
        self.waits: set[Wait] = set()
        self._running = threading.Lock()

    def add(self, wait: Wait) -> None:
        self.waits.add(wait)
        if self._running.acquire(blocking=False):
            try:
                fork_safety.daemon_thread(self._run, "manifest-call-watchdog").start()
            except RuntimeError:  # No thread can start, so the next attempt tries again.
                self._running.release()

    def _run(self) -> None:
        while True:
            try:
                time.sleep(_ASK_EVERY_SECONDS)
                fork_safety.check()
                self._ask_waits()
            finally:
                self._running.release()
            if not (self.waits and self._running.acquire(blocking=False)):
                return

    def _ask_waits(self) -> None:
        for wait in self.waits.copy():
            if clock.monotonic() - wait.began_at >= _ASK_EVERY_SECONDS and wait.must_move_on():
                wait.interrupt()


class Wait:
    """Surrounds the sending of one attempt. If ``must_move_on`` returns true meanwhile, the block raises ``timeout_error``."""

    def __init__(self, watchdog: Watchdog, must_move_on: Callable[[], bool], timeout_error: type[Exception]) -> None:
        self.must_move_on = must_move_on
        self.began_at = clock.monotonic()
        self._watchdog = watchdog
        self._timeout_error = timeout_error
        self._is_interrupted = False

    def __enter__(self) -> None:
        self._watchdog.add(self)

    def __exit__(self, _kind: Any, error: BaseException | None, _traceback: Any) -> None:
        self._watchdog.waits.discard(self)
        if self._is_interrupted and self._explains(error):
            raise self._timeout_error("The instance does not respond, and the registry has found it unhealthy.") from None

    @property
    def _is_open(self) -> bool:
        return self in self._watchdog.waits

    def interrupt(self) -> None:
        """The watchdog calls this from its own thread, until the wait has ended."""
        raise NotImplementedError

    def _explains(self, error: BaseException | None) -> bool:
        """Returns whether the interruption has caused the error."""
        raise NotImplementedError


class TaskWait(Wait):
    """Cancels the waiting task, as ``asyncio.timeout`` does."""

    def __enter__(self) -> None:
        task: Any = asyncio.current_task()
        self._task: asyncio.Task[Any] = task
        self._earlier_cancellations = self._task.cancelling()
        super().__enter__()

    def interrupt(self) -> None:
        with suppress(RuntimeError):  # The event loop has been closed.
            self._task.get_loop().call_soon_threadsafe(self._cancel)

    def _cancel(self) -> None:
        if self._is_open and not self._is_interrupted:
            self._is_interrupted = self._task.cancel()

    def _explains(self, error: BaseException | None) -> bool:
        is_only_cause = self._task.uncancel() <= self._earlier_cancellations
        return is_only_cause and isinstance(error, asyncio.CancelledError)


class ThreadWait(Wait):
    """Shuts down the socket on which the thread waits.

    Neither requests nor httpx says which connection of its pool an attempt uses, or can cancel an attempt. So the socket is
    taken from the stack of the waiting thread, which costs other calls nothing.
    """

    def __enter__(self) -> None:
        self._adapter_frame = sys._getframe(1)
        self._thread_id = threading.get_ident()
        self._greenlet = green.current()
        super().__enter__()

    def interrupt(self) -> None:
        innermost = self._greenlet.gr_frame if self._greenlet is not None else sys._current_frames().get(self._thread_id)
        waiting = _find_socket(innermost, self._adapter_frame)
        if waiting is not None and self._is_open:
            self._is_interrupted = True
            with suppress(OSError), socket.socket(fileno=socket.dup(waiting.fileno())) as plain:
                # The method of a TLS socket would also discard the TLS state that the waiting thread still uses.
                plain.shutdown(socket.SHUT_RDWR)

    def _explains(self, error: BaseException | None) -> bool:
        return isinstance(error, Exception)


def _find_socket(frame: FrameType | None, adapter_frame: FrameType) -> socket.socket | None:
    """Returns the innermost socket that is in use below the frame of the adapter."""
    found = None
    while frame is not None and frame is not adapter_frame:
        if found is None:
            owner = frame.f_locals.get("self")
            candidates = owner, getattr(owner, "_sock", None), getattr(owner, "sock", None), frame.f_locals.get("sock")
            found = next((each for each in candidates if isinstance(each, socket.socket)), None)
        frame = frame.f_back
    return found if frame is adapter_frame else None
