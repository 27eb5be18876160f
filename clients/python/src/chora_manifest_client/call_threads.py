"""Threads in which blocking calls run for asyncio."""

from __future__ import annotations

import asyncio
import contextvars
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Callable, Optional, TypeVar

from .errors import ManifestError

_T = TypeVar("_T")


class CallThreads:
    """A few threads that start with the first call. Calls do not wait for those of other pools."""

    def __init__(self, name: str, calls_at_once: int) -> None:
        self._name = name
        self._calls_at_once = calls_at_once
        self._lock = threading.RLock()
        self._executor: Optional[ThreadPoolExecutor] = None
        self._closed = False

    async def run(self, call: Callable[[], _T]) -> _T:
        """Waits for the call. If the task is cancelled, a call that has begun continues."""
        return await asyncio.wrap_future(self.submit(call))

    def submit(self, call: Callable[[], _T]) -> "Future[_T]":
        """Starts the call, or queues it."""
        with self._lock:
            if self._closed:
                raise ManifestError("client_closed", "This ManifestClient is closed: create another one.")
            if self._executor is None:
                self._executor = ThreadPoolExecutor(self._calls_at_once, thread_name_prefix=self._name)
            # The call sees the context variables of its task, as with asyncio.to_thread: tracing needs them.
            context = contextvars.copy_context()
            try:
                return self._executor.submit(lambda: context.run(call))
            except RuntimeError as error:
                if "cannot schedule new futures" not in str(error):
                    raise
        # Python ends all executors with the main thread, also if an event loop continues in another thread.
        return in_own_thread(lambda: context.run(call), self._name)

    def close(self) -> None:
        """Accepts no more calls. Those that have begun continue."""
        with self._lock:
            self._closed = True
            executor, self._executor = self._executor, None
        if executor is not None:
            executor.shutdown(wait=False)

    def forget_after_fork(self) -> None:
        """Called in a forked child, which has none of the parent's threads."""
        self._lock = threading.RLock()
        self._executor = None


def in_own_thread(call: Callable[[], _T], name: str) -> "Future[_T]":
    """Starts the call in a new thread, for which the interpreter waits at exit."""
    future: "Future[_T]" = Future()

    def run() -> None:
        if not future.set_running_or_notify_cancel():
            return
        try:
            future.set_result(call())
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=run, name=name).start()
    return future
