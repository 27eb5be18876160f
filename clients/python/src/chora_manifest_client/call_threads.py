"""Threads in which blocking calls run for asyncio."""

import asyncio
import atexit
import contextvars
import os
import queue
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from typing import Any

from . import fork_safety
from .errors import ManifestError


class CallThreads:
    """A few threads that start with the first call. Calls do not wait for those of other pools."""

    def __init__(self, name: str, calls_at_once: int) -> None:
        self._name = name
        self._calls_at_once = calls_at_once
        self._lock = threading.RLock()
        self._pool: _Pool | None = None
        self._closed = False

    async def run[T](self, call: Callable[[], T]) -> T:
        """Waits for the call. If the task is cancelled, a call that has begun continues."""
        return await asyncio.wrap_future(self.submit(call))

    def submit[T](self, call: Callable[[], T]) -> Future[T]:
        """Starts the call, or queues it. Raises ``RuntimeError`` if it needs a thread that cannot start."""
        fork_safety.check()
        with self._lock:
            if self._closed:
                raise ManifestError("client_closed", "This ManifestClient is closed: create another one.")
            if self._pool is None:
                self._pool = _Pool(self._name, self._calls_at_once)
            # The call sees the context variables of its task, as with asyncio.to_thread: tracing needs them.
            context = contextvars.copy_context()
            return self._pool.submit(lambda: context.run(call))

    def close(self) -> None:
        """Accepts no more calls. Those that have begun continue."""
        fork_safety.check()
        with self._lock:
            self._closed = True
            pool, self._pool = self._pool, None
        if pool is not None:
            pool.end()

    def __del__(self) -> None:
        if self._pool is not None:
            self._pool.end()

    def forget_after_fork(self) -> None:
        """Called in a forked child, which has none of the parent's threads."""
        self._lock = threading.RLock()
        self._pool = None


class _Pool:
    """Daemon threads that take calls from a queue.

    A ``ThreadPoolExecutor`` joins its threads at exit. After a fork without hooks, it waits forever for those of the parent.
    """

    def __init__(self, name: str, max_threads: int) -> None:
        self.pid = os.getpid()
        self.unfinished: set[Future[Any]] = set()
        self._name = name
        self._max_threads = max_threads
        self._threads = 0
        #: ``None`` ends the threads.
        self._queue: queue.SimpleQueue[tuple[Future[Any], Callable[[], Any]] | None] = queue.SimpleQueue()
        _pools.add(self)

    def submit[T](self, call: Callable[[], T]) -> Future[T]:
        if self._threads < min(self._max_threads, len(self.unfinished) + 1):
            fork_safety.daemon_thread(self._work, f"{self._name}_{self._threads}").start()
            self._threads += 1
        future: Future[T] = Future()
        self._queue.put((future, call))
        self.unfinished.add(future)
        future.add_done_callback(self.unfinished.discard)
        return future

    def end(self) -> None:
        """Ends the threads after the calls that are queued."""
        self._queue.put(None)

    def _work(self) -> None:
        while work := self._queue.get():
            _settle(*work)
            del work  # an idle thread must not keep the client alive
        self.end()


_pools: weakref.WeakSet[_Pool] = weakref.WeakSet()


@atexit.register
def _finish_calls() -> None:
    """Lets the calls of cancelled tasks end, because one of them can be a deregistration."""
    futures = [future for pool in list(_pools) if pool.pid == os.getpid() for future in list(pool.unfinished)]
    for future in futures:
        with suppress(CancelledError):
            future.exception()


def in_own_thread[T](call: Callable[[], T], name: str) -> Future[T]:
    """Starts the call in a new thread, for which the interpreter waits at exit."""
    future: Future[T] = Future()
    threading.Thread(target=_settle, args=(future, call), name=name).start()
    return future


def _settle[T](future: Future[T], call: Callable[[], T]) -> None:
    if not future.set_running_or_notify_cancel():
        return
    try:
        future.set_result(call())
    except BaseException as error:
        future.set_exception(error)
