"""Reads the instances of one service from the registry before a call fails.

A cache can be behind without knowing it: for a moment after each change, and for many seconds after a freeze of its process.
"""

import asyncio
import concurrent.futures
import functools
import threading
from contextlib import suppress
from typing import NamedTuple

from ..cached_registry import CachedRegistry, _Question
from ..errors import ManifestError
from ..records import ServiceRecord
from .balancer import Balancer

#: Calls wait for a read until it has taken this long. The read itself goes on for the timeout of the client.
_WAIT_SECONDS = 3.0

#: The pauses after a read without news, and after one that has failed. They keep an outage from slowing many calls.
_QUIET_SECONDS = 10.0
_QUIET_AFTER_ERROR_SECONDS = 60.0


class _Read(NamedTuple):
    ended: concurrent.futures.Future[None]
    awaited_until: float


class Rereading:
    def __init__(self, question: _Question, balancer: Balancer) -> None:
        self._question, self._balancer = question, balancer
        self._monotonic = balancer.settings.monotonic
        #: The lock is reentrant, because a signal handler may make a call.
        self._lock = threading.RLock()
        self._latest: _Read | None = None
        self._quiet_until = float("-inf")

    def read(self, cache: CachedRegistry) -> None:
        """Gives the balancer the instances that the registry lists now. Calls at the same time share one read."""
        if read := self._awaited_read(cache):
            concurrent.futures.wait([read.ended], read.awaited_until - self._monotonic())

    async def read_async(self, cache: CachedRegistry) -> None:
        if read := self._awaited_read(cache):
            with suppress(TimeoutError):
                await asyncio.wait_for(asyncio.wrap_future(read.ended), read.awaited_until - self._monotonic())

    def _awaited_read(self, cache: CachedRegistry) -> _Read | None:
        """Begins a read if one is due."""
        with self._lock:
            read, now = self._latest, self._monotonic()
            if read and not read.ended.done():
                return read if now < read.awaited_until else None
            # A cache that has found an outage of the registry tries again by itself.
            if now < self._quiet_until or cache._outage is not None:
                return None
            read = _Read(concurrent.futures.Future(), now + _WAIT_SECONDS)
            # A task that stops waiting must not cancel the read for the other calls.
            read.ended.set_running_or_notify_cancel()
            try:
                cache._client._calls.environment.in_background(functools.partial(self._read, cache, read))
            except RuntimeError:  # no thread can start
                return None
            self._latest = read
            return read

    def _read(self, cache: CachedRegistry, read: _Read) -> None:
        known = set(map(_key_of, self._balancer.records))
        quiet_seconds = _QUIET_AFTER_ERROR_SECONDS
        try:
            # The cache does not keep its client alive.
            with suppress(ManifestError, ReferenceError):
                cache._requested(self._question)
                self._balancer.update(cache._read(self._question))
                quiet_seconds = _QUIET_SECONDS if known.issuperset(map(_key_of, self._balancer.records)) else 0
        finally:
            self._quiet_until = self._monotonic() + quiet_seconds
            read.ended.set_result(None)


def _key_of(record: ServiceRecord) -> tuple[object, ...]:
    return record["id"], record.get("lease_id"), str(record["interfaces"]), record["status"], bool(record.get("draining"))
