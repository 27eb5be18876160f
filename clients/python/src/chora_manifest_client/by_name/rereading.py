"""Reads the instances of one service from the registry before a call fails.

A cache can be behind without knowing it: for a moment after each change, and for many seconds after a freeze of its process.
"""

from __future__ import annotations

import threading
from typing import Tuple

from ..cached_registry import CachedRegistry, _Question
from ..errors import ManifestError
from ..records import ServiceRecord
from .balancer import Balancer

#: A call that is about to fail waits at most this long for the read of another call.
_WAIT_SECONDS = 3.0

#: The pauses after a read without news, and after one that has failed. They keep an outage from slowing many calls.
_QUIET_SECONDS = 10.0
_QUIET_AFTER_ERROR_SECONDS = 60.0


class Rereading:
    def __init__(self, question: _Question, balancer: Balancer) -> None:
        self._question, self._balancer = question, balancer
        self._monotonic = balancer.settings.monotonic
        self._is_reading = threading.Lock()
        self._quiet_until = float("-inf")

    @property
    def is_due(self) -> bool:
        return self._monotonic() >= self._quiet_until

    def read(self, cache: CachedRegistry) -> None:
        """Gives the balancer the instances that the registry lists now. Calls at the same time share one read."""
        if not self._is_reading.acquire(blocking=False):
            if self._is_reading.acquire(timeout=_WAIT_SECONDS):
                self._is_reading.release()
            return
        try:
            if self.is_due:
                self._quiet_until = self._read(cache) + self._monotonic()
        finally:
            self._is_reading.release()

    def _read(self, cache: CachedRegistry) -> float:
        """Returns the pause until the next read."""
        # The cache has found an outage of the registry, and tries again by itself.
        if cache._outage is not None:
            return 0
        known = set(map(_key_of, self._balancer.records))
        try:
            cache._requested(self._question)
            self._balancer.update(cache._read(self._question))
        except ManifestError:
            return _QUIET_AFTER_ERROR_SECONDS
        return _QUIET_SECONDS if known.issuperset(map(_key_of, self._balancer.records)) else 0


def _key_of(record: ServiceRecord) -> Tuple[object, ...]:
    return record["id"], record.get("lease_id"), str(record["interfaces"]), record["status"], bool(record.get("draining"))
